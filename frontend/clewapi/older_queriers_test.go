package clewapi

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend"
	ft "github.com/clewtrace/clew/frontend/frontendtest"
	"github.com/clewtrace/clew/internal/engine/call"
	"github.com/clewtrace/clew/internal/engine/errorcount"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/tenant"
)

// releasedQuerier refuses the fields that bf2859b0 does not know.
type releasedQuerier struct{ *site }

func refusalOf(q *traceql.Query) error {
	for _, field := range []string{"span:operation", "span:weight"} {
		if text := q.String(); strings.Contains(text, field+" =") || strings.Contains(text, field+",") {
			return &call.UnknownFieldError{Name: field, Err: errors.New("in any words")}
		}
	}
	return nil
}

func (s releasedQuerier) SearchTraceQL(ctx context.Context, t tenant.ID, r *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
	if err := refusalOf(r.Query); err != nil {
		return nil, err
	}
	return s.site.SearchTraceQL(ctx, t, r)
}

func (s releasedQuerier) QueryMetrics(ctx context.Context, t tenant.ID, r *traceql.MetricsRequest) (*traceql.MetricsAnswer, error) {
	if err := refusalOf(r.Query); err != nil {
		return nil, err
	}
	return s.site.QueryMetrics(ctx, t, r)
}

func (releasedQuerier) CountErrors(context.Context, tenant.ID, *errorcount.Request) (*errorcount.Answer, error) {
	return nil, errorcount.ErrUnsupported
}

func TestPagesWithOlderQueriers(t *testing.T) {
	const name = `say "span:operation"`
	var calls []siteCall
	for second := range 600 {
		calls = append(calls, siteCall{second: second, name: name, status: ptrace.StatusCodeError * ptrace.StatusCode(second/500)})
	}
	h := New(frontend.DefaultConfig(), releasedQuerier{newSite(t, calls)}, frontend.Options{})
	for route, want := range map[string]string{
		"errors?":   `"operation":"say \"span:operation\"","count":100`,
		"findings?": `"example"`,
		"search?operation=" + url.QueryEscape(name): `"traceId"`,
		"compare?a=" + siteTraceID(550).String():    `"typical"`,
	} {
		w := ft.Get(h, fmt.Sprintf("/api/clew/%s&end=%d", route, comparedStart.Unix()+600))
		if body := w.Body.String(); w.Code != http.StatusOK || !strings.Contains(body, want) || !strings.Contains(body, "upgrade the queriers") {
			t.Errorf("%s: %d %.1000s", route, w.Code, body)
		}
	}
}

// A route can ask a kind that no wrapper knows, and the querier behind the wrappers computes it.
func TestWrappersPassAnyKind(t *testing.T) {
	querier := &ft.Querier{}
	kind := &call.Kind[int, bool]{Name: "Reached", Compute: func(_ context.Context, q any, _ tenant.ID, _ *int) (*bool, error) {
		return new(q == any(querier)), nil
	}}
	for name, wrapped := range map[string]frontend.Querier{
		"withOlderQueriers": withOlderQueriers(frontend.Instrument(querier)),
		"LimitNames":        frontend.New(frontend.DefaultConfig(), frontend.Options{}).LimitNames(querier),
	} {
		reached, err := kind.Ask(t.Context(), wrapped, "a", new(int))
		if err != nil || !*reached {
			t.Errorf("%s does not pass the call on: %v", name, err)
		}
	}
}
