<?xml version="1.0" encoding="UTF-8"?>
<!-- Lists the libraries of SpringFifo.java. Maven only downloads them; .ci/sqs-clients runs javac. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>narad</groupId>
  <artifactId>sqs-spring-tests</artifactId>
  <version>1</version>
  <dependencies>
    <dependency>
      <groupId>io.awspring.cloud</groupId>
      <artifactId>spring-cloud-aws-sqs</artifactId>
      <version>3.4.0</version>
    </dependency>
  </dependencies>
  <build>
    <plugins>
      <plugin>
        <artifactId>maven-dependency-plugin</artifactId>
        <version>3.11.0</version>
      </plugin>
    </plugins>
  </build>
</project>
