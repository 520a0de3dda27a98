package block

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/blocktest"
	"github.com/clewtrace/clew/storage/block/formattest"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/meta"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/block/read"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/trace"
)

// everything runs every kind of query on each part of a block.
func everything(objects blocktest.Memory, ids []trace.ID) (map[string]string, error) {
	ctx := context.Background()
	m, err := meta.Parse(objects[object.Meta])
	if err != nil {
		return nil, err
	}
	b, err := read.Open(ctx, objects, m, nil)
	if err != nil {
		return nil, err
	}
	parts, err := b.Parts(ctx)
	if err != nil {
		return nil, err
	}
	var errs []error
	out := map[string]string{}
	put := func(what string, v any, err error) {
		if err != nil {
			errs = append(errs, err)
			return
		}
		out[what] = fmt.Sprint(v)
	}
	for i, p := range parts {
		bounds, _ := p.Bounds()
		put(fmt.Sprint(i, " bounds"), bounds, nil)
		for _, id := range ids {
			raw, found, err := p.Fragment(ctx, nil, id)
			put(fmt.Sprint(i, " fragment ", id), fmt.Sprint(found, string(raw)), err)
		}
		for k, q := range []storage.Query{
			{Operation: "op-3"}, {Service: "svc-2", MinDuration: 3e8}, {Start: blocktest.TestEpoch + 1200e9, End: blocktest.TestEpoch + 1800e9},
			{Tags: []storage.Tag{{Key: "a", Value: "1"}}}, {Tags: []storage.Tag{{Key: "rare", Value: "x"}}}, {Tags: []storage.Tag{{Key: "error", Value: "true"}}},
		} {
			ms, err := p.Search(ctx, &q)
			put(fmt.Sprint(i, " search ", k), blocktest.MatchIDs(ms), err)
		}
		list, err := p.Locate(ctx, ids)
		put(fmt.Sprint(i, " locate"), list, err)
		var ordinals []uint32
		for _, l := range list {
			if l.Found {
				ordinals = append(ordinals, l.Ordinal)
			}
		}
		if err == nil {
			sums, err := p.Summaries(ctx, ordinals)
			put(fmt.Sprint(i, " summaries"), sums, err)
		}
		var ops []string
		err = p.Operations(ctx, func(s, n string, k uint8) { ops = append(ops, fmt.Sprint(s, n, k)) })
		put(fmt.Sprint(i, " operations"), ops, err)
	}
	x, err := index.Decode(objects[object.Index])
	if err != nil {
		errs = append(errs, fmt.Errorf("open block %s: %s: %w", m.Block, object.Index, err))
	} else {
		put("tables", fmt.Sprint(x.Edges, x.HalfEdges, x.Linked, x.Names, x.Operations), nil)
	}
	return out, errors.Join(errs...)
}

// TestDamage flips bits throughout every object and truncates objects. Each query must either return the
// right result or an error that names the location.
func TestDamage(t *testing.T) {
	s := blocktest.RandomSet(t, 77, 25)
	s.Seal()
	opts := formattest.TestOptions()
	opts.RowGroupRows, opts.PageRows = 60, 16
	opts.Coverage = formattest.TestMeta().Coverage
	objects, _ := formattest.WriteSet(t, s, opts)
	ids := blocktest.TraceIDs(s)
	want, err := everything(objects, ids)
	if err != nil {
		t.Fatal(err)
	}
	r := rand.New(rand.NewPCG(5, 5))
	names := make([]string, 0, len(objects))
	for name := range objects {
		names = append(names, name)
	}
	slices.Sort(names)
	for _, name := range names {
		good := objects[name]
		noticed, n := 0, effort.Rounds(t, 10, 20, 40)
		if strings.HasPrefix(name, "bloom-") {
			n = 10
		}
		for k := range n {
			// One flip in each of n regions, and one cut.
			at := (k*len(good) + r.IntN(len(good))) / n
			bad := bytes.Clone(good)
			bad[at] ^= 1 << r.IntN(8)
			cut := k == n-1
			if cut {
				bad = bad[:r.IntN(len(good))]
			}
			damaged := blocktest.Memory{}
			maps.Copy(damaged, objects)
			damaged[name] = bad
			got, err := everything(damaged, ids)
			if err != nil {
				noticed++
				checkDamageError(t, name, at, cut, err)
			}
			for what, answer := range got {
				if answer != want[what] {
					t.Fatalf("%s: byte %d: %s: a wrong answer", name, at, what)
				}
			}
			if err == nil && len(got) != len(want) {
				t.Fatalf("%s: byte %d: %d answers, want %d, and no error", name, at, len(got), len(want))
			}
		}
		// What no query reads needs no checksum: the footer of data.parquet, and
		// columns that these queries leave alone.
		if noticed < n/2 {
			t.Errorf("%s: %d of %d noticed", name, noticed, n)
		}
	}
}

func checkDamageError(t *testing.T, name string, at int, cut bool, err error) {
	t.Helper()
	list := []error{err}
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		list = joined.Unwrap()
	}
	for _, e := range list {
		if cut && name != object.Meta && strings.Contains(e.Error(), name) { // what the store says
			continue
		}
		if !errors.Is(e, object.ErrCorrupt) && !errors.Is(e, object.ErrNewer) || !blocktest.DamageErrors.MatchString(e.Error()) {
			t.Fatalf("%s: byte %d: %v", name, at, e)
		}
	}
}
