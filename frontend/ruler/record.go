package ruler

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/promql"

	"github.com/clewtrace/clew/internal/cluster/duty"
)

const (
	// Missed evaluations are made up for this far back, and this many of them. Prometheus rejects samples
	// that are an hour old.
	maxCatchUp, maxCatchUpSteps = 50 * time.Minute, 600
	// catchUpAttempts is how often incomplete answers are retried before the missed samples are given up.
	catchUpAttempts = 5
	// maxTrackedBytes bounds the labels of the series that are tracked for stale markers, per tenant.
	maxTrackedBytes = 16 << 20
	// successorWait is how long the series of a removed rule wait for a rule with the same name to take them.
	successorWait = 5 * time.Minute
	// separator ends each name and value in the ID of a series. It does not occur in UTF-8.
	separator = "\xff"
)

// recordedState is the stored form of a recording.
type recordedState struct {
	Name      string
	Delivered time.Time // all targets have the samples up to this time
	Series    []string  // that may have samples and no stale marker yet
}

// source is a recording rule or an objective.
type source struct {
	key      string
	name     string // only sources with the same name can have the same series
	interval time.Duration
	// asked is nil if the operator has written all its labels.
	asked askedLabels
	// history evaluates it for the multiples of the interval from first to last.
	history func(ctx context.Context, first, last time.Time) (promql.Matrix, error)
}

// recording is what a source has handed to remote write.
type recording struct {
	name              string
	queued, delivered time.Time
	// lastSample has the time of the last sample of each series, until its stale marker is delivered.
	lastSample map[string]time.Time
	evaluated  bool // by this worker
	failures   int  // of the catch-up, in a row
	removedAt  time.Time
	ended      bool // it is removed, and its markers are queued
}

func (r *recording) isLive(series string) bool { return r.lastSample[series].Equal(r.queued) }

// recorder sends the series of a tenant's rules to remote write, with a stale marker when a series ends.
// Remote write queues in memory, so the recorder keeps in the state how far the samples were delivered, and
// evaluates the rest again after a restart or a handover. It is safe for concurrent use, but each source must
// be recorded by one goroutine at a time.
type recorder struct {
	send func(context.Context, duty.Recorded) (hasTargets bool)
	// saveSoon is called for new series, which a crash would leave without a marker, and for removed rules.
	saveSoon func()
	log      *slog.Logger
	started  time.Time

	mu         sync.Mutex
	recordings map[string]*recording // by source.key
	names      map[string]string     // of the current sources, by key
	bytes      int                   // of the IDs in all recordings
	hasRemoved bool                  // some recording waits for endRemoved
	warned     bool                  // about maxTrackedBytes
}

// load continues from a stored state.
func (c *recorder) load(stored map[string]recordedState) {
	c.started, c.recordings = time.Now(), map[string]*recording{}
	for key, s := range stored {
		r := &recording{name: s.Name, queued: s.Delivered, delivered: s.Delivered, lastSample: map[string]time.Time{}}
		for _, id := range s.Series {
			r.lastSample[id] = s.Delivered
			c.bytes += len(id)
		}
		c.recordings[key] = r
	}
}

// stored returns what load needs.
func (c *recorder) stored() map[string]recordedState {
	c.mu.Lock()
	defer c.mu.Unlock()
	out := make(map[string]recordedState, len(c.recordings))
	for key, r := range c.recordings {
		out[key] = recordedState{r.name, r.delivered, slices.Sorted(maps.Keys(r.lastSample))}
	}
	return out
}

