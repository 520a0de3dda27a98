package segments

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/oklog/ulid/v2"
	"golang.org/x/sync/errgroup"

	"github.com/clewtrace/clew/storage/crossblock/traceindex"
	"github.com/clewtrace/clew/storage/trace"
)

// Task is a part of a round.
type Task struct {
	Object string // the key of the object that completes the task
	// Traces is the number of trace IDs that the task reads from blocks. Sorted and Scanned are about the number
	// of entries that it sorts and writes, and that it only looks through.
	Traces, Sorted, Scanned uint64

	n int
}

// Tasks returns the tasks of the current step that are not done.
func (x *Index) Tasks(ctx context.Context) ([]Task, error) {
	if x.Round == nil {
		return nil, nil
	}
	objects, err := x.objectsOfRound(ctx)
	if err != nil || len(x.Round.named(objects, damagedInfix)) > 0 {
		return nil, err
	}
	return x.lackingTasks(objects), nil
}

func (x *Index) lackingTasks(objects map[string]int64) (list []Task) {
	add := func(object string, t Task) {
		if _, done := objects[object]; !done {
			t.Object = x.prefix + object
			list = append(list, t)
		}
	}
	divide := func(t *table, sorted, scanned uint64) {
		for n := range t.Sizes {
			add(t.object(n), Task{Sorted: sorted / uint64(len(t.Sizes)), Scanned: scanned / uint64(len(t.Sizes)), n: n})
		}
	}
	switch d := x.Round; d.Step {
	case sorting:
		for n, r := range d.Runs {
			add(r.Keys.object(0), Task{Traces: r.Traces, Sorted: r.Traces, n: n})
		}
	case joining:
		divide(&d.Segment.Keys, d.Segment.Traces, x.Traces())
	case gathering:
		divide(&d.Segment.Pairs, bytesOf(x.pairSources())/pairBytes, 0)
	}
	return list
}

// ErrUnreadable is how a TraceIDs function reports a block that it will never be able to read.
var ErrUnreadable = errors.New("the block cannot be indexed")

// TraceIDs returns the IDs of the normal and of the out-of-window traces of a block.
type TraceIDs func(ctx context.Context, block ulid.ULID) ([2][]trace.ID, error)

// Run runs a task of this version of the index. If it meets a damaged table, it has Advance replace the table,
// and returns the error.
func (x *Index) Run(ctx context.Context, t Task, idsOf TraceIDs) (err error) {
	switch x.Round.Step {
	case sorting:
		err = x.sort(ctx, &x.Round.Runs[t.n], idsOf)
	case joining:
		err = x.join(ctx, t.n)
	case gathering:
		err = x.gather(ctx, t.n)
	}
	if damage := (*damageError)(nil); errors.As(err, &damage) {
		err = errors.Join(err, x.mark(ctx, damagedInfix+damage.table))
	}
	return err
}

// mark leaves a message for Advance.
func (x *Index) mark(ctx context.Context, name string) error {
	return x.store.Put(ctx, x.prefix+x.Round.Name+"."+name, []byte{'\n'})
}

// A key is an entry with the hash of a trace as its position, and a part as its value.

func (x *Index) sort(ctx context.Context, r *run, idsOf TraceIDs) error {
	keys := make([]entry, 0, r.Traces)
	for n := r.First; n < r.End; n++ {
		parts, err := idsOf(ctx, x.byNumber()[n])
		if errors.Is(err, ErrUnreadable) {
			parts, err = [2][]trace.ID{}, x.mark(ctx, fmt.Sprint(unreadableInfix, n))
		}
		if err != nil {
			return err
		}
		for kind, ids := range parts {
			for i := range ids {
				keys = append(keys, entry{traceindex.Hash(&ids[i]), uint64(2*n) + uint64(kind)})
			}
		}
	}
	return x.writeAll(ctx, &r.Keys, keys)
}

// writeAll writes a table that has one object.
func (x *Index) writeAll(ctx context.Context, t *table, list []entry) error {
	return x.write(ctx, t, 0, func(add func([]entry) error) error { return add(sortEntries(list)) })
}

// readers is how many tables are read at a time.
const readers = 8

// collect appends what keep selects of an interval of some tables, in any order. keep gets a page at a time,
// and may return a part of it.
func (f folder) collect(ctx context.Context, out []entry, from []*table, in interval, keep func([]entry) []entry) ([]entry, error) {
	var mu sync.Mutex
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(readers)
	for _, t := range from {
		g.Go(func() error {
			return f.read(ctx, t, in, func(page []entry) {
				page = keep(page)
				mu.Lock()
				defer mu.Unlock()
				out = append(out, page...)
			})
		})
	}
	err := g.Wait()
	return out, err
}

