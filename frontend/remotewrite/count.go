package remotewrite

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/promnames"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

const (
	queryTimeout = 2 * time.Minute
	// agingStep is how many minutes a tier grows before its oldest minutes move to the next tier.
	agingStep = 60
	// Samples wait while the days are checked for late spans, which takes minutes at a million spans per second. The
	// next check therefore comes restFactor times its duration later at the earliest, or after longestRest.
	restFactor, longestRest = 30, 2 * time.Hour
)

// reviewEvery is the number of rounds between two checks of a tier for late spans.
var reviewEvery = [tiers]int{hours: 5, days: 15}

var (
	errIncomplete = errors.New("not all spans can be read")
	errOtherRules = errors.New("the tenant's rules for operations, weights or environments have changed")
)

// counter keeps a ledger up to date with the spans of a tenant. After an error the ledger is consistent, and
// the next call counts what was missed.
type counter struct {
	*ledger
	source rollups.Source
	tenant tenant.ID
	fields []storage.Field // of ledger.attributes
	names  []string        // of their labels
	labels [rollups.Subjects][]promnames.Label

	graph    int // the version of the rules that the edges were last counted by; 0 if unknown
	tooLarge map[owner]backoff
	// masked has the results of labelValue, because every round reads the same names.
	masked      map[string]string
	maskedBytes int
	restUntil   time.Time // no check of the days begins earlier
	// mayHaveMoved is set if the edges of the hours must be read before the next samples are sent.
	mayHaveMoved bool
}

// query runs one rollup request. gap is the reason why the answer is incomplete, if it is.
func (c *counter) query(ctx context.Context, r *rollups.Request) (a *rollups.Answer, gap, err error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	if a, err = c.source.Rollups(ctx, c.tenant, r); err != nil {
		return nil, nil, fmt.Errorf("count the minutes from %s: %w", r.From.Time().UTC().Format(time.RFC3339), err)
	}
	if failed := a.Completeness.Failed; len(failed) > 0 {
		gap = fmt.Errorf("%w: %s: %s", errIncomplete, failed[0].Name, failed[0].Reason)
	} else if !a.Completeness.Complete() {
		gap = fmt.Errorf("%w: an ingester is still replaying its WAL", errIncomplete)
	}
	return a, gap, c.follow(r, a)
}

// follow adapts the ledger to the rules by which a querier has counted. The answer tells them, because queriers
// reload the tenant's limits at other times than this process, and may run another release.
func (c *counter) follow(r *rollups.Request, a *rollups.Answer) error {
	if r.Subject == rollups.Edges {
		graph := a.Graph()
		for tier := range tiers {
			if c.graph != 0 && c.graph != graph && c.edges[tier+1] < c.edges[tier] {
				c.otherGraph |= 1 << tier
			}
		}
		c.graph = graph
	}
	used := c.options.usedRules(a.Rules)
	if used == c.rules || a.Rules == "" {
		return nil
	}
	if operations, _, _ := strings.Cut(used, "/"); operations+c.rules == used { // after switchToOperations
		c.rules = used
		return nil
	}
	c.settle(basis{c.attributes, c.options, used})
	return errOtherRules
}

// request returns a request that groups by all labels of a subject.
func (c *counter) request(s rollups.Subject, from, to, step rollups.Minute) *rollups.Request {
	r := &rollups.Request{Subject: s, From: from, To: to, Step: uint32(step), MaxBytes: maxAnswerBytes,
		Durations: true, Percentiles: c.options.has(withNative), Weighted: c.options.has(withWeights)}
	for _, l := range c.labels[s] {
		r.By |= l.Field
	}
	if s == rollups.Operations {
		r.Attributes = c.fields
	}
	return r
}

func (c *counter) labelsOf(s rollups.Subject, k *rollups.Key) (out []label) {
	for _, l := range c.labels[s] {
		out = appendLabel(out, l.Name, c.labelValue(l.Value(k)))
	}
	for i, v := range k.AttributeValues() {
		out = appendLabel(out, c.names[i], v)
	}
	return sortLabels(out)
}

