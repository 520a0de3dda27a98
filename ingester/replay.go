package ingester

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/clewtrace/clew/ingester/live"
	"github.com/clewtrace/clew/ingester/portionlog"
	"github.com/clewtrace/clew/ingester/wal"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/storage/block"
)

// replay loads the WAL into memory. When it has finished, query results no longer report that the WAL is
// being replayed.
func (i *Ingester) replay(ctx context.Context) error {
	start := time.Now()
	i.spans.NameQuarantined(ctx)
	rep, err := i.readLog(ctx)
	if err != nil {
		return err
	}
	i.report = rep
	if i.damage, err = i.classifyDamage(rep.Damaged); err != nil {
		return err
	}
	roles := i.log.ReplayedRoles()
	i.ledger.TakeOverAll(func(pos wal.Position) bool { return roles[pos] })
	i.follower.ReadTaken(ctx)
	i.follower.SetReplayed(i.isRecovering)
	_ = i.flushed.Sync(ctx) // Journal.Run reports a failure, and tries again
	i.eraseMissedDeletions(ctx)
	i.spans.EndReplay()
	if rep.Records > 0 || len(rep.Damaged) > 0 {
		i.logger.Info("WAL replayed", "records", rep.Records, "bytes", rep.Bytes, "damaged", len(rep.Damaged), "torn", len(rep.Torn), "took", time.Since(start).Round(time.Millisecond))
	}
	return nil
}

// decodeQueueSize is how many decompressed portions may wait to be decoded.
const decodeQueueSize = 8

// readLog reads the WAL. One goroutine reads and decompresses records, and another decodes them. Both wait
// for memory, and pushes have priority.
func (i *Ingester) readLog(ctx context.Context) (rep wal.Report, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	decodeQueue := make(chan live.LoggedPortion, decodeQueueSize)
	var wg sync.WaitGroup
	wg.Go(func() {
		for l := range decodeQueue {
			if err := i.spans.Replay(ctx, &l); err != nil {
				cancel(err)
				return
			}
		}
	})
	rep, err = i.log.WAL.Replay(ctx, func(r wal.Record) error { return i.readRecord(ctx, r, decodeQueue) })
	close(decodeQueue)
	wg.Wait()
	if cause := context.Cause(ctx); cause != nil {
		return rep, cause
	}
	return rep, err
}

// readRecord handles one WAL record. A portion that a block covers is dropped without being decoded. A
// portion that another ingester builds is only recorded in the ledger.
func (i *Ingester) readRecord(ctx context.Context, r wal.Record, decodeQueue chan<- live.LoggedPortion) error {
	switch r.Kind {
	case portionlog.KindPortion:
	case portionlog.KindRole:
		return i.log.ReplayRole(r)
	default:
		return fmt.Errorf("WAL entry at %d has kind %d, which this version does not know: run the version that wrote it, or a later one", r.Position, r.Kind)
	}
	p, err := portion.Parse(r.Data)
	if err != nil {
		return fmt.Errorf("WAL entry at %d: %w", r.Position, err)
	}
	id, size := p.Stream.Tenant, wal.RecordSize(len(r.Data))
	i.log.AddBytes(id, size)
	if i.spans.IsInBlock(ctx, p, r.Position) {
		i.purges.noteFlushed(id, p.ReceivedUnixNano)
		return nil
	}
	// Compare only the name, because an ingester may have a new incarnation after WAL damage.
	if p.Stream.Builder.Name != i.self.Name {
		if !i.ledger.AddKept(p.ID(), p.Owners, r.Position, size) {
			i.log.Drop(id, r.Position) // it was pushed again since the start
		}
		return nil
	}
	if building, _ := i.ledger.Has(p.Stream, block.Intervals{{From: p.Seq, To: p.Seq}}); len(building) > 0 {
		i.log.Drop(id, r.Position)
		return nil
	}
	select {
	case decodeQueue <- i.spans.Decompress(p, r.Position):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Replayed returns a channel that is closed when the WAL replay has finished.
func (i *Ingester) Replayed() <-chan struct{} { return i.spans.Replayed() }

// Replaying reports whether the WAL is still being replayed.
func (i *Ingester) Replaying() bool { return i.spans.Replaying() }

// Damage lists the unreadable ranges of the WAL. The list is complete once Replaying returns false.
func (i *Ingester) Damage() []wal.Damage {
	if i.Replaying() {
		return nil
	}
	return i.report.Damaged
}
