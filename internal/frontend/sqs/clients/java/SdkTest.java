import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Base64;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.IntStream;
import software.amazon.awssdk.auth.credentials.EnvironmentVariableCredentialsProvider;
import software.amazon.awssdk.core.SdkBytes;
import software.amazon.awssdk.core.SdkResponse;
import software.amazon.awssdk.core.exception.SdkClientException;
import software.amazon.awssdk.core.interceptor.Context;
import software.amazon.awssdk.core.interceptor.ExecutionAttributes;
import software.amazon.awssdk.core.interceptor.ExecutionInterceptor;
import software.amazon.awssdk.regions.Region;
import software.amazon.awssdk.services.sqs.SqsClient;
import software.amazon.awssdk.services.sqs.SqsClientBuilder;
import software.amazon.awssdk.services.sqs.model.DeleteMessageBatchRequestEntry;
import software.amazon.awssdk.services.sqs.model.Message;
import software.amazon.awssdk.services.sqs.model.MessageAttributeValue;
import software.amazon.awssdk.services.sqs.model.QueueAttributeName;
import software.amazon.awssdk.services.sqs.model.QueueDoesNotExistException;
import software.amazon.awssdk.services.sqs.model.SendMessageBatchRequestEntry;
import software.amazon.awssdk.services.sqs.model.SendMessageResponse;

/**
 * Tests with the Java SDK, which throws if the digest of a body or of its attributes is wrong.
 *
 * <p>The arguments are the name of a queue, and the hexadecimal bytes of the one native message in
 * it. The names of new queues begin with that name.
 */
final class SdkTest {
  private static final String BODY = "gr\u00fc\u00dfe \ud83d\ude42 <&>\r\n";
  private static final Map<String, MessageAttributeValue> ATTRIBUTES =
      Map.of(
          "text", text("String", BODY),
          "Text", text("String.html", "<b>"),
          "order.total", text("Number", "-12.50"),
          "order.id", text("Number.java.lang.Long", "7"),
          "bytes", binary("Binary", new byte[] {0, -1, -128}),
          "image", binary("Binary.png", BODY.getBytes(StandardCharsets.UTF_8)));

  private final SqsClient sqs;
  private final String name;

  private SdkTest(SqsClient sqs, String name) {
    this.sqs = sqs;
    this.name = name;
  }

  public static void main(String[] arguments) {
    try (SqsClient sqs = builder().build()) {
      SdkTest test = new SdkTest(sqs, arguments[0]);
      test.singleMessageKeepsEveryTypeOfAttribute();
      test.batchKeepsEachMessage();
      test.filterSelectsAttributes();
      test.nativePayloadArrivesAsBase64(HexFormat.of().parseHex(arguments[1]));
      test.missingQueueHasItsOwnException();
      test.wrongDigestsWouldBeNoticed();
    }
    System.out.println("passed");
  }

  private void singleMessageKeepsEveryTypeOfAttribute() {
    String url = createQueue("single");
    String id = send(sqs, url).messageId();
    Message message = take(url, 1, "All").get(0);
    expect(List.of(id, BODY), List.of(message.messageId(), message.body()));
    expect(ATTRIBUTES, message.messageAttributes());
    sqs.deleteMessage(r -> r.queueUrl(url).receiptHandle(message.receiptHandle()));
    expectNoneInFlight(url);
  }

  private void batchKeepsEachMessage() {
    String url = createQueue("batch");
    List<SendMessageBatchRequestEntry> entries =
        IntStream.range(0, 10)
            .mapToObj(
                n ->
                    SendMessageBatchRequestEntry.builder()
                        .id(Integer.toString(n))
                        .messageBody(BODY + n)
                        .messageAttributes(n % 2 == 0 ? ATTRIBUTES : Map.of())
                        .build())
            .toList();
    Map<String, SendMessageBatchRequestEntry> sent = new HashMap<>();
    for (var result : sqs.sendMessageBatch(r -> r.queueUrl(url).entries(entries)).successful()) {
      sent.put(result.messageId(), entries.get(Integer.parseInt(result.id())));
    }
    expect(10, sent.size());

    List<DeleteMessageBatchRequestEntry> done = new ArrayList<>();
    for (Message message : take(url, 10, "All")) {
      SendMessageBatchRequestEntry entry = sent.remove(message.messageId());
      expect(entry.messageBody(), message.body());
      expect(entry.messageAttributes(), message.messageAttributes());
      done.add(
          DeleteMessageBatchRequestEntry.builder()
              .id(entry.id())
              .receiptHandle(message.receiptHandle())
              .build());
    }
    expect(10, sqs.deleteMessageBatch(r -> r.queueUrl(url).entries(done)).successful().size());
    expectNoneInFlight(url);
  }

