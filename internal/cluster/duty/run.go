package duty

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/clewtrace/clew/internal/loglimit"
	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage/tenant"
)

// job is the running work of one duty for one tenant.
type job struct {
	end   context.CancelFunc
	ended chan struct{}
	idle  *idleError // set before ended is closed, if the work has returned Idle
}

// schedule is the state of Run. Its cost per second follows the tenants that are not idle.
type schedule struct {
	*Runner
	duty Duty
	log  *slog.Logger

	listed []tenant.ID // the last result of Duty.Tenants
	wanted []tenant.ID // the same, sorted
	// A wanted tenant is in one of these three.
	jobs    map[tenant.ID]*job
	idle    idleTenants
	waiting map[tenant.ID]time.Time // not started, mostly for lack of ownership; the value is State.IdleUntil
}

// Run runs a duty for the tenants that this process owns. It returns when ctx has ended and all work has
// stopped.
func (r *Runner) Run(ctx context.Context, d Duty) {
	s := &schedule{Runner: r, duty: d, log: r.o.Logger.With("duty", d.Name), jobs: map[tenant.ID]*job{}, waiting: map[tenant.ID]time.Time{},
		idle: idleTenants{activity: &r.activity, paused: map[tenant.ID]pause{}}}
	idleGauge := r.idleTenants.WithLabelValues(d.Name)
	defer idleGauge.Set(0)
	tick := time.NewTicker(checkInterval)
	defer tick.Stop()
	failures := loglimit.Streak{Log: s.log, Level: slog.LevelWarn, Failed: "cannot discover new tenants; retrying", Recovered: "new tenants are discovered again"}
	for ctx.Err() == nil {
		ids, err := d.Tenants(ctx)
		if err == nil && !slices.Equal(ids, s.listed) {
			s.setTenants(ids)
		}
		if ctx.Err() == nil {
			failures.Note(err)
		}
		s.endJobs()
		s.idle.resume(time.Now(), func(id tenant.ID, idleUntil time.Time) { s.waiting[id] = idleUntil })
		s.startJobs(ctx)
		idleGauge.Set(float64(len(s.idle.paused)))
		select {
		case <-ctx.Done():
		case <-tick.C:
		}
	}
	for _, t := range s.jobs {
		<-t.ended
	}
}

func (s *schedule) isWanted(id tenant.ID) bool {
	_, ok := slices.BinarySearch(s.wanted, id)
	return ok
}

func (s *schedule) setTenants(ids []tenant.ID) {
	s.listed, s.wanted = slices.Clone(ids), slices.Sorted(slices.Values(ids))
	maps.DeleteFunc(s.idle.paused, func(id tenant.ID, _ pause) bool { return !s.isWanted(id) })
	maps.DeleteFunc(s.waiting, func(id tenant.ID, _ time.Time) bool { return !s.isWanted(id) })
	for _, id := range s.wanted {
		_, idle := s.idle.paused[id]
		if _, waits := s.waiting[id]; !waits && !idle && s.jobs[id] == nil {
			s.waiting[id] = time.Time{}
		}
	}
}

// endJobs stops the work that this process must no longer do, and removes the jobs that have ended.
func (s *schedule) endJobs() {
	for id, t := range s.jobs {
		if !s.isWanted(id) || !s.Owns(id) {
			t.end()
		}
		if !wait.Closed(t.ended) {
			continue
		}
		t.end()
		if delete(s.jobs, id); !s.isWanted(id) {
			continue
		}
		if t.idle != nil {
			s.idle.add(id, t.idle.until, time.Now())
		}
		if _, idle := s.idle.paused[id]; !idle {
			s.waiting[id] = time.Time{}
		}
	}
}

func (s *schedule) startJobs(ctx context.Context) {
	starts, paced := 0, s.duty.MayIdle && s.activity.reliable()
	for id, idleUntil := range s.waiting {
		if !s.Owns(id) {
			s.waiting[id] = time.Time{} // the owner may count new spans meanwhile
			continue
		}
		if paced && time.Since(s.activity.lastWake(id)) >= minQuiet {
			if starts++; starts > maxStarts {
				continue
			}
		}
		delete(s.waiting, id)
		s.jobs[id] = s.begin(ctx, id, idleUntil, paced)
	}
}

// begin starts the work of a tenant. Work that may pause starts and stops often, and logs that only for debugging.
func (s *schedule) begin(ctx context.Context, id tenant.ID, idleUntil time.Time, mayIdle bool) *job {
	ctx, end := context.WithCancel(ctx)
	t, log, name, level := &job{end: end, ended: make(chan struct{})}, s.log.With("tenant", id), s.duty.Name, slog.LevelInfo
	if mayIdle {
		level = slog.LevelDebug
	}
	log.Log(ctx, level, "duty started")
	s.owned.WithLabelValues(name).Inc()
	go func() {
		defer close(t.ended)
		defer log.Log(ctx, level, "duty stopped")
		defer s.owned.WithLabelValues(name).Dec()
		for last := ""; ; idleUntil = (time.Time{}) {
			began, state := time.Now(), NewState(s.o.Store, id, name)
			state.activity, state.idleUntil = &s.activity, idleUntil
			err := s.duty.Work(ctx, id, state)
			if ctx.Err() != nil {
				return
			}
			if idle, ok := errors.AsType[idleError](err); ok {
				t.idle = &idle
				return
			}
			s.restarts.WithLabelValues(name).Inc()
			switch {
			case errors.Is(err, ErrTakenOver):
				log.Info("the state of the duty was changed in the store; reloading it")
			case err != nil && (err.Error() != last || time.Since(began) > time.Minute):
				last = err.Error()
				log.Error("duty failed; retrying", "err", err)
			}
			if !wait.Sleep(ctx, restartDelay) {
				return
			}
		}
	}()
	return t
}
