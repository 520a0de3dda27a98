package querygrpc_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/grpc"

	"github.com/clewtrace/clew/internal/cluster/querygrpc"
	"github.com/clewtrace/clew/internal/cluster/querygrpc/querygrpctest"
	"github.com/clewtrace/clew/internal/engine/wire"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
	"github.com/clewtrace/clew/storage/trace"
)

// revealing answers as a released querier does: with statistics, failures and a plan for every user.
type revealing struct{ querygrpc.Querier }

var (
	revealed = traceql.Completeness{Spans: 777, Traces: 777,
		Completeness: storage.Completeness{BlockBytes: 777, Failed: []storage.FailedSource{{Name: "block 777", Reason: "page 777"}}}}
	revealedPlan = []traceql.PlanStep{{Step: "count", On: "block 777"}}
)

func (revealing) Services(context.Context, tenant.ID) ([]string, storage.Completeness, error) {
	return nil, revealed.Completeness, nil
}

func (revealing) Traces(context.Context, tenant.ID, []trace.ID, storage.TimeRange) ([]*trace.Trace, storage.Completeness, error) {
	return nil, revealed.Completeness, nil
}

func (revealing) Rollups(context.Context, tenant.ID, *rollups.Request) (*rollups.Answer, error) {
	return &rollups.Answer{Completeness: revealed.Completeness, Plan: revealedPlan}, nil
}

func (revealing) SearchTraceQL(_ context.Context, _ tenant.ID, r *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
	r.Progress(&traceql.SearchAnswer{Completeness: revealed})
	return &traceql.SearchAnswer{Completeness: revealed, Plan: revealedPlan}, nil
}

func (revealing) CountMetrics(context.Context, tenant.ID, *traceql.MetricsRequest, func(*wire.MetricsCount)) (*wire.MetricsCount, error) {
	return &wire.MetricsCount{Completeness: revealed, Plan: revealedPlan}, nil
}

func (revealing) TagNames(context.Context, tenant.ID, *traceql.TagNamesRequest) (*traceql.TagNamesAnswer, error) {
	return &traceql.TagNamesAnswer{Completeness: revealed}, nil
}

// withoutRollups connects to a querier that has only the released method for rollups.
type withoutRollups struct{ *grpc.ClientConn }

func (w withoutRollups) NewStream(ctx context.Context, d *grpc.StreamDesc, method string, opts ...grpc.CallOption) (grpc.ClientStream, error) {
	return w.ClientConn.NewStream(ctx, d, strings.Replace(method, "/Rollups", "/NotThere", 1), opts...)
}

// TestOlderQueriersRevealNoStatistics checks that a namespace-restricted user learns from a querier of an
// earlier release that an answer is incomplete, but no more.
func TestOlderQueriersRevealNoStatistics(t *testing.T) {
	conn, _ := querygrpctest.Serve(t, revealing{})
	c := querygrpc.NewClient("q", withoutRollups{conn}, 1<<20)
	query, err := traceql.Parse("{ } | rate()")
	if err != nil {
		t.Fatal(err)
	}
	for _, reader := range []*redact.Reader{nil, redact.Parse("a")} {
		ctx := redact.NewContext(t.Context(), reader)
		var interim *traceql.SearchAnswer
		_, services, err1 := c.Services(ctx, "t")
		_, traces, err2 := c.Traces(ctx, "t", nil, storage.TimeRange{})
		rolledUp, err3 := c.Rollups(ctx, "t", &rollups.Request{To: 1, Step: 1})
		found, err4 := c.SearchTraceQL(ctx, "t", &traceql.SearchRequest{Query: query, Progress: func(a *traceql.SearchAnswer) { interim = a }})
		counted, err5 := c.CountMetrics(ctx, "t", &traceql.MetricsRequest{Query: query}, nil)
		names, err6 := c.TagNames(ctx, "t", &traceql.TagNamesRequest{})
		if err := errors.Join(err1, err2, err3, err4, err5, err6); err != nil {
			t.Fatal(err)
		}
		for _, a := range []any{services, traces, rolledUp, interim, found, counted, names} {
			text := fmt.Sprintf("%+v", a)
			if restricted := reader != nil; strings.Contains(text, "777") == restricted || strings.Contains(text, "some spans") != restricted {
				t.Errorf("%T, restricted %v: %s", a, restricted, text)
			}
		}
	}
}

// failing is a querier whose list of services lacks something.
type failing struct {
	querygrpc.Querier
	failed storage.FailedSource
}

func (f failing) Services(context.Context, tenant.ID) ([]string, storage.Completeness, error) {
	return nil, storage.Completeness{Failed: []storage.FailedSource{f.failed}}, nil
}

// TestFailuresOfOlderQueriersGetKinds sends the texts of the releases. A kind that is sent overrules the text.
func TestFailuresOfOlderQueriersGetKinds(t *testing.T) {
	const noTime = "not read: the query was about to time out"
	for sent, want := range map[storage.FailedSource]storage.FailureKind{
		{Name: "duplicates", Reason: noTime + "; retry, because the data read so far is cached"}:  storage.FailureNoTime,
		{Name: "block 1", Reason: "read abandoned to respond before the query timeout: canceled"}: storage.FailureNoTime,
		{Name: "older traces", Reason: "would read more than 1GiB; use a shorter time range"}:     storage.FailureOlderTraces,
		{Name: "block 1", Reason: "queries have used up their budget: use a shorter time range"}:  storage.FailureLimit,
		{Name: "block 1", Reason: "checksum mismatch"}:                                            storage.FailureOther,
		{Name: "older traces", Reason: noTime, Kind: storage.FailureOther}:                        storage.FailureOther,
	} {
		c, _, _ := dial(t, failing{failed: sent}, 1<<20)
		_, got, err := c.Services(t.Context(), "t")
		if err != nil || !got.HasFailure(want) {
			t.Errorf("%+v: %+v, %v", sent, got.Failed, err)
		}
	}
}
