package read

import (
	"context"
	"testing"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/blocktest"
	"github.com/clewtrace/clew/storage/block/formattest"
)

// BenchmarkBatches reads columns of a block of a million spans, warm.
func BenchmarkBatches(b *testing.B) {
	ctx := context.Background()
	objects, meta := formattest.WriteSet(b, blocktest.TrafficOf(b, "synthetic").Set(b), formattest.TestOptions())
	kept := newTestCache(b, 1<<30)
	blk, err := Open(ctx, objects, meta, kept)
	if err != nil {
		b.Fatal(err)
	}
	p, _ := blk.Part(false)
	every := func(use func(batch storage.Batch) error) func(b *testing.B) {
		return func(b *testing.B) {
			run := func() {
				batches, err := p.Batches(ctx)
				if err != nil {
					b.Fatal(err)
				}
				for _, batch := range batches {
					if err := use(batch); err != nil {
						b.Fatal(err)
					}
				}
			}
			for range 3 {
				run()
				kept.Wait()
			}
			b.ReportAllocs()
			for b.Loop() {
				run()
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/float64(meta.Rows), "ns/row")
		}
	}
	b.Run("batches", every(func(storage.Batch) error { return nil }))
	b.Run("traces", every(func(s storage.Batch) error { _, err := s.Traces(ctx); return err }))
	b.Run("tree", every(func(s storage.Batch) error { _, err := s.Tree(ctx); return err }))
	sum := int64(0)
	for name, of := range map[string]storage.FieldOf{"start": storage.OfStart, "duration": storage.OfDuration} {
		b.Run("ints/"+name, every(func(s storage.Batch) error {
			c, err := s.Column(ctx, storage.Field{Of: of})
			if err == nil {
				for _, x := range c.Ints() {
					sum += x
				}
			}
			return err
		}))
	}
	fields := map[string]storage.Field{"name": {Of: storage.OfName}, "service": {Of: storage.OfService}, "resource": {Of: storage.OfResource, Key: "service.name"},
		"http.route": {Of: storage.OfSpan, Key: "http.route"}, "db.statement": {Of: storage.OfSpan, Key: "db.statement"},
		"rest": {Of: storage.OfSpan, Key: "thread.name"}, "event": {Of: storage.OfEvent, Key: "exception.type"}, "parent": {Of: storage.OfParentID}}
	numbers := make([]int32, 1<<20)
	for name, f := range fields {
		b.Run("select/"+name, every(func(s storage.Batch) error {
			c, err := s.Column(ctx, f)
			if err != nil {
				return err
			}
			set := make([]uint8, c.Values())
			for i := 0; i < len(set); i += 3 {
				set[i] = 1
			}
			in, out := storage.NewBitmap(s.Rows()), storage.NewBitmap(s.Rows())
			in.SetRange(0, s.Rows())
			c.Select(set, in, out)
			return nil
		}))
		b.Run("values/"+name, every(func(s storage.Batch) error {
			c, err := s.Column(ctx, f)
			if err != nil {
				return err
			}
			for i := range c.Values() {
				sum += int64(len(c.Value(i).Text))
			}
			return nil
		}))
		b.Run("numbers/"+name, every(func(s storage.Batch) error {
			c, err := s.Column(ctx, f)
			if err == nil {
				c.Numbers(numbers[:s.Rows()])
			}
			return err
		}))
	}
}
