package loadgen

import (
	"encoding/binary"
	"encoding/hex"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	commonpb "go.opentelemetry.io/proto/otlp/common/v1"
	resourcepb "go.opentelemetry.io/proto/otlp/resource/v1"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/clewtrace/clew/storage/storagetest/effort"
)

// sentSpan is a span as a server receives it.
type sentSpan struct {
	*tracepb.Span
	resource *resourcepb.Resource
	scope    string
}

func (s sentSpan) failed() bool { return s.Status.Code == tracepb.Status_STATUS_CODE_ERROR }

func (s sentSpan) resourceText(key string) string {
	for _, kv := range s.resource.Attributes {
		if kv.Key == key {
			return kv.Value.GetStringValue()
		}
	}
	return ""
}

// take removes an attribute and returns its value, or nil.
func take(attributes *[]*commonpb.KeyValue, key string) *commonpb.AnyValue {
	for i, kv := range *attributes {
		if kv.Key == key {
			*attributes = slices.Delete(*attributes, i, i+1)
			return kv.Value
		}
	}
	return nil
}

// traffic is everything that a configuration produces. Spans are keyed by their ID.
type traffic struct {
	*Generator
	spans   map[uint64]sentSpan
	watched map[uint64]Span
	tally   Tally // the sum over the requests
}

func generate(t *testing.T, cfg Config) traffic {
	t.Helper()
	tr := traffic{spans: map[uint64]sentSpan{}, watched: map[uint64]Span{}}
	cfg.Watch = func(s *Span) { tr.watched[s.ID] = *s }
	tr.Generator = each(t, cfg, func(r Request) {
		if r.Retry {
			return
		}
		tr.tally.Add(r.Sampled)
		before := len(tr.spans)
		for _, rs := range decode(t, r).ResourceSpans {
			for _, ss := range rs.ScopeSpans {
				for _, s := range ss.Spans {
					tr.spans[binary.BigEndian.Uint64(s.SpanId)] = sentSpan{s, rs.Resource, ss.Scope.Name}
				}
			}
		}
		if n := len(tr.spans) - before; n != r.Spans || n == 0 || n > cfg.SpansPerRequest {
			t.Fatalf("a request has %d new spans and says %d; the limit is %d", n, r.Spans, cfg.SpansPerRequest)
		}
	})
	if len(tr.watched) != len(tr.spans) {
		t.Fatalf("watched %d spans, sent %d", len(tr.watched), len(tr.spans))
	}
	return tr
}

// TestThresholds has the values that the Collector's sampling package computes with its default
// precision.
func TestThresholds(t *testing.T) {
	for share, want := range map[float64]string{
		1: "0", 0.5: "8", 1.0 / 3: "aaab", 0.25: "c", 0.2: "cccd", 0.125: "e", 0.1: "e666", 1.0 / 16: "f",
		0.01: "fd70a", 0.001: "ffbe77", 0.75: "4", 0.99: "028f6",
	} {
		if got := string(newSampleClass(Sampling{}, share).traceState[2:]); got != "ot=th:"+want {
			t.Errorf("%v: got %s, want th:%s", share, got, want)
		}
	}
}

