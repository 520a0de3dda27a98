package compactor

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/klauspost/compress/s2"
	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/cluster/portion"
	"github.com/clewtrace/clew/internal/failpoint"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/crossblock/corrections"
	"github.com/clewtrace/clew/storage/crossblock/duplicates"
	"github.com/clewtrace/clew/storage/crossblock/traceindex"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/trace"
)

// correctPatience is how long a round retries edge deltas that it cannot compute. The old ones count the deleted
// spans, so they cannot stay for ever.
const correctPatience = 10 * time.Minute

// leftovers are the objects that may hold the data once the blocks are rewritten.
type leftovers struct {
	// blocks have objects, but are not live. Queries or their writers get the grace period to finish.
	blocks map[ulid.ULID]bool
	// indexPages are objects of the trace index, and corrections are edge deltas, both of earlier blocks.
	indexPages  []string
	corrections map[corrections.Name]bool

	indexBuilt, compared bool
	corrected            *correctedBlocks
	failingSince         time.Time       // when computing the edge deltas first failed
	cleanQuarantine      map[string]bool // keys
}

// findLeftovers lists the leftovers at the time when no block of a manifest holds the data any more.
func (r *round) findLeftovers(ctx context.Context, s *manifest.State) error {
	l := leftovers{blocks: map[ulid.ULID]bool{}, cleanQuarantine: map[string]bool{}}
	folders, err := r.c.folders(ctx, r.tenant)
	if err != nil {
		return err
	}
	for _, f := range folders {
		if s.Block(f.block) == nil {
			l.blocks[f.block] = true
		}
	}
	// The indexes are expensive to build, and unaffected if no block has changed.
	if r.any(func(record *deletion.Record) bool {
		return record.Purge.Blocks > record.Purge.Erased || record.DeletesTenant()
	}) {
		err = r.c.store.List(ctx, traceindex.Prefix(r.tenant), func(o backend.Object) error {
			if _, immutable := ulid.ParseStrict(strings.TrimPrefix(o.Key, traceindex.Prefix(r.tenant))); immutable == nil {
				l.indexPages = append(l.indexPages, o.Key)
			}
			return nil
		})
		if err == nil {
			l.corrections, err = corrections.List(ctx, r.c.store, r.tenant)
		}
	} else {
		l.compared = true
	}
	r.leftovers = l
	return err
}

// rebuildIndexes is the step Indexing. It brings the existing indexes up to date instead of deleting them, so
// that queries read no more afterwards than before.
func (r *round) rebuildIndexes(ctx context.Context) (done bool, err error) {
	c, id, l := r.c, r.tenant, &r.leftovers
	s, err := c.manifests.Read(ctx, id, purgeInterval)
	if err == nil && !l.indexBuilt {
		err = c.indexing.try(ctx, func() error { return r.rebuildTraceIndex(ctx, s) })
		l.indexBuilt = err == nil
	}
	if err != nil || l.compared && len(l.corrections) == 0 {
		return err == nil, err
	}
	err = c.working.try(ctx, func() error {
		if !l.compared {
			if err := r.updateDuplicates(ctx, s); err != nil {
				return err
			}
			l.compared = true
		}
		done, err = r.updateCorrections(ctx, s)
		return err
	})
	return done, err
}

