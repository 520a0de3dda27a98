package indexer

import (
	"cmp"
	"slices"

	"github.com/clewtrace/clew/internal/grow"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/vector"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/rollups/numbering"
)

// No query reads SectionEdges. It is written because 0.6.0 takes an index without it for damaged.

// rollupTable counts calls by the number of their edge, minute and duration bucket. It keeps
// one small entry per combination that occurs, so its size is bounded by the number of spans even if a
// block has a million edges.
type rollupTable struct {
	slots   []uint32 // 1 + index of entries; power of two, at most half full
	entries []rollupEntry
}

type rollupEntry struct {
	key           uint64 // number<<35 | minute<<6 | bucket
	spans, errors uint32
	sum           uint64 // of durations in ns
}

const nanosPerMinute = 60e9 // 2^64 ns are less than 2^29 minutes

func (t *rollupTable) add(n uint32, start uint64, bucket uint8, failed bool, duration int64) {
	key := uint64(n)<<35 | start/nanosPerMinute<<6 | uint64(bucket)
	if len(t.entries)*2 >= len(t.slots) {
		t.grow()
	}
	mask := uint64(len(t.slots) - 1)
	i := vector.HashNumber(key) & mask
	for t.slots[i] != 0 && t.entries[t.slots[i]-1].key != key {
		i = (i + 1) & mask
	}
	if t.slots[i] == 0 {
		t.entries = append(grow.Doubling(t.entries, 1), rollupEntry{key: key})
		t.slots[i] = uint32(len(t.entries))
	}
	e := &t.entries[t.slots[i]-1]
	e.spans++
	if failed {
		e.errors++
	}
	e.sum += uint64(max(duration, 0))
}

func (t *rollupTable) grow() {
	t.slots = make([]uint32, max(1024, 4*len(t.slots)))
	mask := uint64(len(t.slots) - 1)
	for n := range t.entries {
		i := vector.HashNumber(t.entries[n].key) & mask
		for t.slots[i] != 0 {
			i = (i + 1) & mask
		}
		t.slots[i] = uint32(n + 1)
	}
}

// each calls yield with the rollup of every number, in the given order, and empties the table. minutes is
// valid until yield returns.
func (t *rollupTable) each(order func(a, b uint32) int, yield func(n uint32, minutes []index.MinuteStats)) {
	slices.SortFunc(t.entries, func(a, b rollupEntry) int { return cmp.Compare(a.key, b.key) })
	number := func(run []rollupEntry) uint32 { return uint32(run[0].key >> 35) }
	var runs [][]rollupEntry // by number
	for rest := t.entries; len(rest) > 0; {
		n := 1
		for n < len(rest) && rest[n].key>>35 == rest[0].key>>35 {
			n++
		}
		runs, rest = append(runs, rest[:n]), rest[n:]
	}
	slices.SortFunc(runs, func(a, b []rollupEntry) int { return order(number(a), number(b)) })
	var minutes []index.MinuteStats
	for _, run := range runs {
		n := number(run)
		minutes = minutes[:0]
		for len(run) > 0 {
			key := run[0].key >> 6
			m := index.MinuteStats{Minute: uint32(key) & (1<<29 - 1)}
			for len(run) > 0 && run[0].key>>6 == key {
				m.Durations = append(m.Durations, index.Bucket{Exp: uint8(run[0].key & 63), Count: run[0].spans})
				m.Errors += run[0].errors
				m.DurationSum += run[0].sum
				run = run[1:]
			}
			minutes = append(minutes, m)
		}
		yield(n, minutes)
	}
	*t = rollupTable{}
}

// edgeKey identifies an edge by two indexes into Layout.Services and the kind of the child span.
type edgeKey struct {
	client, server uint32
	kind           int32
}

// finishEdges encodes SectionEdges.
func (c *collector) finishEdges() []byte {
	var out index.EdgeEncoder
	c.edges.each(func(a, b uint32) int { // services are numbered by name
		x, y := c.edgeKeys[a], c.edgeKeys[b]
		return cmp.Or(cmp.Compare(x.client, y.client), cmp.Compare(x.server, y.server), cmp.Compare(x.kind, y.kind))
	}, func(n uint32, minutes []index.MinuteStats) {
		k := c.edgeKeys[n]
		out.Add(c.l.Services[k.client], c.l.Services[k.server], k.kind, minutes)
	})
	return out.Finish()
}

// edge counts the call that parent and child form, if they form one.
func (c *collector) edge(parent *Ancestor, child *columns.Row, failed bool) {
	l := c.l
	k := edgeKey{l.OpService[parent.Op], l.OpService[child.Op], l.OpKind[child.Op]}
	if k.client == k.server && !isCall(l.OpKind[parent.Op], k.kind) {
		return
	}
	number, known := c.edgeNumber.Of(k, numbering.Mix(numbering.Mix(0, int32(k.client), int32(k.server)), k.kind, 0))
	if !known {
		*number = uint32(len(c.edgeKeys))
		c.edgeKeys = append(c.edgeKeys, k)
	}
	c.edges.add(*number, child.Start, durationBucket(child.Duration()), failed, child.Duration())
}

// isCall reports whether a parent and a child with these span kinds form a call even within one service.
func isCall(parent, child int32) bool {
	return (parent == kindClient || parent == kindProducer) && (child == kindServer || child == kindConsumer)
}

// Kinds of spans, as OTLP numbers them.
const (
	kindServer   = 2
	kindClient   = 3
	kindProducer = 4
	kindConsumer = 5
)
