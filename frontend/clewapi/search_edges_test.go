package clewapi_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/querier/traceql/traceqltest"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/spanfilter"
	"github.com/clewtrace/clew/storage/tenant"
)

// edgeTraces are chains of spans, each the child of the one before: service, kind, attributes. A "!" marks
// an error, "link" a link to the root of the next trace, and "name" is the span name.
var edgeTraces = []string{
	"shop client db.system.name=postgresql db.namespace=ledger",
	"shop client! db.system.name=postgresql db.namespace=ledger",
	"shop client! db.system=postgresql db.name=stock",
	"shop client! db.system=postgresql",
	"shop client! db.system=postgresql db.name=ledger server.address=pg.internal",
	"shop client! db.system=mysql db.name=shop",
	"pay client! db.system.name=postgresql db.namespace=ledger",
	"shop client! db.system=Redis db.namespace=0",
	"shop client db.system=redis net.peer.name=cache peer.service=sessions",
	`shop client! peer.service=a"b\c`,
	"shop client! server.address=ledger rpc.system=grpc",
	"shop client! messaging.system=kafka",
	"shop producer! messaging.destination.name=orders",
	"shop producer messaging.destination.name=orders > mail consumer! messaging.destination.name=inbox",
	"shop producer! > mail consumer messaging.destination=refunds",
	"shop producer! > mail consumer",
	"mail consumer! messaging.system=kafka",
	"pay consumer! messaging.destination.name=orders",
	"shop server!",
	"shop server > shop internal! > shop client",
	"shop server! peer.service=partner",
	"web client! > shop server",
	"web client > shop server!",
	"web internal! > shop internal",
	"app client > shop server!",
	"shop client > shop server!",
	"work consumer! link",
	"shop producer messaging.destination.name=jobs",
	"work server",
	"shop client! name=pg-pool.connect db.system=postgresql db.name=stock",
	"shop client name=pg.connect db.system=postgresql db.name=stock > shop client! db.system=postgresql db.name=ledger",
	"shop client! name=tcp.connect server.address=ledger",
	"shop client name=tcp.connect > shop server!",
	"web client! name=tls.connect > shop server",
	" client! db.system=sqlite",
}

// TestSearchByEdge searches for each edge of the service graph, and wants exactly the traces that the graph
// has counted for it. Every trace has its own minute, by which the graph tells them apart.
func TestSearchByEdge(t *testing.T) {
	kinds := map[string]int{"internal": 1, "server": 2, "client": 3, "producer": 4, "consumer": 5}
	var set traceqltest.Set
	for i, text := range edgeTraces {
		var spans []*traceqltest.Span
		for k, part := range strings.Split(text, " > ") {
			words, start := strings.Split(part, " "), traceqltest.Now-uint64(time.Duration(i)*time.Minute)
			s := &traceqltest.Span{Trace: [16]byte{15: byte(i + 1)}, ID: [8]byte{0: byte(k), 7: byte(i + 1)}, Name: "op", Start: start, End: start + 1e6}
			if k > 0 {
				s.Parent = spans[k-1].ID
			}
			if words[0] != "" {
				s.Resource = []traceqltest.Attribute{{Key: "service.name", Value: words[0]}}
			}
			kind, failed := strings.CutSuffix(words[1], "!")
			if s.Kind = kinds[kind]; failed {
				s.Status = 2
			}
			for _, pair := range words[2:] {
				key, value, _ := strings.Cut(pair, "=")
				if key == "name" {
					s.Name = value
				}
				if key == "link" {
					s.Links = []traceqltest.Item{{Trace: byte(i + 2)}}
				}
				s.Attributes = append(s.Attributes, traceqltest.Attribute{Key: key, Value: value})
			}
			spans = append(spans, s)
		}
		set = append(set, spans)
	}
	pushes := 0
	l := newSearchLab(t, set, func() bool { pushes++; return pushes == len(set)/2 })
	now := rollups.OfNanos(traceqltest.Now)
	counted := traffic.WithFailedConnections{Calls: l.querier, Stored: l.querier}
	graph, err := counted.Rollups(t.Context(), tenant.Single, &rollups.Request{Subject: rollups.Edges, From: now - 59, To: now + 1, Step: 1, By: rollups.ByAll, Durations: true})
	if err != nil || len(graph.Series) < 20 {
		t.Fatalf("the graph is %+v: %v", graph, err)
	}
	want := map[spanfilter.EdgeFilter]map[string]bool{}
	for _, s := range graph.Series {
		connection := string(s.Connection)
		if s.Connection == rollups.Direct {
			connection = spanfilter.DirectTagValue
		}
		for _, f := range []spanfilter.EdgeFilter{
			{Client: s.Client.Name, Server: s.Server.Name, Connection: connection}, {Client: s.Client.Name, Server: s.Server.Name},
			{Client: s.Client.Name}, {Server: s.Server.Name}, {Connection: connection},
		} {
			for _, f.Failed = range []bool{false, true} {
				if want[f] == nil {
					want[f] = map[string]bool{}
				}
				for _, p := range s.Points {
					if f.Failed && p.Errors > 0 || !f.Failed && p.Durations.Count() > 0 { // a connection has no duration
						want[f][edgeTraces[now-p.Minute]] = true
					}
				}
			}
		}
	}
	// Only the link names this queue, and a search cannot follow a link: it needs the consumer's service.
	maps.DeleteFunc(want, func(f spanfilter.EdgeFilter, _ map[string]bool) bool { return f.Client == "jobs" && f.Server == "" })
	search := func(tags map[string]string) searchReply {
		text, _ := json.Marshal(tags)
		return l.ask("one process", "search", url.Values{"tags": {string(text)}, "start": {fmt.Sprint((now - 59).Time().UnixMicro())}, "end": {fmt.Sprint((now + 1).Time().UnixMicro())}}, "")
	}
	for f, traces := range want {
		tags := map[string]string{spanfilter.TagClient: f.Client, spanfilter.TagServer: f.Server, spanfilter.TagConnection: f.Connection}
		if f.Failed {
			tags["error"] = "true"
		}
		reply := search(tags)
		var got []string
		for _, found := range reply.Traces {
			var n int
			_, _ = fmt.Sscanf(found.TraceID, "%x", &n) // 0 after an error, which fails below
			got = append(got, edgeTraces[n-1])
		}
		if f.Connection == "" { // such a filter does not look at the stage of a server's parent
			belowStage := func(text string) bool { return strings.Contains(text, ".connect > shop server") }
			got = slices.DeleteFunc(got, belowStage)
			maps.DeleteFunc(traces, func(text string, _ bool) bool { return belowStage(text) })
		}
		delete(traces, "shop client! name=tcp.connect server.address=ledger") // only other spans tell that this host is a database
		if slices.Sort(got); reply.Error != "" || !slices.Equal(got, slices.Sorted(maps.Keys(traces))) {
			t.Errorf("%+v: %s\n got %q\nwant %q", f, reply.Error, got, slices.Sorted(maps.Keys(traces)))
		}
	}
	if reply := search(map[string]string{spanfilter.TagConnection: "db"}); !strings.Contains(reply.Error, "want none, database") {
		t.Errorf("an unknown connection type: %s", reply.raw)
	}
}
