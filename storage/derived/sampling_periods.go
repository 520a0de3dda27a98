package derived

import (
	"errors"
	"maps"
	"slices"
	"strconv"
)

// A sampling ratio applies from when it was set. The start of a span decides which ratios it has.

// RatioPeriod has sampling ratios that were replaced. They apply to the spans that start before Until, and in no
// earlier period.
type RatioPeriod struct {
	Until  int64              `json:"until"` // milliseconds since the Unix epoch
	Ratios map[string]float64 `json:"ratios,omitempty"`
}

func checkPeriods(periods []RatioPeriod) error {
	var previous int64
	for _, p := range periods {
		if p.Until <= previous {
			return errors.New("the periods of earlier ratios are not in order")
		}
		if err := checkRatios(p.Ratios); err != nil {
			return err
		}
		previous = p.Until
	}
	return nil
}

// WithRatios returns the rules with other sampling ratios. An error is a *ConfigError.
func (r *Rules) WithRatios(current map[string]float64, earlier []RatioPeriod) (*Rules, error) {
	c := r.Config()
	c.SamplingRatios, c.EarlierRatios = current, earlier
	return Compile(c)
}

// WithoutHistory returns the rules of a tenant whose earlier ratios could not be read.
func (r *Rules) WithoutHistory() *Rules {
	c := *r.orDefaults()
	c.lacksHistory = true
	return &c
}

// LacksHistory reports whether old spans may have had other ratios than the rules give them. An answer that depends on
// weights must say so.
func (r *Rules) LacksHistory() bool { return r.orDefaults().lacksHistory }

// MixesWeightsFrom reports whether the tenants of Shared rules differ in the weights of the spans from a time on, in
// nanoseconds.
func (r *Rules) MixesWeightsFrom(start uint64) bool {
	return r.Mixed().Weights || int64(start/1e6) < r.orDefaults().mixedUntil
}

// lastDifference returns the end of the last earlier period in which two tenants had different ratios, or 0.
func lastDifference(a, b *Config) (until int64) {
	for _, p := range slices.Concat(a.EarlierRatios, b.EarlierRatios) {
		if !maps.Equal(a.ratiosBefore(p.Until), b.ratiosBefore(p.Until)) {
			until = max(until, p.Until)
		}
	}
	return until
}

// ratiosBefore returns the ratios of the spans that start just before a time in milliseconds.
func (c *Config) ratiosBefore(until int64) map[string]float64 {
	for _, p := range c.EarlierRatios {
		if until <= p.Until {
			return p.Ratios
		}
	}
	return c.SamplingRatios
}

// sharedPeriods returns the earlier ratios that two tenants agree on.
func sharedPeriods(a, b *Config) (shared []RatioPeriod) {
	ends := map[int64]bool{}
	for _, p := range slices.Concat(a.EarlierRatios, b.EarlierRatios) {
		ends[p.Until] = true
	}
	for _, until := range slices.Sorted(maps.Keys(ends)) {
		shared = append(shared, RatioPeriod{until, sharedRatios(a.ratiosBefore(until), b.ratiosBefore(until))})
	}
	return shared
}

// periodTexts returns the part of weightTexts for the earlier ratios. The empty text is no name of a service.
func periodTexts(periods []RatioPeriod) (texts []string) {
	for _, p := range periods {
		texts = append(texts, "", strconv.FormatInt(p.Until, 10))
		texts = append(texts, ratioTexts(p.Ratios)...)
	}
	return texts
}
