package read

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/blocktest"
	"github.com/clewtrace/clew/storage/block/formattest"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/meta"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/block/write"
	"github.com/clewtrace/clew/storage/storagetest/effort"
)

// TestBatches reads blocks of random traces by column, with row groups that end within
// traces.
func TestBatches(t *testing.T) {
	for seed := range uint64(effort.Rounds(t, 4, 6, 12)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 3))
			s := blocktest.RandomSet(t, seed, 60)
			opts := formattest.TestOptions()
			opts.RowGroupRows, opts.PageRows = 1+r.IntN(1000), 1+r.IntN(300)
			opts.Promotion = write.DefaultPromotion()
			opts.Promotion.MaxColumns = r.IntN(20)
			objects, meta := formattest.WriteSet(t, s, opts)
			if seed%3 == 0 {
				withoutCuts(t, objects, meta)
			}
			b, err := Open(t.Context(), objects, meta, newTestCache(t, int64(64<<10)<<r.IntN(12)))
			if err != nil {
				t.Fatal(err)
			}
			formattest.CheckBatches(t, b, formattest.Assembled(t, s))
		})
	}
}

// withoutCuts removes SectionCuts from the index, as in early blocks.
func withoutCuts(t *testing.T, objects blocktest.Memory, m *meta.Meta) {
	t.Helper()
	var sections []index.Packed
	for id, raw := range formattest.RawIndex(t, objects[object.Index]) {
		if id := index.Section(id); id > 0 && id != index.SectionCuts {
			sections = append(sections, index.Pack(id, raw))
		}
	}
	objects[object.Index] = index.Append(nil, sections)
	for i := range m.Objects {
		if m.Objects[i].Name == object.Index {
			m.Objects[i].Size = uint64(len(objects[object.Index]))
		}
	}
}

// TestBatchesTogether reads the same batches concurrently through a small cache, for the race detector.
func TestBatchesTogether(t *testing.T) {
	opts := formattest.TestOptions()
	opts.RowGroupRows = 100
	objects, meta := formattest.WriteSet(t, blocktest.RandomSet(t, 2, 200), opts)
	b, err := Open(t.Context(), objects, meta, newTestCache(t, 64<<10))
	if err != nil {
		t.Fatal(err)
	}
	p, _ := b.Part(false)
	batches, err := p.Batches(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var g errgroup.Group
	for worker := range 4 {
		g.Go(func() error {
			for of := storage.OfStart; of <= storage.OfLinkSpan; of++ {
				f := storage.Field{Of: (of + storage.FieldOf(worker)) % (storage.OfLinkSpan + 1), Key: "a"}
				for _, batch := range batches {
					batch.Domain(f)
					batch.Bytes(f)
					if _, err := batch.Column(t.Context(), f); err != nil {
						return err
					}
					if _, err := batch.Tree(t.Context()); err != nil {
						return err
					}
				}
			}
			return nil
		})
	}
	if err := g.Wait(); err != nil {
		t.Error(err)
	}
}
