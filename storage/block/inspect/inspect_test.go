package inspect

import (
	"context"
	"math"
	"testing"

	"github.com/clewtrace/clew/storage/block/blocktest"
	"github.com/clewtrace/clew/storage/block/formattest"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/meta"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/block/parquet"
	"github.com/clewtrace/clew/storage/block/vector"
	"github.com/clewtrace/clew/storage/columns"
)

// TestInspect compares a report with what went into the block.
func TestInspect(t *testing.T) {
	formattest.WriteCases(t, func(t *testing.T, s *columns.Set, objects blocktest.Memory, m *meta.Meta, x *index.Index) {
		r, err := Inspect(context.Background(), objects, m)
		if err != nil {
			t.Fatal(err)
		}
		inspectColumns(t, s, x, r)
		names := map[attrName]uint64{}
		for _, a := range r.Attributes {
			for _, scope := range []index.AttrScope{index.ScopeSpan, index.ScopeEvent, index.ScopeLink} {
				for typ := columns.Empty; typ <= columns.Any; typ++ {
					if a.Scope == scope.String() && a.Type == typ.String() {
						names[attrName{scope, a.Key, typ}] += a.Values
					}
				}
			}
		}
		for _, n := range x.Names {
			if got := names[attrName{n.Scope, n.Key, n.Type}]; n.Scope != index.ScopeResource && n.Scope != index.ScopeInstrumentation && got != n.Count {
				t.Errorf("%s attribute %q of type %s: %d values, want %d", n.Scope, n.Key, n.Type, got, n.Count)
			}
		}
		spans, operations := uint64(0), 0
		for _, s := range r.Services {
			spans, operations = spans+s.Spans, operations+s.Operations
		}
		if spans != m.Rows || operations != len(x.Operations) {
			t.Errorf("services of %d spans and %d operations, want %d and %d", spans, operations, m.Rows, len(x.Operations))
		}
		h, err := index.ParseHeader(objects[object.Index])
		if err != nil {
			t.Fatal(err)
		}
		if len(r.Blooms) != len(m.Blooms) || len(r.RowGroups) != len(x.RowGroups) || len(r.Sections) != len(h.Sections) {
			t.Errorf("%d blooms, %d row groups, %d sections", len(r.Blooms), len(r.RowGroups), len(r.Sections))
		}
		for i, b := range r.Blooms {
			if b.Traces >= 50 && (math.Abs(b.Fill-0.5) > 0.05 || b.FalsePositives > 0.003 || b.FalsePositives == 0) {
				t.Errorf("bloom-%d of %d traces: %.3f full, %.5f wrong", i, b.Traces, b.Fill, b.FalsePositives)
			}
		}
	})
}

func inspectColumns(t *testing.T, s *columns.Set, x *index.Index, r *Report) {
	t.Helper()
	o := s.Order()
	values := map[string]uint64{}
	distinct := map[string]map[string]bool{}
	for k := range o.Rows {
		for name, c := range formattest.Truth(s, o, x, k) {
			if distinct[name] == nil {
				distinct[name] = map[string]bool{}
			}
			if !c.Null {
				values[name]++
				distinct[name][c.Val] = true
			}
		}
	}
	total, last := r.FooterBytes+r.AnnexBytes+r.SQLBytes+uint64(len(parquet.Magic)), uint64(math.MaxUint64)
	for i := range r.Columns {
		c := &r.Columns[i]
		want := uint64(len(distinct[c.Name]))
		if c.Values != values[c.Name] || c.Values+c.Nulls != r.Meta.Rows || want <= ExactDistinct && c.Distinct != want ||
			math.Abs(float64(c.Distinct)-float64(want)) > 0.15*float64(want) {
			t.Errorf("column %s: %d values, %d nulls, %d distinct; want %d, %d", c.Name, c.Values, c.Nulls, c.Distinct, values[c.Name], want)
		}
		if c.Bytes > last || (c.Values > 0) != (len(c.Encodings) > 0) || (c.DictionaryBytes > 0) != (c.DictionaryValues > 0) {
			t.Errorf("column %+v", c)
		}
		total, last = total+c.Bytes, c.Bytes
	}
	data, _ := r.Meta.Object(object.Data)
	// Chunks of nulls alone are no column's.
	if total > data.Size || float64(total) < 0.9*float64(data.Size) {
		t.Errorf("columns, row-group indexes and footer take %d of %d bytes", total, data.Size)
	}
}

func TestDistinct(t *testing.T) {
	var d distinct
	for i := range uint64(1_000_000) {
		d.add(vector.HashNumber(i))
		d.add(vector.HashNumber(i / 2))
		if n := i + 1; n <= ExactDistinct && d.count(math.MaxUint64) != n {
			t.Fatalf("%d of %d", d.count(math.MaxUint64), n)
		}
	}
	if n := d.count(math.MaxUint64); n < 900_000 || n > 1_100_000 || len(d.hashes) > ExactDistinct {
		t.Errorf("%d of a million", n)
	}
}
