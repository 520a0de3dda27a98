package remotewrite

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/prometheus/common/model"
)

type label struct{ name, value string }

// appendLabel adds a label as the protocol requires: not empty, and valid UTF-8.
func appendLabel(to []label, name, value string) []label {
	if value == "" {
		return to
	}
	return append(to, label{name, strings.ToValidUTF8(value, "\ufffd")})
}

// sortLabels sorts by name, and keeps the first of several labels with the same name.
func sortLabels(l []label) []label {
	slices.SortStableFunc(l, func(a, b label) int { return cmp.Compare(a.name, b.name) })
	return slices.CompactFunc(l, func(a, b label) bool { return a.name == b.name })
}

// sample is one sample of a series. Times are milliseconds since the Unix epoch.
type sample struct {
	labels    []label // sorted
	value     float64
	histogram *histogram // if not nil, it replaces value
	at, start int64      // start is when a counter was 0; 0 for others
	family    *family    // nil: no metadata
	exemplar  *exemplar
}

// family is the metadata of a metric.
type family struct {
	name       string
	kind       model.MetricType
	help, unit string
}

type exemplar struct {
	labels []label
	value  float64
	at     int64
}

// staleMarker is the value that ends a series.
var staleMarker = math.Float64frombits(0x7ff0000000000002)

// mergeLabels appends the merge of two sorted lists. If both have a name, own takes precedence.
func mergeLabels(to, own, extra []label) []label {
	for _, l := range own {
		for ; len(extra) > 0 && extra[0].name <= l.name; extra = extra[1:] {
			if extra[0].name < l.name {
				to = append(to, extra[0])
			}
		}
		to = append(to, l)
	}
	return append(to, extra...)
}
