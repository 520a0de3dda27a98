package ruler

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/big"
	"net/http"
	"slices"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/clewtrace/clew/frontend/ruler/objective"
	"github.com/clewtrace/clew/frontend/ruler/propose"
	"github.com/clewtrace/clew/frontend/ruler/stored"
	"github.com/clewtrace/clew/internal/engine/promeval"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	previewRange = 7 * 24 * time.Hour
	// A preview reads the newest hour first, and then pieces that double up to longestPiece. If it runs out of
	// time, it has the most recent part of the week.
	longestPiece = 12 * time.Hour
	// maxPreviewPoints and maxPreviewFirings bound the response.
	maxPreviewPoints, maxPreviewFirings = 336, 100
)

// previewJSON says when a rule would have fired. Times are Unix milliseconds.
type previewJSON struct {
	Start int64 `json:"start"`
	End   int64 `json:"end"`
	// Count is the number of alerts that would have fired, and Firings lists the latest, newest first.
	Count   int          `json:"count"`
	Firings []firingJSON `json:"firings"`
	// FiringSeconds is the time during which at least one of them fired.
	FiringSeconds float64 `json:"firingSeconds"`
	// Each point of the chart covers Step milliseconds. For an alert, Values has its highest value, or with < the
	// lowest. For an SLO it has the highest share of bad calls in 5 minutes.
	Step   int64      `json:"step"`
	Values []*float64 `json:"values"`
	Firing []bool     `json:"firing"`
	// Estimate is set if the values are quantiles from histograms.
	Estimate bool `json:"estimate,omitempty"`
	// Calls and BadCalls are the totals of an SLO.
	Calls    *objective.Number `json:"calls,omitempty"`
	BadCalls *objective.Number `json:"badCalls,omitempty"`
	Warnings []string          `json:"warnings,omitempty"`
}

type firingJSON struct {
	Labels     map[string]string `json:"labels"`
	FiredAt    int64             `json:"firedAt"`
	ResolvedAt int64             `json:"resolvedAt,omitempty"` // absent if it would fire now
}

// replay holds the results of a rule's past evaluations, which are numbered from the one at first.
type replay struct {
	first    time.Time
	interval time.Duration
	values   []float64 // for the chart; NaN if there is none
	series   map[string]*replayedSeries
	// known is the first evaluation that was computed, and shown the first that belongs to the week. The
	// earlier ones let a pending alert carry over.
	known, shown int
	lowest       bool
	warnings     []string
	// calls are those of an SLO. readFrom is zero unless the time ran out, and they lack the earlier ones.
	calls    *objective.Replay
	readFrom time.Time
}

type replayedSeries struct {
	labels map[string]string
	holds  big.Int // a bit for each evaluation
}

func newReplay(first, shown, last time.Time, interval time.Duration) *replay {
	first = floor(first, interval)
	return &replay{first: first, interval: interval, shown: int((shown.Sub(first) + interval - 1) / interval), series: map[string]*replayedSeries{},
		values: slices.Repeat([]float64{math.NaN()}, int(last.Sub(first)/interval)+1)}
}

func (p *replay) timeOf(i int) time.Time { return p.first.Add(time.Duration(i) * p.interval) }

func (p *replay) warn(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(p.warnings, text) && len(p.warnings) < 10 {
		p.warnings = append(p.warnings, text)
	}
}

// extreme returns the value that is closer to firing. It ignores NaN.
func (p *replay) extreme(a, b float64) float64 {
	if math.IsNaN(a) || p.lowest && b < a || !p.lowest && b > a {
		return b
	}
	return a
}

func (p *replay) seriesOf(of labels.Labels) *replayedSeries {
	id := of.String()
	if p.series[id] == nil {
		p.series[id] = &replayedSeries{labels: of.Map()}
	}
	return p.series[id]
}

// preview computes when a rule would have fired in the last week, from the spans that are stored now.
func (e *evaluator) preview(ctx context.Context, id tenant.ID, rule storedRule) (*previewJSON, error) {
	p, err := e.replay(ctx, id, rule)
	switch {
	case err != nil:
		return nil, err
	case p == nil:
		end := e.lastEvaluation().UnixMilli()
		return &previewJSON{Start: end, End: end, Step: time.Minute.Milliseconds(), Firings: []firingJSON{}, Values: []*float64{}, Firing: []bool{},
			Warnings: []string{"the tenant has no spans up to the last complete minute, so there is nothing to test the rule on"}}, nil
	case rule.objective != nil:
		return p.previewObjective(rule.objective), nil
	}
	out := p.summary(rule.rule.For)
	out.Estimate = hasQuantiles(rule.rule.Expr)
	if !slices.ContainsFunc(out.Values, func(v *float64) bool { return v != nil }) {
		out.Warnings = append(out.Warnings, "the query has no values in this time range: check its names and filters")
	}
	return out, nil
}

