package errorcount

import (
	"context"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/engine/errorkind"
	"github.com/clewtrace/clew/engine/scan"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups/naming"
)

var (
	calleeNameFields   = naming.FieldsOf(errorkind.CalleeNames...)
	calleeDetailFields = naming.FieldsOf(errorkind.CalleeDetails...)
)

// readCallees reads the attributes that name the peers of failed calls. It reads the details only of the calls
// that need them, because a column of URLs is large. narrowed is whole for c.rows.
func (c *columns) readCallees(ctx context.Context, whole, narrowed storage.Batch) error {
	if err := c.readCalleeAttributes(ctx, narrowed, errorkind.CalleeNames); err != nil {
		return err
	}
	var s errorkind.Span
	c.detailed = storage.NewBitmap(whole.Rows())
	for _, row := range c.rows {
		s.Kind = c.kind(row)
		if !s.IsCall() {
			continue
		}
		c.setCallee(&s, row)
		if s.NeedsDetails() {
			c.detailed.Set(row)
		}
	}
	if !c.detailed.Any() {
		return nil
	}
	return c.readCalleeAttributes(ctx, scan.Narrow(whole, c.detailed), errorkind.CalleeDetails)
}

func (c *columns) readCalleeAttributes(ctx context.Context, b storage.Batch, attributes []naming.Attribute) error {
	for _, a := range attributes {
		for _, f := range naming.FieldsOf(a) {
			column, err := columnIfAny(ctx, b, f)
			if err != nil {
				return err
			}
			if column != nil {
				c.callees[a] = append(c.callees[a], column)
			}
		}
	}
	return nil
}

func (c *columns) kind(row int) ptrace.SpanKind {
	return ptrace.SpanKind(storage.ValueAt(c.byField[kindField], row).Num)
}

// setCallee sets the kind and the callee of the span in a row.
func (c *columns) setCallee(s *errorkind.Span, row int) {
	s.Kind = c.kind(row)
	s.Callee = errorkind.Callee{}
	c.setCalleeAttributes(s, row, errorkind.CalleeNames)
	if c.detailed.Has(row) {
		c.setCalleeAttributes(s, row, errorkind.CalleeDetails)
	}
}

func (c *columns) setCalleeAttributes(s *errorkind.Span, row int, attributes []naming.Attribute) {
	for _, a := range attributes {
		for _, column := range c.callees[a] {
			if n := column.Number(row); n >= 0 && s.Callee[a] == "" {
				s.Callee[a] = errorkind.CalleeValue(a, column.Value(n))
			}
		}
	}
}
