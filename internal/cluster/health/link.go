package health

import (
	"context"
	"sync/atomic"
	"time"
)

const (
	// probeTimeout exceeds the default time after which the circuit breaker gives up.
	probeTimeout = 5 * time.Second
	// slowTimeout is the default time in which the bucket must answer any request.
	slowTimeout = 30 * time.Second
)

// link follows whether one kind of request gets through. A request can fail for reasons of its own, so a failure only
// causes probes. The link is down if they fail, and no other request is answered meanwhile.
type link struct {
	probe    func(context.Context) (answered bool)
	answered atomic.Pointer[time.Time]
	failed   atomic.Bool // a request has failed since the last check began
	down     atomic.Bool
	latency  time.Duration // of the last probe that was answered
}

func (l *link) noteAnswer() { l.answered.Store(new(time.Now())) }

func (l *link) silence() time.Duration { return time.Since(*l.answered.Load()) }

// check sends probes if a request has failed, if the link is down, or if isDue.
func (l *link) check(ctx context.Context, isDue bool) {
	if !l.failed.Swap(false) && !l.down.Load() && !isDue {
		return
	}
	// A pause of this process can fail one probe. Both can wait behind the requests of a busy process, whose answers
	// count as well.
	before := l.answered.Load()
	answered := l.try(ctx)
	l.down.Store(!answered && !l.try(ctx) && l.answered.Load() == before)
}

// try sends one probe. A link that seems down may only be slow, so its probes get all the time that a request has, and
// the latency of the answer sets the timeout of later ones.
func (l *link) try(ctx context.Context) (answered bool) {
	timeout := slowTimeout
	if !l.down.Load() {
		timeout = min(max(3*l.latency, probeTimeout), slowTimeout)
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	began := time.Now()
	if !l.probe(ctx) {
		return false
	}
	l.latency = time.Since(began)
	l.noteAnswer()
	return true
}
