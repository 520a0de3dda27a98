package errorcount

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"slices"
	"strings"

	"github.com/clewtrace/clew/internal/engine/errorkind"
	"github.com/clewtrace/clew/storage/dialect/errortext"
	"github.com/clewtrace/clew/storage/trace"
)

// List has the errors of some spans, in 12 bytes each. It is immutable.
type List struct {
	kinds  []listedKind
	cells  []cell
	starts []uint64 // by error: the start of its span
	cellOf []uint32 // by error
	bytes  int64    // of kinds and cells
}

type listedKind struct {
	*errorkind.Class
	newest *example // nil if no error of the kind starts before Builder.examplesBefore
}

// cell is what errors have in common, apart from their times.
type cell struct {
	site
	kind  int32
	first bool    // it is the first error of its span
	extra float64 // the span's weight less 1
}

// site is where errors occur.
type site struct{ service, operation, version string }

type example struct {
	start          uint64
	trace          trace.ID
	span           trace.SpanID
	message, stack string
}

// isNewerThan orders examples by time and then by ID, so that the choice does not depend on the sources.
func (e *example) isNewerThan(o *example) bool {
	return cmp.Or(cmp.Compare(e.start, o.start), bytes.Compare(o.trace[:], e.trace[:]), bytes.Compare(o.span[:], e.span[:])) > 0
}

// kept returns a copy whose texts are within their limits.
func (e *example) kept() *example {
	return &example{e.start, e.trace, e.span, errorkind.Clip(e.message, maxMessage), shortened(e.stack)}
}

func (e *example) clone() *example {
	return &example{e.start, e.trace, e.span, strings.Clone(e.message), strings.Clone(e.stack)}
}

func (e *example) shown(stacks bool) Example {
	out := Example{Trace: hex.EncodeToString(e.trace[:]), Span: hex.EncodeToString(e.span[:]), Message: e.message}
	if stacks {
		out.Stack = e.stack
	}
	return out
}

func (e *example) bytes() int64 {
	if e == nil {
		return 0
	}
	return int64(64 + len(e.message) + len(e.stack))
}

// The memory of a kind and of a cell without their texts, with their entries in the maps of a Builder.
const (
	kindBytes = 650
	cellBytes = 160
)

// Bytes estimates the memory of the list.
func (l *List) Bytes() int64 { return l.bytes + int64(8*cap(l.starts)+4*cap(l.cellOf)) }

// AllBefore reports whether all errors and all examples start before a time.
func (l *List) AllBefore(t uint64) bool {
	isLate := func(k listedKind) bool { return k.newest != nil && k.newest.start >= t }
	return len(l.starts) == 0 || slices.Max(l.starts) < t && !slices.ContainsFunc(l.kinds, isLate)
}

// Span is a span that has failed or has exceptions. A Builder copies what it keeps of its strings.
type Span struct {
	errorkind.Span
	Start      uint64
	Version    string
	Extra      float64 // the span's weight less 1
	Exceptions []errorkind.Exception
}

// Builder makes a List. It is not safe for concurrent use.
type Builder struct {
	// Apart, if not nil, gets the errors of Request.Apart. Bytes, Multiply and Merge include it.
	Apart *Builder

	list           List
	examplesBefore uint64 // 0: no bound
	kindAt         map[errorkind.Variant]int32
	cellNumbers    map[cell]uint32
}

// NewBuilder returns an empty Builder. Its examples start before examplesBefore, unless that is 0. A Table needs
// the newest examples before the end of its request.
func NewBuilder(examplesBefore uint64) *Builder {
	return &Builder{examplesBefore: examplesBefore, kindAt: map[errorkind.Variant]int32{}, cellNumbers: map[cell]uint32{}}
}

// Bytes estimates the memory of the Builder.
func (b *Builder) Bytes() int64 {
	if b.Apart != nil {
		return b.list.Bytes() + b.Apart.Bytes()
	}
	return b.list.Bytes()
}

// List returns the errors that were added. The Builder must not be used afterwards.
func (b *Builder) List() *List {
	l := b.list
	l.starts, l.cellOf = slices.Clone(l.starts), slices.Clone(l.cellOf) // without spare capacity
	return &l
}

// Add adds some spans. ids returns the IDs of the span with an index. It is called only for examples, after
// all spans were added.
func (b *Builder) Add(n int, span func(i int) *Span, ids func(i int) (trace.ID, trace.SpanID)) {
	b.add(new(errorkind.Classifier).Worker(), n, span).resolve(ids)
}

// candidates are the spans that may become examples.
type candidates struct {
	b      *Builder
	byKind map[int32][]candidate // those with the latest start
}

type candidate struct {
	example
	index int
}

// add adds spans without their examples. span may return the same memory each time, but its strings must stay
// valid until resolve.
func (b *Builder) add(classifier *errorkind.Worker, n int, span func(i int) *Span) candidates {
	found := candidates{b, map[int32][]candidate{}}
	for i := range n {
		s := span(i)
		s.eachError(classifier, func(class *errorkind.Class, first bool, e example) {
			found.add(b.number(class), s, first, candidate{e, i})
		})
	}
	return found
}

