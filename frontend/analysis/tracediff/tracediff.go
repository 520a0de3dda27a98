// Package tracediff describes how two traces differ. The call path of a span is the sequence of services
// and operations from the root to the span. Spans with the same call path form one row:
//
//	trace A ─► Tree ─┐
//	                 ├► call paths ─► the rows that matter ─► their attributes ─► a summary
//	trace B ─► Tree ─┘
//
// FindTypical finds a typical trace B to compare a trace A with. Time and memory grow with the number of
// spans, regardless of depth, and the size of a Diff is bounded. Durations are in seconds.
package tracediff

// Diff describes how trace A differs from trace B.
type Diff struct {
	// Summary describes the difference in a few sentences.
	Summary string `json:"summary"`
	A       Side   `json:"a"`
	B       Side   `json:"b"`
	// Rows are call paths in preorder.
	Rows []Row `json:"rows"`
	// OmittedRows is the number of call paths beyond the limit. The paths that differ least are omitted.
	OmittedRows int `json:"omittedRows,omitempty"`
	// Attributes lists the attributes that differ between the representative spans of Rows, most
	// informative first.
	Attributes        []Attribute `json:"attributes"`
	OmittedAttributes int         `json:"omittedAttributes,omitempty"`
}

// Side describes the compared part of a trace: the whole trace, or the subtree of one span.
type Side struct {
	Trace string `json:"trace"`
	// Span, Service, Name, Start and Duration describe the root of the compared part. If the root of a whole trace only
	// carries its request, Service and Name are those of the request.
	Span     string  `json:"span"`
	Service  string  `json:"service"`
	Name     string  `json:"name"`
	Start    int64   `json:"start"` // milliseconds since the Unix epoch
	Duration float64 `json:"duration"`
	// Extent is the time until the last span ends. It is set only if work goes on well after the root.
	Extent float64 `json:"extent,omitempty"`
	// Whole is set if the whole trace was compared.
	Whole  bool `json:"whole"`
	Spans  int  `json:"spans"`
	Errors int  `json:"errors"`
}

// Row is a call path.
type Row struct {
	// Parent is the index of the nearest ancestor row, or -1. Depth counts all ancestor spans,
	// including those of omitted rows.
	Parent  int    `json:"parent"`
	Depth   int    `json:"depth"`
	Service string `json:"service"`
	// Name is the operation if the spans have different names or a poor one, and otherwise their name.
	Name string `json:"name"`
	// A and B are nil if that trace has no span on this path.
	A *Calls `json:"a,omitempty"`
	B *Calls `json:"b,omitempty"`
	// Differs is set if the numbers of calls or errors differ, or the self times or queue times differ substantially.
	Differs bool `json:"differs,omitempty"`
	// Cause is set if the summary mentions this row.
	Cause bool `json:"cause,omitempty"`
}

// Calls aggregates the spans of one trace on one call path.
type Calls struct {
	Count  int `json:"count"`
	Errors int `json:"errors,omitempty"`
	// Total is the sum of the spans' durations. Own is the sum of their self times, during which none of
	// their children ran.
	Total float64 `json:"total"`
	Own   float64 `json:"own"`
	// Critical is the spans' self time on the critical path, which is their contribution to the root's
	// duration.
	Critical float64 `json:"critical"`
	// Queued is the longest time that one of the spans waited between the end of its parent and its own start.
	Queued float64 `json:"queued,omitempty"`
	// Span is the ID of the representative span: the longest failed span, or the longest span if none
	// failed.
	Span string `json:"span"`
}

// Compare describes how a differs from b, in at most maxRows rows.
func Compare(a, b *Tree, maxRows int) *Diff {
	m := merge(a, b)
	found := m.explain()
	d := &Diff{A: a.side(), B: b.side()}
	shown := m.choose(found.paths(), maxRows)
	d.Rows, d.OmittedRows = m.rows(shown, found.paths()), len(m.paths)-len(shown)
	d.Attributes, d.OmittedAttributes = m.attributes(shown, d.Rows)
	d.Summary = m.summary(found)
	return d
}