func (e *evaluator) lastEvaluation() time.Time {
	return floor(time.Now().Add(-e.ruler.cfg.QueryOffset), time.Minute)
}

// replay reads what a rule would have seen in the last week. It returns nil if the tenant has no spans.
func (e *evaluator) replay(ctx context.Context, id tenant.ID, rule storedRule) (*replay, error) {
	end := e.lastEvaluation()
	timeout := e.ruler.cfg.Stored.PreviewTimeout
	if deadline, ok := ctx.Deadline(); ok {
		timeout = min(timeout, time.Until(deadline)*9/10)
	}
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, errPreviewTimeout)
	defer cancel()
	spansFrom, err := e.firstSpans(ctx, id, end.Add(-previewRange-objective.LongestBurn), end)
	if err != nil {
		return nil, err
	}
	// Before the first spans, an alert on too few calls would fire all the time.
	start := later(end.Add(-previewRange), spansFrom.Add(time.Minute))
	if start.After(end) {
		return nil, nil
	}
	if rule.objective != nil {
		return e.replayObjective(ctx, id, rule.objective, spansFrom, start, end)
	}
	return e.replayAlert(ctx, id, rule, later(start.Add(-rule.rule.For), spansFrom.Add(time.Minute)), start, end)
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

var errPreviewTimeout = stored.Errorf(http.StatusGatewayTimeout, "the preview took too long: narrow the query, or raise ruler.stored.preview_timeout and frontend.query_timeout")

// firstSpans returns the first minute of a time range in which the tenant has spans, or the end of the range.
func (e *evaluator) firstSpans(ctx context.Context, id tenant.ID, from, to time.Time) (time.Time, error) {
	first, end := rollups.Of(floor(from, time.Hour)), rollups.Of(floor(to, time.Hour).Add(time.Hour))
	for _, step := range []rollups.Minute{60, 1} {
		// The ruler's own querier is not bound by limits.query.max_range.
		series, _, err := spansOf{e.ruler.o.Querier, id}.Rollups(ctx, &rollups.Request{Subject: rollups.Operations, From: first, To: end, Step: uint32(step)})
		if err != nil || len(series) == 0 || len(series[0].Points) == 0 {
			return to, err
		}
		first = series[0].Points[0].Minute
		end = first + step
	}
	return first.Time(), nil
}

// longestRead returns the longest time range for one query of a preview or a chart.
func (e *evaluator) longestRead(id tenant.ID) time.Duration {
	longest, limit := longestPiece, &e.ruler.o.Limits.Of(id).Query
	for _, most := range []time.Duration{limit.MaxRange, cmp.Or(limit.MaxMetricsRange, e.ruler.o.MaxMetricsRange)} {
		if most > 0 {
			longest = min(longest, most/2) // the rest is for the windows of the query
		}
	}
	return longest
}

// backwards calls read for pieces [from, to) of n steps, newest first. It returns the first step that was read,
// which is above 0 if the time ran out.
func (e *evaluator) backwards(ctx context.Context, id tenant.ID, n int, step time.Duration, read func(ctx context.Context, from, to int) error) (int, error) {
	longest := e.longestRead(id)
	for to, piece := n, min(time.Hour, longest); to > 0; piece = min(2*piece, longest) {
		from := max(0, to-max(1, int(piece/step)))
		pieceCtx, release := e.ruler.o.Memory.Account(ctx)
		err := read(pieceCtx, from, to)
		release()
		if err != nil {
			if err = reasonOf(ctx, err); errors.Is(err, errPreviewTimeout) && to < n {
				return to, nil
			}
			return 0, err
		}
		to = from
	}
	return 0, nil
}

