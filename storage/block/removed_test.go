package block

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/oklog/ulid/v2"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/blocktest"
	"github.com/clewtrace/clew/storage/block/formattest"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/derived/derivedtest"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/trace"
)

// storedBlock is a block in memory.
type storedBlock struct {
	*Block
	objects blocktest.Memory
}

func openStored(t *testing.T, objects blocktest.Memory) storedBlock {
	t.Helper()
	m, err := ParseMeta(objects[MetaObject])
	if err != nil {
		t.Fatal(err)
	}
	b, err := Open(derivedtest.Context(t), objects, m, nil)
	if err != nil {
		t.Fatal(err)
	}
	return storedBlock{b, objects}
}

func randomBlock(t *testing.T, seed uint64) storedBlock {
	t.Helper()
	objects, _ := formattest.WriteSet(t, blocktest.RandomSet(t, seed, 30), formattest.TestOptions())
	return openStored(t, objects)
}

// mergeStored merges blocks, and verifies and checks the outputs.
func mergeStored(t *testing.T, o MergeOptions, inputs ...storedBlock) (out []storedBlock, err error) {
	t.Helper()
	var blocks []*Block
	for _, in := range inputs {
		blocks = append(blocks, in.Block)
	}
	var written []blocktest.Memory
	o.Tenant = "tenant"
	merged, err := Merge(derivedtest.Context(t), blocks, func() (ulid.ULID, Output, error) {
		written = append(written, blocktest.Memory{})
		return ulid.ULID{byte(len(written) - 1)}, &blocktest.MemoryOutput{Objects: written[len(written)-1]}, nil
	}, o)
	if err != nil {
		return nil, err
	}
	for _, objects := range written {
		b := openStored(t, objects)
		if errs := Check(derivedtest.Context(t), objects, b.Meta()); len(errs) > 0 {
			t.Fatal(errs)
		}
		out = append(out, b)
	}
	return out, merged.Verify(derivedtest.Context(t), func(m *Meta) (*Block, error) { return out[m.Block[0]].Block, nil })
}

// builtOf returns the rollups of a block's rows.
func builtOf(t *testing.T, b storedBlock) *rollups.Built {
	t.Helper()
	x, err := DecodeIndex(b.objects[IndexObject])
	if err != nil {
		t.Fatal(err)
	}
	return &rollups.Built{Info: *x.RollupInfo, Series: x.Rollups}
}

// thinned removes some traces from a block and keeps their rollups, as retention does.
func thinned(t *testing.T, b storedBlock, remove func(*trace.ID) bool) storedBlock {
	t.Helper()
	gone, err := mergeStored(t, MergeOptions{Hidden: func(id *trace.ID) bool { return !remove(id) }}, b)
	if err != nil {
		t.Fatal(err)
	}
	out, err := mergeStored(t, MergeOptions{Hidden: remove, Removed: builtOf(t, gone[0])}, b)
	if err != nil || len(out) != 1 {
		t.Fatalf("%d blocks, %v", len(out), err)
	}
	return out[0]
}

// totals returns all counts of some blocks in each tier, as a query adds them up.
func totals(t *testing.T, blocks ...storedBlock) (lines []string) {
	t.Helper()
	coarse, hourly := rollups.Finest, rollups.Finest
	coarse.Percentiles, hourly.Step = false, 60
	for _, v := range []rollups.View{coarse, rollups.Finest, hourly} {
		for subject := range rollups.Subject(rollups.Subjects) {
			for _, outOfWindow := range []bool{false, true} {
				table := rollups.NewTable(v)
				for _, b := range blocks {
					if p, ok := b.Part(outOfWindow); ok {
						addPart(t, table, p, subject, v)
					}
				}
				var r rollups.Reader
				for e := range table.Pack().Entries {
					for p := range r.Points(e) {
						lines = append(lines, fmt.Sprint(v.Tier(), outOfWindow, e.Key(), e.Weight(), r.Durations(), *p))
					}
				}
			}
		}
	}
	slices.Sort(lines)
	return lines
}

