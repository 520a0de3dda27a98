package differences

import (
	"cmp"
	"context"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/significance"
	"github.com/clewtrace/clew/internal/mask"
	"github.com/clewtrace/clew/internal/shorten"
	"github.com/clewtrace/clew/storage"
)

// compare() counts the keys and the variants of a span's flags apart, and sees no other span. So flags are compared in
// samples of calls, each flag like an attribute of only the calls that have evaluated it.

// maxFlagBytes cuts keys and variants. A value may be a whole JSON document.
const maxFlagBytes = 100

// FlagChange says that the affected calls of an incident got another variant of a feature flag after it had begun.
type FlagChange struct {
	Flag    string `json:"flag"`
	Variant string `json:"variant"`
	// At is the start of the first sampled call with it, in milliseconds since the Unix epoch. The change may be earlier.
	At int64 `json:"at"`
}

// Flags has samples of the calls of a problem, with the flags that they have evaluated.
type Flags struct {
	// Later has the changes after the problem began, oldest first.
	Later []FlagChange

	sources []flagSource
	now     [2][]flaggedCall // the affected calls and the others
}

// ReadFlags samples the flags of a problem. now is the result of q.Compare. It returns nil if q.Service records no flags.
func (q *Query) ReadFlags(ctx context.Context, now *Differences) (*Flags, error) {
	sources, err := q.flagSources(ctx)
	if err != nil || sources == nil {
		return nil, err
	}
	f := &Flags{sources: sources}
	bad := q.Calls + " && " + q.selection()
	for side, calls := range []string{bad, q.Calls + " && !(" + q.selection() + ")"} {
		f.now[side], err = q.sampleFlags(ctx, sources, calls, q.During, now.stored.spans[side])
		if err != nil {
			return nil, err
		}
	}
	course := f.now[selected]
	whole := storage.TimeRange{Start: min(q.onset(), q.During.Start), End: q.During.End}
	if whole != q.During {
		course, err = q.sampleFlags(ctx, sources, bad, whole, now.stored.spans[selected]*lengthOf(whole)/lengthOf(q.During))
	}
	f.Later = q.laterFlags(course, q.Usual*now.spans.both()/max(now.spans[selected], 1))
	return f, err
}

func lengthOf(r storage.TimeRange) float64 { return max(float64(r.End-r.Start), 1) }

// laterFlags finds the changes in a sample of the affected calls, of which a share would be bad anyway.
func (q *Query) laterFlags(course []flaggedCall, usual float64) (changes []FlagChange) {
	for _, key := range keysOf(course) {
		calls := slices.DeleteFunc(slices.Clone(course), func(c flaggedCall) bool { return c.flags[key] == nil })
		variant, at := steepestRise(calls, key)
		if variant == "" || calls[at].start < q.onset()+uint64(onsetPrecision) {
			continue
		}
		all := float64(len(calls))
		elapsed := float64(calls[at].start-q.onset()) / float64(q.During.End-q.onset())
		if significance.Evidence(float64(at), all, usual*all*elapsed, all) >= minEvidence {
			changes = append(changes, FlagChange{shownFlag(key), shownFlag(variant), int64(calls[at].start) / int64(time.Millisecond)})
		}
	}
	slices.SortStableFunc(changes, func(a, b FlagChange) int { return cmp.Compare(a.At, b.At) })
	return changes
}

// steepestRise returns the variant of a flag that becomes significantly more frequent in some calls, if any, and the
// call from which it is.
func steepestRise(calls []flaggedCall, key string) (variant string, at int) {
	totals := variantsOf(calls, key)
	all := float64(len(calls))
	best := minCauseEvidence + math.Log(all)
	seen := map[string]float64{}
	for i, c := range calls {
		for _, e := range c.flags[key] {
			before := float64(i)
			evidence := significance.Evidence(totals[e.variant]-seen[e.variant], all-before, seen[e.variant], before)
			if evidence > best {
				best = evidence
				variant = e.variant
				at = i
			}
			seen[e.variant]++
		}
	}
	return variant, at
}

