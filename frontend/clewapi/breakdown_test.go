package clewapi

import (
	"context"
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/clewtrace/clew/frontend"
	ft "github.com/clewtrace/clew/frontend/frontendtest"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// noRollups has no counts.
type noRollups struct{ frontend.FullQuerier }

func (noRollups) Rollups(context.Context, tenant.ID, *rollups.Request) (*rollups.Answer, error) {
	return &rollups.Answer{}, nil
}

// noTraces answers every search with an incomplete, empty result.
type noTraces struct{ noRollups }

func (noTraces) SearchTraceQL(context.Context, tenant.ID, *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
	return &traceql.SearchAnswer{Completeness: ft.Partial()}, nil
}

func TestParametersOfBreakdown(t *testing.T) {
	for query, want := range map[string]string{
		`q={}`: `200 "incomplete":"incomplete answer`,
		`service=a"b&operation=GET /&kind=Server`:       `200 resource.service.name = \"a\\\"b\"`,
		`service=a&serviceNamespace=eu`:                 `200 resource.service.namespace = \"eu\"`,
		`q={ .a = 1 } | select(.b) | order by duration`: `200 "query":"{ .a = 1 }"`,
		`service=s&q={ .v = 2 }&baseline={ .v = 1 }`:    `200 "baseline":{"query":"{ .v = 1 } | { resource.service.name = \"s\" }","start":1000000`,
		`q={}&role=probe`:                               `400 give service too`,
		`service=a&role=health`:                         `400 want request, probe`,
		`service=a&role=wait&incoming=true`:             `400 parameter incoming`,
		`q={}&baselineStart=100`:                        `200 "start":100000,"end":400000`,
		`q={}&baselineEnd=1000`:                         `200 "start":700000,"end":1000000`,
		`q={}&slowest=5 %`:                              `200 "threshold":0`,
		``:                                              `400 parameter q: is missing`,
		`q={ satus = error }`:                           `400 parameter q`,
		`q={} | rate()`:                                 `400 parameter q`,
		`q={} | order by duration limit 5`:              `400 parameter q`,
		`q={}&baseline={`:                               `400 parameter baseline`,
		`q={}&baselineStart=9&baselineEnd=8`:            `400 parameter baselineEnd`,
		`q={}&slowest=100`:                              `400 parameter slowest`,
		`q={}&slowest=NaN`:                              `400 parameter slowest`,
		`q={}&slowest=5&baseline={}`:                    `400 parameter slowest`,
		`service=a&kind=server }`:                       `400 parameter kind`,
		`q={}&margin=0`:                                 `200 "sampled":false`,
		`q={}&margin=-1`:                                `400 parameter margin`,
		`q={}&margin=NaN`:                               `400 parameter margin`,
		`q={}&paths=0`:                                  `400 parameter paths`,
		`q={}&wholeTraces=all`:                          `400 parameter wholeTraces`,
	} {
		v := url.Values{"start": {"1000"}, "end": {"1300"}}
		for pair := range strings.SplitSeq(query, "&") {
			name, value, _ := strings.Cut(pair, "=")
			v.Set(name, value)
		}
		w := ft.Get(New(frontend.DefaultConfig(), noTraces{}, frontend.Options{}), "/api/clew/breakdown?"+v.Encode())
		if part, ok := strings.CutPrefix(want, fmt.Sprint(w.Code, " ")); !ok || !strings.Contains(w.Body.String(), part) {
			t.Errorf("%q: %d %s, want %s", query, w.Code, w.Body, want)
		}
	}
}
