package compactor

import (
	"maps"
	"slices"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/dialect"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/versions"
)

// pushGivenUp stores a request of Go whose context was cancelled. Its outcome is "cancelled" until correctRow.
func (l *rulesLab) pushGivenUp(n int) {
	batch := spans.New()
	batch.Add(spans.Span{Trace: spans.TraceID(uint64(n)), ID: spans.ID(1), Name: "GET", Kind: ptrace.SpanKindServer, Start: time.Now(), Service: "shop",
		Resource: spans.Attributes{"telemetry.sdk.language": "go"}, Status: ptrace.StatusCodeError, Message: "context canceled"})
	l.push(batch.OTLP())
}

// correctRow restarts the lab as a release by whose table the requests of pushGivenUp have failed. The result is what
// its cluster writes, in which the processes still have different tables.
func (l *rulesLab) correctRow() *versions.Set {
	l.t.Cleanup(derived.CorrectDialectForTest("Go's libraries record the error of a cancelled context", func(d *dialect.Dialect) {
		d.When = slices.Clone(d.When)
		d.When[len(d.When)-1].Values = []string{"*operation was canceled"}
	}))
	l.start()
	written := versions.Newest()
	written.Dialects = 0
	l.c.env.Writes = func() versions.Set { return written }
	return &written
}

type byEnding map[derived.Facts]float64

func (l *rulesLab) expectEndings(when string, want byEnding) {
	l.t.Helper()
	a, err := l.q.Rollups(l.t.Context(), thinned, &rollups.Request{To: 1 << 25, Step: 1 << 25, By: rollups.ByFacts})
	if err != nil {
		l.t.Fatal(err)
	}
	got := byEnding{}
	for _, s := range a.Series {
		got[s.Facts&(derived.OutcomeFacts|derived.InexactFacts)] += s.Total().Calls
	}
	if !maps.Equal(got, want) || !a.Completeness.Complete() {
		l.t.Errorf("%s: %v and %+v, want %v", when, got, a.Completeness, want)
	}
}

func TestCorrectedRowIsCountedAgain(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		const rules = `rules: [{query: '{ trace:id = "1" }', retention: 1h}]`
		l := newRulesLab(t, 1, rules, func(c *Config) { c.RollupRetention = 400 * day })
		l.pushGivenUp(1)
		l.pushGivenUp(2)
		l.at(4 * time.Hour)
		l.at(5 * time.Hour)
		l.expectEndings("before the correction", byEnding{derived.Cancelled: 2})
		before := l.blocks(thinned)

		written := l.correctRow()
		want := byEnding{derived.Failed: 1, derived.Cancelled | derived.Outdated: 1} // a removed span cannot be counted again
		l.at(6 * time.Hour)
		l.expectEndings("while the tables differ", want)
		if !slices.EqualFunc(l.blocks(thinned), before, func(a, b *manifest.Entry) bool { return a.ID == b.ID }) {
			t.Error("blocks were counted again while the processes have different tables")
		}

		written.Dialects = dialect.Current().ID()
		l.at(7 * time.Hour)
		l.at(8 * time.Hour)
		l.start()
		l.expectEndings("counted again", want)
		for _, e := range l.blocks(thinned) {
			if int(e.Dialects) != dialect.Current().ID() {
				t.Errorf("a block still has the table %d", e.Dialects)
			}
		}
	})
}

// TestRetentionRuleWaitsForCorrectedRow has a trace that a rule keeps only by the former table. The record of the rule
// has the meaning of that table, or of an earlier function, or none, as releases up to 0.6.0 have written it.
func TestRetentionRuleWaitsForCorrectedRow(t *testing.T) {
	for name, recorded := range map[string]string{"another table": "facts " + derived.FactsID(), "format 6": "facts 3", "no meaning": ""} {
		t.Run(name, func(t *testing.T) {
			testwait.Bubble(t, func(t *testing.T) {
				const rules = `rules: [{query: '{ span:outcome = "cancelled" }', retention: 90d}]`
				l := newRulesLab(t, 1, rules, func(c *Config) { c.RetentionRulesDelay = day })
				l.pushGivenUp(1)
				l.at(time.Hour)
				l.at(14 * day)
				_, err := retention.Update(t.Context(), l.store, thinned, func(h retention.History) (retention.History, bool) {
					h.Current.List = slices.Clone(h.Current.List)
					h.Current.List[0].Meaning = recorded
					return h, true
				}, nil)
				noError(t, err)
				l.expectReports(false, false)

				l.correctRow()
				l.at(14*day + 2*time.Hour)
				l.expectReports(true, false)
				if l.spansOf(spans.TraceID(1))[0] != 1 {
					t.Error("the trace was removed before the delay has ended")
				}
				l.at(15*day + 3*time.Hour)
				if l.spansOf(spans.TraceID(1))[0] != 0 {
					t.Error("the corrected rule does not apply after the delay")
				}
			})
		})
	}
}
