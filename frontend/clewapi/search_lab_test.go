package clewapi_test

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/clewapi"
	"github.com/clewtrace/clew/frontend/dispatch"
	"github.com/clewtrace/clew/integration/lab"
	"github.com/clewtrace/clew/internal/cluster/querygrpc"
	"github.com/clewtrace/clew/internal/cluster/querygrpc/querygrpctest"
	"github.com/clewtrace/clew/internal/cluster/remote/remotetest"
	"github.com/clewtrace/clew/internal/engine/pushdown"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/traceql/traceqltest"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
)

// searchLab has spans in blocks and live, and the API over them: in one process, and in a cluster.
type searchLab struct {
	t       *testing.T
	querier *querier.Querier
	with    func(querier.Config) *querier.Querier
	apis    map[string]http.Handler
}

// farIngester has what is live in another process.
type farIngester struct {
	near querier.Recent
	far  *remotetest.Ingester
}

func (f farIngester) Recent(ctx context.Context, id tenant.ID, version uint64) (storage.Recent, uint64) {
	r, newer := f.near.Recent(ctx, id, version)
	if len(r.Sources) > 0 {
		r.Sources = f.far.Sources(r.Sources)
	}
	return r, newer
}

// clusterOver returns two queriers that share the queries, with the live spans in another process.
func clusterOver(t *testing.T, l *lab.Lab) *dispatch.Dispatcher {
	far, cfg := farIngester{l.Live, remotetest.New(t, pushdown.Evaluate)}, querier.DefaultConfig()
	var workers []dispatch.Worker
	for i := range 2 {
		name := fmt.Sprint("querier-", i)
		conn, _ := querygrpctest.Serve(t, querier.New(cfg, far, l.Blocks, querier.Options{}))
		workers = append(workers, dispatch.Worker{Name: name, Querier: querygrpc.NewClient(name, conn, 1<<30)})
	}
	divided := dispatch.DefaultConfig()
	divided.ShardSpans = 1
	return dispatch.New(divided, func() []dispatch.Worker { return workers }, dispatch.Options{Metrics: cfg.MetricsOptions(), Logger: slog.New(slog.DiscardHandler)})
}

// newSearchLab cuts a block behind each push for which cut says so.
func newSearchLab(t *testing.T, set traceqltest.Set, cut func() bool) *searchLab {
	l := lab.New(t)
	l.Received = time.Unix(0, int64(traceqltest.Now))
	for _, b := range set.OTLP() {
		l.PushOTLP(tenant.Single, b, cut())
	}
	with := func(cfg querier.Config) *querier.Querier { return l.NewQuerier(cfg, querier.Options{}) }
	return &searchLab{t, l.Querier, with, map[string]http.Handler{
		"one process": clewapi.New(frontend.DefaultConfig(), l.Querier, frontend.Options{}),
		"cluster":     clewapi.New(frontend.DefaultConfig(), clusterOver(t, l), frontend.Options{}),
	}}
}

// searchReply is an answer of /search or /find.
type searchReply struct {
	URLQuery                                 string
	Error, Incomplete, Value, Query, TraceID string
	More                                     bool
	Keys                                     []struct {
		Key, Value string
		Traces     int
	}
	Traces []struct {
		TraceID  string
		Duration float64
		Match    *struct {
			SpanID, Service string
			Of              int
		}
	}
	raw string // with the headers
}

// ask has a limited reader ask, if there is a namespace.
func (l *searchLab) ask(api, route string, v url.Values, namespace string) (out searchReply) {
	l.t.Helper()
	r, w := httptest.NewRequestWithContext(l.t.Context(), "GET", "/api/clew/"+route+"?"+v.Encode(), nil), httptest.NewRecorder()
	if namespace != "" {
		r.Header.Set(tenant.NamespacesHeader, namespace)
	}
	l.apis[api].ServeHTTP(w, r)
	if err := json.Unmarshal(w.Body.Bytes(), &out); err != nil || w.Code != 200 && w.Code != 400 || out.Incomplete != "" {
		l.t.Fatalf("%s, %s %v: status %d, %s: %v", api, route, v, w.Code, w.Body, err)
	}
	out.raw = fmt.Sprint(w.Header(), w.Body)
	return out
}

// searchedSpans are odd ones, and so many plain ones that their attributes lie in blocks in every way: in
// dictionaries that the index has and that it has not, in columns without one, and in no column.
func searchedSpans(rng *rand.Rand, plain int) traceqltest.Set {
	type attrs = []traceqltest.Attribute
	set := traceqltest.RandomSet(rng)
	for push := range 2 {
		var spans []*traceqltest.Span
		for i := range plain / 2 {
			n := push*plain/2 + i
			trace := rng.IntN(plain)
			s := &traceqltest.Span{Trace: [16]byte{0: byte(trace), 1: byte(trace >> 8), 2: 9}, ID: [8]byte{0xab, byte(n), byte(n >> 8)}, Name: "plain",
				Start:    traceqltest.Now + rng.Uint64N(4e9),
				Resource: attrs{{Key: "service.name", Value: "s1"}, {Key: "k8s.namespace.name", Value: []string{"shop", "pay"}[n%2]}, {Key: "pod", Value: fmt.Sprint("pod-", n%6)}},
				Attributes: attrs{{Key: "order", Value: fmt.Sprint("Ord-", n)}, {Key: "user name", Value: fmt.Sprint("Ärger-", n%300)}, {Key: "n", Value: int64(1e6 + n)},
					{Key: "code", Value: int64(500 + n%3)}, {Key: "ratio", Value: float64(n) + 0.5}, {Key: "raw", Value: []byte{0xcd, byte(n), byte(n >> 8)}}}}
			s.End = s.Start + rng.Uint64N(1e9)
			if n%5 == 0 {
				s.Attributes = append(s.Attributes, traceqltest.Attribute{Key: fmt.Sprint("rare=", n), Value: []any{fmt.Sprint("Ord-", n+1), int64(1e6 + n + 2), []any{"z", fmt.Sprint("Ord-", n+3)}}[n/5%3]})
			}
			if n%7 == 0 {
				s.Events = []traceqltest.Item{{Name: "e"}, {Name: "e", Attributes: attrs{{Key: "order", Value: fmt.Sprint("ord-", n+1)}}}}
			}
			spans = append(spans, s)
		}
		set = append(set, spans)
	}
	return set
}
