package findings

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/frontend/incidents/conditions/paging"
	"github.com/clewtrace/clew/internal/cmpbool"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// Period is the time from Start up to End.
type Period struct{ Start, End time.Time }

// Request asks for the findings that overlap the time from Start to End. One that goes on after End is reported
// as ongoing, as it was then.
type Request struct {
	Start, End time.Time
	// Now is the time up to which spans may exist, if that is after End.
	Now time.Time
	// Service, if set, keeps only the findings that are about this service or affect it.
	Service string
	// AnyOf, if not empty, does the same for several services.
	AnyOf []string
	// Causes enables reading spans, which is needed for causes, examples, harm, status codes, the origin of a
	// change without span kinds, and changes that show only in one version, region or pod.
	Causes bool
	// CausesBy, if set, is when the search for causes and examples ends. Findings that have none by then stay without.
	CausesBy time.Time
	// Environment is that of the source's spans.
	Environment Environment
	// Rules decide the roles of spans.
	Rules traffic.Rules
	// Paging has the settings for conditions.
	Paging paging.Settings
	// Judged, if not nil, is the result of Judge for this request.
	Judged *Judgement
	// Count, if set, is a finding whose new form gets Counted. It needs Causes.
	Count *Finding

	// The other fields are for a caller that knows some of the findings already.

	// Gaps, if not empty, are the only parts of the range in which findings are looked for. They are sorted, and do
	// not overlap. A finding is followed beyond its gap.
	Gaps []Period
	// Ongoing are findings that may still go on at End, or have just ended. They would otherwise become their own baseline.
	Ongoing []*Finding
	// Known are the conditions of earlier answers.
	Known []paging.Condition
	// Cache, if not nil, keeps sampled traces for later requests.
	Cache *cache.Cache
	// SkipHourly leaves out the ongoing findings that only steps of an hour show.
	SkipHourly bool
	// Followed is the End of the last request, if the caller has kept its findings and will ask again. An incident
	// in Ongoing that had ended by then is left out until its Aftermath has passed, which gives it its final form.
	Followed time.Time
	// LastRound is like Followed, but is also set if earlier times are examined again.
	LastRound time.Time
	// IsBackground is set if the caller follows the conditions, and so needs them even if nothing can be explained.
	IsBackground bool
	// Checked is set if the answer at Followed was not Unchecked. No traces are then read again for a faint change
	// that they did not confirm.
	Checked bool
}

// Answer lists the most harmful findings first; see ranked.rank.
type Answer struct {
	Findings     []*Finding
	Completeness storage.Completeness
	// Lacks describes what is missing because of a limit or an error.
	Lacks Lacks
	// Unchecked is set if a limit or an error may have left the traces of a faint change unread.
	Unchecked bool
	// Failed has the environments whose detection has not finished, and why. Package incidents sets it.
	Failed map[string]error
	// Conditions are those of the newest minutes that wake somebody, and the known ones in their present form.
	Conditions []paging.Condition
	// Unjudged is set if some conditions could not be judged, so that a page may be missing.
	Unjudged error
	// Strangers has the services in which traces show trouble, and whose spans the source lacks.
	Strangers []Stranger
}

// MaxFindings limits the findings of an Answer.
const MaxFindings = 20

// Cut keeps MaxFindings findings, in their order. The least severe go first, because the harm of an outage is still
// small when it begins. One that is ongoing and not Minor never goes for one that has ended, or it would page nobody.
func (a *Answer) Cut() {
	if len(a.Findings) <= MaxFindings {
		return
	}
	kept := slices.Clone(a.Findings)
	isUrgent := func(f *Finding) bool { return f.Until == 0 && f.Severity != Minor }
	slices.SortStableFunc(kept, func(a, b *Finding) int {
		return cmp.Or(cmpbool.FalseFirst(!isUrgent(a), !isUrgent(b)), b.Severity.compare(a.Severity))
	})
	a.Findings = slices.DeleteFunc(a.Findings, func(f *Finding) bool { return !slices.Contains(kept[:MaxFindings], f) })
	a.Lacks.Add(NewLack(LackMoreFindings, "there are more than these %d incidents", MaxFindings).Because("ask for one service, or a shorter range"))
}

// finder answers one request.
type finder struct {
	source spans.Counter
	tenant tenant.ID
	*Answer

	request  Request
	from, to rollups.Minute // of the request
	now      time.Time      // Request.Now, or else when Find was called
	looked   map[window][]*ranked
	// judged has the conditions of the newest minutes, and earlier those around the starts of older conditions.
	judged  *Judgement
	earlier []*Judgement
	// newest is the fleet of the newest minutes, or nil.
	newest *fleet
	// partialReads counts the answers of rollups that lacked a source.
	partialReads int
	// lacksVerdicts is set if an error has left some conditions without their traces.
	lacksVerdicts bool
}

