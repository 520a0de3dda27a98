package main

import (
	"context"

	amqp "github.com/rabbitmq/amqp091-go"
	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"
)

// OpenTelemetry has no instrumentation for RabbitMQ's Go client, so this file makes the spans that the
// semantic conventions describe for batches and for consumers that pull.

type queues struct{ channel *amqp.Channel }

func dial(url string) queues { return queues{must(must(amqp.Dial(url)).Channel())} }

func start(ctx context.Context, operation, destination string, kind trace.SpanKind, more ...trace.SpanStartOption) (context.Context, trace.Span) {
	return otel.Tracer("stock").Start(ctx, operation+" "+destination, append(more, trace.WithSpanKind(kind), trace.WithAttributes(
		attribute.String("messaging.system", "rabbitmq"), attribute.String("messaging.operation.type", operation),
		attribute.String("messaging.destination.name", destination)))...)
}

// drain takes all messages of a queue, and returns their number. Each span is a trace of its own.
func (q queues) drain(queue string) (n int) {
	ctx := context.Background()
	for ; ; n++ {
		_, receive := start(ctx, "receive", queue, trace.SpanKindClient)
		m, ok, err := q.channel.Get(queue, false)
		if check(err); !ok {
			receive.SetAttributes(attribute.Int("messaging.batch.message_count", 0))
			receive.End()
			return n
		}
		parent, _ := m.Headers["traceparent"].(string)
		link := trace.LinkFromContext(otel.GetTextMapPropagator().Extract(ctx, propagation.MapCarrier{"traceparent": parent}))
		destination := m.Exchange + ":" + m.RoutingKey + ":" + queue
		receive.SetAttributes(attribute.String("messaging.destination.name", destination))
		receive.AddLink(link)
		receive.End()
		_, process := start(ctx, "process", destination, trace.SpanKindConsumer, trace.WithLinks(link))
		process.End()
		_, settle := start(ctx, "settle", destination, trace.SpanKindClient, trace.WithLinks(link))
		check(m.Ack(false))
		settle.End()
	}
}

// send publishes n messages as one batch.
func (q queues) send(ctx context.Context, queue string, n int) {
	var links []trace.Link
	var messages []amqp.Publishing
	for range n {
		created, create := start(ctx, "create", queue, trace.SpanKindProducer)
		headers := propagation.MapCarrier{}
		otel.GetTextMapPropagator().Inject(created, headers)
		links, messages = append(links, trace.LinkFromContext(created)), append(messages, amqp.Publishing{Headers: amqp.Table{"traceparent": headers["traceparent"]}})
		create.End()
	}
	ctx, send := start(ctx, "send", queue, trace.SpanKindClient, trace.WithLinks(links...), trace.WithAttributes(attribute.Int("messaging.batch.message_count", n)))
	defer send.End()
	for _, m := range messages {
		check(q.channel.PublishWithContext(ctx, "", queue, false, false, m))
	}
}
