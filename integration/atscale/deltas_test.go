package atscale

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/crossblock/corrections"
	"github.com/clewtrace/clew/storage/crossblock/duplicates"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// What the edge deltas of a block take, in nanoseconds for each of its spans. BenchmarkDeltas in package compactor
// measures it, with this store's latency.
const (
	deltasCPU, deltasTime = 1000, 20_000 // to compute all three kinds; the time includes the CPU time
	// visitTime is for a visit that computes nothing: it reads the root and the pairs of the trace index, and the
	// duplicate index.
	visitTime = 20 * latency
)

const edgeDeltas = "edge deltas, after they are due"

var deltaKinds = [...]corrections.Kind{corrections.Split, corrections.Links, corrections.Duplicates}

// deltasModel stands in for the computing of edge deltas. Their names change with the neighbors of a block, as
// the real ones do.
type deltasModel struct {
	mu sync.Mutex
	// earlier has the digests of the edge deltas that were due before the start, by their names without it. They
	// count as stored.
	earlier  map[corrections.Name]uint64
	stored   map[string][]string       // the keys, by the ID of their block
	computed map[corrections.Name]bool // at some time, by their names without a digest
}

func newDeltasModel() *deltasModel {
	return &deltasModel{earlier: map[corrections.Name]uint64{}, stored: map[string][]string{}, computed: map[corrections.Name]bool{}}
}

// deltasStore keeps the objects of edge deltas apart from the others, because the server looks at all of its keys
// for each listing. Requests take the same time.
type deltasStore struct {
	backend.Store
	m *deltasModel
}

// blockOfDeltas returns the ID in a key or a prefix, which is empty for the prefix of all edge deltas.
func blockOfDeltas(key string) (id string, ok bool) {
	rest, ok := strings.CutPrefix(key, corrections.Prefix(big))
	id, _, _ = strings.Cut(rest, ".")
	return id, ok
}

func (s deltasStore) Put(ctx context.Context, key string, data []byte) error {
	id, ok := blockOfDeltas(key)
	if !ok {
		return s.Store.Put(ctx, key, data)
	} else if !sleep(ctx, latency) {
		return ctx.Err()
	}
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	if !slices.Contains(s.m.stored[id], key) {
		s.m.stored[id] = append(s.m.stored[id], key)
	}
	return nil
}

func (s deltasStore) Delete(ctx context.Context, keys ...string) error {
	if _, ok := blockOfDeltas(strings.Join(keys[:min(len(keys), 1)], "")); !ok {
		return s.Store.Delete(ctx, keys...)
	} else if !sleep(ctx, latency*time.Duration(len(keys)/pageSize+1)) {
		return ctx.Err()
	}
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	for _, key := range keys {
		id, _ := blockOfDeltas(key)
		s.m.stored[id] = slices.DeleteFunc(s.m.stored[id], func(k string) bool { return k == key })
	}
	return nil
}

func (s deltasStore) List(ctx context.Context, prefix string, yield func(backend.Object) error) error {
	id, ok := blockOfDeltas(prefix)
	if !ok {
		return s.Store.List(ctx, prefix, yield)
	}
	keys := s.m.keysOf(id)
	if !sleep(ctx, latency*time.Duration(len(keys)/pageSize+1)) {
		return ctx.Err()
	}
	for _, key := range keys {
		if err := yield(backend.Object{Key: key, Size: 10 << 10}); err != nil {
			return err
		}
	}
	return nil
}

// keysOf returns the keys of a block's edge deltas, or of all if id is empty.
func (m *deltasModel) keysOf(id string) []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	if id != "" {
		return slices.Clone(m.stored[id])
	}
	return slices.Concat(slices.Collect(maps.Values(m.stored))...)
}

func deltasDue(h duplicates.Hour) time.Time { return h.End().Add(corrections.MinAge) }

// correct is a job.Corrector.
func (c *compaction) correct(ctx context.Context, blocks *blocklist.List, _ *memory.Budget, id tenant.ID, notes corrections.Sink) (more bool, err error) {
	s, err := blocks.View(ctx, id, 0)
	if err != nil || !sleep(ctx, visitTime) {
		return true, err
	}
	digests := map[[3]uint64]uint64{} // the blocks of a group have the same times, with few exceptions
	for _, b := range notes.Blocks() {
		e := s.Block(b)
		for k := 0; k < len(deltaKinds) && e != nil; k++ {
			key := [3]uint64{uint64(k), e.Normal.MinStart, e.Normal.MaxStart}
			if digests[key] == 0 {
				digests[key] = deltasDigest(s, e, deltaKinds[k])
			}
			n := corrections.Name{Block: b, Kind: deltaKinds[k], Digest: digests[key]}
			if !notes.Wants(e, n) || deltasDue(duplicates.HourOf(e)).Before(c.began) && e.Thinning == nil && c.deltas.storedEarlier(n) {
				continue
			}
			share := float64(e.Rows()) / float64(len(deltaKinds))
			if c.model.spend(ctx, "edge deltas, CPU", share*deltasCPU) != nil || c.model.spend(ctx, "edge deltas, waiting beside other work", share*(deltasTime-deltasCPU)) != nil {
				return true, nil
			}
			if err := notes.Put(ctx, n, nil); err != nil {
				return false, err
			}
			c.deltas.mu.Lock()
			c.deltas.computed[corrections.Name{Block: b, Kind: n.Kind}] = true
			c.deltas.mu.Unlock()
		}
	}
	return false, nil
}

// deltasDigest identifies the blocks on which one kind of a block's edge deltas depends.
func deltasDigest(s *manifest.State, e *manifest.Entry, kind corrections.Kind) (sum uint64) {
	from, to := e.Normal.MinStart, e.Normal.MaxStart
	if kind == corrections.Links {
		from, to = rollups.LinkReach(from, to)
	}
	for _, i := range s.Overlapping(from, to) {
		if other := s.Blocks[i]; other.Traces() > 0 {
			sum += other.ID.Time()<<16 + uint64(other.ID[14])<<8 + uint64(other.ID[15])
		}
	}
	return sum
}

func (m *deltasModel) storedEarlier(n corrections.Name) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	key := corrections.Name{Block: n.Block, Kind: n.Kind}
	if _, known := m.earlier[key]; !known {
		m.earlier[key] = n.Digest
	}
	return m.earlier[key] == n.Digest
}

// watchDeltas calls lag for each block of the hours that became due after the start, until its edge deltas have been
// computed once. Those of a rewritten block are due at once. It leaves out how long the compactors take to replace
// the edge deltas that a deletion has removed or outdated.
func (c *compaction) watchDeltas(byHour map[duplicates.Hour][]*manifest.Entry, lag func(duty string, since time.Time)) {
	c.deltas.mu.Lock()
	defer c.deltas.mu.Unlock()
	now := time.Now()
	for h, blocks := range byHour {
		due := deltasDue(h)
		for i := 0; i < len(blocks) && !due.Before(c.began) && due.Before(now); i++ {
			e := blocks[i]
			if !corrections.Due(e, now) || c.deltas.computed[corrections.Name{Block: e.ID, Kind: deltaKinds[len(deltaKinds)-1]}] {
				continue
			}
			if written := e.ID.Timestamp(); written.After(due) {
				lag(edgeDeltas, written)
			} else {
				lag(edgeDeltas, due)
			}
		}
	}
}
