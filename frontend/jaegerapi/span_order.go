package jaegerapi

import (
	"bytes"
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/storage/trace"
)

// spanKey is the position of a span in the results of a span search. Page tokens hold it.
type spanKey struct {
	Start    uint64
	Duration int64
	Trace    trace.ID
	Span     trace.SpanID
	// Nth distinguishes the spans of a trace that agree in all other fields.
	Nth uint32
}

// sortField is a field by which spans can be sorted.
type sortField int

const (
	sortByStart sortField = iota
	sortByDuration
	sortByTraceID
	sortBySpanID
)

// sortFieldNames are Jaeger's names of the sort fields.
var sortFieldNames = []string{"startTime", "duration", "traceID", "spanID"}

type sortTerm struct {
	field      sortField
	descending bool
}

// spanOrder lists sort terms by precedence.
type spanOrder []sortTerm

// orderTerm is a SpanSortOrder as a client sent it.
type orderTerm struct {
	Expression struct {
		Field struct{ Name, Level string }
	}
	Direction string
}

// newSpanOrder validates the requested order, and appends Jaeger's tie-breakers.
func newSpanOrder(param string, terms []orderTerm) (order spanOrder, err error) {
	has := func(f sortField) bool {
		return slices.ContainsFunc(order, func(t sortTerm) bool { return t.field == f })
	}
	for _, t := range terms {
		field := sortField(slices.Index(sortFieldNames, t.Expression.Field.Name))
		switch {
		case field < 0 || t.Expression.Field.Level != "span":
			return nil, frontend.BadParam(param, "want a field of the level span: %s", strings.Join(sortFieldNames, ", "))
		case has(field):
			return nil, frontend.BadParam(param, "has the field %s twice", sortFieldNames[field])
		case t.Direction != "" && t.Direction != "asc" && t.Direction != "desc":
			return nil, frontend.BadParam(param, "direction %.40q: want asc or desc", t.Direction)
		}
		order = append(order, sortTerm{field, t.Direction == "desc"})
	}
	for _, t := range []sortTerm{{sortByStart, true}, {sortByTraceID, false}, {sortBySpanID, false}, {sortByDuration, false}} {
		if !has(t.field) {
			order = append(order, t)
		}
	}
	return order, nil
}

// orderFromJSON parses a list of SpanSortOrder. An empty text selects the default order.
func orderFromJSON(param, text string) (spanOrder, error) {
	var terms []orderTerm
	if err := json.Unmarshal([]byte(cmp.Or(text, "[]")), &terms); err != nil {
		return nil, frontend.BadParam(param, "%.100q: want JSON such as %s", text, `[{"expression":{"field":{"level":"span","name":"duration"}},"direction":"desc"}]`)
	}
	return newSpanOrder(param, terms)
}

// orderFromWire parses messages SpanSortOrder.
func orderFromWire(messages [][]byte) (_ spanOrder, err error) {
	field := func(b []byte, num protowire.Number) (v []byte) {
		if err == nil {
			v, _, err = cutField(b, num)
		}
		return v
	}
	terms := make([]orderTerm, len(messages))
	for i, m := range messages {
		reference := field(field(m, 1), 2) // expression.field
		t := &terms[i]
		t.Expression.Field.Name, t.Expression.Field.Level, t.Direction = string(field(reference, 1)), string(field(reference, 2)), string(field(m, 2))
	}
	if err != nil {
		return nil, err
	}
	return newSpanOrder("order_by", terms)
}

// compare returns a negative number if a sorts before b. It ignores Nth.
func (o spanOrder) compare(a, b *spanKey) int {
	for _, t := range o {
		var c int
		switch t.field {
		case sortByStart:
			c = cmp.Compare(a.Start, b.Start)
		case sortByDuration:
			c = cmp.Compare(a.Duration, b.Duration)
		case sortByTraceID:
			c = bytes.Compare(a.Trace[:], b.Trace[:])
		case sortBySpanID:
			c = bytes.Compare(a.Span[:], b.Span[:])
		}
		if t.descending {
			c = -c
		}
		if c != 0 {
			return c
		}
	}
	return 0
}

// before reports whether a sorts before b. It is a total order.
func (o spanOrder) before(a, b *spanKey) bool {
	return cmp.Or(o.compare(a, b), cmp.Compare(a.Nth, b.Nth)) < 0
}
