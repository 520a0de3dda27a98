package scan

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/internal/engine/datum"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/column"
)

// The field trace.KEY gives each span the value that the nearest span of its trace has for an attribute. Often only one
// service records for whom a request was made, and this joins that to the spans of all others.

// ofTrace is the pseudo-field of trace.KEY. No derived field has its number, which is that of traceql.NotIntrinsic.
const ofTrace = firstDerived

// traceColumn is the column of trace.KEY. Its values are texts, and lists of texts.
type traceColumn struct {
	storage.Column
	hasLists bool
}

// IsElementwise reports whether by() counts a span under each element of a list in the field.
func IsElementwise(f *traceql.Field) bool { return IsPerEvent(f) || f.Scope == traceql.ScopeTrace }

// HasElements reports whether a field IsElementwise, and may have a list in this batch.
func (r *Scan) HasElements(f *traceql.Field) (bool, error) {
	if f.Scope != traceql.ScopeTrace {
		return IsPerEvent(f), nil
	}
	c, err := r.Column(storage.Field{Of: ofTrace, Key: f.Name})
	return err == nil && c.(*traceColumn).hasLists, err
}

func readTraceColumn(ctx context.Context, b storage.Batch, key string) (storage.Column, error) {
	own, err := readColumn(ctx, b, storage.Field{Of: storage.OfSpan, Key: key}, nil)
	if err != nil {
		return nil, err
	}
	numbers := make([]int32, b.Rows())
	own.Numbers(numbers)
	text := func(i int) storage.Value { return asText(own.Value(i)) }
	c := &traceColumn{Column: column.NewColumnOf(numbers, own.Values(), text)}
	if own.Values() == 0 {
		return c, nil
	}
	traces, err := storage.TraceIDsOf(ctx, b)
	if err != nil {
		return nil, err
	}
	var tree *storage.Tree // few traces need it
	check := storage.NewCancelCheck(ctx)
	for t, from := range traces.First {
		to := uint32(len(numbers))
		if t+1 < len(traces.First) {
			to = traces.First[t+1]
		}
		rows := numbers[from:to]
		if err := check.Step(CheckSteps(len(rows))); err != nil {
			return nil, err
		}
		first, isOnly := c.dropBlanks(rows)
		if isOnly {
			for i := range rows {
				rows[i] = first
			}
			continue
		}
		if tree == nil {
			if tree, err = b.Tree(ctx); err != nil {
				return nil, err
			}
		}
		giveNearest(rows, tree.Parent[from:to], first)
	}
	return c, nil
}

// dropBlanks takes the values without a text from the rows of a trace, and notes if one is a list. It returns the first
// number that is left, or -1, and whether there is no other.
func (c *traceColumn) dropBlanks(rows []int32) (first int32, isOnly bool) {
	first, isOnly = -1, true
	for i, n := range rows {
		if n < 0 || n == first {
			continue
		}
		v := c.Value(int(n))
		c.hasLists = c.hasLists || v.Type == storage.List
		switch {
		case v.Type == storage.None:
			rows[i] = -1
		case first < 0:
			first = n
		default:
			isOnly = false
		}
	}
	return first, isOnly
}

// giveNearest gives the rows of a trace that have no number that of their nearest ancestor with one. The others get the
// first number in the smallest subtree around them that has any, or else the first of the trace.
func giveNearest(rows []int32, parents []uint32, first int32) {
	below := slices.Clone(rows)
	for i := len(rows) - 1; i >= 0; i-- { // backwards, so that the first child decides
		if parent := i - int(parents[i]); below[i] >= 0 && rows[parent] < 0 {
			below[parent] = below[i]
		}
	}
	for i, up := range parents {
		if rows[i] < 0 {
			rows[i] = rows[i-int(up)]
		}
	}
	for i, up := range parents {
		switch {
		case rows[i] >= 0:
		case below[i] >= 0:
			rows[i] = below[i]
		case up > 0:
			rows[i] = rows[i-int(up)]
		default:
			rows[i] = first
		}
	}
}

// asText returns a value as text, because services disagree about the type of an ID. The empty text, bytes and maps
// become no value. A list keeps the elements that have a text.
func asText(v storage.Value) storage.Value {
	switch v.Type {
	case storage.Text:
		if v.Text != "" {
			return v
		}
	case storage.Int, storage.Double, storage.Bool:
		return storage.Value{Type: storage.Text, Text: datum.FromAttribute(new(v)).Text()}
	case storage.List:
		return asTexts(v.List)
	}
	return storage.Value{}
}

func asTexts(list []storage.Value) storage.Value {
	var texts []storage.Value
	for _, e := range list {
		if e.Type == storage.List {
			continue
		}
		if text := asText(e); text.Type == storage.Text {
			texts = append(texts, text)
		}
	}
	switch len(texts) {
	case 0:
		return storage.Value{}
	case 1:
		return texts[0]
	}
	return storage.Value{Type: storage.List, List: texts}
}
