package thin

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"maps"
	"slices"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/querier/view"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/trace"
)

// A span link connects two traces, which two compactors may remove at the same time. Its edge is lost only once,
// and belongs to the thinning that commits first. So a thinning keeps in memory the links that depend on its
// removed traces, and commits only while all blocks with their ends are live. If one is not, the thinning finds
// out which of those traces have gone with it (rebase.go), and counts the links again.

const (
	// bytesPerLink is about the memory for each link of the thinned blocks: as many links lead into the blocks
	// as out of them.
	bytesPerLink = 2000
	// linkConcurrency is the number of blocks whose links are read at a time. That mostly waits for the store.
	linkConcurrency = 8
)

var errTooManyLinks = errors.New("the span links of the downsampled blocks need too much memory")

// errLinkedCopies is for a span at an end of a link whose copies differ. Only the service graph merges those.
var errLinkedCopies = errors.New("the span links of the downsampled blocks depend on differing copies")

// linkLoss is the links that depend on the removed traces.
type linkLoss struct {
	*rollups.LinkRemoval
	// ends has, by block, the sorted traces on which their counts depend. state has all of these blocks.
	ends  map[ulid.ULID][]trace.ID
	state *manifest.State
	gone  map[trace.ID]bool // the traces that other thinnings have removed since the links were read
}

// linkReader fills a linkLoss.
type linkReader struct {
	*linkLoss
	set   *view.Set
	parts []*snapshot.Part
	limit int64
}

