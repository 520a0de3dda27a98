package errorcount

import (
	"context"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/internal/engine/errorkind"
	"github.com/clewtrace/clew/internal/engine/scan"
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
	detailed := storage.NewBitmap(whole.Rows())
	c.detailed = make([]bool, len(c.rows))
	for i, row := range c.rows {
		if !isCall(c.numbers[kindField].at(i)) {
			continue
		}
		c.setCallee(&s, i)
		if s.NeedsDetails() {
			c.detailed[i] = true
			detailed.Set(int(row))
		}
	}
	if !detailed.Any() {
		return nil
	}
	return c.readCalleeAttributes(ctx, scan.Narrow(whole, detailed), errorkind.CalleeDetails)
}

func (c *columns) readCalleeAttributes(ctx context.Context, b storage.Batch, attributes []naming.Attribute) error {
	for _, a := range attributes {
		for _, f := range naming.FieldsOf(a) {
			column, err := columnIfAny(ctx, b, f)
			if err != nil {
				return err
			}
			values := pick(column, c.rows, func(v storage.Value) string { return errorkind.CalleeValue(a, v) })
			if values.any() {
				c.callees[a] = append(c.callees[a], values)
			}
		}
	}
	return nil
}

func isCall(kind uint64) bool { return (&errorkind.Span{Kind: ptrace.SpanKind(kind)}).IsCall() }

// setCallee sets the kind and the callee of the i-th span.
func (c *columns) setCallee(s *errorkind.Span, i int) {
	s.Kind = ptrace.SpanKind(c.numbers[kindField].at(i))
	s.Callee = errorkind.Callee{}
	c.setCalleeAttributes(s, i, errorkind.CalleeNames)
	if c.detailed[i] {
		c.setCalleeAttributes(s, i, errorkind.CalleeDetails)
	}
}

func (c *columns) setCalleeAttributes(s *errorkind.Span, i int, attributes []naming.Attribute) {
	for _, a := range attributes {
		for k := 0; k < len(c.callees[a]) && s.Callee[a] == ""; k++ {
			s.Callee[a] = c.callees[a][k].at(i)
		}
	}
}
