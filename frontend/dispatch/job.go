package dispatch

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/clewtrace/clew/internal/cluster/querygrpc"
	"github.com/clewtrace/clew/internal/engine/call"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
)

// runJob runs one shard of a query on a querier. Jobs with the same route go to the same querier if
// possible.
func runJob[A any](ctx context.Context, d *Dispatcher, id tenant.ID, to route, do func(ctx context.Context, q call.Runner, try *attempt) (A, error)) (out A, err error) {
	began := time.Now()
	leave, err := d.queue.Enter(ctx, string(id))
	if err != nil {
		return out, err
	}
	defer leave()
	if ctx.Err() != nil {
		return out, context.Cause(ctx)
	}
	d.metrics.queueSeconds.Observe(time.Since(began).Seconds())
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	a := &attempts[A]{dispatcher: d, tenant: id, route: to, do: do, results: make(chan result[A], maxAttempts)}
	if !a.start(ctx) {
		return out, errNoQueriers
	}
	r := a.wait(ctx)
	if r.err == nil && r.accept != nil {
		r.err = r.accept()
	}
	return r.answer, r.err
}

// attempt is one request for a job.
type attempt struct {
	// first is false for a retry or a hedged request, when another querier may be running the job too.
	first bool
	// accept may be set by the job. It is called only if the answer of this attempt is the one that is used.
	accept func() error
}

// attempts tracks the requests to queriers for one shard.
type attempts[A any] struct {
	dispatcher *Dispatcher
	tenant     tenant.ID
	route      route
	do         func(ctx context.Context, q call.Runner, try *attempt) (A, error)
	tried      []string // by name
	running    int
	results    chan result[A]
}

type result[A any] struct {
	attempt
	answer A
	err    error
	failed int                    // sources, for any reason
	lacks  []storage.FailedSource // see lacksOf
}

// start sends the job to another querier that is not one of except, unless none is left or maxAttempts is reached.
func (a *attempts[A]) start(ctx context.Context, except ...string) bool {
	if len(a.tried) == maxAttempts {
		return false
	}
	w, ok := a.dispatcher.pick(a.route, slices.Concat(a.tried, except))
	if !ok {
		return false
	}
	first := len(a.tried) == 0
	a.tried = append(a.tried, w.Name)
	a.running++
	go func() {
		r := result[A]{attempt: attempt{first: first}}
		r.answer, r.err = a.do(ctx, call.RunnerFunc(func(ctx context.Context, c call.Call) (any, error) {
			answer, err := call.To(w.Querier).Run(ctx, c)
			if sources := c.Kind.BasisOf(answer).Sources; sources != nil {
				r.failed, r.lacks = len(sources.Failed), lacksOf(sources)
			}
			return answer, err
		}), &r.attempt)
		a.dispatcher.done(w.Name)
		a.results <- r
	}()
	return true
}

// wait returns the first result that no other querier could improve. It tries another querier if one is unavailable or
// slow, or has not read everything.
func (a *attempts[A]) wait(ctx context.Context) result[A] {
	d := a.dispatcher
	var slow <-chan time.Time
	if d.cfg.HedgeAfter > 0 {
		t := time.NewTimer(d.cfg.HedgeAfter)
		defer t.Stop()
		slow = t.C
	}
	var behind, settle <-chan struct{}
	var best *result[A] // of those that lack something
	isCommon := false   // another querier has done no better
	for {
		select {
		case <-slow:
			if behind = a.route.behind; behind == nil && best == nil {
				a.hedge(ctx)
			}
		case <-behind:
			if behind = nil; best == nil {
				a.hedge(ctx)
			}
		case <-settle:
			return *best
		case r := <-a.results:
			a.running--
			reason := "incomplete"
			switch gone, isGone := errors.AsType[*querygrpc.Unavailable](r.err); {
			case isGone && ctx.Err() != nil:
				return result[A]{err: context.Cause(ctx)}
			case isGone:
				d.opts.Logger.Warn("a querier did not respond", "querier", gone.Querier, "err", gone.Err)
				reason = "unavailable"
			case r.err != nil && best != nil && !changesPlan(r.err): // such as a limit that only the whole answer exceeds
				return *best
			case r.err == nil && best != nil && r.failed >= best.failed: // also if a limit has cut it short
				isCommon = isCommon || len(r.lacks) >= len(best.lacks)
			case r.err != nil || len(r.lacks) == 0 || best == nil && d.common.hasAll(a.tenant, r.lacks):
				return r
			case best == nil:
				// The query must have time left to use what there is.
				patience, cancel := memory.WithHalfTheTime(ctx)
				defer cancel()
				best, settle = &r, patience.Done()
			default:
				best, isCommon = &r, false
			}
			var faulty []string
			if best != nil {
				_, faulty = d.opts.Unfit()
			}
			switch {
			case ctx.Err() == nil && a.start(ctx, faulty...):
				d.metrics.retries.WithLabelValues(reason).Inc()
			case a.running > 0:
			case best != nil:
				if isCommon {
					d.common.add(a.tenant, best.lacks)
				}
				return *best
			default:
				return result[A]{err: &unansweredError{r.err}}
			}
		}
	}
}

// hedge sends the job to a second querier too, if the budget for that allows.
func (a *attempts[A]) hedge(ctx context.Context) {
	if d := a.dispatcher; len(a.tried) < min(maxAttempts, len(d.workers())) && d.mayHedge() && a.start(ctx) {
		d.metrics.retries.WithLabelValues("slow").Inc()
	}
}

// unansweredError is a retryable error: no querier answered.
type unansweredError struct{ error }

// HTTPStatus is 503.
func (*unansweredError) HTTPStatus() int { return 503 }

// Unwrap returns the reason.
func (e *unansweredError) Unwrap() error { return e.error }

// maxAttempts is the maximum number of queriers that are tried for one shard.
const maxAttempts = 3

type noQuerierError struct{}

func (*noQuerierError) Error() string {
	return "no querier is available: start one (--target=querier), and check /status/ring"
}

// HTTPStatus is 503, because a querier may become available later.
func (*noQuerierError) HTTPStatus() int { return 503 }

// errNoQueriers reports that there is no querier at all.
var errNoQueriers = &noQuerierError{}
