package traffic

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"unicode/utf8"

	"github.com/spf13/pflag"

	"github.com/clewtrace/clew/internal/loadgen"
)

// loadSampleFlags are the flags of clew load that configure sampling.
type loadSampleFlags struct {
	share, errorShare float64
	as, attribute     string
}

func (o *loadSampleFlags) register(f *pflag.FlagSet) {
	f.Float64Var(&o.share, "sample", 0, "share of traces to send, from 0.001 to 1 (default: no sampling)")
	f.Float64Var(&o.errorShare, "sample-errors", 0, "share of the traces with errors to send, from --sample to 1; 1 keeps them all (default: as --sample)")
	f.StringVar(&o.as, "sample-as", "tracestate", "how spans record their sampling probability: tracestate, probability or one-in-n")
	f.StringVar(&o.attribute, "sample-attribute", "", "key of the span attribute for --sample-as probability or one-in-n, at most 256 bytes (default: sampling.probability or SampleRate)")
}

// sampling validates and converts the flags. given reports whether the command line has a flag.
func (o *loadSampleFlags) sampling(given func(string) bool) (s loadgen.Sampling, err error) {
	if !given("sample") {
		for _, flag := range []string{"sample-errors", "sample-as", "sample-attribute"} {
			if given(flag) {
				return s, fmt.Errorf("--%s requires --sample", flag)
			}
		}
		return s, nil
	}
	s.Share, s.ErrorShare = o.share, o.share
	if given("sample-errors") {
		s.ErrorShare = o.errorShare
	}
	if !isShare(s.Share, loadgen.MinSampleShare) {
		return s, fmt.Errorf("--sample %v: want a share from %v to 1, such as 0.1 for 10 %%", s.Share, loadgen.MinSampleShare)
	}
	if !isShare(s.ErrorShare, s.Share) {
		return s, fmt.Errorf("--sample-errors %v: want a share from %v (--sample) to 1", s.ErrorShare, s.Share)
	}
	switch strings.ToLower(o.as) {
	case "tracestate":
		if given("sample-attribute") {
			return s, errors.New("--sample-attribute requires --sample-as probability or --sample-as one-in-n")
		}
	case "probability":
		s.As, s.Attribute = loadgen.AsProbability, "sampling.probability"
	case "one-in-n":
		s.As, s.Attribute = loadgen.AsOneInN, "SampleRate"
		if err := checkOneInN("sample", s.Share); err != nil {
			return s, err
		}
		if err := checkOneInN("sample-errors", s.ErrorShare); err != nil {
			return s, err
		}
	default:
		return s, fmt.Errorf("--sample-as %s: want tracestate, probability or one-in-n", o.as)
	}
	if given("sample-attribute") {
		s.Attribute = o.attribute
		if s.Attribute == "" || len(s.Attribute) > loadgen.MaxSampleAttribute || !utf8.ValidString(s.Attribute) {
			return s, fmt.Errorf("--sample-attribute: want a key of 1 to %d bytes of UTF-8", loadgen.MaxSampleAttribute)
		}
	}
	return s, nil
}

func checkOneInN(flag string, share float64) error {
	if n, ok := loadgen.OneInN(share); !ok {
		return fmt.Errorf("--%s %v: --sample-as one-in-n requires 1/N for a whole number N; the nearest is %.4g, or one in %d", flag, share, 1/float64(n), n)
	}
	return nil
}

// isShare reports whether v lies in [least, 1]. NaN does not.
func isShare(v, least float64) bool { return least <= v && v <= 1 }

// sampledAhead reduces the bytes that are generated before sending starts. Dropped traces take time to
// generate too, so the full amount could delay the start by minutes.
func sampledAhead(bytes int64, s loadgen.Sampling) int64 {
	if s.Share == 0 {
		return bytes
	}
	return max(int64(float64(bytes)*s.Share), 1<<20)
}

// samplingReport compares the sampled traffic with the traffic that it stands for. Requests that were sent
// twice count once.
type samplingReport struct {
	Sent spanTotals `json:"sent"`
	// Weighted counts each sent span by the inverse of its recorded probability.
	Weighted spanTotals `json:"weighted"`
	// True counts the spans before sampling.
	True spanTotals `json:"true"`
}

type spanTotals struct {
	Spans  float64 `json:"spans"`
	Errors float64 `json:"errors"`
}

func newSamplingReport(t loadgen.Tally) *samplingReport {
	round := func(v float64) float64 { return math.Round(v*100) / 100 }
	return &samplingReport{
		Sent:     spanTotals{float64(t.Spans), float64(t.Errors)},
		Weighted: spanTotals{round(t.WeightedSpans), round(t.WeightedErrors)},
		True:     spanTotals{float64(t.TrueSpans), float64(t.TrueErrors)},
	}
}

func (t spanTotals) String() string {
	return fmt.Sprintf("%.0f spans, %.0f with errors (%.2f %%)", t.Spans, t.Errors, 100*t.Errors/max(t.Spans, 1))
}