// writeInSteps writes object n of a table that has about some entries in all. produce returns the sorted
// entries of an interval that is small enough for memory.
func (x *Index) writeInSteps(ctx context.Context, t *table, n int, entries uint64, produce func(in interval, last bool) ([]entry, error)) error {
	steps := int(entries/uint64(len(t.Sizes))/x.Round.AtOnce) + 1
	return x.write(ctx, t, n, func(add func([]entry) error) error {
		for k := range steps {
			list, err := produce(intervalOf(n*steps+k, len(t.Sizes)*steps), k == steps-1)
			if err == nil {
				err = add(list)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
}

func (x *Index) isLive(part uint32) bool {
	_, ok := x.byNumber()[part/2]
	return ok
}

func (x *Index) liveKeys(page []entry) []entry {
	return slices.DeleteFunc(page, func(e entry) bool { return !x.isLive(uint32(e.value)) })
}

func (x *Index) join(ctx context.Context, n int) error {
	d := x.Round
	var runs, absorbed, others []*table
	for i := range d.Runs {
		runs = append(runs, &d.Runs[i].Keys)
	}
	for i := range x.Segments {
		if i < len(x.Segments)-d.Absorbs {
			others = append(others, &x.Segments[i].Keys)
		} else {
			absorbed = append(absorbed, &x.Segments[i].Keys)
		}
	}
	var keys, fresh, older, pairs []entry
	written := 0
	flush := func() error {
		if len(pairs) == 0 {
			return nil
		}
		t, list := d.foundTable(fmt.Sprintf("%d-%d", n, written)), pairs
		pairs, written = pairs[:0], written+1
		return x.writeAll(ctx, &t, list)
	}
	return x.writeInSteps(ctx, &d.Segment.Keys, n, d.Segment.Traces, func(in interval, last bool) (_ []entry, err error) {
		if keys, err = x.collect(ctx, keys[:0], slices.Concat(runs, absorbed), in, x.liveKeys); err != nil {
			return nil, err
		}
		keys, fresh, older = sortEntries(keys), fresh[:0], older[:0]
		for _, k := range keys {
			if x.isNew(k) {
				fresh = append(fresh, k)
			}
		}
		if len(fresh) > 0 {
			older, err = x.collect(ctx, older, others, in, func(page []entry) []entry { return x.liveKeys(sameTraces(page, fresh)) })
		}
		if err != nil {
			return nil, err
		}
		for parts := range byTrace(keys, sortEntries(older)) {
			if pairs = x.appendPairs(pairs, parts); uint64(len(pairs)) >= d.AtOnce {
				if err := flush(); err != nil {
					return nil, err
				}
			}
		}
		if last {
			err = flush()
		}
		return keys, err
	})
}

// isNew reports whether a key is of a block that the running round adds.
func (x *Index) isNew(key entry) bool { return key.value/2 >= uint64(x.Round.Segment.First) }

// sameTraces reduces a page of keys to those with the hash of a wanted key. Both are sorted.
func sameTraces(page, wanted []entry) []entry {
	at, _ := slices.BinarySearchFunc(wanted, page[0].position, func(e entry, position uint64) int { return cmp.Compare(e.position, position) })
	out := page[:0]
	for _, k := range page {
		for at < len(wanted) && wanted[at].position < k.position {
			at++
		}
		if at < len(wanted) && wanted[at].position == k.position {
			out = append(out, k)
		}
	}
	return out
}

// byTrace yields all keys of each trace that has several. Both lists are sorted, and more has only traces of
// keys.
func byTrace(keys, more []entry) func(func([]entry) bool) {
	return func(yield func([]entry) bool) {
		var parts []entry
		for len(keys) > 0 {
			hash := keys[0].position
			for parts = parts[:0]; len(keys) > 0 && keys[0].position == hash; keys = keys[1:] {
				parts = append(parts, keys[0])
			}
			for ; len(more) > 0 && more[0].position == hash; more = more[1:] {
				parts = append(parts, more[0])
			}
			if len(parts) > 1 && !yield(parts) {
				return
			}
		}
	}
}

// A pair is an entry whose position consists of a scrambled part and of another part. Its value is the hash of
// a trace that both have.

const (
	// scramble spreads the numbers of parts evenly. Multiplying by unscramble undoes it.
	scramble, unscramble uint32 = 0x9E3779B1, 0x0E8B2F51
	// A trace in more than maxPairedParts parts has a single pair for each part, in which the other part is
	// manyParts. The number of pairs would otherwise grow with the square of the parts.
	maxPairedParts        = 8
	manyParts      uint32 = 1<<32 - 1
)

func pairOf(part, other uint32, hash uint64) entry {
	return entry{uint64(part*scramble)<<32 | uint64(other), hash}
}

func partsOf(pair entry) (part, other uint32) {
	return uint32(pair.position>>32) * unscramble, uint32(pair.position)
}

// appendPairs appends the pairs of a trace that earlier rounds have not found.
func (x *Index) appendPairs(pairs, keys []entry) []entry {
	if !slices.ContainsFunc(keys, x.isNew) {
		return pairs
	}
	for _, a := range keys {
		if len(keys) > maxPairedParts {
			pairs = append(pairs, pairOf(uint32(a.value), manyParts, a.position))
			continue
		}
		for _, b := range keys {
			if a != b && (x.isNew(a) || x.isNew(b)) {
				pairs = append(pairs, pairOf(uint32(a.value), uint32(b.value), a.position))
			}
		}
	}
	return pairs
}

func (x *Index) livePairs(page []entry) []entry {
	return slices.DeleteFunc(page, func(e entry) bool {
		part, other := partsOf(e)
		return !x.isLive(part) || other != manyParts && !x.isLive(other)
	})
}

func (x *Index) gather(ctx context.Context, n int) error {
	var pairs []entry
	from := x.pairSources()
	return x.writeInSteps(ctx, &x.Round.Segment.Pairs, n, bytesOf(from)/pairBytes, func(in interval, _ bool) (_ []entry, err error) {
		pairs, err = x.collect(ctx, pairs[:0], from, in, x.livePairs)
		return sortEntries(pairs), err
	})
}
