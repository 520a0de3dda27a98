package thin

import (
	"context"
	"maps"
	"slices"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/querier/view"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/trace"
)

// rebase brings the links up to date with a later manifest. It compares the blocks that have left the manifest with
// those that have replaced them, and reads only their trace IDs. ok is false if a trace has lost only some of its
// spans, because nothing says which. The links must then be read again.
func (j *Judge) rebase(ctx context.Context, l *linkLoss, now *manifest.State) (ok bool, err error) {
	var left []*manifest.Entry
	sought := map[trace.ID]bool{}
	for _, b := range l.blocks() {
		if now.Block(b) == nil {
			left = append(left, l.state.Block(b))
			for _, id := range l.ends[b] {
				sought[id] = true
			}
			delete(l.ends, b)
		}
	}
	if len(left) == 0 {
		l.state = now
		return true, nil
	}
	// The new blocks also have the spans of their other inputs, so those count on both sides.
	replaced, added := near(l.state, now, left), near(now, l.state, left)
	before, _, err := j.spansIn(ctx, now, replaced, sought)
	if err != nil {
		return false, err
	}
	after, in, err := j.spansIn(ctx, now, added, sought)
	if err != nil {
		return false, err
	}
	for id := range sought {
		if after[id] > 0 && after[id] != before[id] {
			return false, nil
		} else if after[id] == 0 {
			l.gone[id] = true
		}
	}
	for _, ids := range l.ends {
		if slices.ContainsFunc(ids, func(id trace.ID) bool { return l.gone[id] }) {
			return false, nil
		}
	}
	maps.Copy(l.ends, in)
	l.state = now
	return true, nil
}

// near returns the blocks that one manifest has and another lacks, if their spans overlap those of some blocks.
func near(s, other *manifest.State, blocks []*manifest.Entry) (list []*manifest.Entry) {
	overlap := func(a, b *manifest.Entry) bool {
		for _, p := range [...]*manifest.Part{&a.Normal, &a.OutOfWindow} {
			for _, q := range [...]*manifest.Part{&b.Normal, &b.OutOfWindow} {
				if p.Traces > 0 && q.Traces > 0 && p.MinStart <= q.MaxStart && q.MinStart <= p.MaxStart {
					return true
				}
			}
		}
		return false
	}
	for _, e := range s.Blocks {
		if slices.ContainsFunc(blocks, func(b *manifest.Entry) bool { return overlap(e, b) }) && other.Block(e.ID) == nil {
			list = append(list, e)
		}
	}
	return list
}

// spansIn returns how many spans some blocks have of each of some traces, and which of the traces each block has.
func (j *Judge) spansIn(ctx context.Context, s *manifest.State, blocks []*manifest.Entry, sought map[trace.ID]bool) (spans map[trace.ID]uint32, in map[ulid.ULID][]trace.ID, err error) {
	only := *s
	only.Blocks = blocks
	err = j.runN(ctx, &only, linkConcurrency, func(ctx context.Context, set *view.Set) error {
		spans, in = map[trace.ID]uint32{}, map[ulid.ULID][]trace.ID{}
		set.AddBlocks(nil)
		parts, err := set.Parts(ctx, set.All())
		if err != nil {
			return err
		}
		return inTurns(ctx, set, parts, func(ctx context.Context, p *snapshot.Part) (found []fragment, err error) {
			o, err := set.Open(ctx, p.Source)
			for n := 0; err == nil && n < len(o.Batches); n++ {
				var t *storage.TraceRows
				t, err = storage.TraceIDsOf(ctx, o.Batches[n])
				for at := 0; err == nil && at < len(t.IDs); at++ {
					if sought[t.IDs[at]] {
						found = append(found, fragment{id: t.IDs[at], spans: t.First[at+1] - t.First[at]})
					}
				}
			}
			return found, err
		}, func(_ context.Context, p *snapshot.Part, found []fragment) error {
			b := set.Sources[p.Source].Entry.ID
			for _, f := range found {
				spans[f.id], in[b] = spans[f.id]+f.spans, append(in[b], f.id)
			}
			return nil
		})
	})
	for b, ids := range in {
		in[b] = distinct(ids)
	}
	return spans, in, err
}