// ClassOf returns the class of an exception in the span. The span's own message cannot stand for that of one of several.
func (s *Span) ClassOf(classifier *errorkind.Worker, e *errorkind.Exception) *errorkind.Class {
	if len(s.Exceptions) < 2 || e.Message != "" {
		return classifier.OfException(&s.Span, e)
	}
	silent := s.Span
	silent.StatusMessage = ""
	silent.Said = errortext.Span{}
	return classifier.OfException(&silent, e)
}

// eachError yields the errors of a span, with examples that lack their IDs. The same exception twice counts once.
func (s *Span) eachError(classifier *errorkind.Worker, yield func(class *errorkind.Class, first bool, e example)) {
	if len(s.Exceptions) == 0 {
		yield(classifier.OfFailure(&s.Span), true, example{start: s.Start, message: s.Message().Text})
	}
	var seen map[string]bool
	if len(s.Exceptions) > 1 {
		seen = map[string]bool{}
	}
	for k := range s.Exceptions {
		e := &s.Exceptions[k]
		class := s.ClassOf(classifier, e)
		if !seen[class.ID] {
			yield(class, k == 0, example{start: s.Start, message: e.Message, stack: e.Stack})
		}
		if seen != nil {
			seen[class.ID] = true
		}
	}
}

func (c candidates) add(kind int32, s *Span, first bool, e candidate) {
	b := c.b
	b.list.starts = append(b.list.starts, s.Start)
	b.list.cellOf = append(b.list.cellOf, b.cell(cell{site{s.Service, s.Operation, s.Version}, kind, first, s.Extra}))
	if known := b.list.kinds[kind].newest; known != nil && known.start > s.Start || s.Start > b.examplesBefore-1 {
		return
	}
	switch list := c.byKind[kind]; {
	case len(list) == 0 || list[0].start < s.Start:
		c.byKind[kind] = append(list[:0], e)
	case list[0].start == s.Start:
		c.byKind[kind] = append(list, e)
	}
}

// resolve keeps the candidates that are newer than the examples so far.
func (c candidates) resolve(ids func(i int) (trace.ID, trace.SpanID)) {
	for kind, list := range c.byKind {
		var newest *example
		for i := range list {
			e := &list[i].example
			if e.trace, e.span = ids(list[i].index); newest == nil || e.isNewerThan(newest) {
				newest = e
			}
		}
		c.b.offer(kind, newest.kept())
	}
}

func (b *Builder) offer(kind int32, e *example) {
	if k := &b.list.kinds[kind]; e != nil && (k.newest == nil || e.isNewerThan(k.newest)) {
		b.list.bytes, k.newest = b.list.bytes+e.bytes()-k.newest.bytes(), e
	}
}

// number returns the index of a kind in the list.
func (b *Builder) number(c *errorkind.Class) int32 {
	n, ok := b.kindAt[c.Variant()]
	if !ok {
		n, b.list.bytes = int32(len(b.list.kinds)), b.list.bytes+kindBytes+int64(c.TextBytes())
		b.kindAt[c.Variant()] = n
		b.list.kinds = append(b.list.kinds, listedKind{Class: c})
	}
	return n
}

func (b *Builder) cell(c cell) uint32 {
	texts := [...]*string{&c.service, &c.operation, &c.version}
	for _, text := range texts {
		if len(*text) > errorkind.MaxText {
			*text = errorkind.Clip(*text, errorkind.MaxText)
		}
	}
	n, ok := b.cellNumbers[c]
	if !ok {
		for _, text := range texts {
			*text, b.list.bytes = strings.Clone(*text), b.list.bytes+int64(len(*text))
		}
		n, b.list.bytes = uint32(len(b.list.cells)), b.list.bytes+cellBytes
		b.cellNumbers[c], b.list.cells = n, append(b.list.cells, c)
	}
	return n
}

// Multiply multiplies the weight of every error.
func (b *Builder) Multiply(n uint32) {
	if b.Apart != nil {
		b.Apart.Multiply(n)
	}
	clear(b.cellNumbers)
	for i := range b.list.cells {
		c := &b.list.cells[i]
		c.extra = (1+c.extra)*float64(n) - 1
		b.cellNumbers[*c] = uint32(i)
	}
}

// Merge adds the errors of another Builder.
func (b *Builder) Merge(o *Builder) {
	if b.Apart != nil {
		b.Apart.Merge(o.Apart)
	}
	kinds, cells := make([]int32, len(o.list.kinds)), make([]uint32, len(o.list.cells))
	for i, k := range o.list.kinds {
		kinds[i] = b.number(k.Class)
		b.offer(kinds[i], k.newest)
	}
	for i, c := range o.list.cells {
		c.kind = kinds[c.kind]
		cells[i] = b.cell(c)
	}
	b.list.starts = append(b.list.starts, o.list.starts...)
	for _, n := range o.list.cellOf {
		b.list.cellOf = append(b.list.cellOf, cells[n])
	}
}
