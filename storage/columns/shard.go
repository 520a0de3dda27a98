package columns

import (
	"encoding/binary"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/clewtrace/clew/storage"
)

// ShardBatch describes a batch that has the traces of one shard, out of several batches of live columns. It
// takes no memory for its rows until it is built.
type ShardBatch struct {
	Rows int
	// Times encloses the times of the rows.
	Times storage.Times
	// Mark is the storage.TraceRows.Mark of the batch. It changes only when a trace of the shard does.
	Mark uint64

	shard  storage.Shard
	s      *snapshot
	runs   []*run
	traces int
}

// ShardOf returns batches that have only the traces of a shard, so that the shards of a query together read
// each row once. Each is about as large as an original batch. ok is false unless all is a result of
// Part.Batches.
func ShardOf(all []storage.Batch, shard storage.Shard) (out []ShardBatch, ok bool) {
	for some := range slices.Chunk(all, int(max(shard.Of, 1))) {
		own, content := ShardBatch{Times: noRun.times, shard: shard}, xxhash.New()
		for _, b := range some {
			live, ok := b.(*batch)
			if !ok {
				return nil, false
			}
			own.add(live, content)
		}
		if own.Mark = content.Sum64() | 1; own.Rows > 0 {
			out = append(out, own)
		}
	}
	return out, true
}

// add adds the shard's traces of a batch, and writes what identifies their spans to content.
func (b *ShardBatch) add(from *batch, content *xxhash.Digest) {
	t, all, own := &from.r.traces, &from.r.times, &b.Times
	b.s, b.runs = from.s, append(b.runs, from.r)
	var key [16]byte
	binary.LittleEndian.PutUint64(key[:], t.Source)
	for at := range t.IDs {
		if !b.shard.Has(&t.IDs[at]) {
			continue
		}
		rows := t.First[at+1] - t.First[at]
		b.Rows, b.traces = b.Rows+int(rows), b.traces+1
		own.MinStart, own.MaxStart = min(own.MinStart, t.Start[at]), max(own.MaxStart, min(max(t.Start[at], t.End[at]), all.MaxStart))
		binary.LittleEndian.PutUint32(key[8:], t.OrdinalOf(uint32(at)))
		binary.LittleEndian.PutUint32(key[12:], rows)
		_, _ = content.Write(key[:]) // it never fails
	}
	own.MinDuration, own.MaxDuration = min(own.MinDuration, all.MinDuration), max(own.MaxDuration, all.MaxDuration)
}

// Build copies the rows into a batch, at 53 bytes each. It is safe for concurrent use.
func (b *ShardBatch) Build() storage.Batch {
	m := runBuilder{s: b.s.Set}
	r := m.start(0, b.Rows)
	r.reserve(b.traces)
	for _, from := range b.runs {
		for at := range from.traces.IDs {
			if b.shard.Has(&from.traces.IDs[at]) {
				r.keep(from, at, at+1)
				r.traces.Ordinals = append(r.traces.Ordinals, from.traces.OrdinalOf(uint32(at)))
			}
		}
	}
	m.finish(r).traces.Mark = b.Mark
	return &batch{s: b.s, r: r}
}