// readLinks reads the links that depend on the traces that Select has removed.
func (j *Judge) readLinks(ctx context.Context, state *manifest.State) (*linkLoss, error) {
	isRemoved := func(id *trace.ID) bool { return has(j.removed, id) }
	r := &linkReader{limit: j.linkBytes}
	err := j.runN(ctx, state, linkConcurrency, func(ctx context.Context, s *view.Set) (err error) {
		r.set, r.linkLoss = s, &linkLoss{rollups.NewLinkRemoval(isRemoved), map[ulid.ULID][]trace.ID{}, state, map[trace.ID]bool{}}
		if err := s.Split.Focus(ctx, j.focus, nil); err != nil {
			return err
		}
		s.Split.SuspectAll() // links lead to traces outside the focus
		if r.parts, err = s.AllParts(ctx); err == nil {
			err = r.addAffected(ctx, j.inputs, isRemoved)
		}
		if err == nil {
			err = r.addClaimers(ctx)
		}
		if err == nil {
			err = r.findTargets(ctx)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	for b, ids := range r.ends {
		r.ends[b] = distinct(ids)
	}
	return r.linkLoss, nil
}

func has(sorted []trace.ID, id *trace.ID) bool {
	_, found := slices.BinarySearchFunc(sorted, *id, retention.CompareIDs)
	return found
}

func distinct(ids []trace.ID) []trace.ID {
	slices.SortFunc(ids, retention.CompareIDs)
	return slices.Compact(ids)
}

func (r *linkReader) entryOf(p *snapshot.Part) *manifest.Entry { return r.set.Sources[p.Source].Entry }

// within returns the parts whose spans start in any of some extents.
func (r *linkReader) within(extents ...snapshot.Extent) []*snapshot.Part {
	return slices.DeleteFunc(slices.Clone(r.parts), func(p *snapshot.Part) bool { return !slices.ContainsFunc(extents, p.Starts.Overlaps) })
}

// addEnds records that counts depend on some traces of a part.
func (r *linkReader) addEnds(p *snapshot.Part, ids []trace.ID) error {
	if b := r.entryOf(p).ID; len(ids) > 0 {
		r.ends[b] = append(r.ends[b], ids...)
	}
	if r.Bytes() > r.limit {
		return errTooManyLinks
	}
	return nil
}

// duplicatesAmong returns the rows of a part whose links count elsewhere.
func (r *linkReader) duplicatesAmong(ctx context.Context, p *snapshot.Part, links *rollups.Links) ([]storage.Bitmap, error) {
	rows, differing, err := r.set.CountedElsewhere(ctx, p, links.Linking())
	if err == nil && len(differing) > 0 {
		err = errLinkedCopies
	}
	return rows, err
}

func (r *linkReader) addAffected(ctx context.Context, inputs []ulid.ULID, isRemoved func(*trace.ID) bool) error {
	isInput := func(p *snapshot.Part) bool { return slices.Contains(inputs, r.entryOf(p).ID) }
	own := slices.DeleteFunc(slices.Clone(r.parts), func(p *snapshot.Part) bool { return !isInput(p) })
	var reach []snapshot.Extent // of the spans whose links may reach the inputs
	for _, p := range own {
		from, to := p.Starts.From, p.Starts.To
		reach = append(reach, snapshot.Extent{From: from - min(from, uint64(rollups.ClaimAfter)), To: max(to, to+uint64(rollups.LinkBefore))})
	}
	add := func(ctx context.Context, p *snapshot.Part, links *rollups.Links) error {
		elsewhere, err := r.duplicatesAmong(ctx, p, links)
		if err != nil {
			return err
		}
		return r.addEnds(p, r.AddAffected(links, elsewhere))
	}
	held, bytes := map[*snapshot.Part]*rollups.Links{}, int64(0)
	err := r.gather(ctx, own, nil, func(_ context.Context, p *snapshot.Part, links *rollups.Links) error {
		r.NoteClaims(links)
		if held[p], bytes = links, bytes+links.Bytes(); bytes > r.limit {
			return errTooManyLinks
		}
		return nil
	})
	for k := 0; k < len(own) && err == nil; k++ {
		if links := held[own[k]]; links != nil {
			err = add(ctx, own[k], links)
			delete(held, own[k])
		}
	}
	if err != nil {
		return err
	}
	claimed := r.Claimed()
	wanted := &wantedSpans{in: claimed, linkingTo: func(id *trace.ID) bool { return isRemoved(id) || has(claimed, id) }}
	return r.gather(ctx, slices.DeleteFunc(r.within(reach...), isInput), wanted, add)
}

func (r *linkReader) addClaimers(ctx context.Context) error {
	from, to, needed := r.Links().ClaimReach()
	if !needed {
		return nil
	}
	contested := r.Contested()
	wanted := &wantedSpans{linkingTo: func(id *trace.ID) bool { return has(contested, id) }}
	return r.gather(ctx, r.within(snapshot.Extent{From: from, To: to}), wanted, func(ctx context.Context, p *snapshot.Part, links *rollups.Links) error {
		if _, err := r.duplicatesAmong(ctx, p, links); err != nil {
			return err
		}
		return r.addEnds(p, r.AddClaimers(links))
	})
}

func (r *linkReader) findTargets(ctx context.Context) error {
	links := r.Links()
	from, to := links.Reach()
	if from > to {
		return nil
	}
	parts := r.within(snapshot.Extent{From: from, To: to})
	sources := make([]int32, len(parts))
	for k, p := range parts {
		sources[k] = p.Source
	}
	if ids, err := r.set.TracesWithCopiesIn(ctx, links.Traces(from, to), sources); err != nil || len(ids) > 0 {
		return cmp.Or(err, errLinkedCopies)
	}
	return inTurns(ctx, r.set, parts, func(ctx context.Context, p *snapshot.Part) (found []trace.ID, err error) {
		v := r.set.View(p.Source)
		ordinals, err := v.Ordinals(ctx, links.Traces(p.Starts.From, p.Starts.To))
		if err != nil || len(ordinals) == 0 {
			return nil, err
		}
		err = v.EachExcerpt(ctx, ordinals, rollups.TargetFields(r.set.Derived), func(ctx context.Context, b storage.Batch, places []uint32) error {
			t, err := storage.TraceIDsOf(ctx, b)
			if err != nil {
				return err
			}
			for _, at := range places {
				found = append(found, t.IDs[at])
			}
			return links.Find(ctx, b, places)
		})
		return found, err
	}, func(_ context.Context, p *snapshot.Part, found []trace.ID) error { return r.addEnds(p, found) })
}

// inTurns calls read for several parts at a time, and then use for one at a time. A part that cannot be read
// fails the whole run.
func inTurns[T any](ctx context.Context, s *view.Set, parts []*snapshot.Part,
	read func(context.Context, *snapshot.Part) (T, error), use func(context.Context, *snapshot.Part, T) error) error {
	for some := range slices.Chunk(parts, linkConcurrency) {
		sources, results := make([]int32, len(some)), make([]T, len(some))
		for k, p := range some {
			sources[k] = p.Source
		}
		step, done := memory.Step(ctx)
		err := s.Read(step, sources, func(ctx context.Context, k int, _ storage.Source) (err error) {
			results[k], err = read(ctx, some[k])
			return err
		})
		for k := 0; k < len(some) && err == nil; k++ {
			if !s.Sources[sources[k]].Failed {
				err = use(step, some[k], results[k])
			}
		}
		if done(); err != nil {
			return err
		}
		s.FreeMemory(ctx)
	}
	return nil
}

// wantedSpans selects the spans of some traces, and those of the traces that link to some traces.
type wantedSpans struct {
	in        []trace.ID // sorted
	linkingTo func(*trace.ID) bool
}

// gather calls use with the links of the wanted spans of each part, or of all spans if wanted is nil.
func (r *linkReader) gather(ctx context.Context, parts []*snapshot.Part, wanted *wantedSpans, use func(context.Context, *snapshot.Part, *rollups.Links) error) error {
	if wanted != nil && wanted.linkingTo(new(trace.ID)) { // the index of a block omits links without a trace ID
		wanted = nil
	}
	return inTurns(ctx, r.set, parts, func(ctx context.Context, p *snapshot.Part) (*rollups.Links, error) {
		links := new(rollups.Links)
		fields := rollups.RemovalFields(r.set.Derived)
		var byBatch [][]uint32
		if wanted != nil {
			ordinals, err := r.ordinalsOf(ctx, p, wanted)
			if err != nil || len(ordinals) == 0 {
				return links, err
			}
			o, err := r.set.Open(ctx, p.Source)
			if err == nil {
				byBatch, err = o.ByBatch(ctx, ordinals)
			}
			if err != nil {
				return nil, err
			}
			if len(ordinals) < len(byBatch)/4 { // most batches need not be read
				fields = nil
			}
		}
		return links, r.set.ViewOf(p).Each(ctx, "read links", fields, func(ctx context.Context, n int, b *view.Batch) error {
			if wanted != nil && len(byBatch[n]) == 0 {
				return nil
			}
			rows, err := b.Rows(ctx)
			if err == nil && wanted != nil {
				rows, err = ofTraces(ctx, b.Spans, rows, byBatch[n])
			}
			if err == nil {
				err = links.Gather(ctx, n, b.Spans, rows)
			}
			return err
		})
	}, use)
}

// ofTraces returns those of some rows that belong to the traces with the given indexes.
func ofTraces(ctx context.Context, b storage.Batch, rows storage.Bitmap, places []uint32) (storage.Bitmap, error) {
	t, err := storage.TraceIDsOf(ctx, b)
	if err != nil {
		return nil, err
	}
	out := storage.NewBitmap(b.Rows())
	for _, at := range places {
		out.SetRange(int(t.First[at]), int(t.First[at+1]))
	}
	for w := range out {
		out[w] &= rows[w]
	}
	return out, nil
}

// ordinalsOf returns the wanted traces of a part. It reads only the block's index.
func (r *linkReader) ordinalsOf(ctx context.Context, p *snapshot.Part, wanted *wantedSpans) (ordinals []uint32, err error) {
	if ordinals, err = r.set.View(p.Source).Ordinals(ctx, slices.Clone(wanted.in)); err != nil {
		return nil, err
	}
	targets, linking, err := linksOf(ctx, r.set.Sources[p.Source].Handle.(*block.Part).Block())
	for i := range targets {
		if wanted.linkingTo(&targets[i]) {
			ordinals = append(ordinals, linking[i])
		}
	}
	return ordinals, err
}

// linksOf returns the traces to which a block links, each with the ordinal of a trace that links to it.
func linksOf(ctx context.Context, b *block.Block) (targets []trace.ID, linking []uint32, err error) {
	raw, err := b.Sections(ctx, 1<<block.SectionLinked)
	if err != nil {
		return nil, nil, b.IndexError(err)
	}
	const idBytes = len(trace.ID{})
	rest := raw[block.SectionLinked]
	count, n := binary.Uvarint(rest)
	if n < 0 || count > uint64(len(rest[n:])/idBytes) {
		return nil, nil, b.IndexError(block.ErrCorrupt)
	}
	targets, linking, rest = make([]trace.ID, count), make([]uint32, count), rest[n:]
	for i := range targets {
		targets[i], rest = trace.ID(rest), rest[idBytes:]
	}
	for i := range linking {
		ordinal, n := binary.Uvarint(rest)
		if n <= 0 {
			return nil, nil, b.IndexError(block.ErrCorrupt)
		}
		linking[i], rest = uint32(ordinal), rest[n:]
	}
	return targets, linking, nil
}

// blocks returns the blocks on which the counts depend.
func (l *linkLoss) blocks() []ulid.ULID {
	return slices.SortedFunc(maps.Keys(l.ends), ulid.ULID.Compare)
}
