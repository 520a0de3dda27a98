package rowstest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// CheckExcerpt takes an excerpt of random traces from a storage.Excerpter, and checks that it agrees with
// the whole batch about those rows. It reports whether the batch produced an excerpt.
func CheckExcerpt(t testing.TB, rng *rand.Rand, whole storage.Batch) (made bool) {
	ctx := t.Context()
	fields := Fields(ctx, whole)
	var first []storage.Field
	for range rng.IntN(6) {
		first = append(first, fields[rng.IntN(len(fields))])
	}
	all := must(whole.Traces(ctx))
	var places, rows, own []uint32
	want := storage.TraceRows{First: []uint32{0}}
	for at := range uint32(len(all.IDs)) {
		if rng.IntN(4) > 0 {
			continue
		}
		for row := all.First[at]; row < all.First[at+1]; row++ {
			rows, own = append(rows, row), append(own, uint32(len(own)))
		}
		places, want.IDs, want.First = append(places, at), append(want.IDs, all.IDs[at]), append(want.First, uint32(len(rows)))
		want.Start, want.End, want.Ordinals = append(want.Start, all.Start[at]), append(want.End, all.End[at]), append(want.Ordinals, all.OrdinalOf(at))
	}
	few := must(whole.(storage.Excerpter).Excerpt(ctx, places, first))
	if few == nil {
		return false
	}
	same := func(what any, tell func(b storage.Batch, rows []uint32) any) {
		t.Helper()
		if got, want := fmt.Sprint(tell(few, own)), fmt.Sprint(tell(whole, rows)); got != want {
			t.Fatalf("%v of traces %v:\n%s\nwant\n%s", what, places, got, want)
		}
	}
	if got := must(few.Traces(ctx)); fmt.Sprint(*got) != fmt.Sprint(want) || few.Rows() != len(rows) {
		t.Fatalf("%d rows of traces %v, want %v", few.Rows(), *got, want)
	}
	for _, f := range fields {
		same(f, func(b storage.Batch, rows []uint32) any { return valuesOfRows(ctx, b, f, rows) })
	}
	same("tree", func(b storage.Batch, rows []uint32) any {
		tree, out := must(b.Tree(ctx)), []uint32(nil)
		for _, row := range rows {
			out = append(out, tree.Parent[row], tree.Subtree[row])
		}
		return out
	})
	if _, ok := whole.(storage.Identifier); ok {
		same("identities", func(b storage.Batch, rows []uint32) any {
			return must(b.(storage.Identifier).Identities(ctx, trace.SameMeaning, rows[len(rows)/3:]))
		})
	}
	same("keys", func(b storage.Batch, rows []uint32) any {
		last := storage.NewBitmap(b.Rows())
		last.Set(int(rows[len(rows)-1]))
		return must(b.KeysOf(ctx, storage.OfSpan, last))
	})
	for _, key := range must(few.KeysOf(ctx, storage.OfSpan, allRows(few))) {
		if !slices.Contains(must(few.Keys(ctx, storage.OfSpan)), key) {
			t.Fatalf("traces %v: %q is not among the keys", places, key)
		}
	}
	return true
}

// Fields returns all fields that a batch stores.
func Fields(ctx context.Context, b storage.Batch) (fields []storage.Field) {
	for of := storage.OfStart; of <= storage.OfFlags; of++ {
		if !attributes(of) {
			fields = append(fields, storage.Field{Of: of})
			continue
		}
		for _, key := range must(b.Keys(ctx, of)) {
			fields = append(fields, storage.Field{Of: of, Key: key})
		}
	}
	return fields
}

func allRows(b storage.Batch) storage.Bitmap {
	rows := storage.NewBitmap(b.Rows())
	rows.SetRange(0, b.Rows())
	return rows
}

func valuesOfRows(ctx context.Context, b storage.Batch, f storage.Field, rows []uint32) []storage.Value {
	c, out := must(b.Column(ctx, f)), make([]storage.Value, len(rows))
	for i, row := range rows {
		if n := c.Number(int(row)); n >= 0 {
			out[i] = c.Value(n)
		}
	}
	return out
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
