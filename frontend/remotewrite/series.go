package remotewrite

import (
	"github.com/prometheus/common/model"

	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/promnames"
)

// shape lists the metrics of a subject.
type shape struct {
	calls, errors *family // errors is nil if a label marks them
	histograms    []*family
}

var shapes = [...]shape{
	rollups.Operations: {
		calls:      &family{promnames.MetricCalls, model.MetricTypeCounter, "Spans.", ""},
		histograms: []*family{{promnames.MetricLatency, model.MetricTypeHistogram, "Durations of spans.", "seconds"}},
	},
	rollups.Edges: {
		calls:  &family{promnames.MetricRequests, model.MetricTypeCounter, "Calls from one node of the service graph to another.", ""},
		errors: &family{promnames.MetricFailed, model.MetricTypeCounter, "Calls from one node of the service graph to another that failed.", ""},
		histograms: []*family{
			{promnames.MetricServerSeconds, model.MetricTypeHistogram, "Durations of calls as the server saw them.", "seconds"},
			{promnames.MetricClientSeconds, model.MetricTypeHistogram, "Durations of calls as the client saw them.", "seconds"},
		},
	},
}

// seriesKinds is a set of the kinds of series that an operation or an edge can have.
type seriesKinds uint8

// The numbers are stored, so they must not change.
const (
	plainCounters     seriesKinds = 1 << 0
	classicHistograms seriesKinds = 1 << 1
	nativeHistograms  seriesKinds = 1 << 2

	defaultKinds = plainCounters | classicHistograms
	allKinds     = defaultKinds | nativeHistograms
)

// seriesOf returns how many series an operation or an edge has.
func (k seriesKinds) seriesOf(s rollups.Subject) int {
	n := 1
	if shapes[s].errors != nil {
		n++
	}
	if k&classicHistograms != 0 {
		n += len(shapes[s].histograms) * (buckets + 2)
	}
	if k&nativeHistograms != 0 {
		n += len(shapes[s].histograms)
	}
	return n
}

// bounds are the values of the label le.
var bounds = func() (out []string) {
	for e := promnames.FirstBound; e <= promnames.LastBound; e++ {
		out = append(out, promnames.Bound(e))
	}
	return append(out, "+Inf")
}()

// sampling says which samples are sent for some entries.
type sampling struct {
	at        int64
	kinds     seriesKinds
	stale     bool // stale markers instead of the sent values
	exemplars map[*entry]*exemplar
}

// batch holds the samples of one request. Its memory is reused for the next.
type batch struct {
	samples []sample
	labels  []label
}

func (b *batch) reset() { b.samples, b.labels = b.samples[:0], b.labels[:0] }

// add adds one sample for each series of an entry.
func (b *batch) add(e *entry, what sampling) {
	add := func(f *family, name, le string, value float64) *sample {
		own, n := [2]label{{"__name__", name}, {"le", le}}, 2
		if le == "" {
			n = 1
		}
		if what.stale {
			value = staleMarker // receivers end a native histogram with this float too
		}
		from := len(b.labels)
		b.labels = mergeLabels(b.labels, own[:n], e.labels)
		b.samples = append(b.samples, sample{labels: b.labels[from:], value: value, at: what.at, start: e.created, family: f})
		return &b.samples[len(b.samples)-1]
	}
	s, sent, example := &shapes[e.subject], e.sent.classic, what.exemplars[e]
	if what.kinds&plainCounters != 0 {
		add(s.calls, s.calls.name, "", sent[atCalls])
		if s.errors != nil {
			add(s.errors, s.errors.name, "", sent[atErrors])
		}
	}
	for i, f := range s.histograms {
		if what.kinds&nativeHistograms != 0 {
			if native := add(f, f.name, "", 0); !what.stale {
				native.histogram, native.exemplar = nativeOf(e.sent.native, i), example
			}
		}
		if what.kinds&classicHistograms == 0 {
			continue
		}
		h, name, count := sent[atHistograms+i*histogramWidth:], f.name+"_bucket", 0.0
		for j, le := range bounds {
			count += h[j]
			if bucket := add(f, name, le, count); example != nil && j == bucketOf(int(rollups.BucketOf(int64(example.value*1e9+0.5)).Exponent())) {
				bucket.exemplar = example
			}
		}
		add(f, f.name+"_sum", "", h[buckets])
		add(f, f.name+"_count", "", count)
	}
}

// nativeOf returns the native histogram with a number.
func nativeOf(cells []cell, number int) *histogram {
	h := &histogram{}
	for _, c := range cells {
		switch key := c.key - number*keysPerHistogram; {
		case key < 0 || key >= keysPerHistogram:
		case key == keySum:
			h.sum = c.value
		case key == keyZero:
			h.zero = c.value
		default:
			h.buckets = append(h.buckets, nativeBucket{key - keyOneSecond, c.value})
		}
	}
	return h
}
