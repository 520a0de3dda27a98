package derived

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/clewtrace/clew/storage/trace/weight"
)

// AllServices is the key of Config.SamplingRatios for the services that have no entry of their own.
const AllServices = "*"

// The ratios are stored in every block and sent with queries, so their size is limited.
const (
	maxRatios       = 200
	maxServiceBytes = 256
	minRatio        = 1e-9
)

// ParseRatio reads a sampling ratio that is written as 0.05, 5% or 1/20. Compile checks the rest of its range.
func ParseRatio(text string) (float64, error) {
	kept, of, isFraction := strings.Cut(text, "/")
	if !isFraction {
		of = "1"
		if percent, ok := strings.CutSuffix(strings.TrimSpace(text), "%"); ok {
			kept, of = percent, "100"
		}
	}
	a, errKept := strconv.ParseFloat(strings.TrimSpace(kept), 64)
	b, errOf := strconv.ParseFloat(strings.TrimSpace(of), 64)
	if errKept != nil || errOf != nil || b <= 0 {
		return 0, errors.New("want the share of the traces that are kept, such as 0.05, 5% or 1/20")
	}
	if a > b && (isFraction || of != "1") { // Compile's advice is for a plain number
		return 0, fmt.Errorf("%.40q is more than all traces: want the share that is kept, at most 100%%, such as 5%% or 1/20", text)
	}
	// Without the rounding, 0.7% and 0.007 would differ in their last bit, and so in their IDs.
	return strconv.ParseFloat(strconv.FormatFloat(a/b, 'g', 15, 64), 64)
}

// checkRatios returns the first problem, in the order of the services.
func checkRatios(ratios map[string]float64) error {
	if len(ratios) > maxRatios {
		return fmt.Errorf("has %d services, but at most %d are allowed: %q stands for all that are not listed", len(ratios), maxRatios, AllServices)
	}
	for _, service := range slices.Sorted(maps.Keys(ratios)) {
		ratio := ratios[service]
		switch {
		case service == "" || len(service) > maxServiceBytes:
			return fmt.Errorf("%.80q: want a service name of 1 to %d bytes", service, maxServiceBytes)
		case service != AllServices && strings.Contains(service, "*"):
			return fmt.Errorf("%.80q: want the exact name of a service, or %q alone for all that are not listed", service, AllServices)
		case ratio > 1:
			return fmt.Errorf("%.80q has the ratio %v, but at most 1 is possible: write %[2]v%% for a percentage, or 1/%[2]v for one trace in %[2]v", service, ratio)
		case !(ratio >= minRatio):
			return fmt.Errorf("%.80q has the ratio %v, but it must be at least %v: each stored span counts as 1/ratio spans", service, ratio, minRatio)
		}
	}
	return nil
}

// WeightOfService returns the weight that some ratios give a service's spans that have neither a threshold nor the
// weight attribute.
func WeightOfService(ratios map[string]float64, service string) float64 {
	return weight.Rounded(1 / ratioOf(ratios, service))
}

// ratioTexts returns the part of weightTexts for some ratios.
func ratioTexts(ratios map[string]float64) (texts []string) {
	for _, service := range slices.Sorted(maps.Keys(ratios)) {
		texts = append(texts, service, strconv.FormatFloat(ratios[service], 'f', -1, 64))
	}
	return texts
}

// SidecarMark is the span attribute by which weights recognize a sidecar, and SidecarMarkValue its value. Weights do not
// use the fact Proxy, because their ID does not change with the dialects.
const (
	SidecarMark      = "component"
	SidecarMarkValue = "proxy"
)

// weighsSidecars reports whether there is a ratio that a sidecar can take from its application.
func weighsSidecars(ratios map[string]float64) bool {
	_, hasAll := ratios[AllServices]
	return len(ratios) > 1 || len(ratios) == 1 && !hasAll
}

// weightOfSidecar is WeightOfService for the spans of a sidecar. One that is named APPLICATION.NAMESPACE and has no ratio of
// its own has that of its application.
func weightOfSidecar(ratios map[string]float64, service string) float64 {
	_, hasOwn := ratios[service]
	dot := strings.LastIndexByte(service, '.')
	if hasOwn || dot <= 0 || dot == len(service)-1 || !weighsSidecars(ratios) {
		return WeightOfService(ratios, service)
	}
	return WeightOfService(ratios, service[:dot])
}

func ratioOf(ratios map[string]float64, service string) float64 {
	if ratio, ok := ratios[service]; ok {
		return ratio
	}
	if ratio, ok := ratios[AllServices]; ok {
		return ratio
	}
	return 1
}

// sharedRatios returns the ratios that two tenants agree on. Other services get the ratio 1.
func sharedRatios(a, b map[string]float64) map[string]float64 {
	if maps.Equal(a, b) {
		return a
	}
	shared := map[string]float64{}
	for service, ratio := range a {
		if service != AllServices && ratio == b[service] {
			shared[service] = ratio
		}
	}
	return shared
}
