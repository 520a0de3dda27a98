package manifest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/clewtrace/clew/internal/failpoint"
	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage/backend"
)

// change is a pending call of Commit.
type change struct {
	ops   []Op
	at    time.Time
	done  chan struct{} // closed once state and err are set
	state *State
	err   error
	// received is set if another process has forwarded the change to this one.
	received bool
}

func (c *change) onlyAdd() (add Add, ok bool) {
	if len(c.ops) == 1 {
		add, ok = c.ops[0].(Add)
	}
	return add, ok
}

func (c *change) apply(s *State) (*State, error) {
	for _, op := range c.ops {
		var err error
		if s, err = op.Apply(s); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// commit queues ops and waits until they are committed. It is a group commit: the caller that gets the
// write lock commits all queued changes in one swap.
func (l *tenantManifest) commit(ctx context.Context, ops []Op) (*State, error) {
	c := &change{ops: ops}
	l.enqueue(c)
	return l.await(ctx, c)
}

func (l *tenantManifest) enqueue(changes ...*change) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range changes {
		c.at, c.done = time.Now(), make(chan struct{})
	}
	l.waiting = append(l.waiting, changes...)
}

// await returns when a queued change is done. If ctx ends first, it takes the change out of the queue.
func (l *tenantManifest) await(ctx context.Context, c *change) (*State, error) {
	for ctx.Err() == nil && !wait.Closed(c.done) {
		select {
		case <-c.done:
		case l.writing <- struct{}{}:
			if !wait.Closed(c.done) {
				l.write(ctx)
			}
			<-l.writing
		case <-ctx.Done():
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if wait.Closed(c.done) {
		return c.state, c.err
	}
	l.waiting = slices.DeleteFunc(l.waiting, func(o *change) bool { return o == c })
	return nil, l.unknown(ctx.Err())
}

func (l *tenantManifest) unknown(err error) error {
	return fmt.Errorf("change manifest of tenant %s: outcome unknown: %w", l.id, err)
}

// attempts limits how often a swap may fail for a reason other than a conflict.
const attempts = 5

// write commits the queued changes. If ctx ends first, they stay queued for another caller.
func (l *tenantManifest) write(ctx context.Context) {
	l.pacing.wait(ctx)
	var batch []*change
	failed, lost := 0, 0
	forwarded := false // the batch was forwarded, and takes no more changes until it is known what became of it
	for round := 0; ctx.Err() == nil; round++ {
		if !forwarded {
			l.mu.Lock()
			batch = slices.Clone(l.waiting)
			l.mu.Unlock()
		}
		if len(batch) == 0 {
			return
		}
		base := l.cached()
		if !forwarded && l.forwardBatch(ctx, base.state, batch) {
			forwarded = true
			if _, err := l.read(ctx, time.Now()); err != nil && ctx.Err() == nil {
				l.finish(batch, nil, l.unknown(err))
				return
			}
			l.changed(l.id)
			continue
		}
		next, needs := apply(base.state, batch)
		if (base.at.IsZero() || l.ListMode()) && needs.IsZero() {
			needs = batch[0].at
		}
		if base.at.Before(needs) { // a no-op or refusal is only valid against the newest version
			if _, err := l.read(ctx, needs); err != nil && ctx.Err() == nil {
				l.finish(batch, nil, err)
				return
			}
			continue
		}
		if next == base.state && next.Version > 0 {
			if l.ListMode() {
				l.deleteReplaced(ctx, base)
			}
			l.finish(batch, next, nil)
			return
		}
		k := snapshot{at: time.Now()}
		var err error
		k.state, k.tag, err = l.save(ctx, next, base.tag)
		l.m.swap(err)
		l.changed(l.id)
		if err == nil {
			l.update(k)
			l.pacing.wrote(batch, k.at)
			l.finish(batch, k.state, nil)
			return
		}
		if errors.Is(err, ErrNewer) {
			l.finish(batch, nil, fmt.Errorf("change manifest of tenant %s: %w", l.id, err))
			return
		}
		// The swap may have succeeded. The next round finds out, and is safe because operations are
		// idempotent.
		if !errors.Is(err, backend.ErrConflict) && !errors.Is(err, errListMode) {
			failed++
		}
		_, again := l.read(ctx, time.Now())
		if lost++; lost >= busyFailures {
			l.setBusy()
		}
		forwarded = false
		if ctx.Err() == nil && (again != nil || failed == attempts) {
			l.finish(batch, nil, l.unknown(errors.Join(err, again)))
			return
		}
		if !errors.Is(err, errListMode) {
			pause(ctx, round)
		}
	}
}

// save writes next as a new version, replacing the root that has the tag old.
func (l *tenantManifest) save(ctx context.Context, next *State, old backend.Tag) (*State, backend.Tag, error) {
	s := *next
	s.Version, s.Cluster, s.forked = next.Version+1, l.cluster, false
	if s.format.minWriter > format {
		return nil, "", fmt.Errorf("%w: writing it takes format %d, and this version has %d", ErrNewer, s.format.minWriter, format)
	}
	s.format = written
	r := newRoot(&s)
	r.tenant = l.id
	if l.ListMode() {
		r.replaces = split(old)
	}
	b := r.encode()
	if len(b) > l.limits.rootBytes && r.rest.len() > 0 {
		if err := l.spill(ctx, r); err != nil {
			return nil, "", err
		}
		b = r.encode()
	}
	s.chunks, s.rest, s.storedBlocks, s.storedRemoved, s.rootBytes = r.state.chunks, r.rest, s.Blocks, s.Removed, len(b)
	failpoint.Reach("swap")
	if l.ListMode() {
		name := newRootName(s.Version)
		if err := l.store.Put(ctx, l.key(name), b); err != nil {
			return nil, "", err
		}
		return &s, backend.Tag(name), errListMode
	}
	l.decoded.put(l.id, b, &s)
	tag, err := l.store.Swap(ctx, l.key(rootName), b, old)
	failpoint.Reach("swapped")
	return &s, tag, err
}

// apply applies every change that is not refused. The result is valid only if s was the newest version at
// the time needs or later.
func apply(s *State, batch []*change) (next *State, needs time.Time) {
	// An Add has copied s.Blocks, and nothing else has seen the copy. Further ones need not copy it again, which
	// would take 8 MB each for a million blocks.
	private := false
	for _, c := range batch {
		var after *State
		var err error
		if add, ok := c.onlyAdd(); ok {
			after, err = add.apply(s, private)
			private = private || err == nil && after != s
		} else {
			after, err = c.apply(s)
			private = false
		}
		if (err != nil || after == s) && c.at.After(needs) {
			needs = c.at
		}
		if c.err = err; err == nil {
			s = after
		}
	}
	return s, needs
}

// finish completes the changes of a batch. Each gets err if that is not nil, and otherwise its result from
// apply.
func (l *tenantManifest) finish(batch []*change, s *State, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.waiting = slices.DeleteFunc(l.waiting, func(c *change) bool { return slices.Contains(batch, c) })
	for _, c := range batch {
		l.m.refused(c.err)
		if err != nil {
			c.err = err
		}
		c.state = s
		close(c.done)
	}
}

// pause waits a random time that grows with each round.
func pause(ctx context.Context, round int) {
	wait.Sleep(ctx, rand.N(10*time.Millisecond<<min(round, 7)))
}
