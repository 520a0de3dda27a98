package remotewrite

import (
	"github.com/clewtrace/clew/storage/rollups"
)

// counters are the values of an operation or an edge: calls, errors, and then each histogram with its
// non-cumulative buckets and its sum in seconds. Counts are exact up to 2^53, as they are in a receiver.
type counters []float64

const (
	atCalls, atErrors, atHistograms = 0, 1, 2

	buckets        = int(rollups.LastBound-rollups.FirstBound) + 2 // with +Inf
	histogramWidth = buckets + 1
)

// shape lists the metrics of a subject.
type shape struct {
	calls, errors *family // errors is nil if a label marks them
	histograms    []*family
}

var shapes = [...]shape{
	rollups.Operations: {
		calls:      &family{rollups.MetricCalls, kindCounter, "Spans.", ""},
		histograms: []*family{{rollups.MetricLatency, kindHistogram, "Durations of spans.", "seconds"}},
	},
	rollups.Edges: {
		calls:  &family{rollups.MetricRequests, kindCounter, "Calls from one node of the service graph to another.", ""},
		errors: &family{rollups.MetricFailed, kindCounter, "Calls from one node of the service graph to another that failed.", ""},
		histograms: []*family{
			{rollups.MetricServerSeconds, kindHistogram, "Durations of calls as the server saw them.", "seconds"},
			{rollups.MetricClientSeconds, kindHistogram, "Durations of calls as the client saw them.", "seconds"},
		},
	},
}

// seriesOf returns how many series an operation or an edge has.
func seriesOf(s rollups.Subject) int {
	n := 1 + len(shapes[s].histograms)*(buckets+2)
	if shapes[s].errors != nil {
		n++
	}
	return n
}

func newCounters(s rollups.Subject) counters {
	return make(counters, atHistograms+len(shapes[s].histograms)*histogramWidth)
}

// isSum reports whether an index of counters holds seconds.
func isSum(i int) bool { return i >= atHistograms && (i-atHistograms)%histogramWidth == buckets }

// bucketOf returns the index of the bucket for an exponent of rollups.Histogram.
func bucketOf(e int) int { return min(max(e-int(rollups.FirstBound), 0), buckets-1) }

func (c counters) addPoint(p *rollups.Point) {
	c[atCalls] += p.Calls
	c[atErrors] += p.Errors
	rest := c[atHistograms:]
	for _, h := range []*rollups.Histogram{&p.Durations, &p.ClientDurations}[:len(rest)/histogramWidth] {
		for _, c := range h.Counts {
			rest[bucketOf(int(c.Bucket.Exponent()))] += c.Count
		}
		rest[buckets] += h.Seconds()
		rest = rest[histogramWidth:]
	}
}

// add adds o multiplied by sign. nil counts as zeros.
func (c counters) add(o counters, sign float64) {
	for i, v := range o {
		c[i] += sign * v
	}
}

// exceeds reports whether any count is above that of o. Sums are ignored because of rounding errors.
func (c counters) exceeds(o counters) bool {
	for i, v := range c {
		if v > o[i] && !isSum(i) {
			return true
		}
	}
	return false
}

// bounds are the values of the label le.
var bounds = func() (out []string) {
	for e := rollups.FirstBound; e <= rollups.LastBound; e++ {
		out = append(out, rollups.Bound(e))
	}
	return append(out, "+Inf")
}()

// batch holds the samples of one request. Its memory is reused for the next.
type batch struct {
	samples []sample
	labels  []label
}

func (b *batch) reset() { b.samples, b.labels = b.samples[:0], b.labels[:0] }

// add adds one sample for each series of an entry, with its sent value.
func (b *batch) add(e *entry, at int64, example *exemplar) {
	add := func(f *family, name, le string, value float64) *sample {
		own, n := [2]label{{"__name__", name}, {"le", le}}, 2
		if le == "" {
			n = 1
		}
		from := len(b.labels)
		b.labels = mergeLabels(b.labels, own[:n], e.labels)
		b.samples = append(b.samples, sample{labels: b.labels[from:], value: value, at: at, start: e.created, family: f})
		return &b.samples[len(b.samples)-1]
	}
	s := &shapes[e.subject]
	add(s.calls, s.calls.name, "", e.sent[atCalls])
	if s.errors != nil {
		add(s.errors, s.errors.name, "", e.sent[atErrors])
	}
	for i, f := range s.histograms {
		h, name, count := e.sent[atHistograms+i*histogramWidth:], f.name+"_bucket", 0.0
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
