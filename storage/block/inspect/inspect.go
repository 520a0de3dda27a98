// Package inspect reports on the contents of a block and checks that its objects are consistent:
//
//	Inspect       all objects ──> Report: what takes the space
//	RebuildIndex  data.parquet ──> rebuilder ──> indexer.Builder ──> index
//	Check         the same, compared with index, bloom objects and meta.json
//
// It implements `clew inspect block`.
package inspect

import (
	"cmp"
	"context"
	"math/bits"
	"math/rand/v2"
	"slices"

	"github.com/clewtrace/clew/storage/block/bloom"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/load"
	"github.com/clewtrace/clew/storage/block/meta"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/block/read"
	"github.com/clewtrace/clew/storage/trace"
)

// Report describes the contents of a block and how its space is used. Sizes are in bytes. `clew inspect
// block` prints its JSON form.
type Report struct {
	Meta *meta.Meta `json:"meta"`
	// Columns lists the columns of data.parquet, largest first.
	Columns []ColumnReport `json:"columns"`
	// FooterBytes is the size of the footer of data.parquet. AnnexBytes is the size of its row-group
	// indexes, which lookups by ID need in addition to the pages. Neither belongs to a column.
	FooterBytes uint64 `json:"footer_bytes"`
	AnnexBytes  uint64 `json:"annex_bytes"`
	// SQLBytes is the size of the chunks that only SQL engines read, which Columns does not list.
	SQLBytes uint64 `json:"sql_bytes"`
	// Attributes lists the attributes of spans, events and links, largest first.
	Attributes []AttributeReport `json:"attributes"`
	RowGroups  []RowGroupReport  `json:"row_groups"`
	Sections   []SectionReport   `json:"index_sections"` // in file order
	Tables     []TableReport     `json:"tables"`
	Blooms     []BloomReport     `json:"blooms"`   // bloom-N is at index N
	Services   []ServiceReport   `json:"services"` // by descending number of spans
}

// RowGroupReport is one row group.
type RowGroupReport struct {
	Rows   uint32 `json:"rows"`
	Pages  int    `json:"pages"` // of each column
	Bytes  uint64 `json:"bytes"`
	Errors uint32 `json:"errors"` // spans with error status
	Wild   bool   `json:"wild,omitempty"`
}

// SectionReport is one section of the index.
type SectionReport struct {
	Name     string `json:"name"`
	Bytes    uint64 `json:"bytes"`
	RawBytes uint64 `json:"raw_bytes"` // before compression
}

// TableReport is one of the tables that rows refer to by number.
type TableReport struct {
	Name    string `json:"name"`
	Entries int    `json:"entries"`
	Bytes   uint64 `json:"raw_bytes"` // before compression
}

// BloomReport is one bloom object.
type BloomReport struct {
	Traces uint64  `json:"traces"`
	Bytes  uint64  `json:"bytes"`
	Fill   float64 `json:"fill"` // share of the bits that are set
	// FalsePositives is the filter's false positive rate, measured with random IDs.
	FalsePositives float64 `json:"false_positives"`
}

// ServiceReport is one service.
type ServiceReport struct {
	Service    string `json:"service"`
	Spans      uint64 `json:"spans"`
	Errors     uint64 `json:"errors"`
	Operations int    `json:"operations"`
}

// Inspect reads a whole block. It needs memory for one row group and for the
// index.
func Inspect(ctx context.Context, objects object.Objects, meta *meta.Meta) (*Report, error) {
	b, err := read.Open(ctx, objects, meta, nil)
	if err != nil {
		return nil, err
	}
	r := &Report{Meta: meta}
	x, err := r.index(ctx, b)
	if err != nil {
		return nil, b.IndexError(err)
	}
	if err := r.data(ctx, b, x); err != nil {
		return nil, err
	}
	for n := range meta.Blooms {
		if err := r.bloom(ctx, b, n); err != nil {
			return nil, err
		}
	}
	return r, nil
}

// index reads the index and reports its sections, tables and services.
func (r *Report) index(ctx context.Context, b *read.Block) (*index.Index, error) {
	h, err := b.Header(ctx)
	if err != nil {
		return nil, err
	}
	want := load.SearchSections | 1<<index.SectionOperations
	raw, err := b.Sections(ctx, want)
	if err != nil {
		return nil, err
	}
	x, err := raw.Decode(want)
	if err != nil {
		return nil, err
	}
	for _, s := range h.Sections {
		r.Sections = append(r.Sections, SectionReport{s.ID.String(), s.Length, s.RawLength})
	}
	r.tables(&x.Tables)
	r.services(x.Operations)
	return x, nil
}

func (r *Report) tables(t *index.Tables) {
	resources := TableReport{Name: "resources", Entries: len(t.Resources)}
	for i := range t.Resources {
		resources.Bytes += uint64(len(t.Resources[i].Raw))
	}
	scopes := TableReport{Name: "scopes", Entries: len(t.Scopes)}
	for _, s := range t.Scopes {
		scopes.Bytes += uint64(len(s))
	}
	shapes, keys := TableReport{Name: "shapes", Entries: len(t.Shapes)}, TableReport{Name: "keys"}
	seen := map[string]bool{}
	for i := range t.Shapes {
		for _, a := range t.Shapes[i].Attrs {
			shapes.Bytes += 2 // number of the attribute
			if !seen[a.Key] {
				seen[a.Key] = true
				keys.Entries++
				keys.Bytes += uint64(len(a.Key))
			}
		}
	}
	r.Tables = []TableReport{resources, scopes, shapes, keys}
}

func (r *Report) services(ops []index.OperationStats) {
	for i := range ops { // sorted by service
		n := len(r.Services)
		if n == 0 || r.Services[n-1].Service != ops[i].Service {
			r.Services = append(r.Services, ServiceReport{Service: ops[i].Service})
			n++
		}
		s := &r.Services[n-1]
		s.Operations++
		for k := range ops[i].Minutes {
			s.Spans += uint64(ops[i].Minutes[k].Spans)
			s.Errors += uint64(ops[i].Minutes[k].Errors)
		}
	}
	slices.SortStableFunc(r.Services, func(a, b ServiceReport) int { return cmp.Compare(b.Spans, a.Spans) })
}

// bloomProbes is the number of random IDs that are tested against a filter. It measures a rate of 1 in
// 1,000 to within a third.
const bloomProbes = 50_000

func (r *Report) bloom(ctx context.Context, b *read.Block, n int) error {
	f, err := b.Bloom(ctx, n)
	if err != nil {
		return err
	}
	set := 0
	for _, w := range f.Bytes[bloom.HeaderSize:] {
		set += bits.OnesCount8(w)
	}
	rng := rand.New(rand.NewPCG(1, uint64(n)))
	hits := 0
	for range bloomProbes {
		var id trace.ID
		for i := range id {
			id[i] = byte(rng.Uint32())
		}
		if f.Header.MayHold(f.Bytes, &id, false) {
			hits++
		}
	}
	r.Blooms = append(r.Blooms, BloomReport{Traces: f.Header.Traces, Bytes: r.Meta.Blooms[n].Size,
		Fill: float64(set) / float64(f.Header.Bits), FalsePositives: float64(hits) / bloomProbes})
	return nil
}
