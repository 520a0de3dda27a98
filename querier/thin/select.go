package thin

import (
	"context"
	"slices"
	"time"

	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/querier/view"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/trace"
)

// A trace is as old as its newest fragment, and all of its fragments are removed in one thinning. Nearly every
// block shares some traces with the next one. So that no block is rewritten twice for them, a thinning moves
// their fragments to a small block that waits. The thinning of the next block then takes that block along.

// A thinning takes further blocks along until it has maxBlocks blocks or maxTraces traces. It holds 40 bytes
// for each trace.
const maxBlocks, maxTraces = 256, 4 << 20

// selector is one call of Select.
type selector struct {
	*matcher
	retention.Job
	blocks []*matched
	inJob  map[*manifest.Entry]bool
	// cutsTraces is true if a fragment is removed while another block keeps a fragment of its trace.
	cutsTraces bool
}

// Select implements retention.Judge.
func (j *Judge) Select(ctx context.Context, state *manifest.State, job retention.Job) (out *retention.Selection, err error) {
	err = j.run(ctx, state, func(ctx context.Context, set *view.Set) error {
		m, err := newMatcher(set, job.Policy)
		if err != nil {
			return err
		}
		s := &selector{matcher: m, Job: job, inJob: map[*manifest.Entry]bool{}}
		if err := s.limitByLinks(ctx, job.LinkBytes*2/3); err != nil { // the rest is for the blocks that it takes along
			return err
		}
		if err := s.matchAll(ctx); err != nil {
			return err
		}
		out, j.focus = s.decide(), m.focus
		if err := s.countRemoved(ctx, out); err != nil || len(out.Inputs) == 0 {
			return err
		}
		j.cutsTraces, j.linkBytes, j.inputs, j.removed, j.links = s.cutsTraces, job.LinkBytes, nil, nil, nil
		for _, e := range out.Inputs {
			j.inputs = append(j.inputs, e.ID)
		}
		if j.linked, err = s.nearLinks(ctx, out.Inputs); j.linked {
			j.removed = s.removedTraces()
		}
		return err
	})
	for _, e := range state.Blocks {
		j.newest = max(j.newest, e.Committed)
	}
	return out, err
}

// removedTraces returns the sorted IDs of the traces that decide has removed.
func (s *selector) removedTraces() (ids []trace.ID) {
	for _, b := range s.blocks {
		for _, p := range b.parts {
			for _, batch := range p.batches {
				for i := range batch {
					if batch[i].fate == removed {
						ids = append(ids, batch[i].id)
					}
				}
			}
		}
	}
	return distinct(ids)
}

// matchAll matches the blocks of the job, and those that it takes along.
func (s *selector) matchAll(ctx context.Context) error {
	var queue []*manifest.Entry
	traces, hour := uint64(0), retention.HourOf(s.Blocks[0])
	take := func(e *manifest.Entry) { queue, s.inJob[e], traces = append(queue, e), true, traces+e.Traces() }
	for _, e := range s.Blocks {
		take(e)
	}
	for n, prepared := 0, 0; n < len(queue); n++ {
		if n == prepared {
			if err := s.prepare(ctx, queue[n:]); err != nil {
				return err
			}
			prepared = len(queue)
		}
		b, err := s.match(ctx, queue[n])
		if err != nil {
			return err
		}
		s.blocks = append(s.blocks, b)
		for f := range b.fragments {
			t := s.split[f.id]
			if t == nil || s.Alone || newest(t.blocks).After(hour) {
				continue
			}
			if keep, _ := s.fates[f.fate].Of(retention.Position(&f.id)); keep > s.Now.Sub(newest(t.blocks)) {
				continue
			}
			for _, e := range t.blocks {
				if !s.inJob[e] && len(queue) < maxBlocks && traces < maxTraces {
					take(e)
				}
			}
		}
	}
	return nil
}

// newest returns the latest hour of some blocks.
func newest(blocks []*manifest.Entry) (hour time.Time) {
	for _, e := range blocks {
		if h := retention.HourOf(e); h.After(hour) {
			hour = h
		}
	}
	return hour
}

// lane is what the traces of one output have in common.
type lane struct {
	hour          int64
	share, weight uint32
	waiting       bool
}

// verdict is what becomes of a fragment.
type verdict struct {
	lane
	remove bool
	cuts   bool          // other fragments of the trace may stay
	until  time.Duration // the age of its block at which it must be judged again
	rule   uint32
}

func (s *selector) verdictOf(e *manifest.Entry, f *fragment) verdict {
	fate, position, holders := s.fates[f.fate], retention.Position(&f.id), s.holders(e, f)
	own, age := s.Now.Sub(retention.HourOf(e)), s.Now.Sub(newest(holders))
	keep, rule := fate.Of(position)
	v := verdict{hour: retention.HourOf(e).Unix(), share: e.Share(), weight: e.Weight(), rule: rule}
	switch {
	case age >= keep && !slices.ContainsFunc(holders, func(e *manifest.Entry) bool { return !s.inJob[e] }):
		v.remove = true
	case own-retention.MaxWait >= keep && (!s.Alone || age < keep): // the second thinning removes an ended trace whole
		v.remove, v.cuts = true, true
	case age >= keep: // the thinning of a younger block will take this one along
		v.waiting, v.until = true, own+time.Hour
	default:
		v.share, v.until = fate.At(age)
		for _, o := range holders { // what was removed under earlier rules does not come back
			v.share = min(v.share, o.Share())
		}
		v.weight = retention.Weight(position, v.share)
		if v.waiting = v.until <= own; v.waiting { // an hour more, so that the younger block comes first
			v.until = min(v.until+own-age+time.Hour, min(keep, retention.Forever-retention.MaxWait)+retention.MaxWait)
		}
	}
	return v
}

