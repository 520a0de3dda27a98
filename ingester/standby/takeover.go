package standby

import (
	"context"
	"errors"
	"time"

	"github.com/clewtrace/clew/cluster/portion"
	"github.com/clewtrace/clew/ingester/ledger"
	"github.com/clewtrace/clew/ingester/wal"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	// deadAfter is how long an owner does not answer before its copies do not count.
	deadAfter = 5 * time.Second
	// rankDelay is what each owner leaves to those before it, so that not all of them
	// begin to build at the same moment.
	rankDelay = 10 * time.Second
)

// mayBuild returns the portions that this ingester may build (R10): each other owner has
// said that it does not, or has been silent for long. Where a disk is lost, or too few
// copies are known, nobody is waited for.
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
			may = may.Without(q.copies[len(q.copies)-1])
		}
	}
	return may
}

// takeOver makes this ingester the builder of what nobody else builds. since is when the
// owners began to be asked.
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
			f.logger.Info("portions of another ingester are built here", "builder", id, "portions", n)
			f.wakeReader()
		}
	}
	for id, err := range failed {
		if ctx.Err() == nil {
			f.logger.Warn("portions of another ingester should be built here, and cannot yet", "builder", id, "err", err)
		}
	}
}

// takeRole makes this ingester the builder of portions, and returns of how many. The
// newest list of blocks is read before: others may have built them (R10, R18).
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
	f.ledger.TakeOver(g.Stream, own) // only now: it holds after a crash (R5)
	return own.Count(), err
}

// ReadTaken decodes what this ingester has taken over, but for what is in standby columns.
// Ingester calls it when the log has been read, and after that the goroutine that reads.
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
			continue // it has just come into a block
		}
		if err != nil {
			// The others have it too, and find that it is not here.
			f.logger.Error("portion cannot be read from the log; another owner has to build it", "tenant", t.Tenant, "seq", t.Seq, "err", err)
			f.ledger.Drop(t.Stream, seqs)
			continue
		}
		one := f.spans.Decompress(p, t.At)
		if err := f.spans.Replay(ctx, &one); err != nil {
			return
		}
	}
}
