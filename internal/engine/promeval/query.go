package promeval

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	promstorage "github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/util/annotations"

	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

// query is the state of a running query. It is also the storage that the engine reads from.
type query struct {
	*Engine
	id  tenant.ID
	now time.Time
	// maxRange limits the query's time range, and maxSpansRange the range for which spans are scanned. 0
	// means unlimited.
	maxRange, maxSpansRange time.Duration
	catalog
	weighted   bool                         // limits.metrics.weighted
	restricted bool                         // the user is namespace-restricted
	extra      func() promstorage.Queryable // nil if the user may not see extra series; may return nil

	selections []*selection
	// byMatcher finds a selection by its selector's first matcher, because the engine passes only the
	// matchers to Select.
	byMatcher map[*labels.Matcher]*selection
	// inAbsent holds the first matcher of each selector inside absent or absent_over_time. allInAbsent is
	// set if this query is a recording rule that another query reads inside one of these functions.
	inAbsent    map[*labels.Matcher]bool
	allInAbsent bool

	// events has the series of eventSelections, by the same keys as byMatcher. A listing has listedEvents instead.
	eventSelections []eventSelection
	events          map[*labels.Matcher][]promstorage.Series
	listedEvents    []labels.Labels

	// sumsOverNames says that the query adds up the counters of span names. With mergesNames the Source
	// does that. See Engine.evaluate.
	sumsOverNames, mergesNames bool

	modelSpans int // the spans of language models read so far

	account         *memory.Account
	charged         int64 // to account
	series, samples int   // selected so far
	countedSteps    []int // the number of steps of each count_values that has more than one
	answerBytes     int64 // charged for the largest response with fine histograms
	scratch         sweepScratch
	notes           Notes
	caveats         *caveats
}

func (e *Engine) newQuery(ctx context.Context, id tenant.ID) *query {
	of := e.opts.Limits.Of(id)
	q := &query{Engine: e, id: id, now: e.opts.Now(), maxRange: of.Query.MaxRange, account: memory.Of(ctx), byMatcher: map[*labels.Matcher]*selection{}}
	q.inAbsent, q.allInAbsent = map[*labels.Matcher]bool{}, ctx.Value(absentKey{}) != nil
	q.maxSpansRange = cmp.Or(of.Query.MaxMetricsRange, e.opts.MaxMetricsRange)
	q.catalog, q.caveats = catalogOf(&of.Metrics), newCaveats(ctx)
	q.weighted, q.restricted = of.Metrics.Weighted, redact.FromContext(ctx) != nil
	if e.opts.Extra != nil && !q.restricted { // extra series are computed from all namespaces
		q.extra = sync.OnceValue(func() promstorage.Queryable { return e.opts.Extra(ctx, id) })
	}
	return q
}

// absentKey marks the context with which extra series are selected inside absent. An Engine that evaluates
// a recording rule with it treats the rule's rates as it would treat them in the outer query.
type absentKey struct{}

func (q *query) isInsideAbsent(matchers []*labels.Matcher) bool {
	return q.allInAbsent || q.inAbsent[matchers[0]]
}

// mayBeExtra reports whether there may be extra series that match.
func (q *query) mayBeExtra(matchers []*labels.Matcher) bool {
	return q.extra != nil && !q.namesOwn(matchers) && q.extra() != nil
}

// Describe implements Describer, for the extra series that the reader may see.
func (q *query) Describe(matchers []*labels.Matcher) []Shape {
	if !q.mayBeExtra(matchers) {
		return nil
	}
	if d, ok := q.extra().(Describer); ok {
		return d.Describe(matchers)
	}
	return []Shape{AnyShape()}
}

const (
	// bytesPerSeries estimates the memory for a series' labels, map entries and iterators.
	bytesPerSeries = 512
	// bytesPerSample covers a value in a table and its timestamped copy in the engine.
	bytesPerSample = 24
)

// reserve checks series and samples against the limits and charges their memory, before they are
// allocated.
func (q *query) reserve(series, samples int) error {
	q.series, q.samples = q.series+series, q.samples+samples
	switch {
	case q.series > q.cfg.MaxSeries:
		return errorf(http.StatusUnprocessableEntity, "the query selects more than %d series (frontend.promql.max_series): name a service, or put sum by (…) right around rate or increase. If span names contain IDs, group by operation", q.cfg.MaxSeries)
	case q.samples > q.cfg.MaxSamples:
		return q.tooManySamples()
	}
	return q.charge(int64(series)*bytesPerSeries + int64(samples)*bytesPerSample)
}

func (q *query) isOverLimit() bool { return q.series > q.cfg.MaxSeries || q.samples > q.cfg.MaxSamples }

func (q *query) charge(bytes int64) error {
	err := q.account.Charge(bytes)
	if err == nil {
		q.charged += bytes
	}
	return err
}

func (q *query) tooManySamples() error {
	return errorf(http.StatusUnprocessableEntity, "the query would hold more than %d samples (frontend.promql.max_samples): use a longer step, a shorter time range or fewer series", q.cfg.MaxSamples)
}

