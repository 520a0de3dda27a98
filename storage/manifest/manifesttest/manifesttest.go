// Package manifesttest builds large manifests for tests and benchmarks.
package manifesttest

import (
	"context"
	"math/rand/v2"
	"time"
	"uuid"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// Meta returns realistic random metadata for a block that was stored at the given time. The block has half
// an hour of spans and up to 5 Bloom filter objects of 30,000 traces each.
func Meta(rng *rand.Rand, at time.Time) *block.Meta {
	m := &block.Meta{Block: ulid.MustNew(uint64(at.UnixMilli()), rngReader{rng}), Format: 1, MinReader: 1, Level: rng.IntN(4)}
	before := func(d time.Duration) uint64 { return uint64(at.Add(-time.Duration(rng.Int64N(int64(d)))).UnixNano()) }
	p := &m.Normal
	p.MinStart, p.MaxStart, p.MaxEnd, p.MaxTraceStart = before(time.Minute)-uint64(30*time.Minute), before(time.Minute), before(time.Minute), before(time.Minute)
	blooms := 1 + rng.IntN(5)
	for n := range blooms {
		b := block.BloomMeta{Traces: 30_000 - rng.Uint64N(2000), Probe: 54_040, Size: 150_000 + rng.Uint64N(20_000)}
		b.IDs.Min, b.IDs.Max = trace.ID{byte(n * 256 / blooms), byte(rng.Uint32()), 2: byte(rng.Uint32()), 9: 1}, trace.ID{byte((n+1)*256/blooms - 1), byte(rng.Uint32()), 5: byte(rng.Uint32())}
		m.Blooms = append(m.Blooms, b)
		p.Traces += b.Traces
	}
	p.Rows = 20*p.Traces + rng.Uint64N(1000)
	m.Rows, m.Traces = p.Rows, p.Traces
	m.Objects = []block.ObjectMeta{{Name: block.DataObject, Size: 45*p.Rows + rng.Uint64N(1000)}, {Name: block.IndexObject, Size: 2 * p.Rows}}
	return m
}

type rngReader struct{ *rand.Rand }

func (r rngReader) Read(b []byte) (int, error) {
	for i := range b {
		b[i] = byte(r.Uint32())
	}
	return len(b), nil
}

// Fill grows a tenant's manifest to at least the given number of blocks, dated January 2026. It also
// removes some blocks as merged.
func Fill(ctx context.Context, m *manifest.Manifests, id tenant.ID, blocks int) (*manifest.State, error) {
	rng := rand.New(rand.NewPCG(1, 2))
	at := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	next := func() *manifest.Entry {
		at = at.Add(30 * 24 * time.Hour / time.Duration(blocks))
		return manifest.NewEntry(Meta(rng, at), at)
	}
	add := manifest.Add{Block: next(), Coverage: []block.Coverage{{Boot: uuid.UUID{1}, Builder: "ingester-0", Intervals: block.Intervals{{From: 1, To: 1e6}}}}}
	s, err := m.Commit(ctx, id, add)
	for err == nil && len(s.Blocks) < blocks {
		r := manifest.Replace{Job: ulid.Make(), Why: manifest.Merged, BegunAt: s.Version}
		for range 1 + len(s.Blocks)/1000 {
			r.Inputs = append(r.Inputs, s.Blocks[rng.IntN(len(s.Blocks))].ID)
		}
		for range 1000 {
			r.Outputs = append(r.Outputs, next())
		}
		s, err = m.Commit(ctx, id, r)
	}
	return s, err
}
