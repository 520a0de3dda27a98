package engine

import (
	"context"

	"github.com/clewtrace/clew/storage"
)

func (c *compareCounter) merge(ctx context.Context, other counter) error {
	check := storage.NewCancelCheck(ctx)
	for f, o := range other.(*compareCounter).fields {
		if err := check.Step(passes(2*c.points + len(o.counts))); err != nil {
			return err
		}
		to := c.fields[f]
		if to == nil {
			c.fields[f] = o
			continue
		}
		for i, n := range o.totals {
			to.totals[i] += n
		}
		for side, hash := range o.minHash {
			if hash < to.minHash[side] {
				to.minHash[side], to.exemplars[side] = hash, o.exemplars[side]
			}
		}
		kept := to.keepsValues() && o.keepsValues()
		if !kept {
			to.keepsValues() // both let their counts go
			o.keepsValues()
		}
		to.valueBytes += o.valueBytes
		if !kept {
			continue
		}
		if len(o.counts) > len(to.counts) {
			to.counts, o.counts = o.counts, to.counts
		}
		for i, n := range o.counts {
			to.counts[i] += n
		}
	}
	return nil
}
