// Package loadgen generates realistic OTLP traffic: the traces of a simulated fleet of services, encoded
// as the export requests that per-node agents would send. The same Config produces the same bytes. The
// package does not send anything; package drive does.
//
// A Generator returns encoded requests. A Decoder converts them into spans for the OpenTelemetry SDK to
// export, so both ways of sending carry the same spans. Stats, Truth and Config.Watch report what was
// generated, as ground truth for tests.
package loadgen

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"sort"
	"time"
)

// Config configures a Generator.
type Config struct {
	// Fleet is the simulated system. The zero value means Shop.
	Fleet Fleet
	// Environment is the deployment.environment.name of the fleet's pods. Empty means production.
	Environment string
	// Seed determines the traffic.
	Seed uint64
	// Origin is the virtual time at which the first trace is sent. All but a few of the slowest spans end
	// before the virtual time at which they are sent.
	Origin time.Time
	// SpansPerSecond drives the virtual time, which is Origin plus the number of spans generated so far
	// divided by SpansPerSecond. The spans of cron jobs come on top. A trace that a fault lengthens, shortens
	// or removes counts with its usual size, so that the fault does not change the rate of other traffic. The
	// exception is Errors in the Shop.
	SpansPerSecond float64
	// Spans and Traces end the traffic after the first trace that reaches either count. 0 means no limit.
	Spans, Traces int64
	// SpansPerRequest is the size of a full request.
	SpansPerRequest int
	// BatchTimeout is the virtual time after which a request is sent even if it is not full. 0 disables
	// it.
	BatchTimeout time.Duration
	// LateTraces is the fraction of traces in which a quarter of the spans arrive seconds to minutes after
	// the rest.
	LateTraces float64
	// PausedTraces is the fraction of traces that resume hours or days later.
	PausedTraces float64
	// Retried is the fraction of requests that are repeated some seconds later, as a client does when the
	// response is lost. It does not affect the rest of the traffic.
	Retried float64
	// Users is the number of users. The k-th user occurs about 1/k as often as the first. The LargeShop
	// has eight times as many, and spreads its requests more evenly.
	Users int
	// Regions spreads the pods over four regions (cloud.region), and keeps each trace in one region.
	// Faults enable it implicitly.
	Regions bool
	// Daily makes SpansPerSecond the daily mean. The rate is 60 % higher at 15:00 UTC, and 60 % lower at
	// 03:00.
	Daily bool
	// Faults are injected in addition to the normal background failures.
	Faults []Fault
	// Sampling selects the traces that are sent. The zero value sends all. SpansPerSecond, Spans and Traces
	// count the traffic before sampling.
	Sampling Sampling
	// IDsInNames is the fraction of spans that have a number, a UUID, a hash or SQL literals in their name.
	// IDsWithoutRoute is the fraction of the HTTP server spans among them that also lack http.route.
	// Neither affects the rest of the traffic.
	IDsInNames, IDsWithoutRoute float64
	// PodLifetime, if not 0, is the mean span time after which each pod is replaced. It affects only the
	// resources.
	PodLifetime time.Duration
	// Assistant adds a service that calls a language model. Its spans come on top of SpansPerSecond, Spans and
	// Traces, and do not affect the rest of the traffic. Only Stats and Services count them. It cannot be combined
	// with Sampling.
	Assistant bool
	// Sequel, if not 0, generates different traces from the same pods.
	Sequel uint64
	// Watch, if set, is called for each span as it is generated, unless Sampling drops it. The spans of a
	// trace are consecutive, unless the trace pauses. The Span is valid only until Watch returns.
	Watch func(*Span)
}

// DefaultConfig generates endless traffic from a fixed start time, with 500 spans per request and 20,000
// spans per virtual second.
func DefaultConfig() Config {
	return Config{
		Seed: 1, Origin: time.Unix(1_750_000_000, 0), SpansPerSecond: 20_000,
		SpansPerRequest: 500, LateTraces: 0.01, Users: 50_000,
	}
}

// Validate reports the first invalid value.
func (c *Config) Validate() error {
	switch {
	case c.Fleet != "" && c.Fleet != SmallShop && !slices.Contains(Fleets, c.Fleet):
		return fmt.Errorf("no fleet %q: want %s, %s or %s", c.Fleet, Shop, LargeShop, Mesh)
	case c.Origin.Unix() < 600:
		return errors.New("origin must lie after 1970")
	case c.SpansPerSecond <= 0 || math.IsInf(c.SpansPerSecond, 0) || math.IsNaN(c.SpansPerSecond):
		return errors.New("spans per second must be positive")
	case c.Spans < 0 || c.Traces < 0:
		return errors.New("spans and traces must not be negative")
	case c.SpansPerRequest < 1:
		return errors.New("spans per request must be positive")
	case c.LateTraces < 0 || c.LateTraces > 1:
		return errors.New("the share of late traces must lie in [0, 1]")
	case c.PausedTraces < 0 || c.PausedTraces > 1:
		return errors.New("the share of paused traces must lie in [0, 1]")
	case c.Retried < 0 || c.Retried > 1:
		return errors.New("the share of retried requests must lie in [0, 1]")
	case c.Assistant && c.Sampling.Share > 0:
		return errors.New("the assistant's traces cannot be sampled")
	case c.Users < 1:
		return errors.New("users must be positive")
	case !within(c.IDsInNames, 0, 1):
		return errors.New("the share of names with IDs must lie in [0, 1]")
	case !within(c.IDsWithoutRoute, 0, 1):
		return errors.New("the share of spans without http.route must lie in [0, 1]")
	case c.PodLifetime != 0 && (c.PodLifetime < MinPodLifetime || c.PodLifetime > MaxPodLifetime):
		return fmt.Errorf("the lifetime of pods must lie between %v and %v", MinPodLifetime, MaxPodLifetime)
	}
	return c.Sampling.validate()
}

