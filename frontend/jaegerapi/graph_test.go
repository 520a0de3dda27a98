package jaegerapi

import (
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend"
	ft "github.com/clewtrace/clew/frontend/frontendtest"
	"github.com/clewtrace/clew/storage/storagetest/spans"
)

// shopGraph has a node of every kind. Spans are numbered by their place, from 1.
func shopGraph(t *testing.T) *ft.TraceQL {
	const server, client, producer, consumer = ptrace.SpanKindServer, ptrace.SpanKindClient, ptrace.SpanKindProducer, ptrace.SpanKindConsumer
	batch := spans.New()
	for i, s := range []struct {
		trace, parent, link byte
		service             string
		kind                ptrace.SpanKind
		ms                  uint64
		attributes          string
	}{
		{1, 0, 0, "web", server, 900, ""},
		{1, 1, 0, "web", client, 400, "peer.service=orders"},
		{1, 2, 0, "orders", server, 100, ""},
		{1, 3, 0, "orders", client, 5, "db.system=postgresql db.name=orders"},
		{1, 3, 0, "orders", client, 1, "db.system.name=redis db.namespace=0"},
		{1, 3, 0, "orders", client, 50, "server.address=pay.example.com"},
		{1, 3, 0, "orders", producer, 2, "messaging.system=kafka messaging.destination.name=paid"},
		{1, 7, 0, "mail", consumer, 30, "messaging.system=kafka messaging.destination.name=paid"},
		{1, 7, 0, "ledger", consumer, 30, ""},
		{2, 0, 7, "audit", consumer, 30, ""}, // only its link says where the message is from
		{3, 0, 0, "report", client, 9, "db.system=postgresql db.name=orders"},
	} {
		sp := batch.Add(spans.Span{Trace: [16]byte{s.trace}, ID: [8]byte{byte(i + 1)}, Parent: [8]byte{s.parent}, Service: s.service, Kind: s.kind,
			Start: time.Unix(0, int64(ft.Epoch)), Duration: time.Duration(s.ms) * time.Millisecond})
		if i == 1 {
			sp.Status().SetCode(ptrace.StatusCodeError) // for the client alone
		}
		for a := range strings.FieldsSeq(s.attributes) {
			key, value, _ := strings.Cut(a, "=")
			sp.Attributes().PutStr(key, value)
		}
		if s.link != 0 {
			l := sp.Links().AppendEmpty()
			l.SetTraceID([16]byte{1})
			l.SetSpanID([8]byte{s.link})
		}
	}
	return &ft.TraceQL{Counted: batch.Assemble()}
}

type graphEdge struct {
	Parent, Child, ParentKind, ChildKind, ConnectionType string
	CallCount, ErrorCount                                int
	CallsPerSecond                                       float64
	ClientSeconds, ServerSeconds                         struct{ Count, Mean, P50, P99 float64 }
}

func TestGraph(t *testing.T) {
	h := handlerOf(&ft.Querier{}, shopGraph(t), frontend.DefaultConfig(), frontend.Options{})
	ask := func(query string) (edges []graphEdge) {
		var answer struct{ Data []graphEdge }
		if w := ft.Get(h, "/api/dependencies?"+query); w.Code != 200 || json.Unmarshal(w.Body.Bytes(), &answer) != nil {
			t.Fatalf("%s: %d %s", query, w.Code, w.Body)
		}
		return answer.Data
	}
	var got []string
	all := ask("details=true&lookback=540000") // which touches ten minutes
	for _, e := range all {
		got = append(got, fmt.Sprintf("%s %s > %s %s, %d %s", e.ParentKind, e.Parent, e.ChildKind, e.Child, e.CallCount, e.ConnectionType))
	}
	if want := []string{
		"service orders > database orders (database), 1 database",
		"service orders > queue paid, 1 messaging_system",
		"service orders > external pay.example.com, 1 virtual_node",
		"service orders > cache redis, 1 database",
		"queue paid > service audit, 1 messaging_system",
		"queue paid > service ledger, 1 messaging_system",
		"queue paid > service mail, 1 messaging_system",
		"service report > database orders (database), 1 database",
		"user user > service web, 1 virtual_node",
		"service web > service orders, 1 ",
	}; !slices.Equal(got, want) {
		t.Fatalf("edges:\n%s", strings.Join(got, "\n"))
	}
	e := all[len(all)-1]
	within := func(got, want float64) bool { return got >= want/2 && got <= 2*want }
	if e.ErrorCount != 1 || math.Abs(e.CallsPerSecond-1./600) > 1e-12 || e.ClientSeconds.Mean != .4 || e.ServerSeconds.Mean != .1 || !within(e.ClientSeconds.P99, .4) || !within(e.ServerSeconds.P50, .1) {
		t.Errorf("a call of 400 ms that the server answered in 100: %+v", e)
	}
	for query, want := range map[string]string{
		"service=web":               "web>orders",
		"service=web&depth=2":       "orders>orders (database) orders>paid orders>pay.example.com orders>redis web>orders",
		"service=mail&depth=3":      "orders>paid paid>mail web>orders",
		"service=orders+(database)": "orders>orders (database) report>orders (database)",
		"service=report&depth=9":    "report>orders (database)",
	} {
		got = nil
		for _, e := range ask("links=graph&" + query) {
			got = append(got, e.Parent+">"+e.Child)
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: %s, want %s", query, got, want)
		}
	}
}
