package snapshot

import (
	"context"
	"fmt"
	"slices"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/engine/plan"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

// In a query that is sharded by block (plan.Task), every shard has all sources in its snapshot, because
// duplicates and split traces lie in any of them. It counts only its own blocks, and its own range of trace
// IDs in live sources. Live sources cannot belong to one shard, because they grow: each shard sees them at
// another moment.

// share is the state of a query that has a plan.Task.
type share struct {
	task      plan.Task
	placed    map[ulid.ULID]uint32          // the shard of each block that Divide has placed
	follows   map[*manifest.Entry]ulid.ULID // see CountTogether
	wholeLive bool                          // see OpenLiveWhole
	firstLive bool                          // see LeaveLiveToFirst
	rules     string                        // see CountBy
	basis     string                        // see AgreeOn
}

// stagedBlock is a block that an ingester of this process has not added to the manifest yet. Other shards see
// it as live spans. The wrapper makes this one do so too.
type stagedBlock struct{ *block.Part }

// refresh has the next View of a tenant return the version that the store has now.
func (s *Snapshot) refresh(ctx context.Context, id tenant.ID) {
	if cached, err := s.Blocks.View(ctx, id, 0); err == nil && cached != nil {
		_, _ = s.Blocks.View(ctx, id, cached.Version+1) // an error usually means that there is no newer version
	}
}

// beginShare prepares a snapshot for sharding by block.
func (s *Snapshot) beginShare() {
	if !s.ByBlock() {
		return
	}
	for i := range s.Sources {
		if b, ok := s.Sources[i].Handle.(*block.Part); ok {
			s.Sources[i].Handle = stagedBlock{b}
		}
	}
	if len(s.share.task.Without) == 0 {
		return
	}
	failures, live := map[plan.FailedBlock]plan.FailedBlock{}, len(s.Sources)
	for _, f := range s.share.task.Without {
		failures[plan.FailedBlock{ID: f.ID, OutOfWindow: f.OutOfWindow}] = f
	}
	var entries []*manifest.Entry
	for _, f := range s.share.task.Without {
		for _, m := range s.Manifests {
			if e := m.Block(f.ID); e != nil {
				entries = append(entries, e)
			}
		}
	}
	slices.SortFunc(entries, func(a, b *manifest.Entry) int { return a.ID.Compare(b.ID) })
	s.addOf(entries, func(e *manifest.Entry, _ *manifest.Part, outOfWindow bool) bool {
		_, failed := failures[plan.FailedBlock{ID: e.ID, OutOfWindow: outOfWindow}]
		return failed
	})
	for i := live; i < len(s.Sources); i++ {
		src := &s.Sources[i]
		f := failures[plan.FailedBlock{ID: src.Entry.ID, OutOfWindow: src.OutOfWindow}]
		s.fail(int32(i), storage.FailedSource{Name: src.Name(), Reason: f.Reason, Kind: f.Kind})
	}
	s.Completeness.SourcesPlanned += len(s.Sources) - live
	s.logged = len(s.Completeness.Failed) // the shards that tried to read them have logged them
}

// report returns what the answer is based on.
func (s *Snapshot) report() (r plan.Report) {
	r.Basis = "rules " + s.share.rules + s.share.basis
	for _, m := range s.Manifests {
		r.Basis += fmt.Sprintf(", version %d", m.Version)
	}
	for i := range s.Sources {
		if src := &s.Sources[i]; src.Failed && src.Entry != nil {
			r.Failed = append(r.Failed, plan.FailedBlock{ID: src.Entry.ID, OutOfWindow: src.OutOfWindow, Reason: src.failure.Reason, Kind: src.failure.Kind})
		}
	}
	return r
}

// CountBy records the ID of the derived.Rules that the query applies. All shards must apply the same.
func (s *Snapshot) CountBy(rulesID string) { s.share.rules = rulesID }

// AgreeOn records a decision that all shards must make alike. If they do not, the frontend runs them again.
func (s *Snapshot) AgreeOn(decision string) { s.share.basis += ", " + decision }

// Refreshing reports whether the shards have disagreed before, so that this one should not trust its caches.
func (s *Snapshot) Refreshing() bool { return s.share.task.Refresh }

// IsShard reports whether the query is the shard of a plan.Task, whose answer a frontend merges with others.
func (s *Snapshot) IsShard() bool { return !s.share.task.Shard.All() }

// SendsTotals reports whether the answer should have rollups in their packed form.
func (s *Snapshot) SendsTotals() bool { return s.IsShard() || s.share.task.Totals }

// ByBlock reports whether the query is sharded by block. It is safe for concurrent use.
func (s *Snapshot) ByBlock() bool { return s.share.task.ByBlock() }

// LiveShard returns the traces that count in live sources, if the query is sharded by block. Otherwise it
// returns the shard of all traces. It is safe for concurrent use.
func (s *Snapshot) LiveShard() storage.Shard {
	if s.ByBlock() && !s.share.firstLive {
		return s.share.task.Shard
	}
	return storage.Shard{}
}

// OpenLiveWhole has Open return the live traces of all shards, for a query that is sharded by block and
// follows links to any trace. Call it before anything is opened.
func (s *Snapshot) OpenLiveWhole() { s.share.wholeLive = true }

// LeaveLiveToFirst gives all live sources to the first shard of a query that is sharded by block, and lets every
// shard see all of their traces. It suits searches: the ingesters evaluate them, and it does no harm if two shards
// find the same trace. Call it before anything is opened.
func (s *Snapshot) LeaveLiveToFirst() { s.share.firstLive = true }

// shardToOpen returns the traces that the query needs of a source.
func (s *Snapshot) shardToOpen(i int32) storage.Shard {
	if s.ByBlock() && s.Sources[i].Entry == nil && !s.share.wholeLive {
		return s.LiveShard()
	}
	return s.Shard
}

// CheckWork returns a *plan.TooMuchWorkError if reading some sources is more work than the task allows.
func (s *Snapshot) CheckWork(sources []int32, cost plan.Cost) error {
	most, work := s.share.task.MaxWork, int64(0)
	if most == 0 {
		return nil
	}
	if s.reader != nil { // few rollups serve a namespace-restricted user, so blocks are scanned like live spans
		cost.Span = max(cost.Span, cost.LiveSpan)
	}
	for _, i := range sources {
		if src := &s.Sources[i]; src.Entry == nil {
			work += cost.LiveSpan * int64(src.Bounds.Spans)
		} else if first, ok := s.share.follows[src.Entry]; !ok || first == src.Entry.ID {
			work += cost.OfBlock(int64(src.Bounds.Spans))
		}
	}
	if work > most {
		return &plan.TooMuchWorkError{Work: work}
	}
	return nil
}

// Divide is CheckWork for the sources of a time range. If the query is sharded by block, it places the blocks
// of that range so that the shards get about as many spans each. All shards must pass the same range.
func (s *Snapshot) Divide(within storage.TimeRange, cost plan.Cost) error {
	if s.share.task.MaxWork == 0 && !s.ByBlock() {
		return nil
	}
	pruned := s.Completeness.SourcesPruned
	sources := s.InRange(within)
	s.Completeness.SourcesPruned = pruned // the query calls InRange again
	if s.ByBlock() {
		var blocks []*manifest.Entry
		for _, i := range sources {
			if e := s.Sources[i].Entry; e != nil {
				blocks = append(blocks, e)
			}
		}
		slices.SortFunc(blocks, func(a, b *manifest.Entry) int { return a.ID.Compare(b.ID) })
		s.share.placed = place(slices.Compact(blocks), s.share.task.Seeds)
		for e, first := range s.share.follows {
			s.share.placed[e.ID] = s.share.placed[first]
		}
	}
	return s.CheckWork(sources, cost)
}

// OwnsBlock reports whether this shard counts a block of the manifest. It is safe for concurrent use.
func (s *Snapshot) OwnsBlock(e *manifest.Entry) bool {
	if !s.ByBlock() {
		return true
	}
	n, ok := s.share.placed[e.ID]
	if !ok {
		n = preferred(e.ID, s.share.task.Seeds, nil)
	}
	return n == s.share.task.Shard.N
}

// InManifest reports whether a source is a block of the manifest.
func (s *Snapshot) InManifest(i int32) bool { return s.Sources[i].Entry != nil }

// Owns reports whether this shard counts any of a source.
func (s *Snapshot) Owns(i int32) bool {
	if e := s.Sources[i].Entry; e != nil {
		return s.OwnsBlock(e)
	}
	return !s.share.firstLive || s.share.task.Shard.N == 0
}

// Owned returns the sources of a list of which this shard counts anything.
func (s *Snapshot) Owned(list []int32) []int32 {
	return slices.DeleteFunc(slices.Clone(list), func(i int32) bool { return !s.Owns(i) })
}
