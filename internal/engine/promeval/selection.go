package promeval

import (
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/promnames"
)

// function says what the values of a selection are.
type function uint8

const (
	counter function = iota // all spans up to the time
	present                 // 1 where the counter exists, for queries that ignore its value
	rate
	increase
	irate
)

// isCall reports whether the values replace a function call rather than a plain selector.
func (f function) isCall() bool { return f >= rate }

var functions = map[string]function{"rate": rate, "increase": increase, "irate": irate}

// selection holds the series that a selector matches, summed over the labels that are not kept.
type selection struct {
	matchers []*labels.Matcher
	keep     func(label string) bool
	parts    []*part

	function function
	over     time.Duration // the range of the function
	times    grid
	margins  time.Duration // how much of times lies beyond the range that the query asks for
	// statistic, if not nil, computes the values from the histograms.
	statistic *statistic
	// refined says that classic and native histograms are both given to the engine in refinedSchema.
	refined bool
	// insideAbsent says that a rate exists only where its own window has spans.
	insideAbsent bool
	// scansLong says that it scans the spans of more than plan.UsualRange, and that no limit on the range applies.
	scansLong bool

	// windows holds the minutes that each value counts, and is nil for present. A series exists at a time
	// if it has a span in alive or, for a rate, in windows.
	windows, alive *windows
}

// part is the share of a selection that belongs to one metric.
type part struct {
	*selection
	*metric
	buckets []bound // the matching buckets, for a classic histogram
	// needed and attributes are what the Source must group by: the labels that are kept or matched.
	needed         []promnames.Label
	by             rollups.Fields
	attributes     []int // indexes into the tenant's attributes
	services       []string
	scans          bool // the Source must read spans
	scansForLabels bool // it must do so even without weights
	// environment is the only one that can match, or nil.
	environment *string
	follower    Follower // may be nil

	tables      map[string]*table // by labels
	heldSamples int               // the most that the sweeps of the tables have held
	ends        [len(edgeEnds)]seenNodes
}

func (q *query) newSelection(matchers []*labels.Matcher, keep func(string) bool) *selection {
	s := &selection{matchers: matchers, keep: keep}
	for _, m := range q.selectMetrics(matchers, q) {
		if p := q.newPart(s, m); p != nil {
			s.parts = append(s.parts, p)
		}
	}
	return s
}

// newPart returns nil if no series of the metric can match.
func (q *query) newPart(s *selection, m *metric) *part {
	p := &part{selection: s, metric: m, tables: map[string]*table{}}
	has := []string{nameLabel}
	needs := func(label string) bool {
		has = append(has, label)
		return s.keep(label) || names(s.matchers, label)
	}
	for _, l := range q.labelsOfMetric(m) {
		if needs(l.Name) {
			p.needed, p.by = append(p.needed, l), p.by|l.Field
		}
		if (l.Field == rollups.ByService || l.Field == rollups.ByClient || l.Field == rollups.ByServer) && p.services == nil {
			p.services = onlyValues(s.matchers, l.Name)
		}
		if l.Field == rollups.ByEnvironment && !m.isOfModels() {
			p.environment = onlyEnvironment(s.matchers)
		}
	}
	for i, name := range q.attributeNames {
		if m.hasAttribute(name) && needs(name) {
			p.attributes = append(p.attributes, i)
		}
	}
	view, redacted := rollups.View{By: p.by}, q.restricted && m.subject == rollups.Operations
	p.scansForLabels = m.isOfModels() || len(p.attributes) > 0 || redacted && view.UsesAttributes()
	p.scans = p.scansForLabels || redacted && q.weighted
	if m.bounds != nil {
		has = append(has, boundLabel)
		if p.buckets, _ = m.naming.selectBounds(m.bounds, s.matchers); p.buckets == nil {
			return nil
		}
	}
	for _, matcher := range s.matchers {
		if !slices.Contains(has, matcher.Name) && !matcher.Matches("") {
			return nil
		}
	}
	return p
}

// sweeps reports whether the values are computed from whole histograms.
func (p *part) sweeps() bool {
	return p.function != present && (p.isNative() || p.statistic != nil || p.refined)
}

// needsFine reports whether the values need fine histograms.
func (p *part) needsFine() bool {
	if p.statistic != nil {
		return p.statistic.fine
	}
	return p.sweeps() || slices.ContainsFunc(p.buckets, bound.needsFine)
}

// onlyValues returns the values to which the matchers restrict a label, or nil if they give no such list.
func onlyValues(matchers []*labels.Matcher, name string) []string {
	for _, m := range matchers {
		var values []string
		switch {
		case m.Name != name:
		case m.Type == labels.MatchEqual:
			values = []string{m.Value}
		case m.Type == labels.MatchRegexp:
			values = m.SetMatches()
		}
		// U+FFFD replaces invalid bytes in spans, so it cannot be matched literally. See labelValue.
		if len(values) > 0 && !slices.ContainsFunc(values, func(v string) bool { return v == "" || strings.ContainsRune(v, utf8.RuneError) }) {
			return values
		}
	}
	return nil
}

// onlyEnvironment returns the one environment that the matchers accept, or nil. The Source counts one environment
// exactly, even where it would fold it in an answer for all.
func onlyEnvironment(matchers []*labels.Matcher) *string {
	values := onlyValues(matchers, promnames.LabelEnvironment)
	if len(values) == 1 && rollups.IsOneEnvironment(values[0]) {
		return &values[0]
	}
	isEmpty := func(m *labels.Matcher) bool {
		return m.Name == promnames.LabelEnvironment && m.Type == labels.MatchEqual && m.Value == ""
	}
	if slices.ContainsFunc(matchers, isEmpty) {
		return new("")
	}
	return nil
}

// labelValue converts text from a span to valid UTF-8, which Prometheus clients require.
func labelValue(text string) string { return strings.ToValidUTF8(text, string(utf8.RuneError)) }

// minutes returns the length of the window of rate, increase or irate.
func (s *selection) minutes() int64 {
	if s.function == irate {
		return 1
	}
	return wholeMinutes(s.over)
}

// wholeMinutes rounds a range to at least one minute. A half rounds down: Grafana's ranges are one step plus
// 15 or 30 seconds, and a range of exactly one step is cheapest.
func wholeMinutes(d time.Duration) int64 {
	return max(1, int64((d-1).Round(time.Minute)/time.Minute))
}

// divisor returns what the sum of a window is divided by.
func (s *selection) divisor() float64 {
	switch s.function {
	case counter, present:
		return 1
	case increase:
		return float64(s.minutes()*60) / s.over.Seconds()
	}
	return float64(s.minutes() * 60)
}

// labelsOf returns the kept labels of a key, without __name__ and le. ok is false if the key does not
// match the selector.
func (p *part) labelsOf(k *rollups.Key, attributeNames []string, b *labels.ScratchBuilder) (_ labels.Labels, ok bool) {
	if p.follower != nil {
		followed := p.follower.Rename(*k)
		k = &followed
	}
	b.Reset()
	add := func(name, value string) bool {
		if value = labelValue(value); value != "" && p.keep(name) {
			b.Add(name, value)
		}
		return accepts(p.matchers, name, value)
	}
	for _, l := range p.needed {
		if !add(l.Name, l.Value(k)) {
			return labels.EmptyLabels(), false
		}
	}
	values := k.AttributeValues()
	for n, i := range p.attributes {
		value := ""
		if n < len(values) {
			value = values[n]
		}
		if !add(attributeNames[i], value) {
			return labels.EmptyLabels(), false
		}
	}
	b.Sort()
	return b.Labels(), true
}
