package standby

import (
	"context"
	"errors"
	"time"

	"github.com/clewtrace/clew/ingester/ledger"
	"github.com/clewtrace/clew/ingester/wal"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	// deadAfter is how long an owner must be silent before its replicas no longer count.
	deadAfter = 5 * time.Second
	// rankDelay is the head start that each owner gives to the owner ranked before it, so that they do not
	// all start building at once.
	rankDelay = 10 * time.Second
)

// mayBuild returns the portions that this ingester may build (R10). Every other owner must have said that
// it does not build them, or have been silent for long enough. The wait is skipped if a disk is lost or
// too few replicas are known.
func (q *question) mayBuild(after time.Duration) block.Intervals {
	may := q.unclaimed.Intersect(q.Settled)
	if q.diskLost {
		after = 0
	}
	after += time.Duration(max(q.Rank-1, 0)) * rankDelay
	for _, silent := range q.silent {
		switch {
		case silent < min(after, deadAfter):
			return nil
		case silent < after:
			may = may.Without(q.replicas[len(q.replicas)-1])
		}
	}
	return may
}

// takeOver makes this ingester the builder of portions that no other owner builds. since is when the
// polling round started.
func (f *Follower) takeOver(ctx context.Context, questions []*question, since time.Time) {
	took, failed := map[portion.Identity]uint64{}, map[portion.Identity]error{}
	for _, q := range questions {
		may := q.mayBuild(f.opts.BuildAfter)
		if len(may) == 0 || ctx.Err() != nil {
			continue
		}
		n, err := f.takeRole(ctx, &q.Group, may, since)
		took[q.Stream.Builder] += n
		if err != nil {
			failed[q.Stream.Builder] = err
		}
	}
	for id, n := range took {
		if n > 0 {
			f.m.takenOver.Add(float64(n))
			f.logger.Info("took over portions from another ingester", "builder", id, "portions", n)
			f.wakeReader()
		}
	}
	for id, err := range failed {
		if ctx.Err() == nil {
			f.logger.Warn("cannot take over portions from another ingester yet", "builder", id, "err", err)
		}
	}
}

// takeRole makes this ingester the builder of some portions, and returns their number. It first reads the
// newest manifest, because other ingesters may already have built them (R10, R18).
func (f *Follower) takeRole(ctx context.Context, g *ledger.Group, seqs block.Intervals, since time.Time) (uint64, error) {
	list, err := f.opts.Blocks.Since(ctx, g.Stream.Tenant, since)
	if err != nil {
		return 0, err
	}
	f.spans.DropListed(g.Stream.Tenant, list)
	f.spans.DropFlushed(portion.Set{Stream: g.Stream, Seqs: seqs})
	kept := f.ledger.Undecoded(g.Stream, seqs)
	var commits []*wal.Commit
	for _, k := range kept {
		c, appending := f.log.AppendRole(k.At)
		if err = appending; err != nil {
			break
		}
		commits = append(commits, c)
	}
	var own block.Intervals
	for n, c := range commits {
		if waiting := c.Wait(ctx); waiting != nil {
			err = waiting
		} else {
			own.Add(kept[n].Seq, kept[n].Seq)
		}
	}
	f.ledger.TakeOver(g.Stream, own) // only now does the role survive a crash (R5)
	return own.Count(), err
}

// ReadTaken decodes the portions that this ingester has taken over, except those that are already in
// standby columns. The Ingester calls it once after replay. After that, only the readKept goroutine calls
// it.
func (f *Follower) ReadTaken(ctx context.Context) {
	built := map[tenant.ID]bool{}
	for _, t := range f.ledger.TakenOver() {
		if !built[t.Tenant] {
			built[t.Tenant] = true
			f.buildStandby(t.Tenant)
		}
		seqs := block.Intervals{{From: t.Seq, To: t.Seq}}
		if len(f.ledger.Undecoded(t.Stream, seqs)) == 0 {
			continue // it was in standby columns, or is in a block by now
		}
		p, err := f.log.Read(t.At)
		if errors.Is(err, wal.ErrMissing) {
			continue // it has just been dropped because a block covers it
		}
		if err != nil {
			// The other owners also have the portion, and will learn that this ingester does not.
			f.logger.Error("portion cannot be read from the WAL; another owner has to build it", "tenant", t.Tenant, "seq", t.Seq, "err", err)
			f.ledger.Drop(t.Stream, seqs)
			continue
		}
		one := f.spans.Decompress(p, t.At)
		if err := f.spans.Replay(ctx, &one); err != nil {
			return
		}
	}
}
