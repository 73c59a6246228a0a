// Sarama against a cluster, with the newest protocol it knows and with an old one.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"github.com/IBM/sarama"
)

const records = 200

type reader struct {
	seen map[string]bool
	done context.CancelFunc
}

func (*reader) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (*reader) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (r *reader) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for {
		select {
		case message, open := <-claim.Messages():
			if !open {
				return nil
			}
			r.seen[string(message.Value)] = true
			session.MarkMessage(message, "")
			if len(r.seen) == records {
				session.Commit()
				r.done()
			}
		case <-session.Context().Done():
			return nil
		}
	}
}

func main() {
	brokers := strings.Split(os.Args[1], ",")
	for _, version := range []sarama.KafkaVersion{sarama.V2_1_0_0, sarama.MaxVersion} {
		ask(brokers, version)
		transactions(brokers, version)
	}
}

// newConfig gives the leader of a new topic 20 seconds to appear; Sarama's defaults give it less than one.
func newConfig(version sarama.KafkaVersion) *sarama.Config {
	config := sarama.NewConfig()
	config.Version = version
	config.Producer.Retry.Max = 200 // 100 ms apart
	config.Metadata.Retry.Max = 80  // 250 ms apart
	return config
}

func ask(brokers []string, version sarama.KafkaVersion) {
	topic := "sarama-" + version.String()
	config := newConfig(version)
	config.Producer.Return.Successes = true
	config.Producer.RequiredAcks = sarama.WaitForAll
	config.Producer.Compression = sarama.CompressionSnappy
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	admin, err := sarama.NewClusterAdmin(brokers, config)
	check(err)
	// One partition: the reader needs no lock.
	check(admin.CreateTopic(topic, &sarama.TopicDetail{NumPartitions: 1, ReplicationFactor: 3}, false))
	producer, err := sarama.NewSyncProducer(brokers, config)
	check(err)
	for i := range records {
		_, _, err := producer.SendMessage(&sarama.ProducerMessage{Topic: topic, Value: sarama.StringEncoder(fmt.Sprint(i))})
		check(err)
	}
	check(producer.Close())
	group, err := sarama.NewConsumerGroup(brokers, topic, config)
	check(err)
	ctx, done := context.WithTimeout(context.Background(), 60*time.Second)
	defer done()
	read := &reader{seen: map[string]bool{}, done: done}
	for ctx.Err() == nil {
		if err := group.Consume(ctx, []string{topic}, read); err != nil && ctx.Err() == nil {
			log.Fatal(err)
		}
	}
	check(group.Close())
	if len(read.seen) != records {
		log.Fatalf("%s: %d of %d records read", version, len(read.seen), records)
	}
	offsets, err := admin.ListConsumerGroupOffsets(topic, map[string][]int32{topic: {0}})
	check(err)
	if block := offsets.GetBlock(topic, 0); block == nil || block.Offset != records {
		log.Fatalf("%s: committed is %v", version, block)
	}
	check(admin.Close())
	fmt.Println(version, records, "records")
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
