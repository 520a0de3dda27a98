// Package rowstest is the conformance test for storage.Scanner. It checks that columnar reads agree with
// the assembled traces.
package rowstest

import (
	"context"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// Check compares every field of every span, and the span trees. The sources together must hold exactly the
// given traces, with each trace in one source.
func Check[S storage.Source](t testing.TB, sources []S, traces []*trace.Trace) {
	t.Helper()
	ctx := context.Background()
	want := map[trace.ID]*trace.Trace{}
	for _, tr := range traces {
		want[tr.ID] = tr
	}
	all := fields(traces)
	for _, src := range sources {
		s, ok := any(src).(storage.Scanner)
		if !ok {
			t.Fatalf("%s is no Scanner", src.Name())
		}
		batches, err := s.Batches(ctx)
		if err != nil {
			t.Fatalf("%s: %v", s.Name(), err)
		}
		for _, b := range batches {
			checkBatch(t, s, b, want, all)
		}
	}
	for id := range want {
		t.Errorf("trace %s is in no batch", id)
	}
}

// checkBatch removes the traces of the batch from want.
func checkBatch(t testing.TB, s storage.Scanner, b storage.Batch, want map[trace.ID]*trace.Trace, all []storage.Field) {
	t.Helper()
	ctx := context.Background()
	rows, err := b.Traces(ctx)
	if err != nil {
		t.Fatalf("%s: traces: %v", s.Name(), err)
	}
	if ids, err := storage.TraceIDsOf(ctx, b); err != nil || !slices.Equal(ids.IDs, rows.IDs) || !slices.Equal(ids.First, rows.First) || ids.Ordinal != rows.Ordinal {
		t.Fatalf("%s: traces are others without their times: %v, %v", s.Name(), ids, err)
	}
	tree, err := b.Tree(ctx)
	if err != nil {
		t.Fatalf("%s: tree: %v", s.Name(), err)
	}
	if len(tree.Parent) != b.Rows() || len(tree.Subtree) != b.Rows() {
		t.Fatalf("%s: tree of %d and %d rows, want %d", s.Name(), len(tree.Parent), len(tree.Subtree), b.Rows())
	}
	if n := len(rows.IDs); len(rows.First) != n+1 || int(rows.First[n]) != b.Rows() {
		t.Fatalf("%s: first rows %v of %d traces in %d rows", s.Name(), rows.First, n, b.Rows())
	}
	var spans []span
	var ordinals []uint32
	for i, id := range rows.IDs {
		tr := want[id]
		if tr == nil {
			t.Fatalf("%s: trace %s comes twice or is not wanted", s.Name(), id)
		}
		delete(want, id)
		own, links := spansOf(tr)
		first, end := int(rows.First[i]), int(rows.First[i+1])
		if first != len(spans) || end-first != len(own) {
			t.Fatalf("%s: trace %s: rows [%d, %d), want %d from %d", s.Name(), id, first, end, len(own), len(spans))
		}
		if !slices.Equal(tree.Parent[first:end], links.Parent) || !slices.Equal(tree.Subtree[first:end], links.Subtree) {
			t.Fatalf("%s: trace %s: tree %v %v, want %v", s.Name(), id, tree.Parent[first:end], tree.Subtree[first:end], links)
		}
		start, over := uint64(math.MaxUint64), uint64(0)
		for _, s := range own {
			start = min(start, uint64(s.span.StartTimestamp()))
			over = max(over, uint64(s.span.StartTimestamp())+uint64(took(s.span)))
		}
		if rows.Start[i] != start || rows.End[i] != over {
			t.Errorf("%s: trace %s: from %d to %d, want %d to %d", s.Name(), id, rows.Start[i], rows.End[i], start, over)
		}
		spans = append(spans, own...)
		if rows.Ordinals != nil {
			ordinals = append(ordinals, rows.Ordinals[i])
		} else {
			ordinals = append(ordinals, rows.Ordinal+uint32(i))
		}
	}
	if len(spans) != b.Rows() {
		t.Fatalf("%s: %d rows, want %d", s.Name(), b.Rows(), len(spans))
	}
	sums, err := s.Summaries(ctx, ordinals)
	if err != nil {
		t.Fatalf("%s: summaries: %v", s.Name(), err)
	}
	for i := range sums {
		if sums[i].ID != rows.IDs[i] {
			t.Fatalf("%s: ordinal %d is trace %s, want %s", s.Name(), ordinals[i], sums[i].ID, rows.IDs[i])
		}
		if whole := sums[i].Spans == int(rows.First[i+1]-rows.First[i]); whole && (sums[i].Start != rows.Start[i] || sums[i].End != rows.End[i]) {
			t.Errorf("%s: the summary of trace %s says from %d to %d, want %d to %d", s.Name(), rows.IDs[i], sums[i].Start, sums[i].End, rows.Start[i], rows.End[i])
		}
	}
	parentless, err := storage.ParentlessOf(ctx, b)
	if err != nil {
		t.Fatalf("%s: %v", s.Name(), err)
	}
	for i := range spans {
		if none := trace.ParentOf(spans[i].span).IsZero(); parentless.All.Has(i) != none || parentless.Roots.Has(i) != (none && tree.Parent[i] == 0) {
			t.Fatalf("%s: row %d names no parent: %t, and has it %d before; said is %t, %t", s.Name(), i, none, tree.Parent[i], parentless.All.Has(i), parentless.Roots.Has(i))
		}
	}
	times := b.Times()
	for i := range spans {
		start := uint64(spans[i].span.StartTimestamp())
		d := took(spans[i].span)
		if start < times.MinStart || start > times.MaxStart || d < times.MinDuration || d > times.MaxDuration {
			t.Fatalf("%s: row %d starts at %d and takes %d: outside %+v", s.Name(), i, start, d, times)
		}
	}
	keys := map[storage.FieldOf][]string{}
	for _, f := range all {
		has := checkField(t, s, b, f, spans)
		if !attributes(f.Of) {
			continue
		}
		if keys[f.Of] == nil {
			if keys[f.Of], err = b.Keys(ctx, f.Of); err != nil || !slices.IsSorted(keys[f.Of]) {
				t.Fatalf("%s: keys of %d are not sorted: %q, %v", s.Name(), f.Of, keys[f.Of], err)
			}
		}
		if _, named := slices.BinarySearch(keys[f.Of], f.Key); has && !named {
			t.Fatalf("%s: %+v is not among the keys %q", s.Name(), f, keys[f.Of])
		}
	}
}

// checkField reports whether a row has the field.
func checkField(t testing.TB, s storage.Scanner, b storage.Batch, f storage.Field, spans []span) (some bool) {
	t.Helper()
	domain, null, known := b.Domain(f)
	col, err := b.Column(context.Background(), f)
	if err != nil {
		t.Fatalf("%s: %+v: %v", s.Name(), f, err)
	}
	numbers := make([]int32, len(spans))
	col.Numbers(numbers)
	for row := range spans {
		want, has := spans[row].field(f)
		some = some || has
		n := col.Number(row)
		if int(numbers[row]) != n || n >= col.Values() || (n >= 0) != has {
			t.Fatalf("%s: %+v: row %d has value %d, or %d, of %d; want one: %t", s.Name(), f, row, n, numbers[row], col.Values(), has)
		}
		if has && !equal(col.Value(n), want) {
			t.Fatalf("%s: %+v: row %d: %+v, want %+v", s.Name(), f, row, col.Value(n), want)
		}
		if ints := col.Ints(); ints != nil && (want.Type != storage.Int || uint64(ints[row]) != want.Num) {
			t.Fatalf("%s: %+v: row %d: %d, want %+v", s.Name(), f, row, ints[row], want)
		}
		if known && (!has && !null || has && !slices.ContainsFunc(domain, func(v storage.Value) bool { return equal(v, want) })) {
			t.Fatalf("%s: %+v: row %d: %+v (%t) is not in the domain", s.Name(), f, row, want, has)
		}
	}
	checkSelect(t, s, f, col, numbers)
	if finder, ok := col.(storage.Finder); ok {
		checkFind(t, s, f, finder, numbers)
	}
	return some
}

// checkSelect selects half of the values, first in all rows and then in subsets of the rows.
func checkSelect(t testing.TB, s storage.Scanner, f storage.Field, col storage.Column, numbers []int32) {
	t.Helper()
	for _, share := range []int{1, 2, 100} {
		set := make([]uint8, col.Values())
		for i := range set {
			set[i] = uint8(rand.IntN(2))
		}
		in, out, want := storage.NewBitmap(len(numbers)), storage.NewBitmap(len(numbers)), storage.NewBitmap(len(numbers))
		for row, n := range numbers {
			if rand.IntN(50) == 0 { // Select must keep rows that are already in out
				out.Set(row)
				want.Set(row)
			}
			if rand.IntN(share) == 0 {
				in.Set(row)
				if n >= 0 && set[n] != 0 {
					want.Set(row)
				}
			}
		}
		col.Select(set, in, out)
		if !slices.Equal(out, want) {
			t.Fatalf("%s: %+v: Select finds %d rows, want %d", s.Name(), f, out.Count(), want.Count())
		}
	}
}

// checkFind searches for some of the column's values, and for a value that it lacks.
func checkFind(t testing.TB, s storage.Scanner, f storage.Field, col storage.Finder, numbers []int32) {
	t.Helper()
	texts := []string{"no such value"}
	for i := 0; i < col.Values(); i += 1 + col.Values()/10 {
		texts = append(texts, col.Value(i).Text)
	}
	for _, text := range texts {
		in, out, want := storage.NewBitmap(len(numbers)), storage.NewBitmap(len(numbers)), storage.NewBitmap(len(numbers))
		for row, n := range numbers {
			if rand.IntN(3) > 0 {
				in.Set(row)
				if n >= 0 && col.Value(int(n)).Text == text {
					want.Set(row)
				}
			}
		}
		if col.Find(text, in, out); !slices.Equal(out, want) {
			t.Fatalf("%s: %+v: Find %q finds %d rows, want %d", s.Name(), f, text, out.Count(), want.Count())
		}
	}
}

func equal(a, b storage.Value) bool {
	return a.Type == b.Type && a.Num == b.Num && a.Text == b.Text && slices.EqualFunc(a.List, b.List, equal)
}