func (e *evaluator) replayAlert(ctx context.Context, id tenant.ID, rule storedRule, first, start, end time.Time) (*replay, error) {
	values, err := rule.Alert.Values()
	if err != nil {
		return nil, err
	}
	interval := values.Group.Interval
	p := newReplay(first, start, floor(end, interval), interval)
	p.lowest = rule.Alert.Op == "<"
	if values.PromQL != nil {
		metrics := &e.ruler.o.Limits.Of(id).Metrics
		_, p.warnings = promeval.Check(values.PromQL, metrics, e.ruler.rulesOf(id).check(metrics))
	}
	ctx, err = e.contextOf(ctx, rule.rule)
	if err != nil {
		return nil, err
	}
	ctx, missing := withGaps(ctx)
	skipped := int((first.Sub(p.first) + interval - 1) / interval)
	p.known, err = e.backwards(ctx, id, len(p.values)-skipped, interval, func(pieceCtx context.Context, from, to int) error {
		m, err := e.of(rule.rule).over(pieceCtx, id, values, p.timeOf(skipped+from), p.timeOf(skipped+to-1))
		if err != nil {
			return asRuleError(err)
		}
		for _, s := range m {
			var series *replayedSeries
			for _, point := range s.Floats {
				i := int(time.UnixMilli(point.T).Sub(p.first) / interval)
				if i < skipped+from || i >= skipped+to {
					continue
				}
				if p.values[i] = p.extreme(p.values[i], point.F); !rule.Alert.Holds(point.F) {
					continue
				}
				if series == nil {
					known := len(p.series)
					series = p.seriesOf(labels.NewBuilder(s.Metric).Del(model.MetricNameLabel).Labels())
					if len(p.series) > e.ruler.cfg.MaxSeries {
						return stored.Errorf(http.StatusUnprocessableEntity, "more than %d series meet the condition (ruler.max_series): aggregate them with sum by (…)", e.ruler.cfg.MaxSeries)
					}
					if err := memory.Of(ctx).Keep(int64((len(p.series) - known) * (len(p.values)/8 + 512 + 2*int(s.Metric.ByteSize())))); err != nil {
						return err
					}
				}
				series.holds.SetBit(&series.holds, i, 1)
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	p.noteGaps(p.known > 0, missing.String())
	if omitted := missing.omitted(); omitted != "" {
		p.warn("%s", omitted)
	}
	p.known += skipped
	return p, nil
}

// asRuleError gives a status to the errors that a rule's own result causes.
func asRuleError(err error) error {
	if errors.Is(err, errHistogram) || errors.Is(err, errSameLabels) {
		return stored.Errorf(http.StatusUnprocessableEntity, "query: %v", err)
	}
	return err
}

func (p *replay) noteGaps(timedOut bool, lacks string) {
	if timedOut {
		p.warn("the preview covers only the most recent part of the week, because it reached ruler.stored.preview_timeout: narrow the query, or raise that timeout")
	}
	if lacks != "" {
		p.warn("the preview is incomplete: %s", lacks)
	}
}

// past describes the known evaluations.
func (p *replay) past(window time.Duration, incidents []propose.Period) propose.Past {
	return propose.Past{First: p.timeOf(p.known), Interval: p.interval, Count: len(p.values) - p.known, Window: window, Incidents: incidents}
}

// summary turns the evaluations into alerts, as timing.advance does, and into a chart.
func (p *replay) summary(hold time.Duration) *previewJSON {
	n := len(p.values)
	shown := min(max(p.known, p.shown), n)
	perPoint := max(1, (n-shown+maxPreviewPoints-1)/maxPreviewPoints)
	out := &previewJSON{Start: p.timeOf(min(shown, n-1)).UnixMilli(), End: p.timeOf(n - 1).UnixMilli(), Step: int64(perPoint) * p.interval.Milliseconds(),
		Firings: []firingJSON{}, Values: []*float64{}, Firing: []bool{}, Warnings: p.warnings}
	keepLatest := func() {
		slices.SortStableFunc(out.Firings, func(a, b firingJSON) int { return cmp.Compare(b.FiredAt, a.FiredAt) })
		out.Firings = out.Firings[:min(len(out.Firings), maxPreviewFirings)]
	}
	firing, wait := make([]bool, n), int((hold+p.interval-1)/p.interval)
	for _, id := range slices.Sorted(maps.Keys(p.series)) {
		s := p.series[id]
		for from := p.known; from < n; from++ {
			to := from
			for to < n && s.holds.Bit(to) == 1 {
				to++
			}
			if fired := max(from+wait, shown); fired < to {
				f := firingJSON{Labels: s.labels, FiredAt: p.timeOf(fired).UnixMilli()}
				if to < n {
					f.ResolvedAt = p.timeOf(to).UnixMilli()
				}
				out.Count, out.Firings = out.Count+1, append(out.Firings, f)
				for i := fired; i < to; i++ {
					firing[i] = true
				}
			}
			from = to
		}
		if len(out.Firings) > 10*maxPreviewFirings {
			keepLatest()
		}
	}
	keepLatest()
	for from := shown; from < n; from += perPoint {
		value, fires := math.NaN(), false
		for i := from; i < min(from+perPoint, n); i++ {
			if value = p.extreme(value, p.values[i]); firing[i] {
				fires, out.FiringSeconds = true, out.FiringSeconds+p.interval.Seconds()
			}
		}
		out.Values, out.Firing = append(out.Values, finite(value)), append(out.Firing, fires)
	}
	return out
}

// finite returns nil for the values that JSON cannot hold.
func finite(v float64) *float64 {
	if math.IsNaN(v) || math.IsInf(v, 0) {
		return nil
	}
	return &v
}