// record sends the result of an evaluation, after those that were missed since the last one. It reports
// false if it has to be called again.
func (c *recorder) record(ctx context.Context, src source, at time.Time, v promql.Vector) bool {
	c.mu.Lock()
	r := c.recordings[src.key]
	if r == nil {
		r = &recording{name: src.name, queued: at.Add(-src.interval), delivered: at.Add(-src.interval), lastSample: map[string]time.Time{}}
		c.recordings[src.key] = r
	}
	missed := min(at.Sub(r.queued), maxCatchUp, maxCatchUpSteps*src.interval)
	c.mu.Unlock()
	if first := floor(at.Add(-missed), src.interval).Add(src.interval); first.Before(at) && !c.catchUp(ctx, src, r, first, at) {
		return false
	}
	if missed > 0 { // receivers reject a second value for the same time
		c.queue(ctx, src, r, at, v)
	}
	c.mu.Lock()
	r.evaluated = true
	c.mu.Unlock()
	return true
}

// catchUp sends the samples from first up to the one before at. It reports false if it should be retried.
func (c *recorder) catchUp(ctx context.Context, src source, r *recording, first, at time.Time) bool {
	m, err := src.history(ctx, first, at.Add(-src.interval))
	if r.failures++; ctx.Err() != nil || errors.Is(err, errIncomplete) && r.failures < catchUpAttempts {
		return false
	}
	if r.failures = 0; err != nil {
		c.log.Warn("missed samples of a recording rule cannot be computed; remote write has a gap", "rule", src.name, "from", first.UTC(), "to", at.UTC(), "err", err)
		return true
	}
	for t := first; t.Before(at); t = t.Add(src.interval) {
		var v promql.Vector
		for i := range m {
			if s := &m[i]; len(s.Floats) > 0 && s.Floats[0].T <= t.UnixMilli() {
				v, s.Floats = append(v, promql.Sample{Metric: s.Metric, F: s.Floats[0].F}), s.Floats[1:]
			}
		}
		c.queue(ctx, src, r, t, v)
	}
	return true
}

// queue hands one evaluation to remote write, with markers for the series that the previous one had and it lacks.
func (c *recorder) queue(ctx context.Context, src source, r *recording, at time.Time, v promql.Vector) {
	if src.asked != nil {
		v = src.asked.maskedSamples(v)
	}
	samples := duty.Recorded{Time: at, Resent: at.Before(c.started)}
	markers := samples
	c.mu.Lock()
	grown := false
	for _, s := range v {
		samples.Samples = append(samples.Samples, duty.Sample{Labels: s.Metric.Map(), Value: s.F})
		grown = c.track(r, seriesID(s.Metric), at) || grown
	}
	markers.Samples = c.markers(r, r.isLive)
	if len(markers.Samples) > 0 && len(c.withSameName(r)) > 0 {
		markers.Time = at.Add(-time.Millisecond) // another rule may continue the series at this time
	}
	if len(v)+len(markers.Samples) == 0 && r.delivered.Equal(r.queued) {
		r.delivered = at
	}
	r.queued = at
	c.forget(r, at.Add(-maxCatchUp)) // while a target is unavailable
	c.mu.Unlock()

	last := &samples
	if len(markers.Samples) > 0 {
		last = &markers
	}
	last.Done = func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		r.delivered = at
		c.forget(r, at)
	}
	if !c.send(ctx, samples) || len(markers.Samples) > 0 && !c.send(ctx, markers) {
		c.drop(src.key, r)
	} else if grown {
		c.saveSoon()
	}
}

// track notes a sample, and reports whether its series is new. mu is held.
func (c *recorder) track(r *recording, id string, at time.Time) (isNew bool) {
	if _, known := r.lastSample[id]; !known {
		if c.bytes+len(id) > maxTrackedBytes {
			if !c.warned {
				c.log.Warn("recording rules have too many series; some of them will get no stale marker", "rule", r.name, "max_label_bytes", maxTrackedBytes)
			}
			c.warned = true
			return false
		}
		c.bytes, isNew = c.bytes+len(id), true
	}
	r.lastSample[id] = at
	return isNew
}