// decide marks the fragments that are removed, and assigns the others to outputs.
func (s *selector) decide() *retention.Selection {
	out, outputs := &retention.Selection{Unchanged: manifest.Judge{}}, map[lane]*retention.Output{}
	for _, b := range s.blocks {
		same, changes := s.newThinning(b.Entry, lane{share: b.Share(), weight: b.Weight(), waiting: true}), false
		for f := range b.fragments {
			v := s.verdictOf(b.Entry, f)
			if changes = v.remove || v.share != same.Share || v.weight != same.Weight; changes {
				break
			}
			same.Waiting = same.Waiting && v.waiting
			record(&same, f, &v)
		}
		if !changes {
			out.Unchanged[b.ID] = &same
			continue
		}
		out.Inputs = append(out.Inputs, b.Entry)
		for f := range b.fragments {
			v := s.verdictOf(b.Entry, f)
			if v.remove {
				s.cutsTraces = s.cutsTraces || v.cuts
				f.fate = removed
				continue
			}
			o := outputs[v.lane]
			if o == nil {
				o = &retention.Output{Thinning: s.newThinning(b.Entry, v.lane)}
				outputs[v.lane], out.Outputs = o, append(out.Outputs, o)
			}
			if len(o.Inputs) == 0 || o.Inputs[len(o.Inputs)-1] != b.Entry {
				o.Inputs = append(o.Inputs, b.Entry)
			}
			o.Traces, o.Spans = append(o.Traces, f.id), o.Spans+uint64(f.spans)
			record(&o.Thinning, f, &v)
		}
	}
	for _, o := range out.Outputs {
		slices.SortFunc(o.Traces, retention.CompareIDs)
	}
	return out
}

func (s *selector) newThinning(e *manifest.Entry, l lane) block.Thinning {
	return block.Thinning{Share: l.share, Weight: l.weight, Waiting: l.waiting,
		Policy: s.Policy.Checksum(), At: s.Policy.LastEnded(s.Now.Sub(retention.HourOf(e)))}
}

// record adds a fragment that is kept to the record of its block.
func record(t *block.Thinning, f *fragment, v *verdict) {
	if v.until < retention.OrForever(t.Until) {
		t.Until = v.until
	}
	t.Kept = retention.AddKept(t.Kept, block.Kept{Rule: v.rule, Traces: 1, Spans: uint64(f.spans)})
}

// countRemoved counts the operations of the removed spans, without duplicates. A span whose differing copies are not all
// removed counts where it stays.
func (s *selector) countRemoved(ctx context.Context, out *retention.Selection) error {
	out.Removed = rollups.NewBuilder(s.set.Derived)
	var parts []part
	var sources, holders []int32
	removedFrom := map[int32]map[trace.ID]bool{} // the split traces of each source
	for _, b := range s.blocks {
		for _, p := range b.parts {
			if !slices.ContainsFunc(p.batches, hasRemoved) {
				continue
			}
			parts, sources, removedFrom[p.source] = append(parts, p), append(sources, p.source), map[trace.ID]bool{}
			for _, batch := range p.batches {
				for _, f := range batch {
					if t := s.split[f.id]; t != nil && f.fate == removed {
						holders, removedFrom[p.source][f.id] = append(holders, t.sources...), true
					}
				}
			}
		}
	}
	s.set.Begin(view.Spans, slices.Compact(slices.Sorted(slices.Values(append(holders, sources...)))))
	err := s.set.Prepare(ctx, sources)
	for k := 0; k < len(parts) && err == nil; k++ {
		err = s.set.ReadOne(ctx, parts[k].source, func(ctx context.Context, _ storage.Source) error { return s.countPart(ctx, parts[k], out.Removed) })
		s.set.FreeMemory(ctx)
	}
	if err != nil {
		return err
	}
	isRemoved := func(source int32, id trace.ID) bool { return removedFrom[source][id] }
	return s.set.EachMergedOnlyIn(ctx, isRemoved, func(ctx context.Context, list []view.Merged) error { return s.countMerged(ctx, list, out.Removed) })
}

func (s *selector) countMerged(ctx context.Context, list []view.Merged, to *rollups.Builder) error {
	var byPart [rollups.Parts][]view.Merged
	for _, m := range list {
		number := 0
		if slices.ContainsFunc(m.Parts, func(p *snapshot.Part) bool { return p.OutOfWindow }) {
			number = 1
		}
		byPart[number] = append(byPart[number], m)
	}
	for number, list := range byPart {
		batches, err := s.set.BatchesOf(ctx, list)
		for n := 0; n < len(batches) && err == nil; n++ {
			err = to.AddOperations(ctx, number, batches[n], storage.FullBitmap(batches[n].Rows()))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func hasRemoved(batch []fragment) bool {
	return slices.ContainsFunc(batch, func(f fragment) bool { return f.fate == removed })
}

func (s *selector) countPart(ctx context.Context, p part, to *rollups.Builder) error {
	fields, number := rollups.OperationFields(s.set.Derived, rollups.Finest, nil), 0
	if s.set.Sources[p.source].OutOfWindow {
		number = 1
	}
	return s.set.View(p.source).Each(ctx, "count removed spans", fields, func(ctx context.Context, n int, b *view.Batch) error {
		if !hasRemoved(p.batches[n]) {
			return nil
		}
		counted, err := b.Rows(ctx)
		if err != nil {
			return err
		}
		rows, first := storage.NewBitmap(b.Spans.Rows()), 0
		for _, f := range p.batches[n] {
			if f.fate == removed {
				rows.SetRange(first, first+int(f.spans))
			}
			first += int(f.spans)
		}
		for w := range rows {
			rows[w] &= counted[w]
		}
		return to.AddOperations(ctx, number, b.Spans, rows)
	})
}
