package paging

import (
	"context"
	"math/rand/v2"
	"testing"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// retries answers each search with 100 messages that have failed. Some of them then succeed.
type retries struct {
	noSpans
	succeed  int
	searches int
}

func (r *retries) SearchTraceQL(context.Context, tenant.ID, *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
	attempt := func(n byte) traceql.SpanMatch {
		s := traceql.SpanMatch{Start: uint64(n), End: uint64(n), Attributes: []traceql.Attribute{
			{Name: "kind", Value: traceql.Value{N: int64(ptrace.SpanKindConsumer)}},
			{Name: semconv.MessageID[0], Value: traceql.Value{Type: traceql.String, S: "message"}},
		}}
		s.ID[0] = n
		return s
	}
	r.searches++
	a := &traceql.SearchAnswer{}
	for i := range 100 {
		attempts := []traceql.SpanMatch{attempt(1)}
		if r.searches > 1 && i < r.succeed { // the first search is for the failures
			attempts = append(attempts, attempt(2))
		}
		a.Traces = append(a.Traces, traceql.TraceMatch{ID: trace.ID{byte(i)}, Spansets: []traceql.Spanset{{Spans: attempts}}})
	}
	return a, nil
}

// A third of a consumer's attempts always fail, so the counts do not show when its outage is over.
func TestPageEndsOnceRetriesSucceedAgain(t *testing.T) {
	at := between(shape{perMinute: 60, failing: 0.33}, shape{perMinute: 60, failing: 1}, hour, hour+10)
	e := countsOf(rand.New(rand.NewPCG(1, 1)), Key{Type: Consumer, Service: "worker"}, 2*hour, 1, at)
	outage := Condition{Key: e.Key, Signal: Failed, Since: origin + hour, Last: origin + hour + 9, Fired: origin + hour + 2, Hold: defaultHold, Usual: floor, Share: 1}
	for succeed, wantOpen := range map[int]bool{100: false, 30: true, 0: true} {
		to := e.minute(e.running())
		j := &judge{From: to - 10, To: to, Known: []Condition{outage}, Settings: Settings{}.withDefaults(), first: origin}
		j.source = &retries{succeed: succeed}
		j.reader = traffic.NewReader(j.source, j.Rules, origin, to+1)
		j.survey = newSurvey(origin, to)
		j.environment = j.newEntry(Key{Type: Environment})
		j.judgeService(t.Context(), []*Entry{e, j.newEntry(Key{Type: Service, Service: e.Service})})
		if len(j.Conditions) != 1 || j.Conditions[0].IsOpen() != wantOpen {
			t.Errorf("%d of 100 succeed, and the first of %d conditions is %+v", succeed, len(j.Conditions), j.Conditions[0])
		}
	}
}