// forget stops tracking the series whose last sample is before a time. mu is held.
func (c *recorder) forget(r *recording, before time.Time) {
	for id, at := range r.lastSample {
		if at.Before(before) {
			delete(r.lastSample, id)
			c.bytes -= len(id)
		}
	}
}

// drop removes a recording, unless it was replaced.
func (c *recorder) drop(key string, r *recording) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.forget(r, r.queued.Add(time.Millisecond)); c.recordings[key] == r {
		delete(c.recordings, key)
	}
}

// withSameName returns the other current recordings with the name of r. mu is held.
func (c *recorder) withSameName(r *recording) (out []*recording) {
	for _, other := range c.recordings {
		if other != r && other.name == r.name && other.removedAt.IsZero() {
			out = append(out, other)
		}
	}
	return out
}

// markers returns stale markers for the series of r that have ended and that no other rule has. mu is held.
func (c *recorder) markers(r *recording, ended func(series string) bool) (out []duty.Sample) {
	others := sync.OnceValue(func() []*recording { return c.withSameName(r) })
	for id := range r.lastSample {
		if ended(id) && !slices.ContainsFunc(others(), func(other *recording) bool { return other.isLive(id) }) {
			out = append(out, duty.Sample{Labels: labelsOfSeries(id), Value: math.Float64frombits(value.StaleNaN)})
		}
	}
	return out
}

// setSources names the current sources by their keys. The series of all others end.
func (c *recorder) setSources(ctx context.Context, names map[string]string) {
	c.mu.Lock()
	c.names = names
	for key, r := range c.recordings {
		if _, current := names[key]; current {
			r.removedAt, r.ended = time.Time{}, false
		} else if r.removedAt.IsZero() {
			r.removedAt, c.hasRemoved = time.Now(), true
		}
	}
	c.mu.Unlock()
	c.endRemoved(ctx)
}

// endRemoved sends stale markers for the series of removed sources. A rule that has moved to another group has
// a new key and the same series, so the markers wait until the rules with the same name have been evaluated.
func (c *recorder) endRemoved(ctx context.Context) {
	for {
		key, r, markers := c.nextRemoved()
		if r == nil {
			return
		}
		markers.Done = func() {
			c.mu.Lock()
			ended := r.ended
			c.mu.Unlock()
			if ended {
				c.drop(key, r)
				c.saveSoon()
			}
		}
		if len(markers.Samples) == 0 || !c.send(ctx, markers) {
			markers.Done()
		}
	}
}

// nextRemoved ends one removed recording and returns its markers, or returns nil.
func (c *recorder) nextRemoved() (string, *recording, duty.Recorded) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.hasRemoved {
		return "", nil, duty.Recorded{}
	}
	unevaluated := map[string]bool{}
	for key, name := range c.names {
		if r := c.recordings[key]; r == nil || !r.evaluated {
			unevaluated[name] = true
		}
	}
	waiting := false
	for key, r := range c.recordings {
		switch {
		case r.removedAt.IsZero() || r.ended:
		case unevaluated[r.name] && time.Since(r.removedAt) < successorWait:
			waiting = true
		default:
			// The stored times may be behind what was sent. No sample is later than now.
			r.ended, r.queued = true, time.Now().Add(time.Millisecond)
			return key, r, duty.Recorded{Time: r.queued, Samples: c.markers(r, func(string) bool { return true })}
		}
	}
	c.hasRemoved = waiting
	return "", nil, duty.Recorded{}
}

func seriesID(of labels.Labels) string {
	var b strings.Builder
	of.Range(func(l labels.Label) {
		b.WriteString(strings.ToValidUTF8(l.Name, "\ufffd") + separator + strings.ToValidUTF8(l.Value, "\ufffd") + separator)
	})
	return b.String()
}

func labelsOfSeries(id string) map[string]string {
	out := map[string]string{}
	for parts := strings.Split(id, separator); len(parts) >= 2; parts = parts[2:] {
		out[parts[0]] = parts[1]
	}
	return out
}
