package objective

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

const (
	// recent is the number of minutes that each update recounts, and review the minutes between full recounts.
	recent, review = 60, 10
	// ReviewInterval is how long it can take until a late call is counted.
	ReviewInterval = review * time.Minute
	// MaxUnfoldedBytes bounds the answer in which a rare operation is looked for by its span names.
	MaxUnfoldedBytes = 32 << 20

	statusError = 2 // of OTLP
)

// Source runs queries for one tenant. lacks describes what is missing from an answer, and is empty if it is
// complete.
type Source interface {
	Rollups(context.Context, *rollups.Request) (series []rollups.Series, lacks string, err error)
	TraceQL(context.Context, *traceql.MetricsRequest) (series []traceql.Series, lacks string, err error)
	// Select returns TraceQL for those spans of a service that can be calls in a time range, and meet a condition.
	// A nil environment stands for all. exceptFailed leaves out those that Rollups counts as errors.
	Select(ctx context.Context, service string, environment *string, from, to rollups.Minute, condition string, exceptFailed bool) (string, error)
}

// query asks a source for the calls of an indicator.
type query struct {
	src Source
	*Indicator
	weighted bool
}

// Update counts the calls before a minute, for windows up to a given length. With weighted it also counts
// their weights. Lacks reports what could not be counted.
//
// The minutes come first, because the fast alerts need only them. budget is roughly how long Update may then
// spend on older hours. A later call continues with those that are left.
func (l *Ledger) Update(ctx context.Context, src Source, i *Indicator, window time.Duration, to rollups.Minute, weighted bool, budget time.Duration) {
	if !weighted {
		l.Weighted = nil
	} else if l.lacksWeights() {
		l.Weighted, l.Reviewed = &Ledger{}, 0 // both are recounted in full now, and at the same times from now on
	}
	if i.Requests && l.Spans == nil {
		l.Spans = &Ledger{}
	}
	from, need := l.updateMinutes(ctx, query{src, i, false}, l, window, to)
	if l.Weighted != nil {
		_, again := l.updateMinutes(ctx, query{src, i, true}, l.Weighted, window, to)
		need = max(need, again)
	}
	if need == restart || need == due && l.Unreviewed == 0 {
		l.Unreviewed = l.Fine
	}
	began := time.Now()
	if !weighted || !l.lacksWeights() {
		l.reviewHours(ctx, src, i, from, budget)
	}
	if weighted && l.lacksWeights() {
		l.Update(ctx, src, i, window, to, weighted, budget-time.Since(began))
	}
}

// lacksWeights reports whether sampled calls were found, and are not counted by their weights yet.
func (l *Ledger) lacksWeights() bool { return l.Weighted == nil && l.LastSampled > 0 }

// updateMinutes moves part, which is l or l.Weighted, on to a minute, and recounts the minutes that are due. It
// returns the start of its first hour, and whether the hours need a review.
func (l *Ledger) updateMinutes(ctx context.Context, q query, part *Ledger, window time.Duration, to rollups.Minute) (from rollups.Minute, need reviewNeed) {
	oldest := to - rollups.Minute(History/time.Minute)
	fine := start(oldest, FineWindow)
	fine -= fine % hour
	from = min(start(oldest, window), fine)
	all := to < part.To || to-part.Reviewed >= review
	switch {
	case part.To < fine: // the ledger is new, or the hours since its last update were never counted
		part.From, all, need = fine, true, restart
	case to < part.To, part.MinutesLack != "" && fine > part.Fine:
		need = restart
	case all, from < part.From, part.HoursLack != "":
		need = due
	}
	part.age(from, fine)
	since := fine
	if !all && part.MinutesLack == "" {
		since = to - recent
	}
	part.MinutesLack = l.recount(ctx, q, since, to, 1)
	if part.From, part.To = min(max(part.From, from), fine), to; all {
		part.Reviewed = to
	}
	return from, need
}

// recount counts the slots of a time range again, and returns what is missing.
func (l *Ledger) recount(ctx context.Context, q query, from, to rollups.Minute, step uint32) string {
	counted, lacks, err := l.count(ctx, q, from, to, step)
	if err != nil {
		return err.Error()
	}
	if q.Requests && lacks == "" {
		l.markWhole(counted, from, to)
	}
	if q.weighted {
		l.enterWeighted(counted, from, to, lacks == "")
	} else {
		l.enter(counted, from, to, lacks == "")
	}
	return lacks
}

