package harmless

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/semconv"
)

// copiedShare is the size of an added environment, as a share of the traces of the busiest one.
const copiedShare = 0.5

func addEnvironment(t *traffic, d dice) error {
	name := fmt.Sprintf("staging-%d", 1+d.IntN(9))
	return t.copyEnvironment(name, d.moment(t, 0.4, 0.6), t.end, d)
}

func addPreview(t *traffic, d dice) error {
	name := fmt.Sprintf("pr-%d", 100+d.IntN(900))
	return t.copyEnvironment(name, d.moment(t, 0.4, 0.42), d.moment(t, 0.75, 0.8), d)
}

// copyEnvironment fills a period of a new environment with repetitions of the calm beginning of the traffic. A copy
// of the same period would also copy its faults. The new environment has no log records.
func (t *traffic) copyEnvironment(name string, from, until time.Time, d dice) error {
	calmUntil := t.start.Add(t.length() * 2 / 5)
	if !t.options.CalmUntil.IsZero() {
		calmUntil = earlier(calmUntil, t.options.CalmUntil)
	}
	period := calmUntil.Sub(t.start).Truncate(time.Minute) // a job that runs every minute keeps its rhythm
	if period <= 0 {
		return errors.New("the traffic must last 150 seconds, and have no fault in its first minute")
	}
	inCopy := cached(func(p *process) *process {
		r := p.replica(d)
		r.setEnvironment(name)
		r.replace(semconv.K8sNamespace, name)
		return r
	})
	source := t.mainProcess().environment()
	for _, trace := range t.traces() {
		first := slices.MinFunc(trace, func(a, b *span) int { return a.start().Compare(b.start()) })
		age := first.start().Sub(t.start)
		if age < 0 || age >= period || first.process.environment() != source {
			continue
		}
		ofTrace := d.ofTrace(first.TraceID())
		for at := from.Add(age); at.Before(until); at = at.Add(period) {
			if ofTrace.Float64() < copiedShare {
				t.copyTrace(trace, at.Sub(first.start()), inCopy, ofTrace)
			}
		}
	}
	return nil
}

// copyTrace repeats a trace after a delay, in other processes. Its spans take as long to arrive as the originals did.
func (t *traffic) copyTrace(trace []*span, delay time.Duration, inCopy func(*process) *process, d dice) {
	id := d.traceID()
	for _, s := range trace {
		ready := s.push.received.Add(delay)
		if ready.After(t.end) {
			continue
		}
		c := &span{Span: ptrace.NewSpan(), origin: origin{t.flushAfter(ready), inCopy(s.process), s.scope}}
		s.CopyTo(c.Span)
		c.SetTraceID(id)
		c.retime(func(at time.Time) time.Time { return at.Add(delay) })
		c.Links().RemoveIf(func(l ptrace.SpanLink) bool { return l.TraceID() != s.TraceID() })
		for _, l := range c.Links().All() {
			l.SetTraceID(id)
		}
		t.spans = append(t.spans, c)
	}
}

// renameEnvironment lets each service change at its own moment, as it does when its pods get a new variable. Until
// the last has changed, traces cross the two names.
func renameEnvironment(t *traffic, d dice) error {
	r := &Renaming{Old: t.mainProcess().environment(), New: "production", Start: d.moment(t, 0.45, 0.6)}
	if r.Old != "" {
		r.New = r.Old + "-eu"
	}
	spread := min(2*time.Minute, t.length()/10)
	r.End = r.Start.Add(spread)
	t.result.Renaming = r

	renamed := cached(func(p *process) *process {
		c := p.clone()
		c.setEnvironment(r.New)
		return c
	})
	changesAt := cached(func(p *process) time.Time { return r.Start.Add(d.of([]byte(p.name())).between(0, spread)) })
	t.move(func(p *process, w work) *process {
		if p.environment() != r.Old || w.start.Before(changesAt(p)) {
			return p
		}
		return renamed(p)
	})
	return nil
}
