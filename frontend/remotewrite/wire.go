package remotewrite

import (
	"slices"

	"github.com/prometheus/prometheus/prompb"
	writev2 "github.com/prometheus/prometheus/prompb/io/prometheus/write/v2"
)

// encodeV1 returns a prometheus.WriteRequest. The labels of a series take precedence over extra ones.
func encodeV1(samples []sample, extra []label) ([]byte, error) {
	convert := func(labels []label) []prompb.Label {
		out := make([]prompb.Label, len(labels))
		for i, l := range labels {
			out[i] = prompb.Label{Name: l.name, Value: l.value}
		}
		return out
	}
	req := prompb.WriteRequest{Timeseries: make([]prompb.TimeSeries, len(samples))}
	var all []label
	var families []*family
	for i := range samples {
		s, series := &samples[i], &req.Timeseries[i]
		all = mergeLabels(all[:0], s.labels, extra)
		series.Labels = convert(all)
		switch {
		case s.histogram == nil:
			series.Samples = []prompb.Sample{{Value: s.value, Timestamp: s.at}}
		case s.histogram.isWhole():
			series.Histograms = []prompb.Histogram{prompb.FromIntHistogram(s.at, s.histogram.asIntegers())}
		default:
			series.Histograms = []prompb.Histogram{prompb.FromFloatHistogram(s.at, s.histogram.asFloats())}
		}
		if e := s.exemplar; e != nil {
			series.Exemplars = []prompb.Exemplar{{Labels: convert(e.labels), Value: e.value, Timestamp: e.at}}
		}
		if f := s.family; f != nil && !slices.Contains(families, f) {
			families = append(families, f)
			req.Metadata = append(req.Metadata, prompb.MetricMetadata{Type: prompb.FromMetadataType(f.kind), MetricFamilyName: f.name, Help: f.help, Unit: f.unit})
		}
	}
	return req.Marshal()
}

// encodeV2 is encodeV1 for an io.prometheus.write.v2.Request.
func encodeV2(samples []sample, extra []label) ([]byte, error) {
	symbols := writev2.NewSymbolTable()
	refs := func(labels []label) []uint32 {
		out := make([]uint32, 0, 2*len(labels))
		for _, l := range labels {
			out = append(out, symbols.Symbolize(l.name), symbols.Symbolize(l.value))
		}
		return out
	}
	req := writev2.Request{Timeseries: make([]writev2.TimeSeries, len(samples))}
	var all []label
	for i := range samples {
		s, series := &samples[i], &req.Timeseries[i]
		all = mergeLabels(all[:0], s.labels, extra)
		series.LabelsRefs = refs(all)
		switch {
		case s.histogram == nil:
			series.Samples = []writev2.Sample{{Value: s.value, Timestamp: s.at, StartTimestamp: s.start}}
		case s.histogram.isWhole():
			series.Histograms = []writev2.Histogram{writev2.FromIntHistogram(s.start, s.at, s.histogram.asIntegers())}
		default:
			series.Histograms = []writev2.Histogram{writev2.FromFloatHistogram(s.start, s.at, s.histogram.asFloats())}
		}
		if e := s.exemplar; e != nil {
			series.Exemplars = []writev2.Exemplar{{LabelsRefs: refs(e.labels), Value: e.value, Timestamp: e.at}}
		}
		if f := s.family; f != nil {
			series.Metadata = writev2.Metadata{Type: writev2.FromMetadataType(f.kind), HelpRef: symbols.Symbolize(f.help), UnitRef: symbols.Symbolize(f.unit)}
		}
	}
	req.Symbols = symbols.Symbols()
	return req.OptimizedMarshal(nil)
}
