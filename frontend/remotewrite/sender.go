package remotewrite

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"time"

	"github.com/clewtrace/clew/internal/loglimit"
	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage/tenant"
)

// firstRetry and lastRetry are the shortest and the longest backoff.
const firstRetry, lastRetry = time.Second, 30 * time.Second

// sender sends samples of one tenant to a target, one request at a time. It is not safe for concurrent use.
type sender struct {
	to                 *destination
	tenant             tenant.ID
	log                *slog.Logger
	failures, refusals loglimit.Streak
}

func (d *destination) newSender(id tenant.ID, log *slog.Logger) *sender {
	return &sender{to: d, tenant: id, log: log,
		failures: warnings(log, "the remote write receiver is unavailable; retrying", "the remote write receiver is available again", 0),
		refusals: warnings(log, "the remote write receiver rejects data; it is dropped, and counters catch up with later samples", "the remote write receiver no longer rejects data", 5*time.Minute),
	}
}

func warnings(log *slog.Logger, failed, recovered string, recoverAfter time.Duration) loglimit.Streak {
	return loglimit.Streak{Log: log, Level: slog.LevelWarn, Failed: failed, Recovered: recovered, RecoverAfter: recoverAfter}
}

// send retries until the receiver has accepted the samples or rejected them for good. It returns an error
// only if ctx ends. The caller passes the outcome to account.
func (s *sender) send(ctx context.Context, samples []sample) (refusal *responseError, err error) {
	retry := wait.Backoff{First: firstRetry, Max: lastRetry}
	for {
		c := s.to.client.Load()
		knewV1 := c.onlyV1.Load()
		err := c.write(ctx, s.tenant, samples)
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		if !knewV1 && c.onlyV1.Load() {
			s.log.Info("the remote write receiver does not support protocol version 2; using version 1")
		}
		var response *responseError
		if err == nil || errors.As(err, &response) && response.final() {
			s.failures.Note()
			return response, nil
		}
		s.to.w.m.retries.WithLabelValues(s.to.name, string(s.tenant)).Inc()
		s.failures.Note(err)
		half := retry.Next() / 2
		pause := half + rand.N(half)
		if response != nil {
			pause = max(pause, response.retryAfter)
		}
		if !wait.Sleep(ctx, pause) {
			return nil, ctx.Err()
		}
	}
}

// account counts and logs the outcome of a request with n samples.
func (s *sender) account(n int, refusal *responseError) {
	m, written := s.to.w.m, n
	if refusal == nil {
		s.refusals.Note()
	} else {
		written = max(refusal.written, 0)
		m.dropped.WithLabelValues(s.to.name, string(s.tenant), "refused").Add(float64(n - written))
		s.refusals.Note(refusal)
	}
	m.sent.WithLabelValues(s.to.name, string(s.tenant)).Add(float64(written))
}
