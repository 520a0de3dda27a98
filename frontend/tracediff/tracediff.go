// Package tracediff says how two traces differ. Spans with the same call path, which is the services and
// operations from the root down to them, are one row:
//
//	trace A ─► Tree ─┐
//	                 ├► call paths ─► the rows that matter ─► their attributes ─► a summary
//	trace B ─► Tree ─┘
//
// FindTypical finds a B for an A. Work and memory grow with the spans, whatever the depth; a Diff is
// bounded. Durations are seconds.
package tracediff

// Diff is how trace A differs from trace B.
type Diff struct {
	// Summary says it in a few sentences.
	Summary string `json:"summary"`
	A       Side   `json:"a"`
	B       Side   `json:"b"`
	// Rows are call paths, each before those below it.
	Rows []Row `json:"rows"`
	// OmittedRows counts the call paths beyond the limit, which are those that differ least.
	OmittedRows int `json:"omittedRows,omitempty"`
	// Attributes are those that differ between the spans that Rows name, the most telling first.
	Attributes        []Attribute `json:"attributes"`
	OmittedAttributes int         `json:"omittedAttributes,omitempty"`
}

// Side is what was compared of a trace: all, or a span with those below it.
type Side struct {
	Trace string `json:"trace"`
	// Span, Service, Name, Start and Duration are those of the root of what was compared.
	Span     string  `json:"span"`
	Service  string  `json:"service"`
	Name     string  `json:"name"`
	Start    int64   `json:"start"` // milliseconds since 1970
	Duration float64 `json:"duration"`
	// Whole says that this is all of the trace.
	Whole  bool `json:"whole"`
	Spans  int  `json:"spans"`
	Errors int  `json:"errors"`
}

// Row is a call path.
type Row struct {
	// Parent is the place in Rows of the nearest row above it, -1 if there is none. Depth counts all
	// spans above it, also those of omitted rows.
	Parent  int    `json:"parent"`
	Depth   int    `json:"depth"`
	Service string `json:"service"`
	// Name has {id} for IDs, if the spans have different ones in their names.
	Name string `json:"name"`
	// A and B are nil where the trace has no such span.
	A *Calls `json:"a,omitempty"`
	B *Calls `json:"b,omitempty"`
	// Differs says that calls or errors differ in number, or own times by much.
	Differs bool `json:"differs,omitempty"`
	// Cause says that the Summary names it.
	Cause bool `json:"cause,omitempty"`
}

// Calls are the spans of one trace that have a call path.
type Calls struct {
	Count  int `json:"count"`
	Errors int `json:"errors,omitempty"`
	// Total is the sum of their durations, Own that of the time in which none of their children ran.
	Total float64 `json:"total"`
	Own   float64 `json:"own"`
	// Critical is their part of the root's duration: own time on the critical path.
	Critical float64 `json:"critical"`
	// Span stands for them: the longest of those that failed, else of all.
	Span string `json:"span"`
}

// Compare returns how a differs from b, in so many rows at most.
func Compare(a, b *Tree, maxRows int) *Diff {
	m := merge(a, b)
	found := m.explain()
	d := &Diff{A: a.side(), B: b.side()}
	shown := m.choose(found.paths(), maxRows)
	d.Rows, d.OmittedRows = m.rows(shown, found.paths()), len(m.paths)-len(shown)
	d.Attributes, d.OmittedAttributes = m.attributes(shown, d.Rows)
	d.Summary = m.summary(found, shown, d.Attributes)
	return d
}
