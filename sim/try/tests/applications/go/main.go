// Reads `orders` and writes `payments` with franz-go. The argument names a mistake, or is `none`.
package main

import (
	"context"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	mistake := os.Args[1]
	options := []kgo.Opt{
		kgo.SeedBrokers(strings.Split(os.Getenv("KAFKA_BOOTSTRAP_SERVERS"), ",")...),
		kgo.ConsumerGroup("billing"),
		kgo.ConsumeTopics("orders"),
		kgo.DefaultProduceTopic("payments"),
		kgo.DisableAutoCommit(),
		kgo.BlockRebalanceOnPoll(),
	}
	switch mistake {
	case "errors-ignored":
		options = append(options, kgo.RecordRetries(1), kgo.DisableIdempotentWrite())
	case "latest":
		options = append(options, kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()), kgo.MetadataMinAge(time.Second), kgo.MetadataMaxAge(3*time.Second))
	}
	client, err := kgo.NewClient(options...)
	if err != nil {
		log.Fatal(err)
	}
	defer client.CloseAllowingRebalance()
	running, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	for running.Err() == nil {
		var payments []*kgo.Record
		for _, order := range client.PollFetches(running).Records() {
			payments = append(payments, &kgo.Record{Value: []byte("paid"), Headers: order.Headers})
		}
		if err := client.ProduceSync(context.Background(), payments...).FirstErr(); err != nil && mistake != "errors-ignored" {
			log.Fatal(err)
		}
		if err := client.CommitUncommittedOffsets(context.Background()); err != nil {
			log.Print("the records will come again: ", err)
		}
		client.AllowRebalance()
	}
}
