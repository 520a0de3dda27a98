package traceqltest

import (
	"math/big"
	"regexp"
	"strings"
)

// weight returns how many times a span counts in a metrics query.
func (d *Data) weight(s *span) float64 {
	if !d.weighted {
		return 1
	}
	return weightOf(s.traceState)
}

// The grammar of OpenTelemetry's entry in the trace state.
var (
	pairPattern       = regexp.MustCompile(`^([a-z][a-z0-9]*):([A-Za-z0-9._-]*)$`)
	thresholdPattern  = regexp.MustCompile(`^[0-9a-f]{1,14}$`)
	randomnessPattern = regexp.MustCompile(`^[0-9a-f]{14}$`)
)

// weightOf returns 2^56 / (2^56 - th) for the threshold in a trace state, rounded to a multiple of 2^-32.
// It returns 1 unless there is one well-formed entry `ot` with a threshold.
func weightOf(traceState string) float64 {
	var entries []string
	for member := range strings.SplitSeq(traceState, ",") {
		if value, ok := strings.CutPrefix(strings.Trim(member, " \t"), "ot="); ok {
			entries = append(entries, value)
		}
	}
	if len(entries) != 1 || len(entries[0]) > 256 {
		return 1
	}
	values := map[string]string{}
	for pair := range strings.SplitSeq(entries[0], ";") {
		m := pairPattern.FindStringSubmatch(pair)
		if m == nil {
			return 1
		}
		if _, twice := values[m[1]]; twice {
			return 1
		}
		values[m[1]] = m[2]
	}
	if rv, ok := values["rv"]; ok && !randomnessPattern.MatchString(rv) || !thresholdPattern.MatchString(values["th"]) {
		return 1
	}
	th, _ := new(big.Int).SetString((values["th"] + "0000000000000")[:14], 16)
	all := big.NewInt(1 << 56)
	kept := new(big.Int).Sub(all, th)
	units := new(big.Int).Lsh(all, 32)
	units.Add(units, new(big.Int).Rsh(kept, 1)).Quo(units, kept)
	w, _ := new(big.Rat).SetFrac(units, big.NewInt(1<<32)).Float64()
	return w
}
