package snapshot

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

// In a query that is sharded by block (plan.Task), every shard has all sources in its snapshot, because
// duplicates and split traces lie in any of them. It counts only its own blocks. The live sources usually stay with
// the lead (lead.go). Otherwise each shard counts its own range of trace IDs in them: they cannot be divided by
// source, because they grow, and each shard sees them at another moment.

// share is the state of a query that has a plan.Task.
type share struct {
	task      plan.Task
	placed    map[ulid.ULID]uint32          // the shard of each block that Divide has placed
	follows   map[*manifest.Entry]ulid.ULID // see CountTogether
	wholeLive bool                          // see OpenLiveWhole
	firstLive bool                          // see LeaveLiveToFirst
	rules     string                        // see CountBy
	basis     string                        // see AgreeOn

	leads       bool                                // see Leads
	wholeTraces bool                                // see NeedWholeTraces
	complete    func(*plan.Handover, []int32) error // see BeforeHandover
	searchWork  int64                               // of a search that is too large; see CheckSearch
	evenShare   uint64                              // a block with more rows is divided by row group; 0: none is
	keepWhole   func(source int32) bool             // see KeepWhole
	whole       map[*manifest.Entry]bool            // the blocks that it has selected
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

// stageBlocks has all live sources count as such.
func (s *Snapshot) stageBlocks() {
	for _, i := range s.Live() {
		if b, ok := s.Sources[i].Handle.(*block.Part); ok {
			s.Sources[i].Handle, s.Sources[i].parts = stagedBlock{b}, nil
		}
	}
}

// beginShare prepares a snapshot for its task.
func (s *Snapshot) beginShare() {
	if s.ByBlock() {
		s.stageBlocks()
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
	if h := s.Handover(); h != nil {
		r.Leads = s.Leads()
		r.Basis += fmt.Sprintf(", handover %x", h.Digest())
	}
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
func (s *Snapshot) IsShard() bool { return !s.share.task.Shard.All() || s.Leads() }

// SendsTotals reports whether the answer should have rollups in their packed form.
func (s *Snapshot) SendsTotals() bool { return s.IsShard() || s.share.task.Totals }

// ByBlock reports whether the query is sharded by block. It is safe for concurrent use.
func (s *Snapshot) ByBlock() bool { return s.share.task.ByBlock() || s.Leads() }

// LiveShard returns the traces that count in live sources, if the query is sharded by block. Otherwise it
// returns the zero Shard. It is safe for concurrent use.
func (s *Snapshot) LiveShard() storage.Shard {
	if s.Leads() {
		return storage.Shard{Of: 1}
	}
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

// CheckWork returns a *plan.TooMuchWorkError if reading some sources is more work than the task allows, unless
// the query can hand over its blocks.
func (s *Snapshot) CheckWork(sources []int32, cost plan.Cost) error {
	most, blockWork, liveWork := s.share.task.MaxWork, int64(0), int64(0)
	if most == 0 {
		return nil
	}
	if s.reader != nil { // few rollups serve a namespace-restricted user, so blocks are scanned like live spans
		cost.Span = max(cost.Span, cost.LiveSpan)
	}
	for _, i := range sources {
		if src := &s.Sources[i]; src.Entry == nil {
			liveWork += cost.LiveSpan * int64(src.Bounds.Spans)
		} else if first, ok := s.share.follows[src.Entry]; !ok || first == src.Entry.ID {
			blockWork += cost.OfBlock(int64(src.Bounds.Spans))
		}
	}
	if blockWork+liveWork <= most && !s.share.task.Large {
		return nil
	}
	err := s.lead(sources, blockWork, liveWork)
	if errors.Is(err, ErrCannotLead) {
		return &plan.TooMuchWorkError{Work: max(blockWork+liveWork, 1)}
	}
	return err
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
	s.findWhole(sources)
	if s.ByBlock() {
		var blocks []*manifest.Entry
		rows := uint64(0)
		for _, i := range sources {
			if e := s.Sources[i].Entry; e != nil {
				blocks, rows = append(blocks, e), rows+uint64(s.Sources[i].Bounds.Spans)
			}
		}
		if s.Handover() != nil && s.share.task.RowGroupRows > 0 {
			s.share.evenShare = rows/uint64(s.share.task.Shard.Of) + 1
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
	return !s.ByBlock() || !s.Leads() && s.ownerOf(e) == s.share.task.Shard.N
}

func (s *Snapshot) ownerOf(e *manifest.Entry) uint32 {
	if n, ok := s.share.placed[e.ID]; ok {
		return n
	}
	return preferred(e.ID, s.share.task.Seeds, nil)
}

// RowGroupsOf says which of several equal runs of a source's row groups this shard scans. A block is divided only if
// it has more than a shard's even share of the rows. Its owner has the first run. It is safe for concurrent use.
func (s *Snapshot) RowGroupsOf(i int32) storage.Shard {
	e, own := s.Sources[i].Entry, s.share.task.Shard
	if e == nil || s.share.evenShare == 0 || e.Rows() <= s.share.evenShare || s.share.whole[e] {
		return storage.Shard{}
	}
	return storage.Shard{N: (own.N + own.Of - s.ownerOf(e)) % own.Of, Of: own.Of}
}

// OwnBatches returns the range of the batches that this shard scans, among the n of a source.
func (s *Snapshot) OwnBatches(i int32, n int) (from, to int) {
	run := s.RowGroupsOf(i)
	k, of := int(run.N), max(int(run.Of), 1)
	return (k*n + of - 1) / of, ((k+1)*n + of - 1) / of
}

// InManifest reports whether a source is a block of the manifest.
func (s *Snapshot) InManifest(i int32) bool { return s.Sources[i].Entry != nil }

// Owns reports whether this shard counts any of a source.
func (s *Snapshot) Owns(i int32) bool {
	if e := s.Sources[i].Entry; e != nil {
		return s.OwnsBlock(e) || !s.RowGroupsOf(i).All()
	}
	return !s.share.firstLive || s.share.task.Shard.N == 0
}

// Owned returns the sources of a list of which this shard counts anything.
func (s *Snapshot) Owned(list []int32) []int32 {
	return slices.DeleteFunc(slices.Clone(list), func(i int32) bool { return !s.Owns(i) })
}
