package read

import (
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/clewtrace/clew/storage/block/bloom"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/meta"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/block/vector"
	"github.com/clewtrace/clew/storage/trace"
)

// Verified is the result of Verify.
type Verified struct {
	Spans, Traces uint64
	// Digest is an order-independent sum over all spans. Blocks with the same spans have the same digest,
	// and the digests of several blocks can be added.
	Digest uint64
	// Removed is the number of removed spans that the block's rollups count.
	Removed uint64
}

// SpanDigest returns one span's contribution to a digest.
func SpanDigest(id *trace.ID, span *trace.SpanID, start, duration uint64) uint64 {
	h := binary.LittleEndian.Uint64(id[:])
	for _, v := range [...]uint64{binary.LittleEndian.Uint64(id[8:]), binary.LittleEndian.Uint64(span[:]), start, duration} {
		h = (h ^ v) * 0x9E3779B97F4A7C15
		h ^= h >> 32
	}
	return h
}

// Verify reads the whole block and returns the first problem that it finds. It verifies the object
// checksums that the metadata has and all page checksums, and compares the traces in the index and the
// bloom objects with the rows. It holds the index and one row group in memory. inspect.Check is more
// thorough but takes ten times as long.
func (b *Block) Verify(ctx context.Context) (Verified, error) {
	v := verifier{b: b}
	err := v.index(ctx)
	if err == nil {
		err = v.blooms(ctx)
	}
	if err == nil {
		err = v.data(ctx)
	}
	if err == nil && (v.found.Spans != b.Meta().Rows || v.found.Traces != b.Meta().Traces) {
		err = object.Corruptf("%d spans of %d traces: %s says %d of %d", v.found.Spans, v.found.Traces, object.Meta, b.Meta().Rows, b.Meta().Traces)
	}
	if err != nil {
		return v.found, fmt.Errorf("verify block %s: %w", b.ID, err)
	}
	return v.found, nil
}

type verifier struct {
	b       *Block
	x       *index.Index // includes the trace table
	indexes []uint64     // size of each row-group index
	found   Verified
	cols    [4]vector.Vector // of the current row group
}

// verifyRead is how much of an object is read at once.
const verifyRead = 8 << 20

// VerifyObject verifies the checksum of an object. A block that was opened from a manifest has no object
// checksums.
func (b *Block) VerifyObject(ctx context.Context, o *object.Info) error {
	sum := uint32(0)
	for at := uint64(0); at < o.Size; at += verifyRead {
		if err := ctx.Err(); err != nil {
			return err
		}
		data, err := b.Read(ctx, o.Name, at, min(verifyRead, o.Size-at))
		if err != nil {
			return err
		}
		sum = crc32.Update(sum, object.Castagnoli, data)
	}
	if o.CRC != 0 && sum != o.CRC {
		return object.ErrChecksum
	}
	return nil
}

// object reads an object whole and compares it with its checksum.
func (b *Block) object(ctx context.Context, name string) ([]byte, error) {
	o, ok := b.Meta().Object(name)
	if !ok {
		return nil, object.Corruptf("no object %s", name)
	}
	data, err := b.Read(ctx, name, 0, o.Size)
	if err == nil && o.CRC != 0 && crc32.Checksum(data, object.Castagnoli) != o.CRC {
		err = object.ErrChecksum
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return data, nil
}

// index decodes all sections of the index and keeps the ones that rows are compared with.
func (v *verifier) index(ctx context.Context) error {
	data, err := v.b.object(ctx, object.Index)
	if err != nil {
		return err
	}
	kept := index.Sections(index.SectionTables, index.SectionPages, index.SectionTraces)
	h, err := index.ParseHeader(data)
	if err == nil {
		v.x, err = h.DecodeIndex(data, 0, kept)
	}
	for id := index.SectionTables; id <= index.LastSection; id++ {
		if err == nil && !kept.Has(id) {
			err = v.section(h, data, id)
		}
	}
	if err == nil && (uint64(len(v.x.Traces.IDs)) != v.b.Meta().Traces || v.x.Traces.FirstRow[len(v.x.Traces.IDs)] != v.x.Rows) {
		err = object.Corruptf("%d traces of %d rows: want %d of %d", len(v.x.Traces.IDs), v.x.Traces.FirstRow[len(v.x.Traces.IDs)], v.b.Meta().Traces, v.x.Rows)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", object.Index, err)
	}
	return nil
}

// section checks a section that rows are not compared with.
func (v *verifier) section(h *index.Header, data []byte, id index.Section) error {
	x, err := h.DecodeIndex(data, 0, index.Sections(id))
	if err != nil {
		return err
	}
	v.found.Removed += x.Removed.Spans() // only one section contributes
	return x.CheckRollups()
}

// blooms checks that each trace can be found in the bloom object that covers it, and that the row group
// locations match the index.
func (v *verifier) blooms(ctx context.Context) error {
	ids, last := v.x.Traces.IDs, bloom.NoShard(v.x.Traces.Normal)
	v.indexes = make([]uint64, len(v.x.RowGroups))
	for n := range v.b.Meta().Blooms {
		data, err := v.b.object(ctx, object.Bloom(n))
		if err != nil {
			return err
		}
		last = last.After(v.b.Meta(), n, ids)
		if err := v.bloom(&v.b.Meta().Blooms[n], &last, data); err != nil {
			return fmt.Errorf("%s: %w", object.Bloom(n), err)
		}
	}
	return nil
}

func (v *verifier) bloom(m *meta.Bloom, s *bloom.Shard, data []byte) error {
	h, err := bloom.ParseHeader(data)
	if err == nil {
		err = h.Check(data)
	}
	if err != nil {
		return err
	}
	t, err := h.DecodeTail(data[h.Probe():], m.Wild)
	if err != nil {
		return err
	}
	ids := v.x.Traces.IDs
	if s.Traces() == 0 || uint64(s.Traces()) != m.Traces {
		return object.Corruptf("%d traces: %d are left", m.Traces, s.Traces())
	}
	if r := s.IDs(ids); !m.Covers(&r.Min) || !m.Covers(&r.Max) {
		return object.Corruptf("traces %s to %s: outside the ID range in %s", r.Min, r.Max, object.Meta)
	}
	if id := s.Missing(m, &bloom.Filter{Header: h, Bytes: data}, t, ids); id != nil {
		return object.Corruptf("no trace %s", id)
	}
	for _, g := range slices.Concat(t.Normal, t.OutOfWindow) {
		if g.Number >= len(v.indexes) || g.Offset != v.x.RowGroups[g.Number].Offset || g.Bytes != v.x.RowGroups[g.Number].Bytes {
			return object.Corruptf("the location of row group %d does not match the index", g.Number)
		}
		v.indexes[g.Number] = g.IndexBytes
	}
	return nil
}
