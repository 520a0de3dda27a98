package rollups

import (
	"slices"

	"github.com/clewtrace/clew/storage/trace"
)

// Rows returns the ascending rows whose links were gathered. Gather must have got one batch.
func (l *Links) Rows() (rows []uint32) {
	for i := range l.links {
		rows = append(rows, uint32(l.links[i].row))
	}
	return slices.Compact(rows)
}

// Forget undoes Find and Claim for the links into a trace. It needs Sort.
func (l *Links) Forget(id *trace.ID) {
	list := l.into(id)
	for i := range list {
		list[i].to, list[i].claimed, list[i].replaced = nil, false, false
	}
}
