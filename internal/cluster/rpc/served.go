package rpc

import (
	"context"
	"path"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"google.golang.org/grpc/stats"
)

// servedMetrics are the server-side metrics of calls from other processes. They show whether the processes of
// a role share their load evenly.
type servedMetrics struct {
	requests, received, sent *prometheus.CounterVec
	rows                     prometheus.Counter
}

func newServedMetrics(reg prometheus.Registerer) *servedMetrics {
	f := promauto.With(reg)
	counter := func(name, help string) *prometheus.CounterVec {
		return f.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, []string{"method"})
	}
	return &servedMetrics{
		requests: counter("clew_storage_rpc_server_requests_total", "Request messages received in gRPC calls from other processes of the cluster."),
		received: counter("clew_storage_rpc_server_received_bytes_total", "Request bytes received in gRPC calls from other processes of the cluster."),
		sent:     counter("clew_storage_rpc_server_sent_bytes_total", "Response bytes sent in gRPC calls from other processes of the cluster."),
		rows: f.NewCounter(prometheus.CounterOpts{
			Name: "clew_storage_rpc_server_rows_total",
			Help: "Live spans that an ingester evaluated or sent columns of for queriers. A span counts once for each request.",
		}),
	}
}

// servedCall holds the counters of one call in progress.
type servedCall struct{ requests, received, sent, rows prometheus.Counter }

type servedKey struct{}

// TagRPC implements stats.Handler. The counters are looked up with the first request, because only a
// registered method receives one. A client therefore cannot create labels.
func (m *servedMetrics) TagRPC(ctx context.Context, info *stats.RPCTagInfo) context.Context {
	return context.WithValue(ctx, servedKey{}, sync.OnceValue(func() *servedCall {
		name := path.Base(info.FullMethodName)
		return &servedCall{m.requests.WithLabelValues(name), m.received.WithLabelValues(name), m.sent.WithLabelValues(name), m.rows}
	}))
}

// HandleRPC implements stats.Handler.
func (m *servedMetrics) HandleRPC(ctx context.Context, s stats.RPCStats) {
	call, ok := ctx.Value(servedKey{}).(func() *servedCall)
	if !ok {
		return
	}
	switch s := s.(type) {
	case *stats.InPayload:
		call().requests.Inc()
		call().received.Add(float64(s.WireLength))
	case *stats.OutPayload:
		call().sent.Add(float64(s.WireLength))
	}
}

// TagConn implements stats.Handler.
func (*servedMetrics) TagConn(ctx context.Context, _ *stats.ConnTagInfo) context.Context { return ctx }

// HandleConn implements stats.Handler.
func (*servedMetrics) HandleConn(context.Context, stats.ConnStats) {}

// CountRows records that the handler of a call has read n rows. ctx is that of the call.
func CountRows(ctx context.Context, n int) {
	if call, ok := ctx.Value(servedKey{}).(func() *servedCall); ok {
		call().rows.Add(float64(n))
	}
}
