package errorcount

import (
	"slices"
	"strings"

	"github.com/clewtrace/clew/internal/engine/errorkind"
	"github.com/clewtrace/clew/storage/trace"
)

// Classified is a span whose errors have their kinds. It is much smaller than a Span once its texts are dropped,
// and can be counted again without parsing them.
type Classified struct {
	SpanKey
	Site   WeightedSite
	errors []classifiedError
}

// WeightedSite has the site and the weight of a span. Many spans have the same.
type WeightedSite struct {
	site  site
	extra float64
}

// Weight returns the sampling weight of the span.
func (w WeightedSite) Weight() float64 { return w.extra + 1 }

// Clone returns a copy that refers to no other memory.
func (w WeightedSite) Clone() WeightedSite {
	return WeightedSite{site{strings.Clone(w.site.service), strings.Clone(w.site.operation), strings.Clone(w.site.version)}, w.extra}
}

// TextBytes returns the size of the strings of w.
func (w WeightedSite) TextBytes() int {
	return len(w.site.service) + len(w.site.operation) + len(w.site.version)
}

type classifiedError struct {
	class          *errorkind.Class
	message, stack string
}

// Classify classifies the errors of a span. The result refers to the messages and stack traces of s until Detach.
func Classify(classifier *errorkind.Worker, key SpanKey, s *Span) Classified {
	c := Classified{SpanKey: key, Site: WeightedSite{site{s.Service, s.Operation, s.Version}, s.Extra}}
	s.eachError(classifier, func(class *errorkind.Class, _ bool, e example) {
		c.errors = append(c.errors, classifiedError{class, e.message, e.stack})
	})
	return c
}

// WithoutTexts is Classify for a span of whose errors only the classes are known.
func WithoutTexts(key SpanKey, at WeightedSite, classes []*errorkind.Class) Classified {
	c := Classified{SpanKey: key, Site: at}
	seen := map[string]bool{}
	for _, class := range classes {
		if !seen[class.ID] {
			seen[class.ID] = true
			c.errors = append(c.errors, classifiedError{class: class})
		}
	}
	return c
}

// Detach drops the messages and stack traces, or with keepTexts copies as much of them as an example shows.
func (c *Classified) Detach(keepTexts bool) {
	for i := range c.errors {
		e := &c.errors[i]
		kept := &example{}
		if keepTexts {
			kept = c.example(e).kept()
		}
		e.message = kept.message
		e.stack = kept.stack
	}
}

func (c *Classified) example(e *classifiedError) *example {
	return &example{c.Start, c.Trace, c.Span, e.message, e.stack}
}

// The memory of a Classified and of one of its errors, without their texts.
const (
	classifiedBytes      = 112
	classifiedErrorBytes = 48
)

// Bytes estimates the memory of c. It includes the kinds that are not in counted, and adds them to it.
func (c *Classified) Bytes(counted map[*errorkind.Class]bool) int64 {
	n := classifiedBytes + c.Site.TextBytes()
	for _, e := range c.errors {
		n += classifiedErrorBytes + len(e.message) + len(e.stack)
		if !counted[e.class] {
			counted[e.class] = true
			n += kindBytes + e.class.TextBytes()
		}
	}
	return int64(n)
}

// AddClassified adds the errors of a span. It is fastest if the newest spans come first.
func (b *Builder) AddClassified(c *Classified) {
	for i := range c.errors {
		e := &c.errors[i]
		kind := b.number(e.class)
		b.list.starts = append(b.list.starts, c.Start)
		b.list.cellOf = append(b.list.cellOf, b.cell(cell{c.Site.site, kind, i == 0, c.Site.extra}))
		newest := b.list.kinds[kind].newest
		if c.Start <= b.examplesBefore-1 && (newest == nil || newest.start <= c.Start) {
			b.offer(kind, c.example(e).kept())
		}
	}
}

// ExampleTraces returns the trace of each group's example.
func (t *Table) ExampleTraces() (ids []trace.ID) {
	for _, g := range t.groups {
		ids = append(ids, g.newest.trace)
	}
	return ids
}

// SetTexts gives the messages and stack traces of a span to the groups whose example it is.
func (t *Table) SetTexts(c *Classified) {
	for _, e := range slices.Backward(c.errors) { // of several in one group, the first is the example
		g := t.groups[e.class.ID]
		if g == nil {
			g = t.groups[e.class.FamilyID]
		}
		if g != nil && c.SpanKey == (SpanKey{g.newest.start, g.newest.trace, g.newest.span}) {
			g.newest = c.example(&e)
		}
	}
}
