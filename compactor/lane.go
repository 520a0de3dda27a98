package compactor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/internal/loglimit"
	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage/backend"
)

const (
	// visitsAtOnce limits the visits that a lane has under way. Most of them only wait for their turn.
	visitsAtOnce = 16
	// After failuresBeforeProbe failures in a row, a lane checks whether the store is available at all.
	failuresBeforeProbe = 3
	// probeKey names no object, and probeTimeout is how long the store may take to say so.
	probeKey, probeTimeout = "compactor-probe", 10 * time.Second
)

// A duty is work that is repeated in passes over the tenants.
type duty struct {
	name  string               // for the log
	eager bool                 // the first pass begins at once
	every func() time.Duration // the time from the start of a pass to the next
	// retry is the pause of a tenant after a failure. If it is 0, the tenant waits for the next pass that includes it.
	retry time.Duration
	// together is how many steps may run at once.
	together int

	// tenants returns those of a pass. It may return some with an error.
	tenants func(context.Context) ([]*tenantJobs, error)
	// step does one piece of a tenant's work. If more is true, the tenant gets another step after the others.
	step func(context.Context, *tenantJobs) (more bool, err error)
	// after runs like a step when a pass has ended, or when the next one begins. It may be nil.
	after func(context.Context) error
}

// A lane runs one duty. It visits the tenants round-robin, and keeps them apart: a visit reads the manifest before it
// waits for its turn, so a manifest that is unreadable delays only its tenant, and so does a failed step. A request
// that hangs within a step holds the turn until the store gives it up.
//
// Only the goroutine of run changes a lane.
type lane struct {
	duty
	env   *job.Env
	turn  job.Lock // held during a step
	woken chan struct{}
	ended chan visit
	log   loglimit.Streak

	// In the queue and the maps, a nil tenant stands for duty.after.
	queue       []*tenantJobs
	busy        map[*tenantJobs]bool      // queued or being visited
	failed      map[*tenantJobs]time.Time // when to retry those whose last visit has failed
	running     int
	failures    int  // in a row
	inPass      bool // duty.after is still to run
	cannotBegin bool // duty.tenants has failed in the last pass
}

// visit is the outcome of a step.
type visit struct {
	tenant *tenantJobs
	more   bool
	err    error
}

func newLane(env *job.Env, d duty) *lane {
	return &lane{
		duty: d, env: env, turn: make(job.Lock, max(d.together, 1)), woken: make(chan struct{}, 1), ended: make(chan visit, visitsAtOnce),
		log:  loglimit.Streak{Log: env.Logger.With("store", env.Store), Level: slog.LevelError, Failed: d.name + " failed; retrying", Recovered: d.name + " recovered"},
		busy: map[*tenantJobs]bool{}, failed: map[*tenantJobs]time.Time{},
	}
}

// wake begins the next pass now. Any goroutine may call it.
func (l *lane) wake() { wait.Wake(l.woken) }

// run works until ctx is done, and returns when all visits have ended.
func (l *lane) run(ctx context.Context) {
	// A timer with a channel would do, but on a virtual clock it can crash the race detector (go.dev/issue/78156).
	pass := time.AfterFunc(l.every(), l.wake)
	defer pass.Stop()
	if l.eager {
		l.wake()
	}
	var retries <-chan time.Time
	for ctx.Err() == nil {
		if retries == nil && l.retry > 0 && len(l.failed) > 0 {
			retries = time.After(l.retry)
		}
		select {
		case <-ctx.Done():
		case <-l.woken:
			pause := l.every()
			err := l.begin(ctx)
			l.cannotBegin = err != nil
			if err != nil {
				l.report(ctx, err)
				pause = min(pause, cmp.Or(l.retry, pause))
			}
			pass.Reset(pause)
		case <-retries:
			retries = nil
			l.enqueue(slices.Collect(maps.Keys(l.failed))...)
		case v := <-l.ended:
			l.report(ctx, l.end(ctx, v))
		}
		l.start(ctx)
	}
	for ; l.running > 0; l.running-- {
		<-l.ended
	}
}

// report logs each distinct error once, and the recovery when no tenant fails any more.
func (l *lane) report(ctx context.Context, err error) {
	if ctx.Err() == nil && (err != nil || len(l.failed) == 0 && !l.cannotBegin) {
		l.log.Note(err)
	}
}

// begin begins a pass. It skips the tenants that an earlier pass is still visiting.
func (l *lane) begin(ctx context.Context) error {
	l.endPass()
	tenants, err := l.tenants(ctx)
	rand.Shuffle(len(tenants), func(i, j int) { tenants[i], tenants[j] = tenants[j], tenants[i] })
	l.enqueue(tenants...)
	l.inPass = true
	return err
}

func (l *lane) endPass() {
	if l.inPass && l.after != nil {
		l.enqueue(nil)
	}
	l.inPass = false
}

func (l *lane) enqueue(tenants ...*tenantJobs) {
	now := l.env.Now()
	for _, t := range tenants {
		if !l.busy[t] && (l.retry == 0 || !now.Before(l.failed[t])) {
			l.busy[t] = true
			l.queue = append(l.queue, t)
		}
	}
}

// start starts as many of the queued visits as may be under way.
func (l *lane) start(ctx context.Context) {
	if len(l.busy) == 0 {
		l.busy, l.queue = map[*tenantJobs]bool{}, nil // a map keeps its size, and the first pass has had all tenants
		l.endPass()
	}
	for ; len(l.queue) > 0 && l.running < visitsAtOnce && ctx.Err() == nil; l.running++ {
		t := l.queue[0]
		l.queue = l.queue[1:]
		go func() {
			more, err := l.visit(ctx, t)
			l.ended <- visit{t, more, err}
		}()
	}
}

func (l *lane) visit(ctx context.Context, t *tenantJobs) (more bool, err error) {
	if t == nil {
		return false, l.turn.Do(ctx, func() error { return l.after(ctx) })
	}
	if _, err := t.Manifest(ctx); err != nil {
		return false, err // it names the tenant
	}
	err = l.turn.Do(ctx, func() (err error) {
		more, err = l.step(ctx, t)
		return err
	})
	if err != nil {
		return false, fmt.Errorf("tenant %s: %w", t.ID, err)
	}
	return more, nil
}

// end records the outcome of a visit, and returns its error. If the store is unavailable, it gives up the queued
// visits, so that an outage costs a few requests and not some for each tenant.
func (l *lane) end(ctx context.Context, v visit) error {
	l.running--
	delete(l.busy, v.tenant)
	if v.err == nil {
		l.failures = 0
		delete(l.failed, v.tenant)
		if v.more {
			l.enqueue(v.tenant)
		}
		return nil
	}
	retryAt := l.env.Now().Add(l.retry)
	l.failed[v.tenant] = retryAt
	l.failures++
	if l.failures%failuresBeforeProbe == 0 && len(l.queue) > 0 && !l.storeAnswers(ctx) {
		for _, t := range l.queue {
			delete(l.busy, t)
			l.failed[t] = retryAt
		}
		l.queue = nil
	}
	return v.err
}

func (l *lane) storeAnswers(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	_, err := l.env.Store.Stat(ctx, probeKey)
	return err == nil || errors.Is(err, backend.ErrNotFound)
}