func addPart(t *testing.T, table *rollups.Table, p *Part, subject rollups.Subject, v rollups.View) {
	t.Helper()
	kept, ok, err := p.Rollup(derivedtest.Context(t), subject, v)
	removed, exact, removedErr := p.RemovedRollup(derivedtest.Context(t), subject, v)
	if err := errors.Join(err, removedErr); err != nil || !ok || !exact {
		t.Fatalf("%s: stored %t, exact %t, %v", p.Name(), ok, exact, err)
	}
	table.Add(kept.Series)
	table.Add(removed.Series)
	bounds, _ := p.Bounds()
	var r rollups.Reader
	for e := range removed.Series.Entries {
		for point := range r.Points(e) {
			if v.Step == 1 && (point.Minute < rollups.OfNanos(bounds.MinStart) || point.Minute > rollups.OfNanos(bounds.MaxStart)) {
				t.Fatalf("%s: a query would skip minute %d: the bounds are %+v", p.Name(), point.Minute, bounds)
			}
		}
	}
}

func oddTraces(id *trace.ID) bool { return id[15]%2 == 1 }
func allTraces(*trace.ID) bool    { return true }

// TestRemovedRollups checks that rollups stay what they were while blocks are thinned and merged.
func TestRemovedRollups(t *testing.T) {
	a, b, c := randomBlock(t, 1), randomBlock(t, 2), randomBlock(t, 3)
	want, spans := totals(t, a, b, c), a.Meta().Rows+b.Meta().Rows+c.Meta().Rows
	check := func(step string, blocks ...storedBlock) {
		t.Helper()
		if got := totals(t, blocks...); !slices.Equal(got, want) || len(want) == 0 {
			t.Fatalf("%s: %d points, want %d, or they differ", step, len(got), len(want))
		}
		counted := uint64(0)
		for _, b := range blocks {
			counted += b.Meta().Rows + b.Meta().Removed
			if rebuilt, err := RebuildIndex(derivedtest.Context(t), b.objects, b.Meta()); err != nil || !slices.Equal(rebuilt, b.objects[IndexObject]) {
				t.Errorf("%s: the rebuilt index differs: %v", step, err)
			}
		}
		if counted != spans {
			t.Errorf("%s: %d rows and removed spans, want %d", step, counted, spans)
		}
	}
	a, b = thinned(t, a, oddTraces), thinned(t, b, allTraces)
	if a.Meta().Rows == 0 || a.Meta().Removed == 0 || b.Meta().Rows != 0 {
		t.Fatalf("%+v\n%+v", a.Meta(), b.Meta())
	}
	check("thinned", a, b, c)
	several, err := mergeStored(t, MergeOptions{MaxRows: (a.Meta().Rows + c.Meta().Rows) / 4}, a, b, c)
	if err != nil || len(several) < 2 {
		t.Fatalf("%d blocks, %v", len(several), err)
	}
	check("merged", several...)
	for i := range several {
		several[i] = thinned(t, several[i], allTraces)
	}
	one, err := mergeStored(t, MergeOptions{}, several...)
	if err != nil || len(one) != 1 || one[0].Meta().Removed != spans {
		t.Fatalf("%d blocks, %v", len(one), err)
	}
	check("merged without rows", one...)
}

// TestWithoutRows checks that a block that has only rollups is an empty source for all other queries.
func TestWithoutRows(t *testing.T) {
	s := columns.New("empty", columns.DefaultOptions())
	opts := formattest.TestOptions()
	opts.Removed = builtOf(t, randomBlock(t, 1))
	objects, _ := formattest.WriteSet(t, s, opts)
	b, ctx := openStored(t, objects), derivedtest.Context(t)
	if got, want := totals(t, b), totals(t, randomBlock(t, 1)); !slices.Equal(got, want) {
		t.Errorf("%d points, want %d, or they differ", len(got), len(want))
	}
	if _, err := Inspect(ctx, objects, b.Meta()); err != nil {
		t.Error(err)
	}
	p, _ := b.Part(false)
	matches, searchErr := p.Search(ctx, &storage.Query{Tags: []storage.Tag{{Key: "a", Value: "1"}}})
	batches, batchErr := p.Batches(ctx)
	_, found, fragmentErr := p.Fragment(ctx, nil, trace.ID{1})
	located, locateErr := p.Locate(ctx, []trace.ID{{1}})
	ids, _, idsErr := p.TraceIDs(ctx)
	names, namesErr := p.Names(ctx)
	operationsErr := p.Operations(ctx, func(string, string, uint8) { found = true })
	if err := errors.Join(searchErr, batchErr, fragmentErr, locateErr, idsErr, namesErr, operationsErr); err != nil || found ||
		len(matches)+len(batches)+len(located)+len(ids)+len(names) > 0 {
		t.Errorf("%v, %v, %v, %v, %v, %t, %v", matches, batches, located, ids, names, found, err)
	}
}

