package manifest_test

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"
	"uuid"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/manifest/manifesttest"
)

// randomOp returns a change of any kind. Its blocks are active at times below 1,000.
func randomOp(rng *rand.Rand, s *manifest.State) manifest.Op {
	part := func(traces uint64) manifest.Part {
		from := rng.Uint64N(900)
		return manifest.Part{Traces: traces, MinStart: from, MaxStart: from + rng.Uint64N(30), MaxEnd: 1 + from + rng.Uint64N(1+rng.Uint64N(99))}
	}
	e := &manifest.Entry{ID: manifesttest.Meta(rng, time.UnixMilli(rng.Int64N(1e6))).Block, Normal: part(rng.Uint64N(5))}
	if rng.IntN(4) == 0 {
		e.OutOfWindow = part(1)
	}
	if len(s.Blocks) < 3 || rng.IntN(2) == 0 {
		c := block.Coverage{Boot: uuid.UUID{byte(rng.IntN(9))}, Intervals: block.Intervals{{From: s.Version + 1, To: s.Version + 1}}}
		return manifest.Add{Block: e, Coverage: []block.Coverage{c}, BegunAt: s.Version}
	}
	some := []ulid.ULID{s.Blocks[rng.IntN(len(s.Blocks))].ID}
	switch n := rng.IntN(7); {
	case n == 0:
		return manifest.Expire{Job: ulid.Make(), Blocks: some}
	case n == 1:
		return manifest.ApplyTombstones{Blocks: some, Seq: s.Version}
	case n == 2:
		return manifest.Judge{some[0]: &block.Thinning{Share: block.WholeShare, Until: time.Duration(s.Version)}}
	case n == 3 && len(s.Removed) > 0:
		return manifest.Forget{Blocks: []ulid.ULID{s.Removed[rng.IntN(len(s.Removed))].ID}}
	case n == 4:
		return manifest.AddPin{Name: ulid.Make().String()}
	}
	return manifest.Replace{Job: ulid.Make(), Inputs: some, Outputs: []*manifest.Entry{e}, Why: manifest.Merged, BegunAt: s.Version}
}

func sameItems(a, b *manifest.State) bool {
	return slices.EqualFunc(a.Blocks, b.Blocks, func(a, b *manifest.Entry) bool { return reflect.DeepEqual(a.Thinning, b.Thinning) && sameFields(a, b) }) &&
		slices.Equal(a.Removed, b.Removed) && slices.Equal(a.Pins, b.Pins) && reflect.DeepEqual(a.Coverage, b.Coverage)
}

func sameFields(a, b *manifest.Entry) bool {
	return a.ID == b.ID && a.AppliedTombstones == b.AppliedTombstones && a.Normal == b.Normal && a.OutOfWindow == b.OutOfWindow
}

// The writer, a reader that skips versions and a new reader all have the same items, and their indexes by time
// agree with a scan.
func TestVersionsAgree(t *testing.T) {
	store, rng := &backendtest.Memory{}, rand.New(rand.NewPCG(1, 2))
	writer, reader, s := open(t, store), open(t, store), new(manifest.State)
	writer.Shrink()
	for range 600 {
		op := randomOp(rng, s)
		unstored, err := op.Apply(s)
		if err == nil {
			s, err = writer.Commit(t.Context(), "x", op)
		}
		if err != nil {
			t.Fatal(err)
		}
		if rng.IntN(4) > 0 {
			continue
		}
		all := []*manifest.State{s, unstored}
		for _, m := range []*manifest.Manifests{reader, open(t, store)} {
			read, err := m.Read(t.Context(), "x", 0)
			if err != nil || !sameItems(read, s) {
				t.Fatalf("version %d differs from what was written, after %T: %v", s.Version, op, err)
			}
			all = append(all, read)
		}
		from := rng.Uint64N(1000)
		to := from + rng.Uint64N(50)
		var want []int
		for i, e := range s.Blocks {
			if slices.ContainsFunc([]manifest.Part{e.Normal, e.OutOfWindow}, func(p manifest.Part) bool {
				return p.MaxEnd > 0 && p.MinStart <= to && (p.MaxStart >= from || p.MaxEnd >= from)
			}) {
				want = append(want, i)
			}
		}
		for n, v := range all {
			if got := v.Overlapping(from, to); !slices.Equal(got, want) {
				t.Fatalf("version %d, copy %d: blocks %v are active from %d to %d, not %v", s.Version, n, want, from, to, got)
			}
		}
	}
}

func TestOverlappingSkipsOtherBlocks(t *testing.T) {
	s := fill(t, open(t, &backendtest.Memory{}), 20_000)
	for _, e := range []*manifest.Entry{s.Blocks[0], s.Blocks[len(s.Blocks)/2], s.Blocks[len(s.Blocks)-1]} {
		found, visited := s.Visit(e.Normal.MaxStart-uint64(time.Hour), e.Normal.MaxStart)
		if len(found) == 0 || visited > len(found)+100 {
			t.Errorf("%d of %d entries were visited to find %d", visited, len(s.Blocks), len(found))
		}
	}
}
