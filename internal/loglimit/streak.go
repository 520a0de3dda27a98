package loglimit

import (
	"context"
	"errors"
	"hash/maphash"
	"log/slog"
	"regexp"
	"time"
)

const (
	// A Streak logs at most streakLines errors per HTTP status in each streakWindow.
	streakLines, streakWindow = 20, 10 * time.Minute
	// maxSeen bounds the errors that a Streak remembers as logged.
	maxSeen = 512
)

// volatile matches what differs between repeats of one error: times, ports, timestamps and request IDs.
var volatile = regexp.MustCompile(`\d\d:\d\d:\d\d(\.\d+)?|[0-9A-Fa-f-]{16,}|\d{4,}`)

var seed = maphash.MakeSeed()

// Streak logs the outcome of an operation that is repeated until it works: each distinct error once, and
// the recovery. An error that exceeds the rate limit is logged when it occurs again later. Errors with a
// method StatusCode() int have a separate limit per status, so a flood of one kind hides no other kind.
// It is not safe for concurrent use.
type Streak struct {
	Log   *slog.Logger
	Level slog.Level // of the errors
	// Failed is the message for an error, and Recovered the one for the first success after errors.
	Failed, Recovered string
	// RecoverAfter is how long there must have been no error before a success counts as a recovery.
	RecoverAfter time.Duration

	since, last time.Time
	seen        map[uint64]bool
	window      time.Time
	lines       map[int]int // in the current window, by status
}

// Since returns the time of the first error of the streak, or zero if the operation works.
func (s *Streak) Since() time.Time { return s.since }

// Note records the errors of one attempt. An attempt without any error but nil is a success.
func (s *Streak) Note(errs ...error) {
	now := time.Now()
	if errors.Join(errs...) == nil {
		if !s.since.IsZero() && now.Sub(s.last) >= s.RecoverAfter {
			s.since, s.seen, s.lines = time.Time{}, nil, nil
			s.Log.Info(s.Recovered)
		}
		return
	}
	if s.last = now; s.since.IsZero() {
		s.since = now
	}
	if s.lines == nil || now.Sub(s.window) >= streakWindow {
		s.window, s.lines = now, map[int]int{}
	}
	for _, err := range errs {
		if err != nil {
			s.logOnce(err)
		}
	}
}

func (s *Streak) logOnce(err error) {
	key := maphash.String(seed, volatile.ReplaceAllString(err.Error(), "#"))
	if s.seen[key] {
		return
	}
	status := 0
	var answer interface{ StatusCode() int }
	if errors.As(err, &answer) {
		status = answer.StatusCode()
	}
	switch s.lines[status]++; {
	case s.lines[status] <= streakLines:
		if s.seen == nil || len(s.seen) >= maxSeen {
			s.seen = map[uint64]bool{}
		}
		s.seen[key] = true
		s.Log.Log(context.Background(), s.Level, s.Failed, "err", err)
	case s.lines[status] == streakLines+1:
		s.Log.Log(context.Background(), s.Level, "too many distinct errors; more of this kind are logged later", "operation", s.Failed, "until", s.window.Add(streakWindow))
	}
}