// TestRemovedUnderOtherRules checks that a sum of rollups under different rules is exact only for the views
// that do not depend on those rules.
func TestRemovedUnderOtherRules(t *testing.T) {
	other := builtOf(t, randomBlock(t, 2))
	other.OperationsID = "other"
	out, err := mergeStored(t, MergeOptions{Removed: other}, thinned(t, randomBlock(t, 1), allTraces))
	if err != nil {
		t.Fatal(err)
	}
	p, _ := out[0].Part(false)
	for by, want := range map[rollups.Fields]bool{rollups.ByService | rollups.ByName: true, rollups.ByService | rollups.ByOperation: false} {
		r, exact, err := p.RemovedRollup(derivedtest.Context(t), rollups.Operations, rollups.View{By: by, Weighted: true})
		if err != nil || exact != want || len(r.Series) == 0 {
			t.Errorf("by %b: %d bytes, exact %t, %v", by, len(r.Series), exact, err)
		}
	}
}

// TestRemovedStayBounded adds up rollups that each have fewer operations than a service may have.
func TestRemovedStayBounded(t *testing.T) {
	const each = rollups.MaxOperations/2 + 1
	var list []*rollups.Built
	for _, prefix := range []string{"get", "put"} {
		td := ptrace.NewTraces()
		spans := td.ResourceSpans().AppendEmpty().ScopeSpans().AppendEmpty().Spans()
		for i := range each {
			s := spans.AppendEmpty()
			s.SetTraceID([16]byte{1, byte(i), byte(i >> 8)})
			s.SetSpanID([8]byte{1})
			s.SetName(fmt.Sprintf("%s %cx%c", prefix, 'a'+i/26, 'a'+i%26))
			s.SetStartTimestamp(blocktest.TestEpoch)
		}
		request, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(td)
		set := columns.New(prefix, columns.DefaultOptions())
		if err == nil {
			_, err = set.Append(request, blocktest.TestEpoch)
		}
		if err != nil {
			t.Fatal(err)
		}
		objects, _ := formattest.WriteSet(t, set, formattest.TestOptions())
		list = append(list, builtOf(t, openStored(t, objects)))
	}
	sum, series := rollups.Sum(nil, list...), 0
	for range sum.Series[rollups.Operations][rollups.FineMinutes][0].Entries {
		series++
	}
	if len(list[0].Folded) > 0 || len(sum.Folded) != 1 || series != rollups.KeptOperations+1 || sum.Spans() != 2*each {
		t.Errorf("%d spans in %d series; folded %q", sum.Spans(), series, sum.Folded)
	}
}

// TestWeightColumn checks that weights do not need span_rest, by destroying that column.
func TestWeightColumn(t *testing.T) {
	weights := func(b storedBlock) (sum float64) {
		p, _ := b.Part(false)
		batches, err := p.Batches(derivedtest.Context(t))
		if err != nil {
			t.Fatal(err)
		}
		for _, batch := range batches {
			w, err := derived.ReadWeights(derivedtest.Context(t), batch)
			if err != nil {
				t.Fatal(err)
			}
			for row := range batch.Rows() {
				sum += w.Of(row) - 1
			}
		}
		return sum
	}
	older := randomBlock(t, 1)
	newer, err := mergeStored(t, MergeOptions{}, older)
	if err != nil {
		t.Fatal(err)
	}
	x, _ := newer[0].Index(derivedtest.Context(t))
	f, _ := x.Fixed()
	from, to := x.RowGroups[0].Chunks[f.SpanRest].Extent()
	clear(newer[0].objects[DataObject][from:to])
	if got, want := weights(newer[0]), weights(older); got != want || want == 0 {
		t.Errorf("the weights add %g spans, want %g", got, want)
	}
}

