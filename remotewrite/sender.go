package remotewrite

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"time"

	"github.com/clewtrace/clew/storage/tenant"
)

// firstRetry and lastRetry are the shortest and the longest time between two tries.
const firstRetry, lastRetry = time.Second, 30 * time.Second

// sender sends samples of one tenant to a target, a request at a time. Not for concurrent use.
type sender struct {
	to          *destination
	tenant      tenant.ID
	unreachable errorStreak
	refusing    errorStreak
}

func (d *destination) newSender(id tenant.ID, log *slog.Logger) *sender {
	return &sender{to: d, tenant: id,
		unreachable: errorStreak{log: log, begins: "the receiver of remote write takes nothing; samples wait", ends: "the receiver of remote write is back"},
		refusing:    errorStreak{log: log, begins: "the receiver of remote write refuses samples; they are dropped, and later ones have their counts", ends: "the receiver of remote write refuses samples no more", recoverAfter: 5 * time.Minute},
	}
}

// send tries until the receiver has taken the samples or refused them for good, or ctx ends: only
// that is an error.
func (s *sender) send(ctx context.Context, samples []sample) (refusal *answerError, err error) {
	m, name := s.to.w.m, s.to.name
	for pause := firstRetry; ; pause = min(2*pause, lastRetry) {
		c := s.to.client.Load()
		knewV1 := c.onlyV1.Load()
		err := c.write(ctx, s.tenant, samples)
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		if !knewV1 && c.onlyV1.Load() {
			s.unreachable.log.Info("the receiver of remote write does not know version 2 of the protocol: it gets version 1")
		}
		var answer *answerError
		if answered := errors.As(err, &answer); err == nil || answered && answer.final() {
			written := len(samples)
			if answered {
				written = max(answer.written, 0)
				m.dropped.WithLabelValues(name, string(s.tenant), "refused").Add(float64(len(samples) - written))
			}
			m.sent.WithLabelValues(name, string(s.tenant)).Add(float64(written))
			s.unreachable.note(nil)
			s.refusing.note(err)
			return answer, nil
		}
		m.retries.WithLabelValues(name, string(s.tenant)).Inc()
		s.unreachable.note(err)
		wait := pause/2 + rand.N(pause/2)
		if answer != nil {
			wait = max(wait, answer.retryAfter)
		}
		if err := sleep(ctx, wait); err != nil {
			return nil, err
		}
	}
}

// errorStreak logs when errors begin, and when they end.
type errorStreak struct {
	log          *slog.Logger
	begins, ends string
	recoverAfter time.Duration // how long there must have been none for them to have ended
	since, last  time.Time     // of the errors; since is zero if there are none
}

func (t *errorStreak) note(err error) {
	switch {
	case err != nil:
		if t.last = time.Now(); t.since.IsZero() {
			t.since = t.last
			t.log.Warn(t.begins, "err", err)
		}
	case !t.since.IsZero() && time.Since(t.last) >= t.recoverAfter:
		t.since = time.Time{}
		t.log.Info(t.ends)
	}
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err()
}
