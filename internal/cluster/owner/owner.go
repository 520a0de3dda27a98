// Package owner keeps a process without a ring alone on its bucket. Two such processes, or one and a cluster,
// would not see each other's live spans, so answers and deletions would miss them.
//
// One object names the owner, which reads it regularly and writes only if it must:
//
//	newcomer: marks the object as asked ─► the owner answers ─► the newcomer is refused
//	                                    └► no answer in time ─► the newcomer replaces the owner
//
// Time only decides when an owner counts as dead. An owner that was replaced by mistake commits nothing more,
// because it reads the object before each commit.
package owner

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	"github.com/clewtrace/clew/internal/cluster/roster"
	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage/backend"
)

const (
	// pollInterval is how often the owner reads the object.
	pollInterval = 10 * time.Second
	// Patience is how long a newcomer waits for the owner's answer.
	Patience = 25 * time.Second
	// retryInterval is the pause between a newcomer's reads, and after a failed request.
	retryInterval = time.Second
	// rosterInterval is how often the owner looks for a cluster that did not ask.
	rosterInterval = 2 * time.Minute
	// stepTimeout is how long a start waits for the store at a time. Later requests have only the limits of the
	// store's client, because a slow store must not stop commits.
	stepTimeout    = 5 * time.Second
	releaseTimeout = 2 * time.Second
)

// ErrInUse reports that this process must not use the bucket.
var ErrInUse = errors.New("the bucket is in use")

// Options describe a process.
type Options struct {
	// Directory is the same for all starts on one data directory, and differs for a copy as far as that can be
	// told. It is empty if the process has none.
	Directory string
	// Process names the process for people.
	Process string
	// InRing says that the process shares the bucket with a cluster. It only makes sure that nobody owns it.
	InRing bool
	Logger *slog.Logger
}

// Claim is the claim of one process to a bucket. It is safe for concurrent use.
type Claim struct {
	store backend.Store
	o     Options
	run   string

	acquired *backend.Gate
	taken    atomic.Pointer[record] // as this process wrote it
	// startTimeout is set during Start, and is put off as long as the store answers.
	startTimeout atomic.Pointer[time.Timer]
	// refused ends, with the reason as its cause, when the process is refused or replaced.
	refused context.Context
	refuse  context.CancelCauseFunc
}

// New returns a claim. It sends no request.
func New(store backend.Store, o Options) *Claim {
	c := &Claim{store: store, o: o, run: rand.Text()}
	c.refused, c.refuse = context.WithCancelCause(context.Background())
	c.acquired = backend.NewGate(func(ctx context.Context) error { return c.remember(c.acquire(ctx)) })
	return c
}

// remember makes a refusal final.
func (c *Claim) remember(err error) error {
	if errors.Is(err, ErrInUse) {
		c.refuse(err)
	}
	return err
}

// Start is like Acquire, but gives up if the store is slow, so that the process can accept spans meanwhile.
func (c *Claim) Start(ctx context.Context) error {
	limited, cancel := context.WithCancel(ctx)
	defer cancel()
	timeout := time.AfterFunc(stepTimeout, cancel)
	defer timeout.Stop()
	c.startTimeout.Store(timeout)
	defer c.startTimeout.Store(nil)
	return c.Acquire(limited)
}

// Acquire takes the bucket, unless it has done so before. If another directory has it, that takes up to
// Patience. Any error other than ErrInUse comes from the store, and the call may be repeated.
func (c *Claim) Acquire(ctx context.Context) error {
	if err := context.Cause(c.refused); err != nil {
		return err
	}
	return c.acquired.Pass(ctx)
}

func (c *Claim) acquire(ctx context.Context) error {
	if !c.o.InRing {
		if err := RefuseCluster(ctx, c.store, c.o.Logger); err != nil {
			return err
		}
	}
	var first *record // the owner that this process waits for
	for waited := time.Duration(0); ; waited += retryInterval {
		r, err := read(ctx, c.store)
		switch {
		case err != nil:
		case r.Run == c.run: // the response to the write was lost, or a race was won
			c.taken.Store(&r)
			return nil
		case r.vacant() && c.o.InRing:
			return nil
		case r.vacant(), c.isOwnDirectory(&r):
			err = c.take(ctx, r)
		case first != nil && (r.Run != first.Run || r.Answers != first.Answers):
			return c.inUse(&r)
		case waited >= Patience:
			c.o.Logger.Warn("replacing the process that had the bucket, because it does not answer: spans that it never flushed stay in its data directory", "process", r.Process)
			err = c.take(ctx, r)
		default:
			if first == nil {
				first, waited = &r, 0
				c.o.Logger.Info("another process has the bucket, and did not stop cleanly or is still running: waiting for its answer", "process", r.Process, "at_most", Patience)
			}
			err = c.ask(ctx, r)
		}
		if c.taken.Load() != nil {
			return nil
		}
		if err != nil && !errors.Is(err, backend.ErrConflict) {
			return err
		}
		if timeout := c.startTimeout.Load(); timeout != nil {
			timeout.Reset(retryInterval + stepTimeout)
		}
		if !wait.Sleep(ctx, retryInterval) {
			return ctx.Err()
		}
	}
}

func (c *Claim) isOwnDirectory(r *record) bool {
	return c.o.Directory != "" && r.Directory == c.o.Directory && !r.Cloned
}

func (c *Claim) ask(ctx context.Context, r record) error {
	if r.Asked || r.Run == "" {
		return nil
	}
	r.Asked = true
	_, err := write(ctx, c.store, r)
	return err
}

