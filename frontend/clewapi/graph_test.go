package clewapi

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend"
	ft "github.com/clewtrace/clew/frontend/frontendtest"
	"github.com/clewtrace/clew/storage/trace"
)

func TestGraphOfServices(t *testing.T) {
	start := time.Unix(1_700_000_040, 0) // a whole minute
	td := ptrace.NewTraces()
	for i, c := range []struct {
		minute            time.Duration
		callee, namespace string
	}{{-31, "pay", "old"}, {-30, "pay", "old"}, {-1, "pay", "old"}, {0, "rare", "attic"}, {28, "pay", "test"}, {29, "pay", "money"}, {29, "pay", "money"}, {30, "pay", "later"}} {
		for j, service := range []string{"web", c.callee} {
			rs := td.ResourceSpans().AppendEmpty()
			rs.Resource().Attributes().PutStr("service.name", service)
			rs.Resource().Attributes().PutStr("service.namespace", "shop")
			if j == 1 {
				rs.Resource().Attributes().PutStr("k8s.namespace.name", c.namespace)
			}
			s := rs.ScopeSpans().AppendEmpty().Spans().AppendEmpty()
			s.SetTraceID([16]byte{byte(i + 1)})
			s.SetSpanID([8]byte{byte(j + 1)})
			s.SetParentSpanID([8]byte{byte(j)})
			s.SetStartTimestamp(pcommon.NewTimestampFromTime(start.Add(c.minute * time.Minute)))
			s.SetEndTimestamp(s.StartTimestamp() + 5e6)
		}
	}
	wire, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(td)
	if err != nil {
		t.Fatal(err)
	}
	traces, err := trace.AssembleAll(wire)
	if err != nil {
		t.Fatal(err)
	}
	h := New(frontend.DefaultConfig(), struct {
		frontend.Querier
		frontend.Counter
	}{&ft.Querier{}, &ft.TraceQL{Counted: traces}}, frontend.Options{})

	for query, want := range map[string]string{
		"":                     "pay in money; rare in attic; web in shop; web>pay 3, 0.005 s, before 2; web>rare 1, 0.005 s",
		"&service=rare":        "rare in attic; web in shop; web>rare 1, 0.005 s",
		"&service=nobody":      "",
		"&service=pay&depth=0": "400",
		"&depth=2":             "400",
	} {
		w := ft.Get(h, fmt.Sprintf("/api/clew/graph?start=%d&end=%d%s", start.Unix(), start.Unix()+1800, query))
		got := []string{fmt.Sprint(w.Code)}
		if w.Code == 200 {
			var g graphAnswer
			if err := json.Unmarshal(w.Body.Bytes(), &g); err != nil || g.Nodes == nil || g.Edges == nil || g.BeforeStart != start.UnixMilli()-1800e3 {
				t.Fatalf("%s: %s: %v", query, w.Body, err)
			}
			got = nil
			for _, n := range g.Nodes {
				got = append(got, n.Name+" in "+n.Namespace)
			}
			for _, e := range g.Edges {
				line := fmt.Sprintf("%s>%s %d, %v s", e.From, e.To, e.Now.Calls, e.Now.Mean)
				if e.Before != nil {
					line += fmt.Sprintf(", before %d", e.Before.Calls)
				}
				got = append(got, line)
			}
		}
		if got := strings.Join(got, "; "); got != want {
			t.Errorf("%q: %s, want %s", query, got, want)
		}
	}
}
