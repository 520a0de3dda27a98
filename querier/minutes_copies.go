package querier

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/engine/minutes"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/copies"
	"github.com/clewtrace/clew/storage/traceindex"
)

// findCopies compares sources with all others. It opens none that it need not.
func (c *minuteCount) findCopies(ctx context.Context, sources []int32) error {
	return c.scan.findCopies(ctx, sources, nil, func(int32) bool { return true })
}

// copiesOf returns what a set has copies of, in sources that count, and a digest of that.
func (c *minuteCount) copiesOf(set *spanSet) (list []copiedFrom, digest uint64) {
	for _, from := range c.scan.copied[set.source] {
		if from.set == set && from.copies.Len() > 0 && !c.plan.sources[from.earlier.source].failed {
			list, digest = append(list, from), digest+from.earlier.digest()
		}
	}
	return list, digest
}

// copiedRows returns by batch of a source which rows are copies; nil where none is.
func (c *minuteCount) copiedRows(ctx context.Context, set *spanSet, s storage.Source, list []copiedFrom) ([]storage.Bitmap, error) {
	if _, err := c.scan.openAsStep(ctx, set.source, s); err != nil {
		return nil, err
	}
	return c.scan.copiedRows(ctx, set.source, list, func(*spanSet, uint32) bool { return false })
}

// subtractCopies takes away the spans that an earlier source has counted too.
func (c *minuteCount) subtractCopies(ctx context.Context) error {
	const what = "spans that were pushed twice"
	if err := inWaves(ctx, c, what, c.order, func(i int32) int32 { return i }, func(wave []int32) error { return c.findCopies(ctx, wave) }); err != nil {
		return err
	}
	type job struct {
		piece
		of   *spanSet
		from []copiedFrom
	}
	var unknown []job
	for _, set := range c.scan.allSets {
		if len(c.scan.copied[set.source]) == 0 || c.plan.sources[set.source].failed || !c.inRange(set) {
			continue
		}
		from, digest := c.copiesOf(set)
		if len(from) == 0 {
			continue
		}
		p := piece{set.Key, copiesPiece, digest}
		if v, ok := c.find(p, set.starts); !ok {
			unknown = append(unknown, job{p, set, from})
		} else if err := c.add(ctx, v); err != nil {
			return err
		}
	}
	return inWaves(ctx, c, what, unknown, func(j job) int32 { return j.of.source }, func(wave []job) error {
		sources, found := make([]int32, len(wave)), make([]viewed, len(wave))
		for k := range wave {
			sources[k] = wave[k].of.source
		}
		err := c.plan.readSources(ctx, sources, func(ctx context.Context, k int, s storage.Source) error {
			t, err := c.countCopies(ctx, wave[k].of, s, wave[k].from)
			if err != nil {
				return err
			}
			less := minutes.NewTable(c.fine.View)
			less.Subtract(t.Pack())
			found[k] = c.finish(wave[k].piece, wave[k].of.starts, less, true)
			return nil
		})
		if err != nil {
			return err
		}
		return c.add(ctx, found...)
	})
}

func (c *minuteCount) countCopies(ctx context.Context, set *spanSet, s storage.Source, from []copiedFrom) (*minutes.Table, error) {
	copied, err := c.copiedRows(ctx, set, s, from)
	if err != nil {
		return nil, err
	}
	t := minutes.NewTable(c.fine.View)
	fields := func(n int) []storage.Field {
		if copied[n] == nil {
			return nil
		}
		return minutes.OperationFields(c.req.Attributes)
	}
	return t, c.eachBatch(ctx, "count copies", set, s, fields, t, func(ctx context.Context, n int, b storage.Batch) error {
		if copied[n] == nil {
			return nil
		}
		rows, err := c.keptRows(ctx, b)
		if err != nil {
			return err
		}
		for w := range rows {
			rows[w] &= copied[n][w]
		}
		return new(minutes.Counter).Operations(ctx, b, rows, c.req.Attributes, t)
	})
}

// copiedLinks returns what the traces with links of a set have copies of. No others are compared: to tell
// that two spans are equal takes all columns of their pages.
func (c *minuteCount) copiedLinks(ctx context.Context, l *linking) (list []copiedFrom, err error) {
	wanted := map[uint64]bool{}
	for _, id := range l.links.Linking() {
		if hash := traceindex.Hash(&id); c.plan.split.has(hash) {
			wanted[hash] = true
		}
	}
	if len(wanted) == 0 {
		return nil, nil
	}
	for _, o := range c.scan.allSets {
		if !c.scan.mayShareSpans(l.of, o) || o.Compare(l.of.Key) > 0 {
			continue
		}
		found, known := c.plan.knownCopies(o.Key, l.of.Key)
		if !known {
			if found, err = c.copiesAmong(ctx, o, l.of, wanted); err != nil {
				return nil, err
			}
		}
		if found == nil {
			continue
		}
		for _, id := range found.TooLarge() {
			c.plan.nameTooLarge(id)
		}
		if found.Len() > 0 {
			list = append(list, copiedFrom{l.of, o, found})
		}
	}
	return list, nil
}

// copiesAmong compares those traces of two sets whose hashes are wanted.
func (c *minuteCount) copiesAmong(ctx context.Context, earlier, later *spanSet, wanted map[uint64]bool) (*copies.Copies, error) {
	var hashes [2]*copies.Hashes
	for k, set := range []*spanSet{earlier, later} {
		err := c.scan.readSet(ctx, set, func(ctx context.Context, s storage.Source) (err error) {
			hashes[k], err = c.scan.hashesOf(ctx, set, s)
			return err
		})
		if err != nil || hashes[k] == nil {
			return nil, err
		}
	}
	shared := slices.DeleteFunc(hashes[0].In(hashes[1]), func(s copies.Shared) bool { return !wanted[hashes[1].List[s.Later]] })
	found, _, err := c.scan.copiesIn(ctx, earlier, later, shared)
	return found, err
}
