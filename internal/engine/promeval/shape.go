package promeval

import (
	"maps"
	"slices"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/promnames"
)

// Shape describes the series that an expression can return, independently of the stored spans. The zero
// value is a series without labels. A Shape is immutable.
type Shape struct {
	labels map[string]labelShape
	// open says that the series may have any other label too.
	open bool
	// native says that the series may be native histograms.
	native bool
	// empty, if set, explains why the expression never returns a series.
	empty string
	// subject is what the metric of a selector counts; nil for other series.
	subject *rollups.Subject
	// limit is the largest value that the series can have; 0: unknown.
	limit float64
}

// labelShape describes a label that series may have.
type labelShape struct {
	always bool     // every series has it
	values []string // the possible values, with "" for absent; nil means any
	// defined lists every value that Clew can give the label, before any matcher applies. Nil means any
	// value.
	defined []string
}

// AnyShape is the Shape of series about which nothing is known.
func AnyShape() Shape { return Shape{open: true} }

// Native reports whether the series may be native histograms of Clew's metrics.
func (s Shape) Native() bool { return s.native }

// With returns the Shape of the same series after some labels were set, as a recording rule does.
func (s Shape) With(set labels.Labels) Shape {
	limit := s.limit
	s = s.only(everyLabel)
	s.limit = limit
	set.Range(func(l labels.Label) {
		s.labels[l.Name] = labelShape{always: l.Value != "", values: []string{l.Value}}
	})
	return s
}

// Named returns the Shape of the same series under a metric name.
func (s Shape) Named(name string) Shape { return s.With(labels.FromStrings(nameLabel, name)) }

func (s Shape) name() string {
	if values := s.labels[nameLabel].values; len(values) == 1 {
		return values[0]
	}
	return ""
}

func (s Shape) mayHave(label string) bool {
	_, ok := s.labels[label]
	return ok || s.open
}

// valuesOf returns the possible values of a label, or nil if any value is possible.
func (s Shape) valuesOf(label string) []string {
	if !s.mayHave(label) {
		return []string{""}
	}
	return s.labels[label].values
}

// only returns a copy with some of the labels, for an expression that computes new values.
func (s Shape) only(keep func(string) bool) Shape {
	out := Shape{labels: map[string]labelShape{}, open: s.open, native: s.native, empty: s.empty}
	for name, l := range s.labels {
		if keep(name) {
			out.labels[name] = l
		}
	}
	return out
}

// exactly returns a copy with the listed labels and no others.
func (s Shape) exactly(list []string) Shape {
	out := Shape{labels: map[string]labelShape{}, native: s.native, empty: s.empty}
	for _, name := range list {
		if s.mayHave(name) {
			out.labels[name] = s.labels[name]
		}
	}
	return out
}

// without returns a copy that has neither the metric name nor some labels.
func (s Shape) without(list ...string) Shape {
	return s.only(func(name string) bool { return name != nameLabel && !slices.Contains(list, name) })
}

// union returns a Shape that covers the series of both a and b.
func union(a, b Shape) Shape {
	if a.empty != "" || b.empty != "" {
		if b.empty == "" {
			return b
		}
		return a
	}
	out := Shape{labels: map[string]labelShape{}, open: a.open || b.open, native: a.native || b.native}
	if a.limit > 0 && b.limit > 0 {
		out.limit = max(a.limit, b.limit)
	}
	if a.subject != nil && b.subject != nil && *a.subject == *b.subject {
		out.subject = a.subject
	}
	for _, name := range slices.Concat(slices.Collect(maps.Keys(a.labels)), slices.Collect(maps.Keys(b.labels))) {
		l := labelShape{always: a.labels[name].always && b.labels[name].always}
		if x, y := a.valuesOf(name), b.valuesOf(name); x != nil && y != nil && len(x)+len(y) <= maxValues {
			l.values = slices.Clone(x)
			for _, v := range y {
				if !slices.Contains(x, v) {
					l.values = append(l.values, v)
				}
			}
		}
		if slices.Equal(a.labels[name].defined, b.labels[name].defined) {
			l.defined = a.labels[name].defined
		}
		out.labels[name] = l
	}
	return out
}

// maxValues limits how many possible values are tracked per label.
const maxValues = 100

// shapeOf returns the Shape of a metric, with the buckets that a selector names.
func (c *catalog) shapeOf(m *metric, matchers []*labels.Matcher) Shape {
	s := Shape{subject: &m.subject, native: m.isNative(), labels: map[string]labelShape{nameLabel: {always: true, values: []string{m.name}}}}
	for _, l := range c.labelsOfMetric(m) {
		values := definedValues(l)
		s.labels[l.Name] = labelShape{always: !slices.Contains(values, "") && l.Field&(rollups.ByNamespace|rollups.ByEnvironment) == 0 && !m.isOfModels(), values: values, defined: values}
	}
	for _, name := range c.attributeNames {
		if m.hasAttribute(name) {
			s.labels[name] = labelShape{}
		}
	}
	if m.bounds != nil {
		bounds, named := m.naming.selectBounds(m.bounds, matchers)
		if !named {
			bounds = m.bounds
		}
		s.labels[boundLabel] = labelShape{always: true, values: textsOf(bounds), defined: textsOf(m.bounds)}
	}
	return s
}

func textsOf(bounds []bound) (texts []string) {
	for _, b := range bounds {
		texts = append(texts, b.text)
	}
	return texts
}

// definedValues returns the values of a label that is an enumeration, and nil for others.
func definedValues(l promnames.Label) (values []string) {
	const kinds, statuses = 6, 3 // the numbers of values that OTLP defines
	switch l.Field {
	case rollups.ByKind:
		for n := range int32(kinds) {
			values = append(values, l.Value(&rollups.Key{Kind: n}))
		}
	case rollups.ByStatus:
		for n := range int32(statuses) {
			values = append(values, l.Value(&rollups.Key{Status: n}))
		}
	case rollups.ByConnection:
		return []string{string(rollups.Direct), string(rollups.ToDatabase), string(rollups.MessagingSystem), string(rollups.VirtualNode)}
	}
	return values
}
