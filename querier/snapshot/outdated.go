package snapshot

import (
	"context"
	"fmt"
	"slices"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/crossblock/duplicates"
	"github.com/clewtrace/clew/storage/crossblock/traceindex"
	"github.com/clewtrace/clew/storage/trace"
	"github.com/clewtrace/clew/storage/versions"
)

// A block of an earlier versions.Assembly may have outdated rows (duplicates.Copies.AddOutdated), until the compactor has
// rewritten it. Nothing in its index says so. A query therefore reads the IDs and starts of its spans, and caches what
// it finds. The rows are then treated as differing copies, and their traces as split ones.

const (
	// readLimitPerChecked is how many bytes of its read limit a query needs to check one span of a block that it
	// does not scan. The check reads about 12. By default that allows 32 million spans.
	readLimitPerChecked = 512
	// listsCheckOneIn is the part of that which a list checks, because clients expect lists at once.
	listsCheckOneIn = 8
	// maxOutdatedRows limits those of one source. Each query assembles their traces from OTLP.
	maxOutdatedRows = 1 << 18
	// outdatedRowBytes is the memory that a query needs for an outdated row.
	outdatedRowBytes = 80
)

// OutdatedStep is what explain calls the search for outdated rows.
const OutdatedStep = "check block of an earlier release"

// earlierBlocks is what an answer lacks if a block was not checked.
const earlierBlocks = "copies of spans and parents in links, in blocks of 0.6.0 or earlier"

// outdatedRows is the result of a check.
type outdatedRows struct {
	*duplicates.Copies // nil if there are none, or too many
	tooMany            bool
}

var cachedOutdated = cache.Kind[outdatedRows]{Name: "outdated_rows", Size: func(o outdatedRows) int64 { return outdatedRowBytes * int64(len(o.Differing())) }}

// outdated is what a query knows of outdated rows.
type outdated struct {
	bySource map[int32]*duplicates.Copies // has every source that FindOutdated has considered
	traces   map[uint64]bool              // by traceindex.Hash
	scanned  map[int32]bool               // see WillScan
	checked  int64                        // spans of other sources that the query has read for this
	required bool                         // see RequireChecks
	forList  bool                         // see WillList

	unchecked     map[int32]bool // sources whose rows are taken as they are stored
	uncheckedUses int            // how often FindOutdated was asked for one of them
}

// MayBeOutdated reports whether a source is a block that may have outdated rows.
func (s *Snapshot) MayBeOutdated(i int32) bool {
	e := s.Sources[i].Entry
	return e != nil && e.Assembly < versions.Assembly && !s.Tenant.IsLogs()
}

// Outdated returns the outdated rows that FindOutdated has found in a source, or nil. It is safe for concurrent use.
func (s *Snapshot) Outdated(i int32) *duplicates.Copies { return s.outdated.bySource[i] }

// HasOutdated reports whether FindOutdated has found rows of the trace with a hash. It is safe for concurrent use.
func (s *Snapshot) HasOutdated(hash uint64) bool { return s.outdated.traces[hash] }

// IsOutdated is HasOutdated for an ID.
func (s *Snapshot) IsOutdated(id *trace.ID) bool {
	return len(s.outdated.traces) > 0 && s.HasOutdated(traceindex.Hash(id))
}

// maxChecked is about how many spans a query may check for outdated rows, in blocks that it does not scan.
func (s *Snapshot) maxChecked() int64 {
	limit, _ := s.readLimit()
	if s.outdated.forList {
		limit /= listsCheckOneIn
	}
	return int64(limit) / readLimitPerChecked
}

// WillList announces that the query lists values, and so lowers maxChecked.
func (s *Snapshot) WillList() { s.outdated.forList = true }

// WillScan announces that the query scans some sources. That costs more than their check, so maxChecked does not apply.
func (s *Snapshot) WillScan(sources []int32) {
	o := &s.outdated
	for _, i := range sources {
		if !s.MayBeOutdated(i) {
			continue
		}
		if o.scanned == nil {
			o.scanned = map[int32]bool{}
		}
		o.scanned[i] = true
	}
}

// RequireChecks makes a source fail if FindOutdated cannot check it. Otherwise its rows are taken as they are stored.
func (s *Snapshot) RequireChecks() { s.outdated.required = true }

