package frontend

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/clewtrace/clew/internal/engine/call"
	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	// usualPatience is the default of Reach.Patience.
	usualPatience = 0.25
	// fewSpans take about a second to scan.
	fewSpans = 5_000_000
)

// Reach is the time range of a question that reads spans, and that answers for the newest part of its range rather
// than fail.
type Reach struct {
	// Querier is as for call.To.
	Querier    any
	Tenant     tenant.ID
	Start, End time.Time
	// Limit is the longest range that the operator allows. 0 leaves it to the budgets.
	Limit time.Duration
	// Patience is the share of the request's remaining time for the attempts at more than plan.UsualRange.
	Patience float64
}

// Asking answers a question for the newest part of its range, of at most some length. 0 means all of it. It is called
// once for each attempt, so it must change nothing but its result.
type Asking[A any] func(ctx context.Context, most time.Duration) (A, *storage.Completeness, error)

// Farthest answers for as much of a range as the budgets allow. The newest plan.UsualRange gets all of the time, and
// only its errors are returned. Longer parts follow while the pace so far allows, and replace it if they lack no more.
// A range with few spans is tried whole at first, which saves round trips.
func Farthest[A any](ctx context.Context, r Reach, ask Asking[A]) (A, error) {
	if r.isLong() && r.hasFewSpans(ctx) {
		patient, cancel := CancelAfter(ctx, r.patience(ctx))
		defer cancel()
		if a, c, err := ask(patient, 0); err == nil && !c.OutOfTime() && !c.OverLimit() {
			return a, nil
		}
	}
	return Extend(ctx, r, ask, func(A) bool { return true })
}

// Extend is Farthest for a question that the newest part usually settles. It reads more only while wantsMore.
func Extend[A any](ctx context.Context, r Reach, ask Asking[A], wantsMore func(A) bool) (A, error) {
	covered, began := cmp.Or(r.Limit, plan.UsualRange), time.Now()
	best, lacks, err := ask(ctx, covered)
	if err != nil || !r.isLong() || lacks.OutOfTime() || lacks.OverLimit() {
		return best, err
	}
	took, whole := time.Since(began), r.End.Sub(r.Start)
	until := time.Now().Add(r.patience(ctx))
	patient, cancel := CancelAfter(ctx, time.Until(until))
	defer cancel()
	for ceiling := whole; covered < ceiling && wantsMore(best); {
		// It aims at half of the time, because older spans are less likely to be cached.
		next := ceiling
		if inTime := float64(covered) * float64(time.Until(until)/2) / float64(max(took, 1)); inTime < float64(ceiling) {
			next = time.Duration(inTime).Truncate(plan.UsualRange)
		}
		if next <= covered {
			break
		}
		most := next
		if next == whole {
			most = 0
		}
		began = time.Now()
		a, c, err := ask(patient, most)
		if err == nil && !c.OutOfTime() && !c.OverLimit() {
			best, covered, took = a, next, time.Since(began)
		} else {
			ceiling = min(OfferOf(err), next/2+next/4).Truncate(plan.UsualRange)
		}
	}
	return best, nil
}

// isLong reports whether the budgets decide how much of the range is read. Grafana's steps add a little to a day.
func (r Reach) isLong() bool {
	return r.Limit == 0 && r.End.Sub(r.Start) > plan.UsualRange+plan.UsualRange/100
}

func (r Reach) patience(ctx context.Context) time.Duration {
	return time.Duration(cmp.Or(r.Patience, usualPatience) * float64(TimeLeft(ctx)))
}

func (r Reach) hasFewSpans(ctx context.Context) bool {
	within := storage.TimeRange{Start: uint64(max(r.Start.UnixNano(), 0)), End: uint64(max(r.End.UnixNano(), 0))}
	spans, err := call.Rows.Ask(AllEnvironments(ctx), r.Querier, r.Tenant, &within)
	return err == nil && *spans <= fewSpans
}

// CancelAfter returns the context for queries that a request can do without. It is canceled, and has no deadline of its
// own: for that, queriers would report and log the blocks that they have not read as failures.
func CancelAfter(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	patient, cancel := context.WithCancel(ctx)
	timer := time.AfterFunc(d, cancel)
	return patient, func() {
		timer.Stop()
		cancel()
	}
}

// TimeLeft returns the time until the deadline of a request. Without one, it is the default timeout.
func TimeLeft(ctx context.Context) time.Duration {
	if deadline, ok := ctx.Deadline(); ok {
		return time.Until(deadline)
	}
	return DefaultConfig().QueryTimeout
}

// OfferOf returns the shorter time range that a refusal offers, or 0.
func OfferOf(err error) time.Duration {
	if refused, ok := errors.AsType[*storage.RequestError](err); ok {
		return refused.Offer
	}
	return 0
}
