package main

import (
	"fmt"
	"log"
	"time"

	"github.com/IBM/sarama"
)

// transactions commits one record, gives one up and commits one with the offset of a group; a reader of committed records
// gets two.
func transactions(brokers []string, version sarama.KafkaVersion) {
	topic := "sarama-ledger-" + version.String()
	config := newConfig(version)
	config.Producer.Idempotent = true
	config.Producer.Return.Successes = true
	config.Producer.RequiredAcks = sarama.WaitForAll
	config.Producer.Transaction.ID = topic
	config.Net.MaxOpenRequests = 1
	config.Consumer.IsolationLevel = sarama.ReadCommitted
	admin, err := sarama.NewClusterAdmin(brokers, config)
	check(err)
	check(admin.CreateTopic(topic, &sarama.TopicDetail{NumPartitions: 1, ReplicationFactor: 3}, false))

	producer, err := sarama.NewSyncProducer(brokers, config)
	check(err)
	send := func(value string) {
		check(producer.BeginTxn())
		_, _, err := producer.SendMessage(&sarama.ProducerMessage{Topic: topic, Value: sarama.StringEncoder(value)})
		check(err)
	}
	send("paid")
	check(producer.CommitTxn())
	send("cancelled")
	check(producer.AbortTxn())
	send("paid later")
	check(producer.AddOffsetsToTxn(map[string][]*sarama.PartitionOffsetMetadata{topic: {{Partition: 0, Offset: 1}}}, topic))
	check(producer.CommitTxn())
	check(producer.Close())

	consumer, err := sarama.NewConsumer(brokers, config)
	check(err)
	partition, err := consumer.ConsumePartition(topic, 0, sarama.OffsetOldest)
	check(err)
	for _, wanted := range []string{"paid", "paid later"} {
		select {
		case message := <-partition.Messages():
			if string(message.Value) != wanted {
				log.Fatalf("%s: %q is read, not %q", version, message.Value, wanted)
			}
		case <-time.After(30 * time.Second):
			log.Fatalf("%s: %q does not come", version, wanted)
		}
	}
	check(partition.Close())
	check(consumer.Close())
	// The offset counts once the transaction's marker has reached its coordinator.
	for end := time.Now().Add(30 * time.Second); ; time.Sleep(20 * time.Millisecond) {
		offsets, err := admin.ListConsumerGroupOffsets(topic, map[string][]int32{topic: {0}})
		check(err)
		block := offsets.GetBlock(topic, 0)
		if block != nil && block.Offset == 1 {
			break
		}
		if time.Now().After(end) {
			log.Fatalf("%s: committed in the transaction is %v", version, block)
		}
	}
	check(admin.Close())
	fmt.Println(version, "transactions")
}