// FindOutdated finds the outdated rows of some sources. If that would cost too much, the answer says so.
func (s *Snapshot) FindOutdated(ctx context.Context, sources []int32) error {
	o := &s.outdated
	var round []int32
	for _, i := range sources {
		if o.unchecked[i] {
			o.uncheckedUses++
		}
		if _, considered := o.bySource[i]; considered || !s.MayBeOutdated(i) || s.Sources[i].Failed {
			continue
		}
		if o.bySource == nil {
			o.bySource, o.traces, o.unchecked = map[int32]*duplicates.Copies{}, map[uint64]bool{}, map[int32]bool{}
		}
		o.bySource[i] = nil
		bytesLeft, _ := s.MayRead()
		switch found, ok := cachedOutdated.Get(s.Cache, s.outdatedKey(i)); {
		case ok:
			s.addOutdated(ctx, i, found)
		case s.NearlyOver(ctx) || bytesLeft <= 0 || !o.scanned[i] && o.checked > s.maxChecked():
			s.leaveUnchecked(i, storage.Failure(earlierBlocks, storage.ErrAskAgain))
		case o.scanned[i]:
			round = append(round, i)
		default:
			round, o.checked = append(round, i), o.checked+int64(s.Sources[i].Bounds.Spans)
		}
		if len(round) == s.Concurrency {
			if err := s.checkRound(ctx, round); err != nil {
				return err
			}
			round = nil
		}
	}
	return s.checkRound(ctx, round)
}

// checkRound checks some sources at the same time, and caches the results.
func (s *Snapshot) checkRound(ctx context.Context, sources []int32) error {
	found := make([]outdatedRows, len(sources))
	err := s.Read(ctx, sources, func(ctx context.Context, k int, src storage.Source) error {
		return s.Step(ctx, OutdatedStep, src.Name(), func(ctx context.Context, _ *traceql.PlanStep) (err error) {
			if found[k], err = s.checkOutdated(ctx, src.(storage.Scanner)); err == nil {
				cachedOutdated.Put(s.Cache, s.outdatedKey(sources[k]), found[k])
			}
			return err
		})
	})
	for k, i := range sources {
		s.addOutdated(ctx, i, found[k])
	}
	return err
}

func (s *Snapshot) leaveUnchecked(i int32, why storage.FailedSource) {
	o := &s.outdated
	if o.required {
		why.Name = s.Sources[i].Name()
		s.fail(i, why)
		return
	}
	o.unchecked[i] = true
	o.uncheckedUses++
	s.NameMissing(why)
}

// AnyOutdated is FindOutdated, and reports whether it has found rows.
func (s *Snapshot) AnyOutdated(ctx context.Context, sources []int32) (bool, error) {
	err := s.FindOutdated(ctx, sources)
	return slices.ContainsFunc(sources, func(i int32) bool { return s.Outdated(i) != nil }), err
}

func (s *Snapshot) outdatedKey(i int32) cache.Key {
	part, _ := s.Sources[i].BlockKey()
	return cache.Key{Tenant: s.Tenant, Inputs: cache.DigestOf(part)}
}

func (s *Snapshot) addOutdated(ctx context.Context, i int32, found outdatedRows) {
	o, rows := &s.outdated, found.Differing()
	if found.tooMany || !memory.Of(ctx).Query().Try(outdatedRowBytes*int64(len(rows))) {
		s.leaveUnchecked(i, storage.FailedSource{Name: earlierBlocks, Kind: storage.FailureOther,
			Reason: fmt.Sprintf("a block has more than %d copies of spans and parents in links, or more than fit into memory: wait until the compactor has rewritten it", maxOutdatedRows)})
		return
	}
	o.bySource[i] = found.Copies
	for k := range rows {
		o.traces[traceindex.Hash(&rows[k].Trace)] = true
	}
}

// checkOutdated reads a whole source, whatever the query's shard is, because the result serves all queries.
func (s *Snapshot) checkOutdated(ctx context.Context, src storage.Scanner) (outdatedRows, error) {
	batches, err := src.Batches(ctx)
	if err != nil {
		return outdatedRows{}, err
	}
	prefetch := NewPrefetch(batches, func(context.Context, int) []storage.Field { return duplicates.OutdatedFields }).Start(ctx)
	found, first := new(duplicates.Copies), uint32(0)
	for n, b := range batches {
		err := prefetch.Read(ctx, n, func() error {
			ctx, leave := s.EnterBatch(ctx, b)
			defer leave()
			defer s.noteProgress(ctx)
			t, err := storage.TraceIDsOf(ctx, b)
			if err == nil {
				err = found.AddOutdated(ctx, b, first)
				first += uint32(len(t.IDs))
			}
			return err
		})
		if err != nil || len(found.Differing()) > maxOutdatedRows {
			return outdatedRows{tooMany: err == nil}, err
		}
	}
	if len(found.Differing()) == 0 {
		found = nil
	}
	return outdatedRows{Copies: found}, nil
}
