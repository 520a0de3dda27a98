package querier_test

import (
	"context"
	"math/rand/v2"
	"slices"
	"testing"
	"uuid"

	"github.com/klauspost/compress/s2"

	"github.com/clewtrace/clew/ingester"
	"github.com/clewtrace/clew/ingester/ingestertest"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/cluster/remote"
	"github.com/clewtrace/clew/internal/cluster/remote/remotetest"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/tenant"
)

// sets is a Recent over several sets of columns.
type sets []*columns.Set

func (s sets) Recent(_ context.Context, id tenant.ID, _ uint64) (r storage.Recent, newer uint64) {
	if id != tenant.Single {
		return r, 0
	}
	for _, c := range s {
		p := c.Parts()
		r.Sources = append(r.Sources, p[:]...)
	}
	return r, 0
}

// remoteRecent is a Recent whose sources are read over gRPC.
type remoteRecent struct {
	live querier.Recent
	*remotetest.Ingester
}

// overGRPC serves live over gRPC, by column or, if evaluate is not nil, with pushdown.
func overGRPC(t testing.TB, live querier.Recent, evaluate remote.Evaluate) querier.Recent {
	return remoteRecent{live, remotetest.New(t, evaluate)}
}

func (f remoteRecent) Recent(ctx context.Context, id tenant.ID, version uint64) (r storage.Recent, newer uint64) {
	r, newer = f.live.Recent(ctx, id, version)
	r.Sources = f.Sources(r.Sources)
	return r, newer
}

// inIngester opens an ingester on fs, waits for the WAL replay, and pushes. It flushes between some
// pushes.
func inIngester(t *testing.T, fs vfs.FS, pushes [][]byte, flush func() bool) *ingestertest.Instance {
	t.Helper()
	in := ingestertest.Open(t, fs, "data", ingester.DefaultConfig())
	stream := portion.Stream{Tenant: tenant.Single, Boot: uuid.New(), Builder: in.Identity()}
	for i, b := range pushes {
		_, err := in.Push(t.Context(), &portion.Portion{Stream: stream, Seq: uint64(i + 1), Payload: s2.Encode(nil, b), RawSize: len(b), ReceivedUnixNano: base})
		if err != nil {
			t.Fatal(err)
		}
		if flush() {
			if err := in.Flush(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
	}
	return in
}

func never() bool { return false }

func always() bool { return true }

// pushesOf divides the spans into pushes at random points, and repeats some pushes.
func pushesOf(t testing.TB, rng *rand.Rand, spans []*oSpan) (pushes [][]byte) {
	t.Helper()
	shuffled := slices.Clone(spans)
	rng.Shuffle(len(shuffled), func(i, j int) { shuffled[i], shuffled[j] = shuffled[j], shuffled[i] })
	for chunk := range slices.Chunk(shuffled, 1+rng.IntN(len(shuffled))) {
		b := encode(t, chunk)
		pushes = append(pushes, b)
		if rng.IntN(3) == 0 {
			pushes = append(pushes, b)
		}
	}
	return pushes
}