// TestSamplingOracle samples the unsampled traffic by the specification's rule, and expects exactly those
// spans, unchanged but for their probability.
func TestSamplingOracle(t *testing.T) {
	type class struct {
		th          string
		probability float64
	}
	cases := []struct {
		sampling       Sampling
		normal, failed class
	}{
		{Sampling{Share: 0.1}, class{"e666", 0.1}, class{"e666", 0.1}},
		{Sampling{Share: 0.01, ErrorShare: 1}, class{"fd70a", 0.01}, class{"0", 1}},
		{Sampling{Share: 0.1, ErrorShare: 0.5, As: AsProbability, Attribute: "p"}, class{"e666", 0.1}, class{"8", 0.5}},
		{Sampling{Share: 0.2, ErrorShare: 0.333, As: AsOneInN, Attribute: "n"}, class{"cccd", 0.2}, class{"aaab", 1.0 / 3}},
	}
	for name, cfg := range variants() {
		t.Run(name, func(t *testing.T) {
			if name != "fleet" {
				effort.Require(t, effort.Full)
			}
			if name != "plain" {
				cfg.IDsInNames, cfg.IDsWithoutRoute, cfg.PodLifetime = 0.3, 0.5, time.Minute
			}
			all := generate(t, cfg)
			failed := map[[16]byte]bool{}
			for _, s := range all.watched {
				failed[s.Trace] = failed[s.Trace] || s.Error && !s.Resumed
			}
			for _, c := range cases {
				cfg.Sampling = c.sampling
				got := generate(t, cfg)
				var want Tally
				var stats Stats
				traces, services := map[[16]byte]bool{}, map[string]int64{}
				for id, s := range all.spans {
					w, class := all.watched[id], c.normal
					if failed[w.Trace] {
						class = c.failed
					}
					errors := int64(0)
					if s.failed() {
						errors = 1
					}
					want.Add(Tally{TrueSpans: 1, TrueErrors: errors})
					th := class.th + strings.Repeat("0", 14-len(class.th))
					kept, ok := got.spans[id]
					if ok != (hex.EncodeToString(s.TraceId[9:]) >= th) {
						t.Fatalf("%s, %+v: trace %x with threshold %s: kept is %v", name, c.sampling, s.TraceId, th, ok)
					}
					if !ok {
						continue
					}
					w.Weight = 1 / class.probability
					switch c.sampling.As {
					case AsTraceState:
						threshold, _ := strconv.ParseUint(th, 16, 64)
						w.Weight = (1 << 56) / float64(1<<56-threshold)
						ok, kept.TraceState = kept.TraceState == "ot=th:"+class.th, ""
					case AsProbability:
						ok = take(&kept.Attributes, "p").GetDoubleValue() == class.probability
					case AsOneInN:
						ok = float64(take(&kept.Attributes, "n").GetIntValue()) == w.Weight
					}
					if !ok || !proto.Equal(kept.Span, s.Span) || !proto.Equal(kept.resource, s.resource) || kept.scope != s.scope || got.watched[id] != w {
						t.Fatalf("%s, %+v: probability recorded: %v\n got %v\n%+v\nwant %v\n%+v", name, c.sampling, ok, kept, got.watched[id], s, w)
					}
					want.Add(Tally{Spans: 1, Errors: errors, WeightedSpans: w.Weight, WeightedErrors: w.Weight * float64(errors)})
					traces[w.Trace] = true
					services[w.Service]++
					stats.Links += int64(len(s.Links))
					stats.Events += int64(len(s.Events))
				}

				total, st := got.Sampled(), got.Stats()
				if math.Abs(total.WeightedSpans-want.WeightedSpans) < 1e-3 && math.Abs(total.WeightedErrors-want.WeightedErrors) < 1e-3 {
					want.WeightedSpans, want.WeightedErrors = total.WeightedSpans, total.WeightedErrors
				}
				if total != want || want.Errors == 0 || int64(len(got.spans)) != want.Spans {
					t.Errorf("%s, %+v: sent %d spans\n got %+v\nwant %+v", name, c.sampling, len(got.spans), total, want)
				}
				if st.Spans != want.Spans || st.Errors != want.Errors || st.Traces != int64(len(traces)) || st.Links != stats.Links || st.Events != stats.Events || !maps.Equal(got.Services(), services) {
					t.Errorf("%s, %+v: stats %+v do not describe the %d sent spans of %d traces", name, c.sampling, st, want.Spans, len(traces))
				}
				// The requests lack only what the nodes dropped after their last one.
				if r := got.tally; r.Spans != want.Spans || r.Errors != want.Errors || r.TrueSpans > want.TrueSpans || r.TrueSpans < want.TrueSpans*9/10 {
					t.Errorf("%s, %+v: the requests add up to %+v of %+v", name, c.sampling, r, want)
				}
			}
		})
	}
}
