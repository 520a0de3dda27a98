package ingester

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/clewtrace/clew/ingester/wal"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/failpoint"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

// A deletion never edits the WAL. The ingester flushes the tenant's portions into blocks, from which the
// compactor removes the deleted data, and then erases the WAL records that it has dropped.

// forgetPurgeAfter is how long the progress of a request is kept after its last call.
const forgetPurgeAfter = time.Hour

// purges holds the progress of FlushTenant and EraseTenant. It is only in memory: after a restart, a request
// starts again and covers everything that was replayed.
type purges struct {
	mu       sync.Mutex // guards requests, and is not held during I/O
	requests map[purgeKey]purge
	// oldestFlushed has, by tenant, when the oldest portion was received that replay has found in a block. Only
	// replay uses it.
	oldestFlushed map[tenant.ID]uint64
}

func (p *purges) noteFlushed(id tenant.ID, received uint64) {
	if p.oldestFlushed == nil {
		p.oldestFlushed = map[tenant.ID]uint64{}
	}
	if oldest, ok := p.oldestFlushed[id]; !ok || received < oldest {
		p.oldestFlushed[id] = received
	}
}

// maxEraseWait limits how long eraseDropped waits. The WAL's cleaner then goes on alone.
const maxEraseWait = 30 * time.Second

// eraseMissedDeletions erases the records that replay has dropped, if a deletion is newer than one of them. The
// ingester may have been down and forgotten, and then no compactor asks it. The cleaner alone would keep those
// records for as long as their segments have others that are needed.
func (i *Ingester) eraseMissedDeletions(ctx context.Context) {
	missed := false
	for id, oldest := range i.purges.oldestFlushed {
		s, err := i.spans.List(ctx, id, time.Now().Add(-time.Hour)) // replay has read it
		if err != nil {
			break // the store is down, and each further tenant would wait for it
		}
		missed = missed || slices.ContainsFunc(s.Tombstones, func(t manifest.Tombstone) bool { return t.ID.Time() >= oldest/1e6 })
	}
	if i.purges.oldestFlushed = nil; !missed {
		return
	}
	if err := i.eraseDropped(ctx); err != nil {
		i.logger.Warn("the WAL may still hold spans that were deleted while this ingester was down", "err", err)
	}
}

// eraseDropped removes from the disk all records that the WAL has dropped so far.
func (i *Ingester) eraseDropped(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, maxEraseWait)
	defer cancel()
	for below := i.log.WAL.Next(); ; time.Sleep(20 * time.Millisecond) {
		err := i.log.WAL.Erase(below)
		if !errors.Is(err, wal.ErrErasing) || ctx.Err() != nil {
			return err
		}
	}
}

type purgeKey struct {
	tenant  tenant.ID
	request string
	erase   bool
}

type purge struct {
	called   time.Time
	portions []portion.Set // those that the ingester had at first, and still has
	flushed  time.Time     // when they were all dropped
	below    wal.Position  // where the WAL ended at that time; 0 until then
}

func (p *purges) load(k purgeKey) (purge, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.DeleteFunc(p.requests, func(_ purgeKey, r purge) bool { return time.Since(r.called) > forgetPurgeAfter })
	r, ok := p.requests[k]
	return r, ok
}

func (p *purges) store(k purgeKey, r purge) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.requests == nil {
		p.requests = map[purgeKey]purge{}
	}
	r.called = time.Now()
	p.requests[k] = r
}

// FlushTenant moves the spans of a tenant that the ingester holds into blocks of the manifest. It does not
// wait for that: call it with the same request name until waitingFor is empty. Spans that arrive after the
// first call are not waited for.
func (i *Ingester) FlushTenant(ctx context.Context, id tenant.ID, request string) (waitingFor string) {
	_, waitingFor = i.flushTenant(ctx, purgeKey{tenant: id, request: request})
	return waitingFor
}

// EraseTenant is FlushTenant, and also removes every byte of those spans, and of all earlier spans of the
// tenant, from the WAL and the stage directory.
func (i *Ingester) EraseTenant(ctx context.Context, id tenant.ID, request string) (waitingFor string, err error) {
	r, waitingFor := i.flushTenant(ctx, purgeKey{tenant: id, request: request, erase: true})
	if waitingFor != "" {
		return waitingFor, nil
	}
	failpoint.Reach("purge-wal")
	if err := i.log.WAL.Erase(r.below); errors.Is(err, wal.ErrErasing) {
		return err.Error(), nil
	} else if err != nil {
		return "", err
	}
	if done, err := i.spans.PurgeLocalCopies(id, r.flushed); !done {
		return "queries still read the local copy of a block", err
	}
	return "", nil
}

func (i *Ingester) flushTenant(ctx context.Context, k purgeKey) (r purge, waitingFor string) {
	if i.Replaying() {
		return r, "the WAL is still being replayed"
	}
	r, ok := i.purges.load(k)
	if !ok {
		r = purge{portions: i.ledger.All(k.tenant)}
	}
	var left []portion.Set
	for _, s := range r.portions {
		building, kept := i.ledger.Has(s.Stream, s.Seqs)
		if s.Seqs = building.Union(kept); len(s.Seqs) > 0 {
			i.spans.Cut(s, "deletion")
			left = append(left, s)
		}
	}
	// Cleaning may have moved the records, so their end is known only now that they are dropped.
	if r.portions = left; r.below == 0 && len(left) == 0 && !i.spans.Quarantining(k.tenant) {
		r.flushed, r.below = time.Now(), i.log.WAL.Next()
	}
	i.purges.store(k, r)
	if r.below == 0 {
		i.follower.AskToCut(ctx, left)
		return r, "spans in the WAL are not in blocks yet"
	}
	return r, ""
}
