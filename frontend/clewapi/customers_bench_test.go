//go:build unix

package clewapi

import (
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend"
	ft "github.com/clewtrace/clew/frontend/frontendtest"
	"github.com/clewtrace/clew/frontend/tempoapi"
	"github.com/clewtrace/clew/integration/lab"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/storage/block/blocktest"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/tenant"
)

// BenchmarkCustomers compares the CPU time of an operation's customers with that of the plainest query that joins the
// two. No counts are cached. One span of ten names the customer, and two are the operation's.
func BenchmarkCustomers(b *testing.B) {
	l, rng := lab.New(b), rand.New(rand.NewPCG(1, 0))
	l.Received = comparedStart.Add(10 * time.Minute)
	const traces = 30_000
	for n := range traces {
		chain := []spans.Span{naming(served("web", "/shop"), "customer.id", fmt.Sprint("firm-", rng.IntN(1+rng.IntN(1000))))}
		for _, callee := range []string{"cart", "stock", "cart", "pay"} {
			chain = append(chain, calling("web", callee), served(callee, "/list"))
		}
		for i, s := range append(chain, calling("pay", "bank")) {
			s = answering(s, []int{200, 500}[rng.IntN(50)/49])
			s.Trace, s.ID, s.Parent = spans.TraceID(uint64(n+1)), spans.ID(uint64(i+1)), spans.ID(uint64(i))
			s.Start, s.Duration = comparedStart.Add(time.Duration(n+1)*19*time.Millisecond), time.Duration(1e6*math.Exp(6*rng.Float64()))
			l.Next.Join(s)
		}
		if n%10_000 == 9_999 {
			l.AddBlock("shop", 0)
		}
	}
	cfg := querier.DefaultConfig()
	cfg.CountsCacheBytes = 0
	q := l.NewQuerier(cfg, querier.Options{})
	options := defaultOptions(b)
	plain, own := tempoapi.New(frontend.DefaultConfig(), q, q, options), New(frontend.DefaultConfig(), q, options)
	cpu := func(api http.Handler, path, want string) float64 {
		before := blocktest.CPUSeconds(b)
		w := ft.Get(api, fmt.Sprintf("%s&start=%d&end=%d", path, comparedStart.Unix(), comparedStart.Unix()+600), tenant.Header, "shop")
		took := blocktest.CPUSeconds(b) - before
		if !strings.Contains(w.Body.String(), want) {
			b.Fatalf("%s lacks %s: %.500s", path, want, w.Body)
		}
		return took
	}
	join := url.QueryEscape(`{ resource.service.name = "cart" && span:operation = "GET /list" } && { span.customer.id != nil } | count_over_time()`)
	var ofJoin, ofList float64
	for b.Loop() {
		ofJoin += cpu(plain, "/api/metrics/query?q="+join, `"value":90000`)
		ofList += cpu(own, "/api/clew/customers?service=cart&operation=GET+/list", `"total":{"requests":60000,`)
	}
	b.ReportMetric(ofJoin*1000/float64(b.N), "join-cpu-ms")
	b.ReportMetric(ofList*1000/float64(b.N), "list-cpu-ms")
	b.ReportMetric(ofList/ofJoin, "list/join")
}