// subjects lists edges first. They are few, and should not have to evict operations that were just added.
var subjects = [...]rollups.Subject{rollups.Edges, rollups.Operations}

// advance recounts the last minute, and counts the new minutes before to. If some spans cannot be read, it
// fails unless acceptGap is set.
func (c *counter) advance(ctx context.Context, to rollups.Minute, acceptGap bool) (gap, err error) {
	from, last := c.edges[1], c.edges[0]
	to = max(to, last)
	var again, fresh []*table
	for _, s := range subjects {
		parts := [][2]rollups.Minute{{from, last}, {last, to}}
		if last-from == to-last { // the usual case: one query covers both
			parts = [][2]rollups.Minute{{from, to}}
		}
		for _, p := range parts {
			if p[0] == p[1] {
				continue
			}
			step := (p[1] - p[0]) / rollups.Minute(3-len(parts))
			tables, missing, err := c.read(ctx, s, p[0], p[1], step)
			if err != nil {
				return nil, err
			}
			if missing != nil {
				if gap = missing; !acceptGap {
					return gap, gap
				}
			}
			if p[0] < last {
				again = append(again, tables[0])
			}
			if p[1] > last {
				fresh = append(fresh, tables[len(tables)-1])
			}
		}
	}
	for _, t := range again {
		c.mayHaveMoved = c.mayHaveMoved || t.subject == rollups.Edges && c.mayTakeOlderCalls(t)
		c.refresh(lastMinute, t, false)
	}
	if to > last {
		c.extend(to, fresh...)
	}
	return gap, nil
}

// skipIfUnchanged moves the ledger on to a minute if one cheap query shows that no span has arrived, in any
// tier. The query uses the cached manifest, so it sends no request to the store. Its result is only compared
// and never counted: a querier with an older manifest could make counted spans seem to come and go.
func (c *counter) skipIfUnchanged(ctx context.Context, to rollups.Minute) bool {
	from, to := c.edges[tiers], max(to, c.edges[0])
	if from < to {
		spans, gap, err := c.countSpans(blocklist.WithMaxAge(ctx, 2*recountInterval), from, to)
		if err != nil || gap != nil || !c.hasCounted(spans, lastMinute, hours, days) {
			return false
		}
	}
	if to > c.edges[0] {
		c.extend(to)
	}
	return true
}

// spanCount has the errors too, because a span can be replaced by a copy that has failed.
type spanCount struct{ calls, errors float64 }

// hasCounted reports whether some tiers add up to a count.
func (c *counter) hasCounted(want spanCount, in ...int) bool {
	var sum spanCount
	for _, tier := range in {
		own := c.spans(tier)
		sum.calls += own.calls
		sum.errors += own.errors
	}
	return sameCount(sum.calls, want.calls) && sameCount(sum.errors, want.errors)
}

// countSpans returns the number of spans in some minutes.
func (c *counter) countSpans(ctx context.Context, from, to rollups.Minute) (spans spanCount, gap, err error) {
	a, gap, err := c.query(ctx, &rollups.Request{Subject: rollups.Operations, From: from, To: to, Step: uint32(to - from), Weighted: c.options.has(withWeights)})
	for i := 0; err == nil && i < len(a.Series); i++ {
		total := a.Series[i].Total()
		spans.calls += total.Calls
		spans.errors += total.Errors
	}
	return spans, gap, err
}

// review counts what has changed in an older tier. The total number of spans is cheap to query, and shows
// whether anything has. Edges also change through spans of other minutes, so thorough reads them in any case.
func (c *counter) review(ctx context.Context, tier int, thorough bool) error {
	from, to := c.edges[tier+1], c.edges[tier]
	if from == to {
		return nil
	}
	spans, gap, err := c.countSpans(ctx, from, to)
	if err != nil && !isRefusal(err) {
		return err
	}
	changed := err != nil || !c.hasCounted(spans, tier) || thorough && slices.ContainsFunc(c.entries, func(e *entry) bool { return e.inherits&(1<<tier) != 0 })
	if !changed && !thorough && c.otherGraph&(1<<tier) == 0 {
		return gap
	}
	edges, gap, err := c.read(ctx, rollups.Edges, from, to, to-from)
	if err != nil {
		return err
	}
	expired := false
	if changed {
		operations, missing, err := c.read(ctx, rollups.Operations, from, to, to-from)
		if err != nil {
			return err
		}
		// Spans disappear only when retention deletes their blocks.
		expired, gap = c.refresh(tier, operations[0], true), errors.Join(gap, missing)
	}
	c.refresh(tier, edges[0], expired)
	return gap
}