// withSections returns a copy of a block whose index has other sections, with the right size and checksums.
func withSections(t *testing.T, b storedBlock, change func([]index.Packed) []index.Packed) storedBlock {
	t.Helper()
	objects, m := maps.Clone(b.objects), *b.Meta()
	h, err := index.ParseHeader(objects[IndexObject])
	if err != nil {
		t.Fatal(err)
	}
	raw := formattest.RawIndex(t, objects[IndexObject])
	var list []index.Packed
	for _, s := range h.Sections {
		list = append(list, index.Pack(s.ID, raw[s.ID]))
	}
	objects[IndexObject], m.Objects = index.Append(nil, change(list)), slices.Clone(m.Objects)
	for i := range m.Objects {
		if m.Objects[i].Name == IndexObject {
			m.Objects[i] = ObjectMeta{Name: IndexObject, Size: uint64(len(objects[IndexObject]))}
		}
	}
	if objects[MetaObject], err = m.Encode(); err != nil {
		t.Fatal(err)
	}
	return openStored(t, objects)
}

// TestMalformedRollups checks sections whose checksums are right but whose rollups are cut off.
func TestMalformedRollups(t *testing.T) {
	whole := thinned(t, randomBlock(t, 1), oddTraces)
	for _, id := range []index.Section{index.RollupSection(rollups.Edges, rollups.FineHours), index.RemovedSection(rollups.Operations, rollups.FineMinutes)} {
		b := withSections(t, whole, func(list []index.Packed) []index.Packed {
			var e index.Encoder
			index.AppendRollup(&e, &index.Rollup{{9, 1}})
			list[slices.IndexFunc(list, func(s index.Packed) bool { return s.ID == id })] = index.Pack(id, e.B)
			return list
		})
		_, verifyErr := b.Verify(derivedtest.Context(t))
		errs := []error{verifyErr, errors.Join(Check(derivedtest.Context(t), b.objects, b.Meta())...)}
		if index.RemovedSections.Has(id) {
			_, err := mergeStored(t, MergeOptions{}, b)
			errs = append(errs, err)
		}
		for _, err := range errs {
			if !errors.Is(err, ErrCorrupt) || !strings.Contains(err.Error(), id.String()+" is malformed") {
				t.Errorf("section %s: %v", id, err)
			}
		}
	}
}

func TestRebuildLosesRemoved(t *testing.T) {
	b := thinned(t, randomBlock(t, 1), oddTraces)
	rebuilt, err := RebuildIndex(derivedtest.Context(t), blocktest.Memory{DataObject: b.objects[DataObject]}, b.Meta())
	if !errors.Is(err, ErrRemovedLost) {
		t.Fatal(err)
	}
	if x, err := DecodeIndex(rebuilt); err != nil || x.Removed != nil || uint64(x.Rows) != b.Meta().Rows {
		t.Errorf("the rest of the index: %v", err)
	}
}

// TestUnknownSections checks that a section of a later release is skipped, unless it is required.
func TestUnknownSections(t *testing.T) {
	for _, required := range []bool{false, true} {
		b := withSections(t, randomBlock(t, 1), func(list []index.Packed) []index.Packed {
			later := index.Pack(59, []byte("later"))
			later.Required = required
			return slices.Insert(list, 1, later)
		})
		p, _ := b.Part(false)
		for name, use := range map[string]func(context.Context) error{
			"search": func(ctx context.Context) error { _, err := p.Search(ctx, &storage.Query{}); return err },
			"scan":   func(ctx context.Context) error { _, err := p.Batches(ctx); return err },
			"rollup": func(ctx context.Context) error { _, _, err := p.Rollup(ctx, rollups.Edges, rollups.Finest); return err },
			"verify": func(ctx context.Context) error { _, err := b.Verify(ctx); return err },
			"check":  func(ctx context.Context) error { return errors.Join(Check(ctx, b.objects, b.Meta())...) },
			"merge":  func(context.Context) error { _, err := mergeStored(t, MergeOptions{}, b); return err },
		} {
			err := use(derivedtest.Context(t))
			if refused := errors.Is(err, ErrNewer) && strings.Contains(err.Error(), "section 59"); refused != required || !required && err != nil {
				t.Errorf("%s, required %t: %v", name, required, err)
			}
		}
	}
	if _, err := index.ParseRequired("18,59"); !errors.Is(err, ErrNewer) {
		t.Errorf("the footer's list, which a rebuild reads: %v", err)
	}
	b := thinned(t, randomBlock(t, 1), oddTraces)
	if !strings.Contains(string(b.objects[DataObject]), "18,27,28,29,30,31,32") {
		t.Error("the rollups of removed rows are not marked as required")
	}
}