// within reports whether v lies in [lo, hi]. NaN does not.
func within(v, lo, hi float64) bool { return lo <= v && v <= hi }

// MeanTrace is the approximate mean number of spans per trace of the Shop.
const MeanTrace = 19.5

// Probabilities of late spans, retries and propagated failures.
var (
	lateSpan = chanceOf(0.25) // a span of a late trace is late
	retries  = chanceOf(0.25) // a failed call is retried
	givesUp  = chanceOf(0.85) // an operation fails when one of its calls has failed
)

// Request is an encoded ExportTraceServiceRequest.
type Request struct {
	Body  []byte
	Spans int
	// Clock is the virtual time at which the request is sent, in ns since the
	// Unix epoch.
	Clock int64
	// Retry is set if this request repeats an earlier one.
	Retry bool
	// Sampled is zero without Config.Sampling. Its true counts include the spans that the request's node
	// has dropped since its previous request.
	Sampled Tally
}

// Generator generates requests. It is not safe for concurrent use.
type Generator struct {
	cfg   Config
	top   *topology
	rnd   random
	users *zipf
	pods  []pod
	out   batcher

	sampler  *sampler  // nil without Config.Sampling
	namer    *namer    // nil without Config.IDsInNames
	restarts *restarts // nil without Config.PodLifetime

	assistant *assistant // nil without Config.Assistant

	spans      int64 // generated so far, before sampling
	traces     int64 // likewise
	daily      dailyClock
	flow       flow
	entered    uint64     // when the request that is being generated entered its current pod
	entry      *operation // through which it entered
	repeating  bool       // in a call that NPlusOne has added
	surplus    []surplusTrace
	lagging    []pausedTrace             // the messages of the current trace that wait in a queue
	nextRuns   []uint64                  // parallel to top.jobs
	rejections map[uint16]clientFailures // by HTTP status
	truths     []Truth                   // parallel to cfg.Faults
	lateTrace  chance
	pause      chance
	paused     pausedHeap
	end        uint64 // of the traffic; see endOf
	retried    chance
	again      retryHeap
	lost       random          // chooses what is retried
	producers  [8]producerSpan // a ring of the newest; with more, the consumer that links to them would seem to lag
	producerAt int

	ready    []Request // encoded but not returned yet
	next     int       // index of the next request in ready
	free     [][]byte  // buffers for requests
	finished bool      // no more traces
	drained  bool      // finished, and all batches are flushed

	span, event, text []byte // scratch
	seen              Span

	stats          Stats
	counts, errors []int64 // by operation
}

// New returns a generator at the start of its traffic. It returns a *FaultError if a fault cannot be
// injected.
func New(cfg Config) (*Generator, error) {
	if err := cfg.Validate(); err != nil {
		return nil, fmt.Errorf("load: %w", err)
	}
	cfg.Regions = cfg.Regions || len(cfg.Faults) > 0
	g := &Generator{cfg: cfg, top: cfg.Fleet.topology(), rnd: newRandom(cfg.Seed), users: cfg.Fleet.users(cfg.Users), lateTrace: chanceOf(cfg.LateTraces)}
	g.pause, g.end = chanceOf(cfg.PausedTraces), endOf(&cfg)
	g.retried, g.lost = chanceOf(cfg.Retried), newRandom(cfg.Seed^retriedSeed)
	for i := range g.top.services {
		g.top.services[i].zoned = slices.ContainsFunc(cfg.Faults, func(f Fault) bool { return f.isOfPlace() })
		g.top.services[i].environment = cmp.Or(cfg.Environment, "production")
	}
	g.pods = newPods(g.top.services, cfg.Regions, &g.rnd)
	if err := g.injectAll(); err != nil {
		return nil, err
	}
	g.scheduleJobs()
	if cfg.Sequel != 0 {
		g.rnd = newRandom(g.rnd.uint64() + cfg.Sequel)
	}
	g.daily.now = uint64(cfg.Origin.UnixNano())
	for i := range g.pods {
		n := &g.out.nodes[g.pods[i].node]
		n.pods = append(n.pods, &g.pods[i])
	}
	if cfg.Sampling.Share > 0 {
		if key := cfg.Sampling.Attribute; g.top.keys[key] {
			return nil, fmt.Errorf("the spans already have an attribute %q: choose another key for the sampling attribute", key)
		}
		g.sampler = newSampler(cfg.Sampling)
	}
	if cfg.IDsInNames > 0 {
		g.namer = newNamer(&cfg, g.top)
	}
	if cfg.PodLifetime > 0 {
		g.restarts = newRestarts(&cfg, g.top, g.pods)
	}
	if cfg.Assistant {
		g.assistant = &assistant{rnd: newRandom(cfg.Seed ^ assistantSeed + cfg.Sequel)}
	}
	g.counts = make([]int64, len(g.top.operations))
	g.errors = make([]int64, len(g.top.operations))
	return g, nil
}