// candidates returns the variants that explain why calls are selected in now. usual is as in Differences.candidates.
// f may be nil.
func (f *Flags) candidates(now *Differences, usual float64) (all []candidate) {
	if f == nil {
		return nil
	}
	keys := keysOf(f.now[selected])
	for _, key := range keys {
		d := compareFlag(key, f.now, now.spans)
		for _, c := range d.candidates(usual) {
			affected := c.Affected * d.spans[selected]
			covered := affected - usual*(affected+c.Others*d.spans[rest])
			isSure := c.evidence >= minCauseEvidence+math.Log(float64(len(keys)))
			if !isSure || covered < minCovered*(now.spans[selected]-usual*now.spans.both()) {
				continue
			}
			f.name(&c, key, d)
			// Attributes are counted in all calls, so the sample's evidence would always lose against theirs.
			n := now.stored.spans
			n[selected] *= d.spans[selected] / now.spans[selected]
			n[rest] *= d.spans[rest] / now.spans[rest]
			c.evidence = significance.Evidence(c.Affected*n[selected], n[selected], c.Others*n[rest], n[rest])
			all = append(all, c)
		}
	}
	return all
}

// changedFlags returns the variants that nearly all affected calls have, and that few calls had before the problem.
func (s *causeSearch) changedFlags(ctx context.Context) (all []candidate, err error) {
	f := s.Flags
	if f == nil {
		return nil, nil
	}
	if err := s.readEarlierFlags(ctx); err != nil {
		return nil, err
	}
	for _, key := range keysOf(f.now[selected]) {
		d := compareFlag(key, [2][]flaggedCall{f.now[selected], s.earlierFlags}, sides{1, 1})
		if len(d.Attributes) == 0 || d.spans[selected] < minCovered {
			continue
		}
		c := candidateOf(&d.Attributes[0], d.Attributes[0].typical[:1])
		isNew := c.Affected >= minEverywhere && c.Others <= maxEarlierShare*c.Affected
		if isNew && c.evidence >= minCauseEvidence {
			f.name(&c, key, d)
			all = append(all, c)
		}
	}
	return all, nil
}

// readEarlierFlags sets s.before and s.earlierFlags.
func (s *causeSearch) readEarlierFlags(ctx context.Context) error {
	err := s.readEarlier(ctx)
	if err == nil && s.earlierFlags == nil {
		s.earlierFlags, err = s.sampleFlags(ctx, s.Flags.sources, s.Calls, s.earlier(), s.before.stored.spans.both())
	}
	return err
}

// earlierBadWith returns the share of the bad calls before the problem that had the variants of a candidate.
func (s *causeSearch) earlierBadWith(ctx context.Context, c *candidate) (float64, error) {
	expected := s.Usual * s.now.stored.spans.both() * lengthOf(s.earlier()) / lengthOf(s.During)
	bad, err := s.sampleFlags(ctx, s.Flags.sources, s.Calls+" && "+s.Bad, s.earlier(), expected)
	with := slices.DeleteFunc(slices.Clone(bad), func(call flaggedCall) bool { return !c.isIn(call) })
	return float64(len(with)) / max(float64(len(bad)), 1), err
}

// flagSlowdowns returns the factors by which the calls with the variants of a candidate have slowed down, and those with
// other variants. One that is not known is NaN.
func (s *causeSearch) flagSlowdowns(ctx context.Context, c *candidate) (with, without float64, err error) {
	err = s.readEarlierFlags(ctx)
	slowdown := func(counts func(flaggedCall) bool) float64 {
		return typicalDuration(s.Flags.now, s.now.spans, counts) / typicalDuration([2][]flaggedCall{s.earlierFlags}, sides{1}, counts)
	}
	return slowdown(c.isIn), slowdown(func(call flaggedCall) bool { return call.flags[c.key] != nil && !c.isIn(call) }), err
}

// typicalDuration returns the geometric mean of the durations of some calls of two samples, which stand for so many calls.
func typicalDuration(samples [2][]flaggedCall, calls sides, counts func(flaggedCall) bool) float64 {
	var logs, all float64
	for side, sample := range samples {
		weight := calls[side] / float64(len(sample))
		for _, call := range sample {
			if counts(call) {
				logs += weight * math.Log1p(float64(call.duration))
				all += weight
			}
		}
	}
	return math.Exp(logs / all)
}

// isIn reports whether a call has one of the variants of a candidate.
func (c *candidate) isIn(call flaggedCall) bool {
	return slices.ContainsFunc(call.flags[c.key], func(e evaluation) bool { return slices.Contains(c.variants, e.variant) })
}

// cameLater reports whether the affected calls got a variant of a candidate only after the problem had begun.
func (f *Flags) cameLater(c *candidate) bool {
	return slices.ContainsFunc(f.Later, func(l FlagChange) bool {
		return l.Flag == c.Flag && slices.ContainsFunc(c.variants, func(v string) bool { return shownFlag(v) == l.Variant })
	})
}