// moveOldest moves the minutes before to out of a tier.
func (c *counter) moveOldest(ctx context.Context, tier int, to rollups.Minute) error {
	from := c.edges[tier+1]
	if to <= from {
		return nil
	}
	var all []*table
	for _, s := range subjects {
		t, gap, err := c.read(ctx, s, from, to, to-from)
		if err := errors.Join(gap, err); err != nil {
			return err // unread spans would count in both tiers
		}
		all = append(all, t...)
	}
	c.age(tier, to, all...)
	return nil
}

// lookBack checks the tiers that are due in a round for late spans, and moves old minutes to the next tier.
// Minutes older than lateness are not checked again.
func (c *counter) lookBack(ctx context.Context, round int, lateness time.Duration) error {
	keep := [tiers]rollups.Minute{hours: min(60, rollups.Minute(lateness/time.Minute)), days: rollups.Minute(lateness / time.Minute)}
	var errs []error
	for tier := hours; tier < tiers; tier++ {
		began := time.Now()
		urgent := tier == hours && c.mayHaveMoved
		if !urgent && round%reviewEvery[tier] != 0 || tier == days && began.Before(c.restUntil) {
			continue
		}
		due := c.edges[0]-c.edges[tier+1] >= keep[tier]+agingStep
		err := c.review(ctx, tier, due || urgent || round%agingStep == 0)
		if urgent && err == nil {
			c.mayHaveMoved = false
		}
		if err == nil && due {
			err = c.moveOldest(ctx, tier, min(c.edges[0]-keep[tier], c.edges[tier]))
		}
		if errs = append(errs, err); tier == days {
			c.restUntil = began.Add(min(restFactor*time.Since(began), longestRest))
		}
	}
	return errors.Join(errs...)
}

// switchToWeights turns weights on without making any minute final, if none has a sampled span. They then count the
// same, so their late spans can still be found. Otherwise configure changes the basis.
func (c *counter) switchToWeights(ctx context.Context, acceptGap bool) error {
	from, to := c.edges[tiers], c.edges[0]
	if c.options.has(withWeights) || from == to {
		return nil
	}
	a, gap, err := c.query(ctx, &rollups.Request{Subject: rollups.Operations, From: from, To: to, Step: uint32(to - from), Weighted: true})
	switch {
	case isRefusal(err), errors.Is(err, errOtherRules), gap != nil && acceptGap:
		return nil
	case err != nil || gap != nil:
		return errors.Join(gap, err)
	}
	if !slices.ContainsFunc(a.Series, func(s rollups.Series) bool { return s.Total().Sampled > 0 }) {
		c.options |= withWeights
		c.rules = c.options.usedRules(a.Rules)
	}
	return nil
}

// configure applies the current settings of the target and the tenant, and reports whether the basis has changed.
func (c *counter) configure(t *Target, m *limits.Metrics) (changed bool) {
	options := optionsOf(t, m)
	c.maxSeries = t.MaxSeries
	c.useKinds(histogramKinds[t.Histograms])
	c.fields, c.names = m.Dimensions()
	for _, s := range subjects {
		c.labels[s] = slices.DeleteFunc(options.labels(s), func(l promnames.Label) bool {
			return s == rollups.Operations && slices.Contains(c.names, l.Name) // the attribute had the name first
		})
	}
	if options == c.options && slices.Equal(m.Attributes, c.attributes) {
		return false
	}
	hasSpanNames := !c.options.has(withOperation | withoutSpanName)
	if hasSpanNames && options == c.options|operationAsName && slices.Equal(m.Attributes, c.attributes) {
		c.switchToOperations()
		return true
	}
	c.settle(basis{attributes: slices.Clone(m.Attributes), options: options}) // the first answer tells the rules
	return true
}
