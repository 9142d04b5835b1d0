import io.awspring.cloud.sqs.listener.SqsMessageListenerContainer;
import io.awspring.cloud.sqs.operations.SqsTemplate;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import software.amazon.awssdk.services.sqs.SqsAsyncClient;

/**
 * Sends numbered messages in four groups to a FIFO queue, and prints each one that its listener
 * gets. It runs until it is killed, and sends until the file "stop" exists.
 */
public final class SpringFifo {
  private SpringFifo() {}

  public static void main(String[] arguments) throws InterruptedException {
    String queue = arguments[0];
    SqsAsyncClient client = SqsAsyncClient.create();
    SqsMessageListenerContainer.<String>builder()
        .sqsAsyncClient(client)
        .queueNames(queue)
        .configure(options -> options.messageVisibility(Duration.ofSeconds(10)))
        .messageListener(message -> System.out.println("got " + message.getPayload()))
        .build()
        .start();
    SqsTemplate template = SqsTemplate.newTemplate(client);
    int sent = 0;
    while (!Files.exists(Path.of("stop"))) {
      String number = Integer.toString(sent);
      String group = "g" + sent % 4;
      try {
        template.send(
            to -> to.queue(queue).payload(number).messageGroupId(group).messageDeduplicationId(number));
        sent++;
      } catch (RuntimeException error) {
        System.out.println("repeating " + number + " after " + error);
      }
      Thread.sleep(10);
    }
    System.out.println("sent " + sent + " in all");
  }
}
