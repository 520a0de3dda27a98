package tempoapi

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/http"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/outline"
	"github.com/clewtrace/clew/frontend/analysis/request"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/trace"
)

// maxParts limits the lists of the critical path in a summary.
const maxParts = 8

// traceSummary tells a language model what a whole trace did, whichever of its spans the answer has.
type traceSummary struct {
	// Request is the span by which the trace is known, if that is not the root.
	Request    *request.Summary `json:"request,omitempty"`
	DurationMs float64          `json:"durationMs"`
	SpanCount  int              `json:"spanCount"`
	ErrorCount int              `json:"errorCount"`
	// These spans are no errors, whatever their status is.
	RefusedCount   int `json:"refusedCount,omitempty"`
	CancelledCount int `json:"cancelledCount,omitempty"`
	// FailureOrigin is the span in which the failure of the request arises, or else the first failure.
	FailureOrigin string         `json:"failureOriginSpanId,omitempty"`
	Services      []criticalPart `json:"criticalPathByService,omitempty"`
	Operations    []criticalPart `json:"criticalPathByName,omitempty"`
	Repeats       []repeat       `json:"repeats,omitempty"`
	Outliers      []string       `json:"outlierSpanIds,omitempty"`
}

type criticalPart struct {
	Service   string  `json:"service"`
	Name      string  `json:"name,omitempty"`
	Ms        float64 `json:"ms"`
	Share     float64 `json:"share"`
	SpanCount int     `json:"spanCount"`
	Longest   string  `json:"longestSpanId"`
}

// repeat describes the siblings that are left out because they are like a span of the answer.
type repeat struct {
	Like       string  `json:"likeSpanId"`
	Name       string  `json:"name"`
	Siblings   int     `json:"siblings"`
	SpanCount  int     `json:"spanCount"`
	ErrorCount int     `json:"errorCount,omitempty"`
	MinMs      float64 `json:"minMs"`
	MaxMs      float64 `json:"maxMs"`
	TotalMs    float64 `json:"totalMs"`
}

func milliseconds(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }

// llmTrace is an answer in typeLLM.
type llmTrace struct {
	trace     *trace.Trace // may be nil
	inspected int64
	partial   string // says why spans are missing
	summary   []byte // JSON, or nil
}

// summarize is llmTrace.shorten with the tenant's outcomes.
func (a *api) summarize(r *http.Request, answer *llmTrace, whole *trace.Trace, limit int) error {
	id := frontend.TenantOf(r)
	overrules, err := traffic.OverrulesOfTrace(r.Context(), a.rollups, id, a.fe.Traffic(id), whole)
	if errors.As(err, new(*traceql.RequestError)) {
		answer.partial = joinClauses(answer.partial, traffic.LacksOverrules+": "+err.Error())
	} else if err != nil {
		return err
	}
	return answer.shorten(r.Context(), whole, a.fe.Derived(id), overrules, limit)
}

// shorten keeps at most limit spans, and adds the summary of the whole trace, from which they were selected.
func (a *llmTrace) shorten(ctx context.Context, whole *trace.Trace, rules *derived.Rules, overrules traffic.Overrules, limit int) error {
	err := memory.Of(ctx).Keep(int64(len(whole.Spans)) * outline.BytesPerSpan)
	if err != nil {
		return err
	}
	tree := outline.New(whole, rules, overrules.InTrace(whole))
	s := summarize(tree)
	if selected := len(a.trace.Spans); selected > limit {
		if a.trace != whole {
			tree = outline.New(a.trace, rules, overrules.InTrace(a.trace))
		}
		a.trace = a.trace.Only(s.choose(tree, limit))
		a.partial = joinClauses(a.partial, fmt.Sprintf("%d of %d spans are left out: repeated siblings, and then the shortest. A TraceQL query selects others",
			selected-len(a.trace.Spans), selected))
	}
	a.summary, err = json.Marshal(s)
	return err
}

func summarize(tree *outline.Tree) *traceSummary {
	_, length := tree.Bounds()
	services, operations := tree.CriticalPath()
	s := &traceSummary{DurationMs: milliseconds(length), SpanCount: len(tree.All), Services: criticalParts(services), Operations: criticalParts(operations)}
	s.Request = tree.Request.BelowRoot()
	for i := range s.Operations {
		s.Operations[i].Name = operations[i].Longest.Name()
	}
	for _, root := range tree.Roots {
		s.ErrorCount += root.Failures
	}
	outcomes := map[derived.Outcome]int{}
	for _, n := range tree.All {
		outcomes[n.Outcome]++
	}
	s.RefusedCount = outcomes[derived.OutcomeRefused]
	s.CancelledCount = outcomes[derived.OutcomeCancelled]
	if tree.Origin != nil {
		s.FailureOrigin = tree.Origin.ID.String()
	}
	return s
}

func criticalParts(parts []outline.Part) (out []criticalPart) {
	for _, p := range parts[:min(len(parts), maxParts)] {
		out = append(out, criticalPart{
			Service: p.Longest.Service, Ms: milliseconds(p.Time), Share: math.Round(p.Share*1000) / 1000, SpanCount: p.Spans, Longest: p.Longest.ID.String(),
		})
	}
	return out
}

// choose returns which spans to keep, and notes what they stand for.
func (s *traceSummary) choose(tree *outline.Tree, limit int) (keep []bool) {
	tree.Choose(nil, limit)
	keep = make([]bool, len(tree.All))
	for _, n := range tree.All {
		keep[n.Index] = n.Shown
		if n.Shown && n.Outlier {
			s.Outliers = append(s.Outliers, n.ID.String())
		}
		if n.Shown && n.Repeats != nil {
			count, failures, total := n.Folded()
			s.Repeats = append(s.Repeats, repeat{
				Like: n.ID.String(), Name: n.Name(), Siblings: len(n.Repeats), SpanCount: count, ErrorCount: failures,
				MinMs: milliseconds(n.Repeats[0].Duration()), MaxMs: milliseconds(n.Repeats[len(n.Repeats)-1].Duration()), TotalMs: milliseconds(total),
			})
		}
	}
	slices.SortStableFunc(s.Repeats, func(a, b repeat) int { return cmp.Compare(b.TotalMs, a.TotalMs) })
	return keep
}
