package indexer

import (
	"context"
	"encoding/base64"
	"fmt"
	"slices"

	"github.com/clewtrace/clew/storage/block/bloom"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/meta"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/trace"
)

// Clew writes format version 1 as long as any process of the cluster cannot read a newer version. Version
// 1 has no row-group indexes. Instead, the bloom objects hold what is needed to read row groups, and the
// footer of data.parquet repeats the tables.

// maxFooterTables is the largest table that the footer repeats, because some Parquet readers reject larger
// footers.
const maxFooterTables = 16 << 20

// EachFooterTable calls add with the footer's key-value pairs that repeat the tables.
func (b *Builder) EachFooterTable(add func(key, value string)) {
	var tables, shapes index.Encoder
	index.AppendTables(&tables, &b.Index.Tables, nil)
	index.AppendShapes(&shapes, b.Index.Rows, b.Index.Columns, b.Index.Tables.Shapes, nil)
	for _, s := range []struct {
		name string
		p    index.Packed
	}{{"clew.tables", index.Pack(index.SectionTables, tables.B)}, {"clew.shapes", index.Pack(index.SectionShapes, shapes.B)}} {
		if len(s.p.Stored) <= maxFooterTables {
			add(s.name+".codec", fmt.Sprint(s.p.Codec))
			add(s.name, base64.StdEncoding.EncodeToString(s.p.Stored))
		}
	}
}

// shardV1 is what a bloom object of version 1 covers: row groups and traces [from, to).
type shardV1 struct {
	from, to           int
	fromTrace, toTrace int
	tail               index.Packed
}

func (s *shardV1) size() int {
	m, _ := bloom.FilterSize(s.toTrace - s.fromTrace)
	return bloom.HeaderSize + int(m/8) + len(s.tail.Stored)
}

// bloomsV1 writes the bloom objects of version 1. If an object would exceed the given bytes, it and all
// later objects cover fewer traces. That does not help if the resource table, which every object repeats,
// takes most of the space. In that case the objects cover the maximum number of traces and exceed the
// size.
func (b *Builder) bloomsV1(ctx context.Context, most, bytes int, write func(name string, object []byte) error) (out []meta.Bloom, err error) {
	traces, least := most, most/4
	for from := 0; from < len(b.Index.RowGroups); {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		s := b.shardOfV1(from, traces)
		for s.size() > bytes && traces > least {
			traces -= max(traces/8, 1)
			if b.shardEnd(from, traces) < s.to {
				s = b.shardOfV1(from, traces)
			}
		}
		if s.size() > bytes && traces < most {
			traces, least = most, most
			s = b.shardOfV1(from, traces)
		}
		data, m, err := b.bloomV1(&s)
		if err == nil {
			err = write(object.Bloom(len(out)), data)
		}
		if err != nil {
			return nil, err
		}
		out = append(out, m)
		from = s.to
	}
	return out, nil
}

// firstTrace returns the first trace that begins in row group g or later.
func (b *Builder) firstTrace(g int) int {
	if g == len(b.Index.RowGroups) {
		return len(b.stats.firsts)
	}
	n, _ := slices.BinarySearch(b.stats.firsts, b.Index.RowGroups[g].FirstRow)
	return n
}

// shardEnd returns the end of the shard that begins at row group from. The shard has at least one row
// group, otherwise at most the given number of traces, and never splits a trace.
func (b *Builder) shardEnd(from, traces int) (to int) {
	groups, firsts := b.Index.RowGroups, b.stats.firsts
	next := func(g int) int { // the next row group that begins with a trace
		for g++; g < len(groups) && firsts[min(b.firstTrace(g), len(firsts)-1)] != groups[g].FirstRow; {
			g++
		}
		return g
	}
	to = next(from)
	for to < len(groups) && groups[to].Wild == groups[from].Wild {
		end := next(to)
		if b.firstTrace(end)-b.firstTrace(from) > traces {
			break
		}
		to = end
	}
	return to
}

func (b *Builder) shardOfV1(from, traces int) shardV1 {
	to := b.shardEnd(from, traces)
	return shardV1{from, to, b.firstTrace(from), b.firstTrace(to), index.Pack(0, b.rowGroupIndexOf(from, to))}
}

// rowGroupIndexOf encodes one combined row-group index for the row groups [from, to).
func (b *Builder) rowGroupIndexOf(from, to int) []byte {
	groups, ids := b.Index.RowGroups[from:to], b.IDs()
	use := index.References{Whole: true}
	var pageIDs []trace.ID
	for i := range groups {
		u := &b.references[from+i]
		use.Resources, use.Scopes, use.Shapes = append(use.Resources, u.Resources...), append(use.Scopes, u.Scopes...), append(use.Shapes, u.Shapes...)
		for j := range groups[i].Pages {
			pageIDs = append(pageIDs, ids[b.stats.traceOf(groups[i].Pages[j].FirstRow)])
		}
	}
	for _, list := range []*[]uint32{&use.Resources, &use.Scopes, &use.Shapes} {
		slices.Sort(*list)
		*list = slices.Compact(*list)
	}
	var e index.Encoder
	index.AppendRowGroupIndex(&e, &b.Index, from, groups, &use, pageIDs)
	return e.B
}

// bloomV1 builds the version 1 bloom object of a shard.
func (b *Builder) bloomV1(s *shardV1) (object []byte, m meta.Bloom, err error) {
	ids := b.IDs()[s.fromTrace:s.toTrace]
	k, words := bloom.BuildFilter(func(yield func(*trace.ID) bool) {
		for i := range ids {
			if !yield(&ids[i]) {
				return
			}
		}
	}, len(ids))
	object = bloom.Append(nil, 1, k, words, len(ids), s.tail)
	h, err := bloom.ParseHeader(object)
	if err != nil {
		return nil, m, err
	}
	return object, meta.Bloom{IDs: meta.IDRange{Min: ids[0], Max: ids[len(ids)-1]}, Wild: b.Index.RowGroups[s.from].Wild, Traces: uint64(len(ids)),
		Probe: h.Probe(), Size: uint64(len(object))}, nil
}
