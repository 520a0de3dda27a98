package rollups

import (
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
)

// lateRows returns the rows that get derived.Late, or nil. It needs the facts. A span whose request is in another source
// gets no mark, so package traffic decides for a whole operation.
func (c *columns) lateRows() storage.Bitmap {
	isOwn := func(f derived.Facts) bool { return f.Has(derived.Own) }
	if c.err != nil || !slices.ContainsFunc(c.facts, isOwn) {
		return nil
	}
	tree, err := c.batch.Tree(c.ctx)
	if err != nil {
		c.err = err
		return nil
	}
	late := storage.NewBitmap(len(c.facts))
	for row, f := range c.facts {
		if isOwn(f) && c.beginsLate(tree, row, late) {
			late.Set(row)
		}
	}
	return late
}

// maxStepsToRequest bounds the search for the request of a span, so that a deep trace takes linear time.
const maxStepsToRequest = 32

// beginsLate reports whether a span begins after its request has succeeded, and is no step of other such work. late has the
// rows before it. A handler often goes on after its client has left or its time has run out, so those requests do not count.
func (c *columns) beginsLate(tree *storage.Tree, row int, late storage.Bitmap) bool {
	at := row
	for range maxStepsToRequest {
		distance := int(tree.Parent[at])
		if distance == 0 || distance > at {
			return false
		}
		at -= distance
		if late.Has(at) {
			return false
		}
		if IsIncoming(derived.KindOf(c.facts[at], int32(storage.ValueAt(c.kind, at).Num))) {
			hasEnded := c.starts[row]-c.starts[at] >= c.durations[at]
			return hasEnded && !c.facts[at].Has(derived.OutcomeFacts) && textAt(c.service, at) == textAt(c.service, row)
		}
	}
	return false
}
