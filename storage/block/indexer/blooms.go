package indexer

import (
	"context"
	"sort"

	"github.com/clewtrace/clew/storage/block/bloom"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/meta"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/trace"
)

// Blooms writes the bloom objects and returns their entries for meta.json. Each object covers at most the
// given number of traces. If an object would exceed the given bytes, it and all later objects cover fewer
// traces.
func (b *Builder) Blooms(ctx context.Context, traces, bytes int, write func(name string, object []byte) error) (out []meta.Bloom, err error) {
	ids, normal := b.IDs(), int(b.stats.Normal.Traces)
	for last := bloom.NoShard(normal); last.Normal[1] < normal || last.OutOfWindow[1] < len(ids); {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		s := last.Next(ids, normal, traces)
		data := b.bloom(&s)
		if len(data) > bytes && s.Traces() > 1 {
			traces = max(s.Traces()*7/8, 1)
			continue
		}
		h, err := bloom.ParseHeader(data)
		if err == nil {
			err = write(object.Bloom(len(out)), data)
		}
		if err != nil {
			return nil, err
		}
		out = append(out, meta.Bloom{IDs: s.IDs(ids), Wild: s.OutOfWindow[0] < s.OutOfWindow[1], Traces: uint64(s.Traces()), Probe: h.Probe(), Size: uint64(len(data))})
		last = s
	}
	return out, nil
}

// bloom builds the bloom object of a shard.
func (b *Builder) bloom(s *bloom.Shard) []byte {
	ids := b.IDs()
	outOfWindow := ids[s.OutOfWindow[0]:s.OutOfWindow[1]]
	k, words := bloom.BuildFilter(func(yield func(*trace.ID) bool) {
		for n := s.Normal[0]; n < s.Normal[1] && yield(&ids[n]); n++ {
		}
		for i := range outOfWindow {
			if id := bloom.InvertID(&outOfWindow[i]); !yield(&id) {
				return
			}
		}
	}, s.Traces())
	t := bloom.Tail{Normal: b.Places(s.Normal), OutOfWindow: b.Places(s.OutOfWindow)}
	for i := range outOfWindow {
		if bloom.MayHold(words, k, 8*uint64(len(words)), &outOfWindow[i]) {
			t.Ambiguous = append(t.Ambiguous, outOfWindow[i])
		}
	}
	var e index.Encoder
	bloom.AppendTail(&e, &t)
	return bloom.Append(nil, meta.BloomVersion, k, words, s.Traces(), index.Pack(0, e.B))
}

// Places returns the locations of the row groups that contain the traces [from, to), which must all be of
// one kind.
func (b *Builder) Places(traces [2]int) (out []bloom.RowGroupPlace) {
	if traces[0] == traces[1] {
		return nil
	}
	ids, firsts, groups := b.IDs(), b.stats.firsts, b.Index.RowGroups
	end := b.Index.Rows
	if traces[1] < len(firsts) {
		end = firsts[traces[1]]
	}
	g := sort.Search(len(groups), func(g int) bool { return groups[g].FirstRow > firsts[traces[0]] }) - 1
	for ; g < len(groups) && groups[g].FirstRow < end; g++ {
		rg := &groups[g]
		first := b.stats.traceOf(rg.FirstRow)
		out = append(out, bloom.RowGroupPlace{Number: g, Offset: rg.Offset, Bytes: rg.Bytes, IndexBytes: b.rowGroupIndexBytes[g],
			First: ids[first], Cut: firsts[first] != rg.FirstRow})
	}
	return out
}
