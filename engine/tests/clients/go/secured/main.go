// Writes a record, reads it in a group and commits it, over SASL_SSL: secured franz-go|sarama SETTINGS. The client's name is also that
// of the topic and the group.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"log"
	"os"
	"strings"
	"time"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	name, settings := os.Args[1], map[string]string{}
	for line := range strings.Lines(string(must(os.ReadFile(os.Args[2])))) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		settings[key] = value
	}
	trust := &tls.Config{RootCAs: x509.NewCertPool()}
	trust.RootCAs.AppendCertsFromPEM(must(os.ReadFile(settings["ssl.ca.location"])))
	brokers := strings.Split(settings["bootstrap.servers"], ",")
	user := scram.Auth{User: settings["sasl.username"], Pass: settings["sasl.password"]}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	clients := map[string]func(context.Context, string, []string, *tls.Config, scram.Auth) []byte{"franz-go": franz, "sarama": withSarama}
	must(os.Stdout.Write(clients[name](ctx, name, brokers, trust, user)))
}

func franz(ctx context.Context, name string, brokers []string, trust *tls.Config, user scram.Auth) []byte {
	client := must(kgo.NewClient(kgo.SeedBrokers(brokers...), kgo.DialTLSConfig(trust), kgo.SASL(user.AsSha512Mechanism()),
		kgo.ConsumerGroup(name), kgo.ConsumeTopics(name), kgo.DisableAutoCommit()))
	defer client.Close()
	check(client.ProduceSync(ctx, &kgo.Record{Topic: name, Value: []byte("a book")}).FirstErr())
	fetches := client.PollRecords(ctx, 1)
	check(fetches.Err())
	check(client.CommitRecords(ctx, fetches.Records()...))
	return fetches.Records()[0].Value
}

// Sarama has no SCRAM of its own.
type login struct {
	user    scram.Auth
	session sasl.Session
	done    bool
}

func (l *login) Begin(_, _, _ string) error { return nil }
func (l *login) Done() bool                 { return l.done }
func (l *login) Step(challenge string) (string, error) {
	var message []byte
	var err error
	if l.session == nil {
		l.session, message, err = l.user.AsSha256Mechanism().Authenticate(context.Background(), "")
	} else {
		l.done, message, err = l.session.Challenge([]byte(challenge))
	}
	return string(message), err
}

type handler struct{ value []byte }

func (*handler) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (*handler) Cleanup(sarama.ConsumerGroupSession) error { return nil }
func (h *handler) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	message := <-claim.Messages()
	h.value = message.Value
	session.MarkMessage(message, "")
	session.Commit()
	return nil
}

func withSarama(ctx context.Context, name string, brokers []string, trust *tls.Config, user scram.Auth) []byte {
	config := sarama.NewConfig()
	config.Net.TLS.Enable, config.Net.TLS.Config = true, trust
	config.Net.SASL.Enable, config.Net.SASL.Mechanism = true, sarama.SASLTypeSCRAMSHA256
	config.Net.SASL.User, config.Net.SASL.Password = user.User, user.Pass
	config.Net.SASL.SCRAMClientGeneratorFunc = func() sarama.SCRAMClient { return &login{user: user} }
	config.Producer.Return.Successes, config.Consumer.Offsets.Initial = true, sarama.OffsetOldest
	producer := must(sarama.NewSyncProducer(brokers, config))
	_, _, err := producer.SendMessage(&sarama.ProducerMessage{Topic: name, Value: sarama.StringEncoder("a book")})
	check(err)
	group, read := must(sarama.NewConsumerGroup(brokers, name, config)), &handler{}
	check(group.Consume(ctx, []string{name}, read))
	check(group.Close())
	return read.value
}