// checkRange rejects a time range that exceeds the tenant's limit.
func (q *query) checkRange(asked time.Duration) error {
	if q.maxRange == 0 || asked <= q.maxRange {
		return nil
	}
	return errorf(http.StatusBadRequest, "the query covers %s, but tenant %s is limited to %s (limits.query.max_range): %w", asked.Round(time.Second), q.id, q.maxRange, ErrRange)
}

// checkSpansRange applies querier.max_metrics_range to the query's whole time range, because the Source
// sees only one part of it at a time. The idle hour and a counter's history do not count towards the
// limit. Queries that only ask which series exist, such as listings and dashboard variables, are exempt. So is a
// scan for weights, which a user cannot leave out of the query.
func (q *query) checkSpansRange(s *selection) error {
	if !slices.ContainsFunc(s.parts, func(p *part) bool { return p.scansForLabels }) || s.function == present {
		return nil
	}
	asked := s.times.length() - s.margins
	if w := s.windows; s.function.isCall() {
		asked = millis(int64(w.cuts[len(w.cuts)-1]-w.cuts[0]) * minuteMillis)
	}
	s.scansLong = q.maxSpansRange == 0 && asked > plan.UsualRange
	if q.maxSpansRange == 0 || asked <= q.maxSpansRange {
		return nil
	}
	if s.parts[0].isOfModels() {
		return errorf(http.StatusBadRequest, "the metrics of language models require reading spans, which is limited to a range of %s (querier.max_metrics_range), but the query covers %s: use a shorter time range", q.maxSpansRange, asked)
	}
	if !slices.ContainsFunc(s.parts, func(p *part) bool { return len(p.attributes) > 0 }) {
		return errorf(http.StatusBadRequest, "for a namespace-restricted user, the labels operation and service_namespace require reading spans, which is limited to a range of %s (querier.max_metrics_range), but the query covers %s: use a shorter time range",
			q.maxSpansRange, asked)
	}
	return errorf(http.StatusBadRequest, "the labels %s require reading spans, which is limited to a range of %s (querier.max_metrics_range), but the query covers %s: drop them with sum by (…), or use a shorter time range",
		strings.Join(q.attributeNames, ", "), q.maxSpansRange, asked)
}

// addNote appends text to a list of warnings or infos, unless the list is full or already contains it.
func addNote(to *[]string, text string) {
	if len(*to) < maxNotes && !slices.Contains(*to, text) {
		*to = append(*to, text)
	}
}

// addCompleteness merges the completeness of a response from the Source into the query's.
func (q *query) addCompleteness(o *storage.Completeness) {
	c := &q.notes.Completeness
	c.SourcesPlanned, c.SourcesRead, c.SourcesPruned = c.SourcesPlanned+o.SourcesPlanned, c.SourcesRead+o.SourcesRead, c.SourcesPruned+o.SourcesPruned
	c.BlockBytes, c.Gets, c.Bytes = c.BlockBytes+o.BlockBytes, c.Gets+o.Gets, c.Bytes+o.Bytes
	c.Ahead, c.Replaying = max(c.Ahead, o.Ahead), c.Replaying || o.Replaying
	c.Estimated = c.Estimated || o.Estimated
	c.AddFailed(o.Failed)
	if o.Outdated {
		addNote(&q.notes.Warnings, storage.OutdatedWarning)
	}
}

// Querier makes a query a promstorage.Queryable.
func (q *query) Querier(mint, maxt int64) (promstorage.Querier, error) {
	return &querier{Querier: promstorage.NoopQuerier(), query: q, mint: mint, maxt: maxt}, nil
}

// querier supplies the engine with the series of the selections and with extra series.
type querier struct {
	promstorage.Querier // for extra series; set when they are first selected
	query               *query
	mint, maxt          int64
	open                bool
}

func (r *querier) Select(ctx context.Context, _ bool, hints *promstorage.SelectHints, matchers ...*labels.Matcher) promstorage.SeriesSet {
	set := &seriesSet{rest: promstorage.EmptySeriesSet()}
	if s := r.query.byMatcher[matchers[0]]; s != nil {
		if set.own = s.series(); s.function.isCall() {
			return set
		}
	}
	set.own = append(set.own, r.query.events[matchers[0]]...)
	if !r.query.mayBeExtra(matchers) {
		return set
	}
	if !r.open {
		extra, err := r.query.extra().Querier(r.mint, r.maxt)
		if err != nil {
			return promstorage.ErrSeriesSet(err)
		}
		r.Querier, r.open = extra, true
	}
	if r.query.isInsideAbsent(matchers) {
		ctx = context.WithValue(ctx, absentKey{}, true)
	}
	set.rest = r.Querier.Select(ctx, false, hints, matchers...)
	return set
}

// seriesSet yields the series in own, followed by the series in rest.
type seriesSet struct {
	own  []promstorage.Series
	rest promstorage.SeriesSet
	at   promstorage.Series
}

func (s *seriesSet) Next() bool {
	switch {
	case len(s.own) > 0:
		s.at, s.own = s.own[0], s.own[1:]
	case s.rest.Next():
		s.at = s.rest.At()
	default:
		return false
	}
	return true
}

func (s *seriesSet) At() promstorage.Series            { return s.at }
func (s *seriesSet) Err() error                        { return s.rest.Err() }
func (s *seriesSet) Warnings() annotations.Annotations { return s.rest.Warnings() }
