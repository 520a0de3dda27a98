package frontend_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/clewtrace/clew/frontend"
	ft "github.com/clewtrace/clew/frontend/frontendtest"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

// TestLimitedReadersSeeNoCost checks that namespace-restricted users do not see the cost of a query, which
// depends on hidden data. They still learn that a result is incomplete, including partial results.
func TestLimitedReadersSeeNoCost(t *testing.T) {
	fake := &ft.TraceQL{SendProgress: func(call func()) { call() }}
	ql := frontend.InstrumentTraceQL(fake)
	q := frontend.Instrument(&ft.Querier{Completeness: ft.Partial().Completeness})
	answers := func(ctx context.Context) (out []*traceql.Completeness) {
		t.Helper()
		search := &traceql.SearchRequest{Limit: 2, Explain: true, Progress: func(a *traceql.SearchAnswer) { out = append(out, &a.Completeness) }}
		found, err := ql.SearchTraceQL(ctx, tenant.Single, search)
		if err != nil || (len(found.Plan) > 0) != (redact.FromContext(ctx) == nil) {
			t.Errorf("search: %v, plan %v", err, found.Plan)
		}
		counted, err1 := ql.QueryMetrics(ctx, tenant.Single, &traceql.MetricsRequest{Start: ft.Epoch, End: ft.Epoch + 1e9, Step: 1e9})
		names, err2 := ql.TagNames(ctx, tenant.Single, &traceql.TagNamesRequest{})
		values, err3 := ql.TagValues(ctx, tenant.Single, &traceql.TagValuesRequest{})
		_, c, err4 := q.Services(ctx, tenant.Single)
		if err := errors.Join(err1, err2, err3, err4); err != nil {
			t.Fatal(err)
		}
		return append(out, &found.Completeness, &counted.Completeness, &names.Completeness, &values.Completeness, &traceql.Completeness{Completeness: c})
	}
	whole := answers(t.Context())
	for i, c := range answers(redact.NewContext(t.Context(), redact.Parse("bank"))) {
		h := http.Header{}
		frontend.SetCompleteness(h, &c.Completeness)
		said := fmt.Sprint(frontend.IncompleteMessage(&c.Completeness), h, c.Spans, c.Traces, c.BlockBytes)
		if c.Complete() || strings.Contains(said, "01M89") || strings.ContainsAny(said, "23456789") || h.Get(frontend.CompletenessHeader) != "incomplete" {
			t.Errorf("answer %d: a limited reader is told %s", i, said)
		}
		if whole[i].Complete() || whole[i].BlockBytes == 0 {
			t.Errorf("answer %d: others are told %+v", i, whole[i])
		}
	}
}

// TestErrorsForLimitedReaders checks that storage errors, which may reveal hidden data, are masked.
func TestErrorsForLimitedReaders(t *testing.T) {
	f := frontend.New(frontend.DefaultConfig(), frontend.Options{})
	bad := fmt.Errorf("page 7 of 8123 bytes: %w", errors.New("checksum"))
	for err, want := range map[error]int{bad: 500, fmt.Errorf("block x: %w", context.DeadlineExceeded): 504} {
		for _, namespaces := range [][]string{nil, {"bank"}} {
			code, msg := f.Call(t.Context(), "test", "x", frontend.Caller{Namespaces: namespaces}, "", func(context.Context) error { return err })
			if code != want || strings.Contains(msg, err.Error()) != (namespaces == nil) {
				t.Errorf("%v for a reader of %q: %d %s", err, namespaces, code, msg)
			}
		}
	}
}