// Find answers a request. It fails only if it cannot explain the newest minutes, and has no condition to tell of. Other
// failures are reported in Answer.Lacks.
func Find(ctx context.Context, source spans.Counter, id tenant.ID, r Request) (*Answer, error) {
	all := minutesOf(Period{r.Start, r.End})
	f := &finder{source: source, tenant: id, Answer: &Answer{Findings: []*Finding{}}, request: r, from: all.from, to: all.to, looked: map[window][]*ranked{}}
	f.now = cmp.Or(r.Now, time.Now())
	if r.Judged == nil {
		r.Judged = Judge(ctx, source, id, r)
	}
	f.useJudgement(ctx, r.Judged)
	groups, err := f.incidents(ctx)
	isWorthAnswering := len(f.Conditions) > 0 || r.IsBackground && f.Unjudged == nil
	if err != nil && !isWorthAnswering {
		return nil, err
	}
	if err != nil {
		f.Unchecked = true
		f.noteFailure(ctx, err, LackNotExamined, "minor incidents and causes were not looked for")
	}
	for _, g := range groups {
		if f.wants(g) && !f.mayBeUnread(g) {
			found := g.finding()
			found.Standing, found.Hourly = g.standing, g.line.step > 1
			found.WhyMinor = f.whyMinor(g)
			lacksVerdict := f.lacksVerdicts && g.lead().verdict == nil && !g.lead().isCount()
			found.CauseUnread = lacksVerdict || !r.Causes
			f.Findings = append(f.Findings, found)
		}
	}
	slices.SortStableFunc(f.Findings, ByHarm)
	f.Cut()
	f.measure(ctx)
	for _, found := range f.Findings {
		if r.Causes {
			f.addCauses(ctx, found)
		}
		if found.Place != nil { // the pod of one service is no cause for all
			found.Causes = []Cause{}
		}
		if r.Count != nil && found.Incident == r.Count.Incident && found.Harm != nil {
			found.Counted = f.count(ctx, found.group)
		}
		found.Facts = factsOf(found)
		found.Facts.Exception = found.exception
	}
	for _, found := range f.Findings { // the causes of all come first, because the time may run out
		f.asDetail(ctx, func(ctx context.Context) error { return f.addAffected(ctx, found) })
	}
	markCompanions(f.Findings)
	f.addProvisional(ctx, groups)
	slices.SortStableFunc(f.Findings, ByHarm)
	f.Cut()
	for _, found := range f.Findings {
		found.Mask(r.Paging.Customers)
		found.Describe(r.End)
	}
	return f.Answer, nil
}

// search returns the newest traces of a selection in a period.
func (f *finder) search(ctx context.Context, p period, s spans.Selection) ([]traceql.TraceMatch, error) {
	s.Within = p
	found, err := f.reader().First(ctx, s)
	if err != nil {
		return nil, err
	}
	return found.Traces, nil
}

func (f *finder) reader() spans.Reader {
	return spans.Reader{Source: f.source, Tenant: f.tenant, OnRead: f.addCompleteness}
}

func (f *finder) addCompleteness(c *storage.Completeness) {
	f.Completeness = storage.MergeCompleteness(&f.Completeness, c)
}

// noteFailure adds a lack with the reason of an error, unless that is nil. text must be fit for NewLack.
func (f *finder) noteFailure(ctx context.Context, err error, kind LackKind, text string) {
	if err != nil {
		f.Lacks.Add(NewLack(kind, "%s", text).Because(Reason(ctx, err)))
	}
}

// Reason returns an error text that is safe to show to any user. Only errors that reject the request are
// certain not to reveal hidden data.
func Reason(ctx context.Context, err error) string {
	var refused *traceql.RequestError
	var own interface{ HTTPStatus() int }
	switch {
	case ctx.Err() != nil || errors.Is(err, context.DeadlineExceeded): // a step may have a deadline of its own
		return "the query ran out of time, so use a shorter time range, or raise frontend.query_timeout"
	case errors.As(err, &refused) || errors.As(err, &own) && own.HTTPStatus() < http.StatusInternalServerError:
		return err.Error()
	}
	return "spans could not be read"
}

// mayBeUnread reports whether a group is about calls that may only be missing because their source was not read. A
// finding that the caller knows goes on. So does one that fires, because no absence does unless the last hour was read.
func (f *finder) mayBeUnread(g *ranked) bool {
	fires := slices.ContainsFunc(g.paging, (*paging.Condition).IsFiring)
	if !g.fleet.partial || !g.lead().isFall() || fires {
		return false
	}
	id := g.finding().ID
	return !slices.ContainsFunc(f.request.Ongoing, func(known *Finding) bool {
		return known.ID == id && known.Until == 0
	})
}
