package querier

import (
	"context"
	"crypto/sha256"
	"slices"

	"github.com/clewtrace/clew/engine"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/ctxsort"
	"github.com/clewtrace/clew/storage/memory"
	"github.com/clewtrace/clew/storage/trace"
	"github.com/clewtrace/clew/storage/traceindex"
)

// rootFinder tells a compare() the roots of split traces, which is all that it takes of a whole
// trace. Sources know the roots of their fragments without reading columns, so a trace is put
// together only where they name different ones.
type rootFinder struct {
	scan    *columnScan
	roots   *engine.SplitRoots
	charged int64 // memory that was charged for them
	// keys names the split traces of each source and their roots. It does not change while sources are read.
	keys map[int32][32]byte
}

// find sets the roots of the split traces in some sources.
func (f *rootFinder) find(ctx context.Context, wave []int32) error {
	if err := f.scan.markSplitTraces(ctx, nil); err != nil { // marks none: spans are counted where they lie
		return err
	}
	split := make([][]trace.ID, len(wave))
	list, err := f.splitIn(ctx, wave, split)
	if err == nil && len(list) > 0 {
		err = f.set(ctx, list)
	}
	if err != nil {
		return err
	}
	for k, i := range wave {
		h := sha256.New()
		f.roots.Write(h, split[k])
		f.keys[i] = [32]byte(h.Sum(nil))
	}
	return nil
}

// set sets the roots of traces, which are sorted by ID.
func (f *rootFinder) set(ctx context.Context, list []candidate) error {
	err := f.scan.steps.run(ctx, "find roots of traces of several sources", "", func(ctx context.Context, _ *traceql.PlanStep) (err error) {
		p := f.scan.plan
		if err := p.locateFragments(ctx, list); err != nil {
			return err
		}
		if p.reader == nil { // else the root may be hidden
			if list, err = f.fromFragments(ctx, list); err != nil {
				return err
			}
		}
		whole := newColumnScan(p, false) // f.scan has batches of what is no copy
		defer whole.closeBlocks(ctx)
		return whole.assemble(ctx, list, f.roots.SetAll)
	})
	if err != nil {
		return err
	}
	more := f.roots.MemoryUsed() - f.charged
	f.charged += more
	return memory.Of(ctx).Query().Charge(more)
}

// splitIn returns the split traces in some sources whose roots are not known, sorted by ID. all gets
// those of each source, known or not.
func (f *rootFinder) splitIn(ctx context.Context, wave []int32, all [][]trace.ID) ([]candidate, error) {
	p, found := f.scan.plan, make([][]candidate, len(wave))
	err := p.readSources(ctx, wave, func(ctx context.Context, k int, s storage.Source) error {
		own, err := f.scan.openAsStep(ctx, wave[k], s)
		if err != nil {
			return err
		}
		check := storage.NewCancelCheck(ctx)
		for _, b := range own.batches {
			t, err := storage.TraceIDsOf(ctx, b)
			if err != nil {
				return err
			}
			for at := range t.IDs {
				if err := check.Step(1); err != nil {
					return err
				}
				if id := &t.IDs[at]; !p.split.has(traceindex.Hash(id)) || p.excludes(id) {
					continue
				}
				if all[k] = append(all[k], t.IDs[at]); f.roots.Has(t.IDs[at]) {
					continue
				}
				if t.Start == nil {
					if t, err = b.Traces(ctx); err != nil {
						return err
					}
				}
				found[k] = append(found[k], candidateAt(t, uint32(at), wave[k]))
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	list := slices.Concat(found...)
	if err := ctxsort.Func(ctx, list, compareIDs); err != nil {
		return nil, err
	}
	return slices.CompactFunc(list, func(a, b candidate) bool { return a.id == b.id }), nil
}

// fromFragments sets the roots on which the fragments of traces agree. It returns the other traces.
func (f *rootFinder) fromFragments(ctx context.Context, list []candidate) (unclear []candidate, err error) {
	var in sourceFragments
	for k := range list {
		for _, fragment := range list[k].fragments() {
			in.add(fragment, k)
		}
	}
	named := make([][]engine.Root, len(in.sources))
	err = f.scan.plan.readSources(ctx, in.sources, func(ctx context.Context, n int, s storage.Source) (err error) {
		expectTraces(ctx, s)
		named[n], err = rootsIn(ctx, s, in.ordinals[n])
		return err
	})
	if err != nil {
		return nil, err
	}
	roots, differ := make([]engine.Root, len(list)), make([]bool, len(list))
	for n := range named {
		for i, root := range named[n] {
			if k := in.of[n][i]; root.Exists {
				differ[k] = differ[k] || roots[k].Exists && roots[k] != root
				roots[k] = root
			}
		}
	}
	check := storage.NewCancelCheck(ctx)
	for k := range list {
		if err := check.Step(1); err != nil {
			return nil, err
		}
		if differ[k] {
			unclear = append(unclear, list[k])
		} else {
			f.roots.Set(list[k].id, roots[k])
		}
	}
	return unclear, nil
}

// rootsIn returns the roots of some fragments of a source.
func rootsIn(ctx context.Context, s storage.Source, ordinals []uint32) ([]engine.Root, error) {
	out := make([]engine.Root, len(ordinals))
	if b, ok := s.(*block.Part); ok {
		roots, err := b.Roots(ctx, ordinals)
		if err != nil {
			return nil, err
		}
		for i, name := range roots.Name {
			if name >= 0 {
				out[i] = engine.Root{Name: roots.Texts[name], Service: roots.Texts[roots.Service[i]], Exists: true}
			}
		}
		return out, nil
	}
	sums, err := s.Summaries(ctx, ordinals)
	if err != nil {
		return nil, err
	}
	for i := range sums {
		if sum := &sums[i]; sum.HasRoot {
			out[i] = engine.Root{Name: sum.RootName, Service: sum.RootService, Exists: true}
		}
	}
	return out, nil
}
