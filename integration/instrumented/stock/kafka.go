package main

import (
	"context"
	"os"
	"strconv"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/plugin/kotel"
)

const topicName = "reservations"

// topic is a Kafka topic. franz-go's instrumentation makes its spans. The broker is franz-go's too: it speaks
// Kafka's protocol over TCP, and needs no Java.
type topic struct {
	client *kgo.Client
	tracer *kotel.Tracer
}

func openTopic() topic {
	broker := must(kfake.NewCluster(kfake.Ports(must(strconv.Atoi(os.Getenv("KAFKA_PORT")))), kfake.SeedTopics(1, topicName)))
	tracer := kotel.NewTracer(kotel.ConsumerGroup("stock"))
	return topic{tracer: tracer, client: must(kgo.NewClient(kgo.SeedBrokers(broker.ListenAddrs()...), kgo.ConsumeTopics(topicName),
		kgo.ConsumerGroup("stock"), kgo.WithHooks(kotel.NewKotel(kotel.WithTracer(tracer)).Hooks()...)))}
}

func (t topic) send(ctx context.Context) {
	check(t.client.ProduceSync(ctx, &kgo.Record{Topic: topicName, Value: []byte("reserved")}).FirstErr())
}

// take returns once it has processed n messages.
func (t topic) take(ctx context.Context, n int) {
	for n > 0 {
		fetches := t.client.PollFetches(ctx)
		check(fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) {
			_, process := t.tracer.WithProcessSpan(r)
			process.End()
			n--
		})
	}
}