// take replaces old with a record of this process. If that may have raced with another newcomer, the next
// read decides.
func (c *Claim) take(ctx context.Context, old record) error {
	r := record{Run: c.run, Directory: c.o.Directory, Process: c.o.Process, Released: c.o.InRing, Replaced: old.Replaced, tag: old.tag}
	if old.Directory != c.o.Directory && old.Process != "" {
		r.Replaced = old.Process
	}
	r.Silent = old.silentAfter(c.o.Directory)
	if c.isOwnDirectory(&old) && !old.Released {
		r.Restarts = old.Run
	}
	raced, err := write(ctx, c.store, r)
	if err == nil && (!raced || c.o.InRing || old.Directory == c.o.Directory) {
		c.taken.Store(&r)
	}
	return err
}

func (c *Claim) inUse(r *record) error {
	remedy := "Stop that process, or give this one another storage.prefix, where it starts without the stored data. To run several processes on one bucket, set ring.enabled and ring.join in all of them"
	if c.o.InRing {
		remedy = "It has no ring: stop it and restart it as a member, or give the cluster another storage.prefix, where it starts without the stored data"
	}
	return fmt.Errorf("%w: another Clew process is running on %s (%s), and neither could query or delete the other's live spans. %s", ErrInUse, c.store, r.Process, remedy)
}

// Verify returns an error unless the process may commit to the bucket now.
func (c *Claim) Verify(ctx context.Context) error {
	if err := c.Acquire(ctx); err != nil || c.o.InRing {
		return err
	}
	_, err := c.confirm(ctx)
	return err
}

// confirm returns the record, which names this process.
func (c *Claim) confirm(ctx context.Context) (record, error) {
	for {
		r, err := read(ctx, c.store)
		if err != nil || r.Run == c.run {
			return r, err
		}
		// This process is alive and has locked its directory, so one that claims to be its restart runs on a clone.
		cloned := r.Restarts == c.run
		if r.Run != "" && !cloned {
			return r, c.remember(fmt.Errorf("%w: another Clew process has taken over %s (%s), so this one stops. Spans that it has not flushed stay in its data directory: to keep them, start it again while the other process is stopped",
				ErrInUse, c.store, r.Process))
		}
		if cloned {
			c.o.Logger.Warn("another process was started on a clone of this data directory: making it stop", "process", r.Process)
		}
		own := *c.taken.Load()
		own.tag, own.Restarts, own.Cloned = r.tag, "", cloned
		if _, err := write(ctx, c.store, own); err != nil && !errors.Is(err, backend.ErrConflict) {
			return r, err
		}
	}
}

// Run acquires the bucket, calls owned, and answers newcomers until ctx ends. It returns ErrInUse as soon as
// the process is refused or replaced.
func (c *Claim) Run(ctx context.Context, owned func()) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(c.refused, cancel)()
	for c.Acquire(ctx) != nil {
		if !wait.Sleep(ctx, retryInterval) {
			return context.Cause(c.refused)
		}
	}
	owned()
	if c.o.InRing {
		return nil
	}
	began, rosterRead := time.Now(), time.Now()
	for pause := pollInterval; wait.Sleep(ctx, pause); {
		err := c.answer(ctx, time.Since(began) >= Patience)
		if err == nil && time.Since(rosterRead) >= rosterInterval {
			err, rosterRead = c.remember(RefuseCluster(ctx, c.store, c.o.Logger)), time.Now()
		}
		if pause = pollInterval; err != nil { // the store logs its outages
			pause = retryInterval
		}
	}
	return context.Cause(c.refused)
}

// answer tells a newcomer that this process is alive. Once it is settled, it also takes away its
// predecessor's right to return: that one has been paused for too long.
func (c *Claim) answer(ctx context.Context, settled bool) error {
	r, err := c.confirm(ctx)
	if err != nil || !r.Asked && (r.Restarts == "" || !settled) {
		return err
	}
	r.Asked, r.Answers = false, r.Answers+1
	if settled {
		r.Restarts = ""
	}
	_, err = write(ctx, c.store, r)
	return err
}

// Release lets the next process take the bucket without waiting. Call it after the last commit.
func (c *Claim) Release() {
	if c.o.InRing || c.taken.Load() == nil || c.refused.Err() != nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), releaseTimeout)
	defer cancel()
	err := c.release(ctx)
	for errors.Is(err, backend.ErrConflict) { // a newcomer has asked meanwhile
		err = c.release(ctx)
	}
	if err != nil {
		c.o.Logger.Info("cannot release the bucket: a process with another data directory will wait before it starts", "wait", Patience, "err", err)
	}
}

func (c *Claim) release(ctx context.Context) error {
	r, err := read(ctx, c.store)
	if err != nil || r.Run != c.run {
		return err
	}
	r.Released = true
	_, err = write(ctx, c.store, r)
	return err
}

// RefuseCluster returns ErrInUse if ingesters of a cluster may hold spans of the bucket.
func RefuseCluster(ctx context.Context, store backend.Store, log *slog.Logger) error {
	list, err := roster.New(store, log).Read(ctx, 0)
	if err != nil {
		return err
	}
	var there []string
	for _, e := range list.Entries {
		if e.State != roster.Lost {
			there = append(there, e.Name)
		}
	}
	if len(there) == 0 {
		return nil
	}
	return fmt.Errorf("ring.enabled: %w: the bucket belongs to a cluster with the ingesters %s, but this process has no ring, so neither could query the other's live spans. Set ring.enabled=true and ring.join, or another storage.prefix, where it starts without the stored data. If that cluster no longer exists, delete %s from the bucket",
		ErrInUse, strings.Join(there, ", "), roster.Key)
}
