package tempoapi

import (
	"bytes"
	"context"
	"fmt"
	"testing"

	"github.com/clewtrace/clew/frontend"
	ft "github.com/clewtrace/clew/frontend/frontendtest"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/tenant"
)

// counting answers metrics queries with last, and reports first as progress.
type counting struct {
	ft.TraceQL
	clock       clock
	first, last traceql.MetricsAnswer
}

func (c *counting) QueryMetrics(_ context.Context, _ tenant.ID, r *traceql.MetricsRequest) (*traceql.MetricsAnswer, error) {
	if r.Progress != nil && len(c.first.Series) > 0 {
		c.clock.advance(progressInterval)
		r.Progress(&c.first)
	}
	return &c.last, nil
}

func seriesOf(names ...string) (out []traceql.Series) {
	for _, name := range names {
		out = append(out, traceql.Series{
			Labels: []traceql.Attribute{{Name: "name", Value: traceql.Value{Type: traceql.String, S: name}}},
			Points: []traceql.Point{{Time: 1_700_000_000_000, Value: 1}},
		})
	}
	return out
}

// Clients keep the series of every message, so a streamed series stays even if later ones push it over the
// limit.
func TestLastMessageHasSentSeries(t *testing.T) {
	ql := &counting{first: traceql.MetricsAnswer{Series: seriesOf("kept", "pushed out")}, last: traceql.MetricsAnswer{Series: seriesOf("early", "kept")}}
	ql.last.Truncated = "there are 3 series"
	a := New(frontend.DefaultConfig(), &ft.Querier{}, ql, frontend.Options{})
	a.now = ql.clock.now
	got, err := call(t, serveBoth(t, a), "MetricsQueryRange", []byte("\x0a\x0a{}| rate()"))
	if err != nil || len(got) != 2 {
		t.Fatalf("%d messages, %v", len(got), err)
	}
	for _, name := range []string{"early", "kept", "pushed out"} {
		if n := bytes.Count(got[1], []byte(name)); n != 1 {
			t.Errorf("the last message has %q %d times", name, n)
		}
	}
}

// Grafana shows the last message of an instant query, and forgets the others.
func TestInstantAnswerIsOneMessage(t *testing.T) {
	names := make([]string, 30_000)
	for i := range names {
		names[i] = fmt.Sprintf("service-%030d", i)
	}
	addr := serveBoth(t, New(frontend.DefaultConfig(), &ft.Querier{}, &counting{last: traceql.MetricsAnswer{Series: seriesOf(names...)}}, frontend.Options{}))
	for method, want := range map[string]int{"MetricsQueryInstant": 1, "MetricsQueryRange": 3} {
		got, err := call(t, addr, method, []byte("\x0a\x0a{}| rate()"))
		if err != nil || len(got) != want {
			t.Errorf("%s: %d messages, %v, want %d", method, len(got), err, want)
		}
	}
}
