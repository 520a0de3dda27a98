package inspect

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"reflect"
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/bloom"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/indexer"
	"github.com/clewtrace/clew/storage/block/meta"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/block/page"
	"github.com/clewtrace/clew/storage/block/parquet"
	"github.com/clewtrace/clew/storage/block/read"
	"github.com/clewtrace/clew/storage/rollups"
)

// Check reads a whole block and returns every problem that it finds: objects that do not match meta.json,
// corrupt pages, and an index or bloom objects that disagree with data.parquet. Each error names the
// object.
func Check(ctx context.Context, objects object.Objects, meta *meta.Meta) []error {
	b, err := read.Open(ctx, objects, meta, nil)
	if err != nil {
		return []error{err}
	}
	c := checker{b: b, bad: map[string]bool{}}
	for i := range meta.Objects {
		o := &meta.Objects[i]
		c.report(o.Name, b.VerifyObject(ctx, o))
	}
	if c.bad[object.Data] { // the other objects cannot be compared with it
		if !c.bad[object.Index] {
			c.pages(ctx)
		}
		return c.errs
	}
	r, err := rebuild(ctx, b)
	if err != nil {
		c.report(object.Data, err)
		return c.errs
	}
	c.want = r.index
	for _, err := range r.mismatches {
		c.report(object.Data, err)
	}
	if removed, err := r.removed(ctx); err == nil {
		c.meta(removed)
	} else if !c.bad[object.Index] {
		c.report(object.Index, err)
	}
	if !c.bad[object.Index] {
		c.report(object.Index, c.index(ctx))
	}
	c.blooms(ctx)
	return c.errs
}

// checker compares the objects of a block with its data.parquet.
type checker struct {
	b    *read.Block
	want *indexer.Builder // rebuilt from data.parquet
	bad  map[string]bool
	errs []error
}

func (c *checker) report(object string, err error) {
	if err != nil {
		c.bad[object] = true
		c.errs = append(c.errs, fmt.Errorf("%s: %w", object, err))
	}
}

// pages reports the corrupt columns and row-group indexes of data.parquet. It finds none if only the
// footer is corrupt, which no query reads.
func (c *checker) pages(ctx context.Context) {
	x, err := c.b.Index(ctx)
	if err != nil {
		c.errs = append(c.errs, err)
		return
	}
	footer, _ := footerOf(ctx, c.b)
	for g := range x.RowGroups {
		r := c.b.Group(x, g, 0)
		if err := r.ReadAll(ctx); err != nil {
			c.errs = append(c.errs, err)
			continue
		}
		for col := range x.Columns {
			if _, err := r.Vector(ctx, col); err != nil {
				c.errs = append(c.errs, err)
			}
		}
		if footer == nil || c.b.Meta().BloomVersion() == 1 || g >= len(footer.Groups) {
			continue
		}
		if _, err := rowGroupIndexOf(ctx, c.b, footer, g); err != nil {
			c.errs = append(c.errs, r.GroupError(err))
		}
		for _, chunk := range footer.Groups[g].ForSQL {
			if err := c.sqlChunk(ctx, chunk); err != nil {
				c.errs = append(c.errs, r.GroupError(fmt.Errorf("a column that only SQL engines read: %w", err)))
			}
		}
	}
}

// sqlChunk verifies the checksums of the pages of a chunk that the index does not list.
func (c *checker) sqlChunk(ctx context.Context, chunk parquet.Chunk) error {
	if o, _ := c.b.Meta().Object(object.Data); chunk.Offset > o.Size || chunk.Size > o.Size-chunk.Offset {
		return object.Corruptf("%d bytes at %d", chunk.Size, chunk.Offset)
	}
	data, err := c.b.Read(ctx, object.Data, chunk.Offset, chunk.Size)
	for err == nil && len(data) > 0 {
		h, n, headerErr := page.ParseHeader(data)
		if headerErr != nil || h.Compressed > len(data)-n {
			return object.Corruptf("damaged page header")
		}
		n += h.Compressed
		_, _, err = page.Open(data[:n], page.Place{Size: uint32(n)})
		data = data[n:]
	}
	return err
}

// meta checks the span summaries in meta.json.
func (c *checker) meta(removed *rollups.Built) {
	m := c.b.Meta()
	if n := removed.Spans(); n != m.Removed {
		c.report(object.Meta, object.Corruptf("%d removed spans: the rollups in %s count %d", m.Removed, object.Index, n))
	}
	normal, outOfWindow := c.want.PartsWith(removed)
	for _, p := range []struct {
		name      string
		got, want *meta.Part
	}{{"normal", &m.Normal, &normal}, {"out-of-window", &m.Wild, &outOfWindow}} {
		if *p.got != *p.want {
			c.report(object.Meta, object.Corruptf("the summary of %s traces does not match %s", p.name, object.Data))
		}
	}
}

