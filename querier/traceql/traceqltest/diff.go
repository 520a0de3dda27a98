package traceqltest

import (
	"fmt"
	"math"
	"reflect"
	"strings"

	"github.com/clewtrace/clew/querier/traceql"
)

// DiffSearch describes the first difference between two answers, or returns "" if there is none. It
// compares the results, not the statistics about what was read.
func DiffSearch(got, want *traceql.SearchAnswer) string {
	for i := range min(len(got.Traces), len(want.Traces)) {
		g, w := &got.Traces[i], &want.Traces[i]
		where := fmt.Sprintf("trace %d, %v", i+1, w.ID)
		if g.ID != w.ID {
			return fmt.Sprintf("%s: got trace %v there", where, g.ID)
		}
		if !reflect.DeepEqual(g.Summary, w.Summary) {
			return fmt.Sprintf("%s: got summary\n  %+v, want\n  %+v", where, g.Summary, w.Summary)
		}
		if len(g.Spansets) != len(w.Spansets) {
			return fmt.Sprintf("%s: got %d spansets, want %d", where, len(g.Spansets), len(w.Spansets))
		}
		for k := range w.Spansets {
			if d := diffSpansets(&g.Spansets[k], &w.Spansets[k]); d != "" {
				return fmt.Sprintf("%s, spanset %d: %s", where, k+1, d)
			}
		}
	}
	if len(got.Traces) != len(want.Traces) {
		return fmt.Sprintf("got %d traces, want %d", len(got.Traces), len(want.Traces))
	}
	// An engine that stops at the limit may return a cursor although no results remain.
	if got.Next != nil && want.Next == nil && got.Next.Nth == 0 && len(want.Traces) > 0 {
		last := want.Traces[len(want.Traces)-1]
		want.Next = &traceql.Key{Start: last.Start, ID: last.ID}
	}
	if !reflect.DeepEqual(got.Next, want.Next) {
		return fmt.Sprintf("got next %+v, want %+v", got.Next, want.Next)
	}
	return ""
}

func diffSpansets(got, want *traceql.Spanset) string {
	if d := diffAttributes(got.Attributes, want.Attributes); d != "" {
		return d
	}
	for i := range min(len(got.Spans), len(want.Spans)) {
		g, w := &got.Spans[i], &want.Spans[i]
		if g.ID != w.ID || g.Name != w.Name || g.Start != w.Start || g.End != w.End {
			return fmt.Sprintf("span %d: got %v %q, want %v %q", i+1, g.ID, g.Name, w.ID, w.Name)
		}
		if d := diffAttributes(g.Attributes, w.Attributes); d != "" {
			return fmt.Sprintf("span %d, %v: %s", i+1, w.ID, d)
		}
	}
	if got.Matched != want.Matched || len(got.Spans) != len(want.Spans) {
		return fmt.Sprintf("got %d spans of %d, want %d of %d", len(got.Spans), got.Matched, len(want.Spans), want.Matched)
	}
	return ""
}

func diffAttributes(got, want []traceql.Attribute) string {
	same := len(got) == len(want)
	for i := range want {
		same = same && got[i].Name == want[i].Name && equal(got[i].Value, want[i].Value)
	}
	if same {
		return ""
	}
	return fmt.Sprintf("got %s, want %s", attributesText(got), attributesText(want))
}

func attributesText(list []traceql.Attribute) string {
	var parts []string
	for _, a := range list {
		parts = append(parts, a.Name+" "+a.Value.String())
	}
	return "[" + strings.Join(parts, ", ") + "]"
}

func equal(a, b traceql.Value) bool {
	if a.Type != b.Type || a.N != b.N || a.S != b.S || len(a.A) != len(b.A) || !equalFloats(a.F, b.F) {
		return false
	}
	for i := range a.A {
		if !equal(a.A[i], b.A[i]) {
			return false
		}
	}
	return true
}

// equalFloats compares with a tolerance for rounding errors.
func equalFloats(a, b float64) bool {
	return a == b || a != a && b != b || math.Abs(a-b) <= 1e-12*min(math.Abs(a), math.Abs(b)) && !math.IsInf(a, 0)
}

// DiffMetrics is DiffSearch for series. Exemplars are not compared.
func DiffMetrics(got, want *traceql.MetricsAnswer) string {
	for i := range min(len(got.Series), len(want.Series)) {
		g, w := &got.Series[i], &want.Series[i]
		if d := diffAttributes(g.Labels, w.Labels); d != "" {
			return fmt.Sprintf("series %d: %s", i+1, d)
		}
		same := len(g.Points) == len(w.Points)
		for k := 0; same && k < len(w.Points); k++ {
			same = g.Points[k].Time == w.Points[k].Time && equalFloats(g.Points[k].Value, w.Points[k].Value)
		}
		if !same {
			return fmt.Sprintf("series %d, %s: got points\n  %v, want\n  %v", i+1, attributesText(w.Labels), g.Points, w.Points)
		}
	}
	if len(got.Series) != len(want.Series) {
		return fmt.Sprintf("got %d series, want %d", len(got.Series), len(want.Series))
	}
	if got.Distinct != want.Distinct {
		return fmt.Sprintf("the distinct counts have the limits %+v, want %+v", got.Distinct, want.Distinct)
	}
	return ""
}