func (r *round) rebuildTraceIndex(ctx context.Context, s *manifest.State) error {
	c, id := r.c, r.tenant
	if len(r.leftovers.indexPages) == 0 {
		return nil
	}
	n := traceIndexState{blocks: map[ulid.ULID]bool{}}
	if len(s.Blocks) > 0 {
		if err := c.buildTraceIndex(ctx, id, s, &n); err != nil {
			return err
		}
	}
	if len(s.Blocks) == 0 || n.over {
		if err := traceindex.Delete(ctx, c.store, id); err != nil {
			return err
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.state(id).traceIndex = n
	return nil
}

func (r *round) updateDuplicates(ctx context.Context, s *manifest.State) error {
	key := duplicates.TableKey(r.tenant)
	if len(s.Blocks) == 0 {
		return r.c.store.Delete(ctx, key)
	}
	if _, err := r.c.store.Stat(ctx, key); errors.Is(err, backend.ErrNotFound) {
		return nil
	} else if err != nil {
		return err
	}
	return r.c.compare(ctx, r.tenant, s, compareTime)
}

// updateCorrections computes the edge deltas for a limited time. A complete run deletes the outdated ones. If
// no run can complete, all earlier deltas are deleted.
func (r *round) updateCorrections(ctx context.Context, s *manifest.State) (done bool, err error) {
	c, id, l := r.c, r.tenant, &r.leftovers
	if len(l.corrections) == 0 {
		return true, nil
	}
	if l.corrected == nil {
		stored, err := corrections.List(ctx, c.store, id)
		if err != nil {
			return false, err
		}
		l.corrected = &correctedBlocks{stored: stored, made: map[corrections.Name]int{}}
		c.corrected[id] = l.corrected
	}
	known, made := l.corrected, len(l.corrected.made)
	if c.opts.Correct != nil && known.done.IsZero() {
		if err := c.correct(ctx, id, s, known); err != nil {
			if err := r.giveUpCorrections(ctx, err); err != nil {
				return false, err
			}
		} else if known.done.IsZero() && len(known.made) > made {
			return false, nil
		}
	}
	if known.done.IsZero() {
		if known.stored, err = corrections.List(ctx, c.store, id); err == nil {
			err = c.keepCorrections(ctx, id, known, func(n corrections.Name) bool { return !l.corrections[n] })
		}
	}
	return err == nil, err
}

// giveUpCorrections returns the error of computing the edge deltas, until they have failed for correctPatience.
// Then it reports in the log and the receipts that the old ones go without a replacement.
func (r *round) giveUpCorrections(ctx context.Context, cause error) error {
	l := &r.leftovers
	if l.failingSince.IsZero() {
		l.failingSince = r.c.now()
	}
	if ctx.Err() != nil || r.c.now().Sub(l.failingSince) < correctPatience {
		return fmt.Errorf("compute the edge deltas again: %w", cause)
	}
	r.c.log.Warn("cannot compute the edge deltas after a deletion, so the old ones are deleted without a replacement", "tenant", r.tenant, "err", cause)
	return r.note(ctx, "The edge deltas could not be computed again, and were deleted. The service graph is slower until the compactor has new ones.")
}

// erase is the step Erasing. No place waits for another, so that one which is stuck delays only the receipt.
func (r *round) erase(ctx context.Context) (waitingFor []string) {
	c, records := r.c, r.records()
	waitingFor = c.opts.Purge.Ask(ctx, deletion.Erasing, r.tenant, records)
	failpoint.Reach("purge-processes")
	blocks, err := r.eraseBlocks(ctx)
	waitingFor = append(waitingFor, blocks...)
	failpoint.Reach("purge-blocks")
	// The ingesters come first, because they may add to the quarantine.
	for _, err := range []error{err, r.eraseIndexPages(ctx), r.eraseQuarantine(ctx)} {
		if err != nil {
			waitingFor = append(waitingFor, err.Error())
		}
	}
	return append(waitingFor, c.opts.Purge.Places.Purge(ctx, r.tenant, records)...)
}

func (r *round) eraseIndexPages(ctx context.Context) error {
	if l := &r.leftovers; len(l.indexPages) > 0 {
		if err := r.c.store.Delete(ctx, l.indexPages...); err != nil {
			return err
		}
		l.indexPages = nil
	}
	return nil
}

// eraseBlocks deletes the objects of the blocks that were not live when the rewriting ended.
func (r *round) eraseBlocks(ctx context.Context) (waitingFor []string, err error) {
	c, id, left := r.c, r.tenant, r.leftovers.blocks
	s, err := c.manifests.Read(ctx, id, 0)
	if err != nil {
		return nil, err
	}
	for b := range left {
		if !isListed(s, b) && !s.IsAborted(b) {
			// The lock keeps this from aborting the outputs of the compactor's own merge.
			err = c.working.try(ctx, func() error {
				_, err := c.sweepBlocks(ctx, id, func(f *folder) bool { return left[f.block] })
				return err
			})
			if err == nil {
				s, err = c.manifests.Read(ctx, id, 0)
			}
			if err != nil {
				return nil, err
			}
			break
		}
	}
	var removed []manifest.Removed
	var due []ulid.ULID
	pins := map[string]bool{}
	for i := range s.Removed {
		switch gone := &s.Removed[i]; {
		case !left[gone.ID]:
		case gone.Version > r.version: // it was added after the listing, so it can only hold late spans
			delete(left, gone.ID)
		case s.IsPinned(gone):
			for _, p := range s.Pins {
				pins[p.Name] = pins[p.Name] || p.Version < gone.Version
			}
		default:
			removed, due = append(removed, *gone), append(due, gone.ID)
		}
	}
	for _, p := range s.Pins {
		if pins[p.Name] {
			waitingFor = append(waitingFor, fmt.Sprintf("the pin %q keeps blocks with the data: release it", p.Name))
		}
	}
	for b := range left {
		switch {
		case s.Block(b) != nil:
			delete(left, b)
		case s.IsAborted(b):
			due = append(due, b)
		case !s.WasRemoved(b):
			keys, err := c.objectsOf(ctx, id, b)
			if err != nil {
				return waitingFor, err
			}
			if len(keys) == 0 {
				delete(left, b) // its writer has discarded it
			} else {
				waitingFor = append(waitingFor, fmt.Sprintf("block %s is in no manifest and may hold the data: add it with clew inspect manifest --rebuild, or delete its objects", b))
			}
		}
	}
	slices.Sort(waitingFor)
	// A second deletion by listing finds objects that the manifest does not name.
	if err = c.deleteRemoved(ctx, id, removed); err == nil {
		err = c.deleteObjects(ctx, id, due)
	}
	if err != nil {
		return waitingFor, err
	}
	for _, b := range due {
		delete(left, b)
	}
	if len(waitingFor) == 0 {
		oldest := slices.MinFunc(r.deletions, func(a, b *trackedDeletion) int { return a.record.Created.Compare(b.record.Created) })
		c.dropUploads(ctx, max(c.now().Sub(oldest.record.Created), time.Second))
		if r.any((*deletion.Record).DeletesTenant) {
			c.backUpTimes(ctx, id, s, nil) // only live blocks have objects now
		}
	}
	return waitingFor, nil
}

// eraseQuarantine deletes the quarantined portions that may hold the data. They cannot be decoded, so they
// can neither be matched against a query nor be rewritten.
func (r *round) eraseQuarantine(ctx context.Context) error {
	c, clean := r.c, r.leftovers.cleanQuarantine
	var keys, due []string
	err := c.store.List(ctx, string(r.tenant)+"/quarantine/", func(o backend.Object) error {
		if !clean[o.Key] {
			keys = append(keys, o.Key)
		}
		return nil
	})
	if err != nil || len(keys) == 0 {
		return err
	}
	s, err := c.manifests.Read(ctx, r.tenant, purgeInterval)
	if err != nil {
		return err
	}
	for _, key := range keys {
		found, err := r.mayHoldData(ctx, s, key)
		if err != nil {
			return fmt.Errorf("quarantine: %w", err)
		}
		if clean[key] = !found; found {
			due = append(due, key)
		}
	}
	if len(due) == 0 {
		return nil
	}
	if err := r.note(ctx, "Quarantined portions that may have held the data were deleted whole."); err != nil {
		return err
	}
	return c.store.Delete(ctx, due...)
}

// maxQuarantinedBytes limits the memory for searching a quarantined portion. A larger one is deleted unread.
const maxQuarantinedBytes = 64 << 20

// mayHoldData reports whether a quarantined portion may hold data of the round's deletions. Only a deletion
// by trace IDs can rule that out.
func (r *round) mayHoldData(ctx context.Context, s *manifest.State, key string) (bool, error) {
	if r.any(func(record *deletion.Record) bool { return record.Kind != deletion.ByIDs }) {
		return true, nil
	}
	record, _, err := r.c.store.Read(ctx, key, "")
	if errors.Is(err, backend.ErrNotFound) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	p, err := portion.Parse(record)
	if err != nil {
		return true, nil
	}
	if n, err := s2.DecodedLen(p.Payload); err != nil || n > maxQuarantinedBytes {
		return true, nil
	}
	otlp, err := s2.Decode(nil, p.Payload)
	if err != nil {
		return true, nil
	}
	ids := traceIDsIn(otlp)
	for _, d := range r.deletions {
		if t := s.Tombstone(d.record.ID); t != nil {
			if found, err := deletion.Of(r.c.store, r.c.tombstones, r.tenant, t).Has(ctx, ids); err != nil || found != nil {
				return true, err
			}
		}
	}
	return false, nil
}

// traceIDsIn returns everything in malformed OTLP that looks like the first field of a span, which is its
// trace ID, with 16 or 8 bytes.
func traceIDsIn(otlp []byte) (ids []trace.ID) {
	for _, size := range []int{16, 8} {
		field := []byte{1<<3 | 2, byte(size)}
		for rest := otlp; ; {
			var found bool
			if _, rest, found = bytes.Cut(rest, field); !found || len(rest) < size {
				break
			}
			var id trace.ID
			copy(id[len(id)-size:], rest)
			ids = append(ids, id)
		}
	}
	return ids
}
