package usagetracker

import (
	"fmt"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	at "github.com/clewtrace/clew/storage/archive/archivetest"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

func dimensions(t testing.TB, list ...string) []limits.UsageDimension {
	c := limits.DefaultConfig()
	c.Ingest.UsageDimensions = list
	s, err := limits.New(c, limits.Options{})
	if err != nil {
		t.Fatal(err)
	}
	return s.Of("shop").UsageDimensions()
}

// scrape returns the values by their labels, without the tracker.
func scrape(t *testing.T, tr *Tracker) (series map[string]int, sum int) {
	w := httptest.NewRecorder()
	tr.Handler().ServeHTTP(w, httptest.NewRequest("GET", "/usage_metrics", nil))
	series = map[string]int{}
	for line := range strings.Lines(w.Body.String()) {
		if line[0] == '#' {
			continue
		}
		labels, value, ok := strings.Cut(strings.TrimPrefix(line, "tempo_usage_tracker_bytes_received_total{"), `,tracker="cost-attribution"`)
		rest, value, _ := strings.Cut(value, "} ")
		n, err := strconv.Atoi(strings.TrimSpace(value))
		if !ok || err != nil {
			t.Fatalf("unexpected line %q", line)
		}
		series[labels+rest], sum = n, sum+n
	}
	return series, sum
}

func span(service string, attributes map[string]any) at.Span {
	return at.Span{N: 1, Service: service, Namespace: "prod", Start: time.Unix(1, 0), Attributes: attributes}
}

func TestDimensions(t *testing.T) {
	large := span("cart", map[string]any{"group": "red", "k8s.namespace.name": "own", "body": strings.Repeat("x", 5000)})
	req := at.OTLP(large, span("cart", map[string]any{"group": 7}), span("cart", nil), span("pay\xff\"", map[string]any{"squad": true}))
	for _, c := range []struct {
		list []string
		want []string // the first has the large span
	}{
		{[]string{"resource.service.name"}, []string{`service_name="cart"`, `service_name="pay\""`}},
		{[]string{"span.service.name = app"}, []string{`app="__missing__"`}},
		{[]string{"resource.k8s.namespace.name=ns"}, []string{`ns="prod"`}},
		{[]string{"k8s.namespace.name"}, []string{`k8s_namespace_name="own"`, `k8s_namespace_name="prod"`}},
		{[]string{"span.group=g", "squad=g"}, []string{`g="red"`, `g="7"`, `g="__missing__"`, `g="true"`}},
		{[]string{"group", "service.name=s"}, []string{`group="red",s="cart"`, `group="7",s="cart"`, `group="__missing__",s="cart"`, `group="__missing__",s="pay\""`}},
	} {
		tr := New(DefaultConfig())
		tr.Count("shop", dimensions(t, c.list...), req)
		tr.Count("shop", dimensions(t, c.list...), req)
		tr.Count("bank", nil, req)
		got, sum := scrape(t, tr)
		for i, labels := range c.want {
			if n := got[labels+`,tenant="shop"`]; n == 0 || (n > 10_000) != (i == 0) {
				t.Errorf("%q: %s has %d bytes in %v", c.list, labels, n, got)
			}
		}
		if len(got) != len(c.want) || sum != 2*len(req) {
			t.Errorf("%q: %v adds up to %d, want %d", c.list, got, sum, 2*len(req))
		}
	}
}

func TestInvalidDimensions(t *testing.T) {
	for _, list := range [][]string{{""}, {"span."}, {"tenant"}, {"a=tracker"}, {"a=__name__"}, strings.Split("abcdefghijklmnopq", "")} {
		c := limits.DefaultConfig()
		c.Ingest.UsageDimensions = list
		if bad := c.Check(); len(bad) != 1 || bad[0].Key != "ingest.usage_dimensions" || strings.Contains(bad[0].Problem, "%!") {
			t.Errorf("%q: %v", list, bad)
		}
	}
}

func TestSeriesAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tr, by, sent := New(Config{MaxSeries: 2, StaleAfter: 15 * time.Minute}), dimensions(t, "service.name=s"), 0
		push := func(service string) {
			req := at.OTLP(span(service, nil))
			tr.Count("shop", by, req)
			sent += len(req)
		}
		for _, service := range []string{"a", "b", "c", "d", "a"} {
			push(service)
		}
		tr.Count("bank", dimensions(t, "team"), at.OTLP(span("a", nil))) // other labels in the same family
		if got, _ := scrape(t, tr); len(got) != 4 || got[`s="__overflow__",tenant="shop"`] != sent*2/5 {
			t.Errorf("with too many values: %v", got)
		}
		time.Sleep(10 * time.Minute)
		push("a")
		time.Sleep(10 * time.Minute)
		push("e")
		if got, _ := scrape(t, tr); fmt.Sprint(got) != fmt.Sprintf(`map[s="a",tenant="shop":%d s="e",tenant="shop":%d]`, sent*3/7, sent/7) {
			t.Errorf("after idle series have ended: %v", got)
		}
	})
}

func BenchmarkCount(b *testing.B) {
	var spans []at.Span
	for i := range 500 {
		spans = append(spans, span(fmt.Sprint("service-", i/125), map[string]any{"http.route": "/cart", "server.address": "cart", "server.port": 80, "rpc.method": "Get", "team": "red"}))
	}
	req := at.OTLP(spans...)
	for _, attribute := range []string{"resource.service.name", "span.team"} {
		b.Run(attribute, func(b *testing.B) {
			tr, by := New(DefaultConfig()), dimensions(b, attribute)
			for b.Loop() {
				tr.Count("shop", by, req)
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*len(spans)), "ns/span")
		})
	}
}
