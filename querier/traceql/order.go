package traceql

import (
	"bytes"
	"cmp"

	"github.com/clewtrace/clew/storage"
)

// Order returns the pipeline's `order by` stage, or nil if it has none. Without one, the newest traces
// come first.
func (p *Pipeline) Order() *OrderBy {
	by, _ := p.Stages[len(p.Stages)-1].(*OrderBy)
	return by
}

// KeyOf returns the primary sort key of a trace, for Key.By.
func (o *OrderBy) KeyOf(s *storage.Summary) uint64 {
	switch o.Key {
	case ByDuration:
		return s.End - min(s.Start, s.End)
	case ByErrors:
		return uint64(s.Errors)
	}
	return s.Start
}

// Compare compares two positions in an answer. If o is nil or the primary keys are equal, the newer trace
// comes first, and then the trace with the smaller ID.
func (o *OrderBy) Compare(a, b *Key) int {
	c := 0
	if o != nil {
		if c = cmp.Compare(b.By, a.By); o.Asc {
			c = -c
		}
	}
	return cmp.Or(c, cmp.Compare(b.Start, a.Start), bytes.Compare(a.ID[:], b.ID[:]))
}
