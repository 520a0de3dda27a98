package errorcount

import (
	"context"
	"slices"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/engine/errorkind"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups/naming"
)

var (
	calleeNameFields   = naming.FieldsOf(errorkind.CalleeNames...)
	calleeDetailFields = naming.FieldsOf(errorkind.CalleeDetails...)
)

// readCallees reads the attributes that name the peers of failed calls. It reads the details only if some call
// needs them, because a column of URLs is large.
func (c *columns) readCallees(ctx context.Context, b storage.Batch) error {
	if err := c.readCalleeAttributes(ctx, b, errorkind.CalleeNames); err != nil {
		return err
	}
	var s errorkind.Span
	needsDetails := func(row int) bool {
		c.setCallee(&s, row)
		return s.NeedsDetails()
	}
	if !slices.ContainsFunc(c.rows, needsDetails) {
		return nil
	}
	return c.readCalleeAttributes(ctx, b, errorkind.CalleeDetails)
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

// setCallee sets the kind and the callee of the span in a row.
func (c *columns) setCallee(s *errorkind.Span, row int) {
	s.Kind, s.Callee = ptrace.SpanKind(storage.ValueAt(c.byField[kindField], row).Num), errorkind.Callee{}
	for a, byKey := range c.callees {
		for _, column := range byKey {
			if s.Callee[a] == "" {
				s.Callee[a] = errorkind.CalleeValue(naming.Attribute(a), storage.ValueAt(column, row))
			}
		}
	}
}
