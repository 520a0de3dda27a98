// Package write writes blocks from live columns:
//
//	columns.Set ──> layout: which attributes get columns, numbers of the tables
//	     └────────> gatherer: row groups in the order of the block
//	                   └──> chunkWriter: dictionary or not, pages ──> data.parquet
//	                   └──> sqlWriter: JSON for SQL engines ──> data.parquet
//	                   └──> indexer.Builder ──> bloom-N, index, meta.json
//
// An ingester calls Write when it cuts a head. A merge builds its own row groups and passes them to a
// Writer.
package write

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/bloom"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/indexer"
	"github.com/clewtrace/clew/storage/block/meta"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/block/page"
	"github.com/clewtrace/clew/storage/block/parquet"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/versions"
)

// ErrEmpty reports an attempt to write a block from a Set without spans.
var ErrEmpty = errors.New("no spans")

// Options holds the identity of a block and the parameters for writing it.
type Options struct {
	ID        ulid.ULID
	Tenant    tenant.ID
	ClusterID string
	Created   time.Time   // zero: now
	Level     int         // see Meta
	Lineage   []ulid.ULID // see Meta
	// Rules say how the rollups are counted. nil means the defaults.
	Rules *derived.Rules
	// Removed has the rollups of spans that retention has removed, or is nil. The block keeps them, and may
	// then have no rows. They need the form that rollups.Sum gives them.
	Removed *rollups.Built
	// Thinning and Origin are recorded in meta.json.
	Thinning *meta.Thinning
	Origin   *meta.Origin

	// Coverage lists the portions that the Set fully covers. Quarantined lists the covered portions that
	// could not be decoded.
	Coverage, Quarantined []meta.Coverage

	// Promotion chooses the columns; the zero value means DefaultPromotion.
	Promotion Promotion
	// A row group ends after the first trace that brings it to RowGroupRows or RowGroupBytes (counting
	// variable-length values). A trace is split if the row group would exceed twice that size. A page ends
	// at PageRows or PageBytes. 0 selects the defaults: 50,000 rows and 16 MiB per row group, 8,000 rows
	// and 1 MiB per page. With row groups of 20,000 rows a search makes 2.5 times as many requests, and with
	// 100,000 a lookup reads twice as much. Pages of 4,000 rows take 1.7 bytes more per span.
	RowGroupRows, RowGroupBytes int
	PageRows, PageBytes         int

	ShardTraces int // 0: bloom.MaxTraces; tests lower it to get several shards
	BloomBytes  int // 0: bloom.MaxBytes; likewise
}

// WithDefaults returns a copy of the options with defaults for unset fields.
func (o *Options) WithDefaults() Options {
	out := *o
	set := func(v *int, d int) {
		if *v <= 0 {
			*v = d
		}
	}
	set(&out.RowGroupRows, storage.RowGroupRows)
	set(&out.RowGroupBytes, 16<<20)
	set(&out.PageRows, 8_000)
	set(&out.PageBytes, 1<<20)
	set(&out.ShardTraces, bloom.MaxTraces)
	set(&out.BloomBytes, bloom.MaxBytes)
	out.PageRows = min(out.PageRows, page.MaxRows)
	if out.Promotion == (Promotion{}) {
		out.Promotion = DefaultPromotion()
	}
	if out.Removed.Spans() == 0 {
		out.Removed = nil
	}
	if out.Created.IsZero() {
		out.Created = time.Now()
	}
	out.Created = out.Created.UTC()
	return out
}

// Write writes the spans of a sealed Set as a block, in the given order. It streams the objects to out one
// at a time, data.parquet first and meta.json last. In addition to the Set, it needs memory for one row
// group and for the index tables. After an error the objects written so far are unusable.
func Write(ctx context.Context, out object.Output, set *columns.Set, order *columns.Order, opts Options) (*meta.Meta, error) {
	opts = opts.WithDefaults()
	m, err := writeSet(ctx, out, set, order, &opts)
	if err != nil {
		return nil, fmt.Errorf("write block %s: %w", opts.ID, err)
	}
	return m, nil
}

// Writer writes the objects of a block. Call NewWriter, then Add for each row group, then Finish. Merges
// use it too.
type Writer struct {
	out  object.Output
	opts *Options

	layout  *indexer.Layout
	data    *object.Writer // data.parquet; nil once it is complete or abandoned
	file    *parquet.Writer
	chunks  *chunkWriter
	sql     *sqlWriter
	index   *indexer.Builder
	objects []object.Info
	blooms  []meta.Bloom
}

// writeSet writes a block from a Set.
func writeSet(ctx context.Context, out object.Output, set *columns.Set, order *columns.Order, opts *Options) (*meta.Meta, error) {
	if len(order.Rows) == 0 {
		return WithoutRows(ctx, out, opts)
	}
	l := newSetLayout(set, &opts.Promotion)
	w, err := NewWriter(out, opts, &l.Layout)
	if err != nil {
		return nil, err
	}
	c := gatherer{l: l, order: order, opts: opts}
	for c.next() {
		if err := w.Add(ctx, &c.group); err != nil {
			return nil, err
		}
	}
	return w.Finish(ctx, order.Duplicates)
}

// WithoutRows writes a block that has only opts.Removed. opts must come from WithDefaults.
func WithoutRows(ctx context.Context, out object.Output, opts *Options) (*meta.Meta, error) {
	if opts.Removed == nil {
		return nil, ErrEmpty
	}
	var l indexer.Layout
	l.Columns, l.FirstAttribute = index.WithAttributes(nil)
	w, err := NewWriter(out, opts, &l)
	if err != nil {
		return nil, err
	}
	return w.Finish(ctx, 0)
}

