// Package formattest writes blocks for tests and computes their expected contents from the live columns
// alone. The tests of storage/block and of the packages above write use it.
package formattest

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/block/blocktest"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/meta"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/block/write"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/storagetest/effort"
)

// TestOptions returns default write options for tests.
func TestOptions() write.Options {
	return write.Options{ID: ulid.ULID{1, 2, 3}, Tenant: "tenant", ClusterID: "cluster", Created: time.Unix(1_700_000_000, 0)}
}

// TestRules returns rules that change the operations and weights of the spans of blocktest.RandomSet.
func TestRules(t testing.TB) *derived.Rules {
	t.Helper()
	r, err := derived.Compile(derived.Config{OperationPatterns: []string{"^op-1.*$ => first"}, WeightAttribute: ".a", WeightAttributeIs: "one_in_n"})
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// WriteSet seals s and writes it.
func WriteSet(t testing.TB, s *columns.Set, opts write.Options) (blocktest.Memory, *meta.Meta) {
	t.Helper()
	s.Seal()
	out := &blocktest.MemoryOutput{Objects: blocktest.Memory{}}
	m, err := write.Write(context.Background(), out, s, s.Order(), opts)
	if err != nil {
		t.Fatal(err)
	}
	return out.Objects, m
}

// WriteCases calls check with blocks of unusual data and various row group and page sizes.
func WriteCases(t *testing.T, check func(t *testing.T, s *columns.Set, objects blocktest.Memory, m *meta.Meta, x *index.Index)) {
	rules := []write.Promotion{write.DefaultPromotion(), {}, {MaxColumns: 3, MinShare: 0.0001}, {MaxColumns: 1, MinShare: 2}, {MaxColumns: 1000, MinShare: 1e-9}}
	for seed := range rules {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			s := blocktest.RandomSet(t, 900+uint64(seed), effort.Size(t, 50, 250))
			opts := TestOptions()
			opts.Promotion = rules[seed]
			opts.PageBytes = []int{0, 300}[seed%2]
			opts.RowGroupRows, opts.PageRows = []int{200, 1000, 1 << 20, 70, 400}[seed], []int{64, 33, 2000, 100, 7}[seed]
			if seed%2 == 1 {
				opts.Rules = TestRules(t)
			}
			objects, m := WriteSet(t, s, opts)
			x, err := index.Decode(objects[object.Index])
			if err != nil {
				t.Fatal(err)
			}
			check(t, s, objects, m, x)
		})
	}
}
