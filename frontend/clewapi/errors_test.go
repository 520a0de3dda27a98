package clewapi

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend"
	ft "github.com/clewtrace/clew/frontend/frontendtest"
	"github.com/clewtrace/clew/internal/engine/errorcount"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// oneFailure has a failed span at the start of every request, and notes how long their times are.
type oneFailure struct {
	noRollups
	asked []time.Duration
}

func (*oneFailure) SearchTraceQL(context.Context, tenant.ID, *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
	return new(traceql.SearchAnswer), nil
}

func (q *oneFailure) CountErrors(_ context.Context, _ tenant.ID, r *errorcount.Request) (*errorcount.Answer, error) {
	q.asked = append(q.asked, time.Duration(r.End-r.Start))
	span := errorcount.Span{Start: r.Start,
		Operation: "get"}
	list := errorcount.NewBuilder(r.End)
	list.Add(1, func(int) *errorcount.Span { return &span }, func(int) (trace.ID, trace.SpanID) { return trace.ID{1}, trace.SpanID{1} })
	table := errorcount.NewTable(r)
	table.Add(list.List())
	a := table.Answer()
	a.Completeness = ft.Partial()
	return a, nil
}

func (*oneFailure) StampTraces(context.Context, tenant.ID, *errorcount.StampRequest) (*errorcount.StampAnswer, error) {
	return &errorcount.StampAnswer{}, nil
}

func TestParametersOfErrors(t *testing.T) {
	for query, want := range map[string]string{
		"":                  `200 [1h0m0s 10m0s] "operation":"get","count":1`,
		"before=7d":         `200 [1h0m0s 10m0s] "incomplete":"incomplete answer`,
		"before=5m":         `200 [1h0m0s 5m0s] "state":"ongoing"`,
		"before=0s":         `200 [1h0m0s] "state":"unknown"`,
		"service=a%22b":     `200 [1h0m0s 10m0s] { resource.service.name = \"a\\\"b\"`,
		"group=none":        `200 [1h0m0s] "groups":[]`,
		"start=0&end=60":    `200 [1m0s] "beforeStart":0`,
		"before=yesterday":  `400 [] parameter before`,
		"echoes=all":        `400 [] parameter echoes`,
		"stacks=all":        `400 [] parameter stacks`,
		"start=120&end=120": `400 [] parameter end`,
	} {
		q := &oneFailure{}
		w := ft.Get(New(frontend.DefaultConfig(), q, frontend.Options{}), "/api/clew/errors?"+query+"&end=1700000040")
		if part, ok := strings.CutPrefix(want, fmt.Sprint(w.Code, " ", q.asked, " ")); !ok || !strings.Contains(w.Body.String(), part) {
			t.Errorf("%q: %d %v %s, want %s", query, w.Code, q.asked, w.Body, want)
		}
	}
}

// stoppedEarly has reached its limit of bytes.
type stoppedEarly struct{ oneFailure }

func (q *stoppedEarly) CountErrors(ctx context.Context, id tenant.ID, r *errorcount.Request) (*errorcount.Answer, error) {
	a, err := q.oneFailure.CountErrors(ctx, id, r)
	a.Completeness, a.Stopped = traceql.Completeness{}, "a limit"
	return a, err
}

func TestCutErrorsAreIncomplete(t *testing.T) {
	w := ft.Get(New(frontend.DefaultConfig(), &stoppedEarly{}, frontend.Options{}), "/api/clew/errors?before=0s&end=1700000040")
	for _, want := range []string{`"incomplete":"Only the newest`, `"kind":"truncated"`} {
		if !strings.Contains(w.Body.String(), want) {
			t.Errorf("want %s in %s", want, w.Body)
		}
	}
}