// NewWriter starts data.parquet. opts must come from WithDefaults.
func NewWriter(out object.Output, opts *Options, l *indexer.Layout) (*Writer, error) {
	w := &Writer{out: out, opts: opts, layout: l, index: indexer.New(l, opts.Rules)}
	var err error
	if w.data, err = object.Create(out, object.Data); err != nil {
		return nil, err
	}
	if w.file, err = parquet.NewWriter(w.data, l.Columns); err != nil {
		return nil, w.data.Abandon(err)
	}
	w.chunks = &chunkWriter{file: w.file, remap: make([]uint32, l.MaxDict)}
	w.sql = &sqlWriter{m: w.chunks, pageBytes: opts.PageBytes, withoutEvents: opts.Tenant.IsLogs()}
	return w, nil
}

// Add writes a row group and its row-group index, and collects the row group's data for the other objects.
// After an error the Writer is unusable.
func (w *Writer) Add(ctx context.Context, g *indexer.RowGroup) error {
	if err := ctx.Err(); err != nil {
		return w.abandon(err)
	}
	n := len(w.index.Index.RowGroups)
	if err := w.rowGroup(ctx, g); err != nil {
		return w.abandon(fmt.Errorf("row group %d: %w", n, err))
	}
	return nil
}

func (w *Writer) rowGroup(ctx context.Context, g *indexer.RowGroup) error {
	rg, err := w.chunks.rowGroup(ctx, w.layout, g)
	if err != nil {
		return err
	}
	raw, err := w.index.Add(ctx, &rg, g)
	if err != nil {
		return err
	}
	groupIndex := index.PackRowGroupIndex(raw)
	w.index.RowGroupIndexSize(len(groupIndex))
	if _, err := w.data.Write(groupIndex); err != nil {
		return err
	}
	if err := w.sql.rowGroup(ctx, w.layout, g); err != nil {
		return err
	}
	return w.file.EndGroup()
}

// abandon closes data.parquet, which will not be complete.
func (w *Writer) abandon(err error) error {
	data := w.data
	w.data = nil
	w.file.Pages.Release()
	return data.Abandon(err)
}

// Close abandons the block if data.parquet is not complete.
func (w *Writer) Close() error {
	if w.data == nil {
		return nil
	}
	w.file.Pages.Release()
	return w.data.Out.Close()
}

// Finish completes data.parquet and writes the other objects. duplicates is the number of duplicate spans
// that were dropped.
func (w *Writer) Finish(ctx context.Context, duplicates int) (*meta.Meta, error) {
	removed := index.PackRemoved(w.opts.Removed)
	if err := w.footer(w.file, index.FormatRequired(removed)); err != nil {
		return nil, w.abandon(err)
	}
	data := w.data
	w.data = nil
	w.file.Pages.Release()
	o, err := data.Finish()
	if err != nil {
		return nil, err
	}
	w.objects = append(w.objects, o)
	if w.blooms, err = w.index.Blooms(ctx, w.opts.ShardTraces, w.opts.BloomBytes, w.object); err != nil {
		return nil, err
	}
	if err := w.object(object.Index, index.Append(nil, index.WithRemoved(w.index.Sections(), removed))); err != nil {
		return nil, err
	}
	m := w.meta(duplicates)
	b, err := m.Encode()
	if err == nil {
		_, err = object.Write(w.out, object.Meta, b)
	}
	return m, err
}

// object writes b as a complete object and records it for meta.json.
func (w *Writer) object(name string, b []byte) error {
	o, err := object.Write(w.out, name, b)
	if err == nil {
		w.objects = append(w.objects, o)
	}
	return err
}

func (w *Writer) footer(file *parquet.Writer, required string) error {
	file.AddKeyValue("clew.format", fmt.Sprint(meta.FormatVersion()))
	file.AddKeyValue("clew.block", w.opts.ID.String())
	normal, _ := w.index.Parts()
	file.AddKeyValue("clew.normal_rows", fmt.Sprint(normal.Rows))
	if w.opts.Rules.String() != "" {
		file.AddKeyValue("clew.rules", w.opts.Rules.String())
	}
	if required != "" {
		file.AddKeyValue(index.RequiredKey, required)
	}
	return file.Close()
}

func (w *Writer) meta(duplicates int) *meta.Meta {
	normal, outOfWindow := w.index.PartsWith(w.opts.Removed)
	o := w.opts
	m := &meta.Meta{
		Format: meta.FormatVersion(), MinReader: meta.FormatVersion(), Block: o.ID, Tenant: o.Tenant, Cluster: o.ClusterID, Level: o.Level,
		Created: o.Created, Rows: uint64(w.index.Index.Rows), Traces: normal.Traces + outOfWindow.Traces, Duplicates: uint64(duplicates),
		Normal: normal, Wild: outOfWindow, Codec: page.Codec, Promotion: o.Promotion.String(), Objects: w.objects, Blooms: w.blooms,
		Coverage: meta.MergeCoverage(o.Coverage), Quarantined: meta.MergeCoverage(o.Quarantined), Lineage: o.Lineage, Origin: o.Origin,
		Rules: o.Rules.ID(), Assembly: versions.Assembly, Removed: o.Removed.Spans(), Thinning: o.Thinning,
	}
	first := true
	for _, p := range []*meta.Part{&m.Normal, &m.Wild} {
		if p.Traces == 0 {
			continue
		}
		if first || meta.CompareIDs(&p.IDs.Min, &m.IDs.Min) < 0 {
			m.IDs.Min = p.IDs.Min
		}
		if first || meta.CompareIDs(&p.IDs.Max, &m.IDs.Max) > 0 {
			m.IDs.Max = p.IDs.Max
		}
		first = false
	}
	return m
}
