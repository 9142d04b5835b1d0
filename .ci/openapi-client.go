// Uses a generated Go client on the node whose URL is its argument. See openapi-client.
package main

import (
	"context"
	"log"
	"net/http"
	"os"

	narad "example.com/you/narad"
)

func must[T any](value T, _ *http.Response, err error) T {
	if err != nil {
		log.Panic(err)
	}
	return value
}

func expect(holds bool, what any) {
	if !holds {
		log.Panicf("unexpected: %+v", what)
	}
}

func main() {
	config := narad.NewConfiguration()
	config.Servers = narad.ServerConfigurations{{URL: os.Args[1]}}
	config.AddDefaultHeader("X-Narad-Client", "generated")
	client := narad.NewAPIClient(config)
	topics, messages := client.TopicsAPI, client.MessagesAPI
	login := narad.BasicAuth{UserName: "admin", Password: "secret"}
	ctx := context.WithValue(context.Background(), narad.ContextBasicAuth, login)

	must(topics.CreateTopic(ctx).TopicInput(*narad.NewTopicInput("go-dead")).Execute())
	wanted := narad.NewTopicInput("go")
	wanted.SetMaxInFlightPerKey(5)
	wanted.SetRetentionMs(90 * 24 * 3600 * 1000)
	wanted.SetMaxDeliveries(3)
	wanted.SetDeadLetterTopic("go-dead")
	topic := must(topics.CreateTopic(ctx).TopicInput(*wanted).Execute())
	expect(topic.RetentionMs == wanted.GetRetentionMs(), topic)

	job := narad.NewMessageInput(map[string]any{"order": 1})
	batch := narad.NewNewMessages([]narad.MessageInput{*job, *job})
	accepted := must(messages.ProduceMessages(ctx, "go").Priority(1).NewMessages(*batch).Execute())
	expect(accepted.Accepted == 2, accepted)

	first := must(messages.Consume(ctx, "go").Wait("10s").Execute()).Message
	expect(first.GetLeaseExpiresAtMs() > 1<<32 && len(first.GetHeaders()) == 1, first)
	settle := func(handle string) narad.ApiAckRequest { return messages.Ack(ctx, "go").ReceiptHandle(handle) }
	must(settle(first.GetReceiptHandle()).Mode("extend").Visibility("1m").Late(true).Execute())
	must(settle(first.GetReceiptHandle()).Mode("reject").Reason("no such order").Execute())

	rest := must(messages.Consume(ctx, "go").Wait("10s").Max(10).Execute()).MessageList.Messages
	expect(len(rest) == 1, rest)
	must(settle(rest[0].GetReceiptHandle()).Execute())
	_, empty, err := messages.Consume(ctx, "go").Execute()
	expect(err == nil && empty.StatusCode == http.StatusNoContent, err)

	letter := must(messages.Consume(ctx, "go-dead").Wait("10s").Execute()).Message
	expect(letter.DeadLetter.GetDetail() == "no such order", letter)
	expect(len(must(topics.GetTopic(ctx, "go").Execute()).PartitionStats) > 0, "a topic without partitions")
}