// recounted is a slot as one answer has it.
type recounted struct {
	Slot
	stored Number // calls, without weights
	spans  Number // of any role, without weights
	// isWhole is set if the answer has all spans that the slot has ever had.
	isWhole bool
}

// count returns the slots of a time range from the rollups.
func (l *Ledger) count(ctx context.Context, q query, from, to rollups.Minute, step uint32) (counted map[rollups.Minute]*recounted, lacks string, err error) {
	if from == to {
		return nil, "", nil
	}
	series, lacks, err := q.spans(ctx, q.request(from, to, step))
	counted = map[rollups.Minute]*recounted{}
	for _, s := range series {
		for p := range s.Points {
			point := &s.Points[p]
			if counted[point.Minute] == nil {
				counted[point.Minute] = &recounted{Start: point.Minute}
			}
			counted[point.Minute].spans += Number(point.Calls - point.Extrapolated)
			if q.hasOtherRole(s) {
				continue
			}
			l.Kinds |= 1 << (s.Kind & 7)
			stored, _ := point.Stored()
			counted[point.Minute].add(q.slotOf(point, s.Status))
			if counted[point.Minute].stored += Number(stored); point.Sampled > 0 {
				l.LastSampled = max(l.LastSampled, point.Minute)
			}
		}
	}
	return counted, lacks, err
}

func (q query) request(from, to rollups.Minute, step uint32) *rollups.Request {
	req := &rollups.Request{From: from, To: to, Step: step, By: rollups.ByKind, Services: []string{q.Service}, Durations: q.FasterThan > 0, Weighted: q.weighted}
	req.Environment = q.environment()
	if q.Requests {
		req.By |= rollups.ByService
	}
	if q.SpanName != "" {
		req.By |= rollups.ByName
	}
	if q.Operation != "" {
		req.By |= rollups.ByService | rollups.ByOperation
	}
	if req.Durations && !q.IgnoreErrors {
		req.By |= rollups.ByStatus // a slow error is one bad call
	}
	return req
}

// calls returns the series of a request that are calls of the indicator.
func (q query) calls(ctx context.Context, req *rollups.Request) (series []rollups.Series, lacks string, err error) {
	series, lacks, err = q.spans(ctx, req)
	return slices.DeleteFunc(series, q.hasOtherRole), lacks, err
}

// hasOtherRole also excludes the services that the name of a sidecar does not stand for.
func (i *Indicator) hasOtherRole(s rollups.Series) bool {
	return i.Requests && (s.Role != derived.RoleRequest || s.Service != i.Service)
}

// spans is like calls, but ignores roles.
func (q query) spans(ctx context.Context, req *rollups.Request) (series []rollups.Series, lacks string, err error) {
	series, lacks, err = q.src.Rollups(ctx, req)
	if slices.ContainsFunc(series, func(s rollups.Series) bool { return s.Operation == rollups.OtherOperations && q.Kinds.has(s.Kind) }) {
		// Some calls of the operation may be among the folded ones. Nothing is folded in an answer by span name.
		unfolded := *req
		unfolded.By, unfolded.MaxBytes = req.By|rollups.ByName, MaxUnfoldedBytes
		if exact, missing, err := q.src.Rollups(ctx, &unfolded); err == nil {
			series, lacks = exact, missing
		} else {
			lacks = fmt.Sprintf("the service has more than %d operations, which rollups do not count separately; add limits.metrics.operation_patterns (%v)", rollups.MaxOperations, err)
		}
	}
	return slices.DeleteFunc(series, func(s rollups.Series) bool {
		return q.SpanName != "" && s.Name != q.SpanName || s.Operation != q.Operation || !q.Kinds.has(s.Kind)
	}), lacks, err
}

// nearBucket is the exponent of the coarse bucket of the longest good duration.
func (i *Indicator) nearBucket() uint8 { return rollups.BucketOf(int64(i.FasterThan) - 1).Exponent() }

func (i *Indicator) slotOf(p *rollups.Point, status int32) *Slot {
	s := &Slot{Calls: Number(p.Calls)}
	if !i.IgnoreErrors {
		s.Errors = Number(p.Errors)
	}
	if i.FasterThan == 0 || status == statusError {
		return s
	}
	near := i.nearBucket()
	for _, c := range p.Durations.Counts {
		if e := c.Bucket.Exponent(); e == near {
			s.Near += Number(c.Count)
		} else if e > near {
			s.Slow += Number(c.Count)
		}
	}
	return s
}
