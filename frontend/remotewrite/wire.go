package remotewrite

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
)

// The two protobuf messages are encoded by hand. They are small, and the packages that define them import
// hundreds of others. Tests decode them with Prometheus's own code.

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
	kind       uint64 // the same number in both protocol versions
	help, unit string
}

const (
	kindCounter   = 1
	kindHistogram = 3
)

type exemplar struct {
	labels []label
	value  float64
	at     int64
}

// staleMarker is the value that ends a series.
var staleMarker = math.Float64frombits(0x7ff0000000000002)

func appendBytes(b []byte, field protowire.Number, v []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(b, field, protowire.BytesType), v)
}

func appendString(b []byte, field protowire.Number, v string) []byte {
	return protowire.AppendString(protowire.AppendTag(b, field, protowire.BytesType), v)
}

func appendVarint(b []byte, field protowire.Number, v uint64) []byte {
	return protowire.AppendVarint(protowire.AppendTag(b, field, protowire.VarintType), v)
}

func appendDouble(b []byte, field protowire.Number, v float64) []byte {
	return protowire.AppendFixed64(protowire.AppendTag(b, field, protowire.Fixed64Type), math.Float64bits(v))
}

// encodeV1 returns a prometheus.WriteRequest. The labels of a series take precedence over extra ones.
func encodeV1(samples []sample, extra []label) (out []byte) {
	var series, part, pair []byte
	var all []label
	var families []*family
	appendLabels := func(b []byte, labels []label) []byte {
		for _, l := range labels {
			pair = appendString(appendString(pair[:0], 1, l.name), 2, l.value)
			b = appendBytes(b, 1, pair)
		}
		return b
	}
	for i := range samples {
		s := &samples[i]
		all = mergeLabels(all[:0], s.labels, extra)
		if series = appendLabels(series[:0], all); s.histogram != nil {
			part = s.histogram.appendTo(part[:0], s.at)
			series = appendBytes(series, 4, part)
		} else {
			part = appendVarint(appendDouble(part[:0], 1, s.value), 2, uint64(s.at))
			series = appendBytes(series, 2, part)
		}
		if e := s.exemplar; e != nil {
			part = appendVarint(appendDouble(appendLabels(part[:0], e.labels), 2, e.value), 3, uint64(e.at))
			series = appendBytes(series, 3, part)
		}
		out = appendBytes(out, 1, series)
		if s.family != nil && !slices.Contains(families, s.family) {
			families = append(families, s.family)
		}
	}
	for _, f := range families {
		part = appendString(appendString(appendString(appendVarint(part[:0], 1, f.kind), 2, f.name), 4, f.help), 5, f.unit)
		out = appendBytes(out, 3, part)
	}
	return out
}

// encodeV2 returns an io.prometheus.write.v2.Request.
func encodeV2(samples []sample, extra []label) []byte {
	symbols, places := appendString(nil, 4, ""), map[string]uint64{"": 0}
	symbol := func(s string) uint64 {
		n, ok := places[s]
		if !ok {
			n = uint64(len(places))
			places[s], symbols = n, appendString(symbols, 4, s)
		}
		return n
	}
	// A series usually has the same strings as the previous one, at the same positions.
	type known struct {
		text   string
		symbol uint64
	}
	var before [64]known
	again := func(place int, s string) uint64 {
		k := &before[place%len(before)]
		if k.text != s {
			*k = known{s, symbol(s)}
		}
		return k.symbol
	}
	out := make([]byte, 0, 64*len(samples))
	var series, part, refs []byte
	var all []label
	appendLabels := func(b []byte, labels []label) []byte {
		refs = refs[:0]
		for i, l := range labels {
			refs = protowire.AppendVarint(protowire.AppendVarint(refs, again(2+2*i, l.name)), again(3+2*i, l.value))
		}
		return appendBytes(b, 1, refs)
	}
	for i := range samples {
		s := &samples[i]
		all = mergeLabels(all[:0], s.labels, extra)
		if series = appendLabels(series[:0], all); s.histogram != nil {
			part = appendVarint(s.histogram.appendTo(part[:0], s.at), 17, uint64(s.start))
			series = appendBytes(series, 3, part)
		} else {
			part = appendVarint(appendVarint(appendDouble(part[:0], 1, s.value), 2, uint64(s.at)), 3, uint64(s.start))
			series = appendBytes(series, 2, part)
		}
		if e := s.exemplar; e != nil {
			part = appendVarint(appendDouble(appendLabels(part[:0], e.labels), 2, e.value), 3, uint64(e.at))
			series = appendBytes(series, 4, part)
		}
		if f := s.family; f != nil {
			part = appendVarint(appendVarint(appendVarint(part[:0], 1, f.kind), 3, again(0, f.help)), 4, again(1, f.unit))
			series = appendBytes(series, 5, part)
		}
		out = appendBytes(out, 5, series)
	}
	return append(symbols, out...)
}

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