// index checks the sections of the index.
func (c *checker) index(ctx context.Context) error {
	h, err := c.b.Header(ctx)
	if err != nil {
		return err
	}
	stored, err := c.b.Sections(ctx, 0)
	if err != nil {
		return err
	}
	x, err := stored.Decode(0)
	if err == nil {
		err = x.CheckRollups()
	}
	if err != nil {
		return err
	}
	var want index.RawSections
	for _, p := range c.want.Sections() {
		if want[p.ID], err = index.Unpack(p.Codec, p.Raw, crc32.Checksum(p.Stored, object.Castagnoli), p.Stored); err != nil {
			return err
		}
	}
	compared := ^index.RemovedSections
	if rebuilt, err := want.Decode(1 << index.SectionRollupInfo); err != nil {
		return err
	} else if a, b := x.RollupInfo, rebuilt.RollupInfo; a == nil || !countedAlike(a, b) {
		compared &^= index.CountedSections // another release has counted them, by other functions
	}
	for _, s := range h.Sections {
		if s.ID.Known() && compared.Has(s.ID) && !bytes.Equal(stored[s.ID], want[s.ID]) && (s.ID != index.SectionTraces || !sameTraces(stored, &want)) {
			return object.Corruptf("section %s does not match %s", s.ID, object.Data)
		}
	}
	return nil
}

// countedAlike reports whether the same functions have counted two rollups.
func countedAlike(a, b *rollups.Info) bool {
	return a.OperationsID == b.OperationsID && a.WeightsID == b.WeightsID && a.EnvironmentsID == b.EnvironmentsID &&
		a.Graph == b.Graph && a.Facts == b.Facts && a.Dialects == b.Dialects
}

// sameTraces reports whether two trace tables are equivalent. Their strings may be numbered differently,
// because a table can contain strings that no span uses.
func sameTraces(a, b *index.RawSections) bool {
	var tables [2]*index.TraceTable
	for i, raw := range []*index.RawSections{a, b} {
		x, err := raw.Decode(index.Sections(index.SectionTraces))
		if err != nil {
			return false
		}
		tables[i] = &x.Traces
	}
	if !slices.Equal(tables[0].FirstRow, tables[1].FirstRow) || !slices.Equal(tables[0].Root, tables[1].Root) {
		return false
	}
	for n := range tables[0].IDs {
		var sums [2]storage.Summary
		for i, t := range tables {
			sums[i] = t.Whole(n)
		}
		if !reflect.DeepEqual(sums[0], sums[1]) {
			return false
		}
	}
	return true
}

// blooms checks the bloom objects.
func (c *checker) blooms(ctx context.Context) {
	normal, _ := c.want.Parts()
	last := bloom.NoShard(int(normal.Traces))
	for n := range c.b.Meta().Blooms {
		last = last.After(c.b.Meta(), n, c.want.IDs())
		if !c.bad[object.Bloom(n)] {
			c.report(object.Bloom(n), c.bloom(ctx, n, &last))
		}
	}
}

// bloom checks one bloom object.
func (c *checker) bloom(ctx context.Context, n int, s *bloom.Shard) error {
	m, ids := &c.b.Meta().Blooms[n], c.want.IDs()
	if s.Traces() == 0 || uint64(s.Traces()) != m.Traces || m.IDs != s.IDs(ids) {
		return object.Corruptf("its trace count or ID range in %s does not match the data", object.Meta)
	}
	f, err := c.b.Bloom(ctx, n)
	if err != nil {
		return errors.Unwrap(err) // the caller adds the object's name
	}
	t, err := c.b.Tail(ctx, n, f.Header, nil)
	if err != nil {
		return errors.Unwrap(err)
	}
	if id := s.Missing(m, f, t, ids); id != nil {
		return object.Corruptf("trace %s is missing", id)
	}
	for _, p := range [][2][]bloom.RowGroupPlace{{t.Normal, c.want.Places(s.Normal)}, {t.OutOfWindow, c.want.Places(s.OutOfWindow)}} {
		if !slices.EqualFunc(p[0], p[1], func(a, b bloom.RowGroupPlace) bool { return a.Same(&b) }) {
			return object.Corruptf("the row group locations in its tail do not match %s", object.Data)
		}
	}
	return nil
}