// Next returns the next request, or false after the last one. The generator takes ownership of buf, which
// may be nil, and the caller owns the request's Body. Passing the Body of a finished request as buf saves
// an allocation.
func (g *Generator) Next(buf []byte) (Request, bool) {
	if cap(buf) > 0 {
		g.free = append(g.free, buf)
	}
	for g.next == len(g.ready) {
		g.ready, g.next = g.ready[:0], 0
		switch {
		case g.drained:
			return Request{}, false
		case g.finished:
			g.drain()
		default:
			g.makeTrace()
			g.finished = g.cfg.Spans > 0 && g.spans >= g.cfg.Spans || g.cfg.Traces > 0 && g.traces >= g.cfg.Traces
		}
	}
	r := g.ready[g.next]
	g.ready[g.next] = Request{}
	g.next++
	return r, true
}

// Finish ends the traffic. Next returns the requests that are already generated, and then false.
func (g *Generator) Finish() { g.finished = true }

// drain flushes everything that is pending, including late spans and retries. Paused traces do not resume.
func (g *Generator) drain() {
	g.releaseLate(&g.out, math.MaxUint64)
	for i := range g.out.nodes {
		if n := &g.out.nodes[i]; n.spans > 0 {
			g.flush(&g.out, n)
		}
	}
	g.releaseRetries(math.MaxUint64)
	g.drained = true
}

// clock is the virtual time in ns since the Unix epoch.
func (g *Generator) clock() uint64 {
	if g.cfg.Daily {
		return g.daily.after(g.spans, g.cfg.SpansPerSecond)
	}
	return uint64(g.cfg.Origin.UnixNano()) + uint64(float64(g.spans)*(1e9/g.cfg.SpansPerSecond))
}

// Stats counts what a generator has generated, except for traces that Config.Sampling drops. Once Next has
// returned false, that equals what it has returned.
type Stats struct {
	Traces, Spans, Errors, Late, Events, Exceptions, Links int64
	// WithUser counts spans that carry user.id, RareKeys those with one of the
	// rare keys.
	WithUser, RareKeys int64
	Requests, Bytes    int64
	LargestTrace       int
	// Resumed counts the traces that resumed after a pause.
	Resumed int64
	// IDsInNames counts the spans that have an ID in their name.
	IDsInNames int64
	// Retries counts the repeated requests, and RetriedSpans counts their spans. The other counts exclude
	// them.
	Retries, RetriedSpans int64
}

// OperationCount counts the spans of one operation.
type OperationCount struct {
	Service, Name string
	Kind          uint8
	Spans, Errors int64
}

// Stats returns the counts so far.
func (g *Generator) Stats() Stats {
	s := g.stats
	for i, op := range g.top.operations {
		if op.hasUser {
			s.WithUser += g.counts[i]
		}
	}
	return s
}

// Operations returns the counts so far by service, name and kind, in that
// order. Operations that made no span are left out. A span with an ID in its name counts under its usual
// name.
func (g *Generator) Operations() []OperationCount {
	type key struct {
		service, name string
		kind          uint8
	}
	sums := make(map[key]OperationCount)
	for i, op := range g.top.operations {
		if g.counts[i] == 0 {
			continue
		}
		k := key{g.top.services[op.service].name, op.name, op.sentKind}
		c := sums[k]
		sums[k] = OperationCount{k.service, k.name, k.kind, c.Spans + g.counts[i], c.Errors + g.errors[i]}
	}
	out := make([]OperationCount, 0, len(sums))
	for _, c := range sums {
		out = append(out, c)
	}
	sort.Slice(out, func(i, j int) bool {
		a, b := &out[i], &out[j]
		if a.Service != b.Service {
			return a.Service < b.Service
		}
		if a.Name != b.Name {
			return a.Name < b.Name
		}
		return a.Kind < b.Kind
	})
	return out
}

// Services returns how many spans each service has made so far.
func (g *Generator) Services() map[string]int64 {
	sums := make(map[string]int64)
	for i, op := range g.top.operations {
		if g.counts[i] > 0 {
			sums[g.top.services[op.service].name] += g.counts[i]
		}
	}
	if g.assistant != nil && g.assistant.spans > 0 {
		sums[AssistantService] = g.assistant.spans
	}
	return sums
}

// RareKeys returns the attribute keys that few spans have.
func (g *Generator) RareKeys() []string { return append([]string(nil), g.top.rareKeys...) }
