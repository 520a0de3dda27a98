// Command stock is the Go half of the recording; see ../record.sh. Libraries instrument its HTTP, PostgreSQL,
// Redis and Kafka calls.
package main

import (
	"context"
	"errors"
	"io"
	"log"
	"net/http"
	"net/http/httptrace"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/exaring/otelpgx"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/redis/go-redis/extra/redisotel/v9"
	"github.com/redis/go-redis/v9"
	"go.opentelemetry.io/contrib/instrumentation/net/http/httptrace/otelhttptrace"
	"go.opentelemetry.io/contrib/instrumentation/net/http/otelhttp"
	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/sdk/resource"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
)

func must[T any](v T, err error) T {
	check(err)
	return v
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func address(port string) string { return "127.0.0.1:" + os.Getenv(port) }

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	exporter := must(otlptracehttp.New(ctx, otlptracehttp.WithEndpointURL("http://"+address("DRIVER_PORT")+"/v1/traces")))
	provider := sdktrace.NewTracerProvider(sdktrace.WithBatcher(exporter, sdktrace.WithBatchTimeout(time.Hour)),
		sdktrace.WithResource(resource.NewSchemaless(attribute.String("service.name", "stock"))))
	otel.SetTracerProvider(provider)
	otel.SetTextMapPropagator(propagation.TraceContext{})

	config := must(pgxpool.ParseConfig("postgres://app@" + address("POSTGRES_PORT") + "/stock?sslmode=disable"))
	config.ConnConfig.Tracer = otelpgx.NewTracer()
	db := must(pgxpool.NewWithConfig(ctx, config))
	cache := redis.NewClient(&redis.Options{Addr: address("REDIS_PORT")})
	check(redisotel.InstrumentTracing(cache, redisotel.WithCallerEnabled(false)))
	web := &http.Client{Transport: otelhttp.NewTransport(http.DefaultTransport,
		otelhttp.WithClientTrace(func(ctx context.Context) *httptrace.ClientTrace { return otelhttptrace.NewClientTrace(ctx) }))}
	queues, reservations := dial("amqp://"+address("RABBITMQ_PORT")), openTopic()

	mux := http.NewServeMux()
	mux.HandleFunc("POST /reserve", func(_ http.ResponseWriter, r *http.Request) {
		ctx := r.Context()
		must(db.Exec(ctx, "SELECT $1::int", 1))
		check(cache.Incr(ctx, "reserved").Err())
		price := must(web.Do(must(http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address("SHOP_PORT")+"/price", nil))))
		must(io.Copy(io.Discard, price.Body))
		check(price.Body.Close())
		reservations.send(ctx)
	})
	mux.HandleFunc("POST /ship", func(_ http.ResponseWriter, r *http.Request) {
		orders := queues.drain("fulfil")
		reservations.take(r.Context(), orders)
		queues.send(r.Context(), "shipments", orders)
	})
	server := &http.Server{Addr: address("STOCK_PORT"), Handler: otelhttp.NewHandler(mux, "stock"), ReadHeaderTimeout: time.Minute}
	go func() {
		if err := server.ListenAndServe(); !errors.Is(err, http.ErrServerClosed) {
			log.Fatal(err)
		}
	}()
	<-ctx.Done()
	check(server.Shutdown(context.Background()))
	check(provider.Shutdown(context.Background()))
}
