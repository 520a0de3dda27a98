package rpc

import (
	"context"
	"path"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/stats"
	"google.golang.org/grpc/status"
)

// metrics are the client-side metrics of calls to other processes.
type metrics struct {
	calls, sent, received *prometheus.CounterVec
	seconds               *prometheus.HistogramVec
}

func newMetrics(reg prometheus.Registerer) *metrics {
	f := promauto.With(reg)
	counter := func(name, help string, labels ...string) *prometheus.CounterVec {
		return f.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, labels)
	}
	return &metrics{
		calls:    counter("clew_storage_rpc_calls_total", "Completed gRPC calls to other processes of the cluster, by method and outcome.", "method", "outcome"),
		sent:     counter("clew_storage_rpc_sent_bytes_total", "Request bytes sent in gRPC calls to other processes of the cluster.", "method"),
		received: counter("clew_storage_rpc_received_bytes_total", "Response bytes received in gRPC calls to other processes of the cluster.", "method"),
		seconds: f.NewHistogramVec(prometheus.HistogramOpts{
			Name: "clew_storage_rpc_call_seconds", Help: "Duration of gRPC calls to other processes of the cluster. A call of the method Recent lasts as long as its query.",
			Buckets: prometheus.ExponentialBuckets(0.0005, 4, 9),
		}, []string{"method"}),
	}
}

// method is the state of one call in progress.
type method struct {
	name           string
	sent, received prometheus.Counter
	seconds        prometheus.Observer
	stream         bool // the stream carries many calls, which Net.Called counts
	answered       atomic.Bool
}

type methodKey struct{}

// TagRPC implements stats.Handler.
func (m *metrics) TagRPC(ctx context.Context, info *stats.RPCTagInfo) context.Context {
	name := path.Base(info.FullMethodName)
	return context.WithValue(ctx, methodKey{}, &method{name: name, sent: m.sent.WithLabelValues(name), received: m.received.WithLabelValues(name), seconds: m.seconds.WithLabelValues(name)})
}

// HandleRPC implements stats.Handler.
func (m *metrics) HandleRPC(ctx context.Context, s stats.RPCStats) {
	c, _ := ctx.Value(methodKey{}).(*method)
	if c == nil {
		return
	}
	switch s := s.(type) {
	case *stats.Begin:
		c.stream = s.IsClientStream
	case *stats.OutPayload:
		c.sent.Add(float64(s.WireLength))
	case *stats.InPayload:
		c.received.Add(float64(s.WireLength))
		c.answered.Store(true)
	case *stats.End:
		if c.stream {
			return
		}
		err := s.Error
		if c.answered.Load() && status.Code(err) == codes.Canceled {
			err = nil // the caller cancelled because it had received enough
		}
		c.seconds.Observe(s.EndTime.Sub(s.BeginTime).Seconds())
		m.calls.WithLabelValues(c.name, outcome(err)).Inc()
	}
}

// TagConn implements stats.Handler.
func (*metrics) TagConn(ctx context.Context, _ *stats.ConnTagInfo) context.Context { return ctx }

// HandleConn implements stats.Handler.
func (*metrics) HandleConn(context.Context, stats.ConnStats) {}

// outcome returns the gRPC status code in lower case, such as ok or unavailable.
func outcome(err error) string { return strings.ToLower(status.Code(err).String()) }

// Called records one of the calls that a stream carries.
func (n *Net) Called(method, outcome string, took time.Duration) {
	n.metrics.seconds.WithLabelValues(method).Observe(took.Seconds())
	n.metrics.calls.WithLabelValues(method, outcome).Inc()
}