  private void filterSelectsAttributes() {
    String url = createQueue("filter");
    Map.of(
            List.of("order.*"), Set.of("order.id", "order.total"),
            List.of("bytes", "Text", "absent"), Set.of("bytes", "Text"),
            List.of("absent"), Set.of())
        .forEach(
            (asked, returned) -> {
              send(sqs, url);
              Message message = take(url, 1, asked.toArray(String[]::new)).get(0);
              expect(returned, message.messageAttributes().keySet());
            });
  }

  private void nativePayloadArrivesAsBase64(byte[] payload) {
    Message message = take(sqs.getQueueUrl(r -> r.queueName(name)).queueUrl(), 1, "All").get(0);
    expect(Base64.getEncoder().encodeToString(payload), message.body());
    expect(
        Map.of("Narad.BodyEncoding", text("String", "base64"), "tenant", text("String", "acme")),
        message.messageAttributes());
  }

  private void missingQueueHasItsOwnException() {
    var error =
        thrown(
            QueueDoesNotExistException.class,
            () -> sqs.getQueueUrl(r -> r.queueName(name + "-absent")));
    expect("AWS.SimpleQueueService.NonExistentQueue", error.awsErrorDetails().errorCode());
  }

  /** Plants each wrong digest, to show that the other tests depend on the right ones. */
  private void wrongDigestsWouldBeNoticed() {
    String url = createQueue("planted");
    for (boolean ofBody : List.of(true, false)) {
      ExecutionInterceptor plant =
          new ExecutionInterceptor() {
            @Override
            public SdkResponse modifyResponse(Context.ModifyResponse context, ExecutionAttributes a) {
              var response = ((SendMessageResponse) context.response()).toBuilder();
              return (ofBody ? response.md5OfMessageBody("0") : response.md5OfMessageAttributes("0"))
                  .build();
            }
          };
      try (SqsClient planted =
          builder().overrideConfiguration(c -> c.addExecutionInterceptor(plant)).build()) {
        String text = thrown(SdkClientException.class, () -> send(planted, url)).getMessage();
        expect(true, text.contains("MD5"));
      }
    }
  }

  private static SqsClientBuilder builder() {
    return SqsClient.builder()
        .endpointOverride(URI.create(System.getenv("AWS_ENDPOINT_URL_SQS")))
        .region(Region.US_EAST_1)
        .credentialsProvider(EnvironmentVariableCredentialsProvider.create());
  }

  private String createQueue(String suffix) {
    var attributes = Map.of(QueueAttributeName.VISIBILITY_TIMEOUT, "3600");
    return sqs.createQueue(r -> r.queueName(name + "-" + suffix).attributes(attributes)).queueUrl();
  }

  private static SendMessageResponse send(SqsClient client, String url) {
    return client.sendMessage(r -> r.queueUrl(url).messageBody(BODY).messageAttributes(ATTRIBUTES));
  }

  /** Receives until it has {@code count} messages. The caller of this program ends a hang. */
  private List<Message> take(String url, int count, String... attributeNames) {
    List<Message> messages = new ArrayList<>();
    while (messages.size() < count) {
      messages.addAll(
          sqs.receiveMessage(
                  r ->
                      r.queueUrl(url)
                          .maxNumberOfMessages(10)
                          .waitTimeSeconds(20)
                          .messageAttributeNames(attributeNames))
              .messages());
    }
    expect(count, messages.size());
    return messages;
  }

  private void expectNoneInFlight(String url) {
    var count = QueueAttributeName.APPROXIMATE_NUMBER_OF_MESSAGES_NOT_VISIBLE;
    var response = sqs.getQueueAttributes(r -> r.queueUrl(url).attributeNames(count));
    expect(Map.of(count, "0"), response.attributes());
  }

  private static MessageAttributeValue text(String type, String value) {
    return MessageAttributeValue.builder().dataType(type).stringValue(value).build();
  }

  private static MessageAttributeValue binary(String type, byte[] value) {
    SdkBytes bytes = SdkBytes.fromByteArray(value);
    return MessageAttributeValue.builder().dataType(type).binaryValue(bytes).build();
  }

  private static void expect(Object expected, Object actual) {
    if (!expected.equals(actual)) {
      throw new AssertionError("expected " + expected + ", but got " + actual);
    }
  }

  private static <T extends RuntimeException> T thrown(Class<T> type, Runnable call) {
    try {
      call.run();
    } catch (RuntimeException error) {
      if (type.isInstance(error)) {
        return type.cast(error);
      }
      throw error;
    }
    throw new AssertionError("expected " + type.getName());
  }
}
