package inspect

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/indexer"
	"github.com/clewtrace/clew/storage/block/meta"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/block/parquet"
	"github.com/clewtrace/clew/storage/block/read"
	"github.com/clewtrace/clew/storage/block/vector"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

// ErrRemovedLost reports that a rebuilt index lacks the rollups of the block's removed rows.
var ErrRemovedLost = errors.New("the rollups of removed rows cannot be rebuilt from data.parquet")

// RebuildIndex rebuilds the index of a block from data.parquet. The result is identical to the original
// index if the block has the present format, the same dialects count it, and the same version of zstd compresses it. A
// block of an earlier format gets an index of the present one, with which a merge can copy it.
//
// The rollups of removed rows are copied from the old index. If they cannot be read there, RebuildIndex
// returns an index without them, and an error that wraps ErrRemovedLost.
func RebuildIndex(ctx context.Context, objects object.Objects, meta *meta.Meta) ([]byte, error) {
	b, err := read.Open(ctx, objects, meta, nil)
	if err != nil {
		return nil, err
	}
	data, _ := meta.Object(object.Data) // its footer has no checksum of its own
	err = b.VerifyObject(ctx, &data)
	var r *rebuilder
	if err == nil {
		r, err = rebuild(ctx, b)
	}
	if err != nil {
		return nil, fmt.Errorf("rebuild the index of block %s: %s: %w", b.Meta().Block, object.Data, err)
	}
	sections := r.index.Sections()
	removed, err := r.removedSections(ctx)
	if err != nil {
		return index.Append(nil, sections), fmt.Errorf("rebuild the index of block %s: %w, and the old index does not have them: %w", meta.Block, ErrRemovedLost, err)
	}
	return index.Append(nil, index.WithRemoved(sections, removed)), nil
}

// removed reads the rollups of removed rows from the block's index, if the footer says that it has some.
func (r *rebuilder) removed(ctx context.Context) (*rollups.Built, error) {
	if !slices.Contains(r.required, index.SectionRemovedInfo) {
		return nil, nil
	}
	removed, err := r.b.Removed(ctx)
	if err == nil && removed == nil {
		err = object.Corruptf("section %d is missing", index.SectionRemovedInfo)
	}
	return removed, err
}

// removedSections returns those rollups as they are stored, in the form of the block's format.
func (r *rebuilder) removedSections(ctx context.Context) (list []index.Packed, err error) {
	if removed, err := r.removed(ctx); removed == nil || err != nil {
		return nil, err
	}
	raw, err := r.b.Sections(ctx, index.RemovedSections)
	if err != nil {
		return nil, err
	}
	for id := index.SectionTables; id <= index.LastSection; id++ {
		if index.RemovedSections.Has(id) {
			list = append(list, index.Pack(id, raw[id]))
		}
	}
	return list, nil
}

// rebuilder reads data.parquet and collects the same index data as the writer did.
type rebuilder struct {
	b      *read.Block
	index  *indexer.Builder
	rows   uint32 // of the block
	fixed  index.FixedColumns
	normal uint64 // number of rows before the out-of-window traces

	footer     *parquet.Footer
	format     int
	required   []index.Section
	mismatches []error // row-group indexes and weights that disagree with their row groups

	group indexer.RowGroup // the current row group
	cols  []vector.Vector  // its columns
	pages []uint32         // rows of its pages

	operations map[columns.Op]uint32
	trace      []indexer.Ancestor // the spans of the current trace
	first      uint32             // position of the first of them
}

// rebuild reads data.parquet. Afterwards the indexer.Builder of the result is in the same state as the
// writer's was before it wrote the other objects.
func rebuild(ctx context.Context, b *read.Block) (*rebuilder, error) {
	f, err := footerOf(ctx, b)
	if err != nil {
		return nil, err
	}
	r := &rebuilder{b: b, footer: f, operations: map[columns.Op]uint32{}}
	if err := r.open(ctx, f); err != nil {
		return nil, err
	}
	for i := range f.Groups {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if err := r.rowGroup(ctx, &f.Groups[i]); err != nil {
			return nil, fmt.Errorf("row group %d: %w", i, err)
		}
	}
	if got := r.index.Index.Rows; got != r.rows {
		return nil, object.Corruptf("%d rows: want %d", got, r.rows)
	}
	return r, nil
}

// open reads the format version, the columns and the tables.
func (r *rebuilder) open(ctx context.Context, f *parquet.Footer) error {
	var err error
	if r.format, err = strconv.Atoi(f.KeyValues["clew.format"]); err != nil || r.format > meta.FormatVersion() {
		return fmt.Errorf("format %.20q: %w", f.KeyValues["clew.format"], object.ErrNewer)
	}
	if r.normal, err = strconv.ParseUint(f.KeyValues["clew.normal_rows"], 10, 32); err != nil {
		return object.Corruptf("clew.normal_rows: %v", err)
	}
	if r.required, err = index.ParseRequired(f.KeyValues[index.RequiredKey]); err != nil {
		return err
	}
	x, err := tablesOf(ctx, r.b, f, r.format)
	if err != nil {
		return err
	}
	if r.fixed, err = x.Fixed(); err != nil {
		return err
	}
	r.rows = x.Rows
	r.cols = make([]vector.Vector, len(x.Columns))
	rules, err := derived.Parse(f.KeyValues["clew.rules"])
	if err != nil {
		return err
	}
	r.index = indexer.New(indexer.LayoutOf(x), rules)
	return nil
}