// sampledFlag is the only attribute in the result of compareFlag. A flag's own key might look like that of an outcome.
const sampledFlag = "span.variant"

// compareFlag compares the variants of a flag among those calls of two samples that have evaluated it. The samples
// stand for so many calls.
func compareFlag(key string, samples [2][]flaggedCall, calls sides) *Differences {
	count := func(weights sides) comparison {
		of := &compared{values: map[string]*sides{}, texts: map[string]string{}}
		for side, sample := range samples {
			for _, c := range sample {
				of.addEvaluations(c.flags[key], side, weights[side])
			}
		}
		return comparison{compared: map[string]*compared{sampledFlag: of}, spans: of.total}
	}
	weights := sides{calls[selected] / max(float64(len(samples[selected])), 1), calls[rest] / max(float64(len(samples[rest])), 1)}
	d := &Differences{comparison: count(weights), stored: count(sides{1, 1})}
	d.rankBy(func(string) bool { return false })
	return d
}

// addEvaluations counts a call with its evaluations of one flag, if it has any.
func (of *compared) addEvaluations(evaluations []evaluation, side int, weight float64) {
	if evaluations != nil {
		of.total[side] += weight
	}
	of.isList = of.isList || len(evaluations) > 1
	for _, e := range evaluations {
		literal := strconv.Quote(e.variant)
		if of.values[literal] == nil {
			of.values[literal] = new(sides)
			of.texts[literal] = e.variant
		}
		of.values[literal][side] += weight
	}
}

// name makes a candidate of compareFlag one about its flag.
func (f *Flags) name(c *candidate, key string, d *Differences) {
	var variants, conditions []string
	for _, literal := range c.literals {
		variant := d.compared[sampledFlag].texts[literal]
		c.variants = append(c.variants, variant)
		variants = append(variants, shownFlag(variant))
		for _, call := range f.now[selected] {
			at := slices.IndexFunc(call.flags[key], func(e evaluation) bool { return e.variant == variant })
			if at < 0 {
				continue
			}
			c.Call = call.Call
			condition := call.flags[key][at].condition()
			if condition != "" && !slices.Contains(conditions, condition) {
				conditions = append(conditions, condition)
			}
		}
	}
	c.key = key
	c.Flag = shownFlag(key)
	c.Attribute = flagPrefix + c.Flag
	c.Value = anyOf(variants)
	if len(variants) > 1 {
		c.Values = variants
	}
	c.Condition = eitherOf(conditions)
	c.Sampled = int(d.stored.spans.both())
}

// condition returns the TraceQL for the spans with the same evaluation, or "" if it is in a log record or is masked.
func (e evaluation) condition() string {
	pair := e.key + pairSeparator + e.variant
	switch {
	case e.source.inRecords, shownFlag(e.key) != cutFlag(e.key), shownFlag(e.variant) != cutFlag(e.variant):
		return ""
	case cutFlag(e.key) != e.key:
		pair = strings.TrimSuffix(cutFlag(e.key), ellipsis)
	case cutFlag(e.variant) != e.variant:
		pair = e.key + pairSeparator + strings.TrimSuffix(cutFlag(e.variant), ellipsis)
	default:
		return e.source.pair(e.field) + " = " + strconv.Quote(pair)
	}
	return e.source.pair(e.field) + " =~ " + strconv.Quote("(?s)"+regexp.QuoteMeta(pair)+".*")
}

const ellipsis = "…"

// shownFlag returns a key or a variant as a cause has it.
func shownFlag(text string) string { return mask.Shortened(text, maxFlagBytes) }

func cutFlag(text string) string { return shorten.Bytes(text, maxFlagBytes) }

// keysOf returns the keys of the flags that some calls have evaluated, sorted.
func keysOf(calls []flaggedCall) []string {
	keys := map[string]bool{}
	for _, c := range calls {
		for key := range c.flags {
			keys[key] = true
		}
	}
	return slices.Sorted(maps.Keys(keys))
}

// variantsOf counts the calls with each variant of a flag.
func variantsOf(calls []flaggedCall, key string) map[string]float64 {
	counts := map[string]float64{}
	for _, c := range calls {
		for _, e := range c.flags[key] {
			counts[e.variant]++
		}
	}
	return counts
}
