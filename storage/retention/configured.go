package retention

import (
	"maps"
	"slices"
	"time"
)

// Name is the key of a Setting in the compactor's configuration, and of its Limit in a History.
type Name string

// The settings that remove a tenant's blocks. Durations are in nanoseconds.
const (
	Spans       Name = "retention"
	Rollups     Name = "rollup_retention"
	Bytes       Name = "retention_bytes"
	DiskPercent Name = "retention_disk_percent"
	MinAge      Name = "min_retention"
)

// Configured is all that a compactor's configuration says about removing a tenant's blocks.
type Configured struct {
	Settings  map[Name]Setting
	Rules     []Rule
	RulesFrom Source
	// MeaningOf returns the Rule.Meaning that a query has now.
	MeaningOf func(query string) string
}

// Apply returns the History after c was configured. Whatever c removes earlier than h waits for delay, or for as long as
// it is due to a key that is no longer set. changed is false if the result equals h.
func (h History) Apply(c *Configured, now time.Time, delay time.Duration) (next History, changed bool) {
	known := h.withSources()
	for name, s := range c.Settings {
		known.Limits[name] = known.Limits[name].With(s, now, delay)
	}
	byDefault := time.Duration(known.Limits[Spans].Target())
	changed = !maps.Equal(known.Limits, h.Limits) || h.Current.From != c.RulesFrom

	forget := func(r *Rules) {
		if slices.ContainsFunc(r.List, func(r Rule) bool { return r.Meaning != c.MeaningOf(r.Query) }) {
			r.List = withoutChangedMeanings(r.List, c.MeaningOf, byDefault)
			changed = true
		}
	}
	forget(&known.Current)
	for i := range known.Earlier {
		forget(&known.Earlier[i].Rules)
	}

	rules := Rules{List: slices.Clone(c.Rules), Rollups: time.Duration(known.Limits[Rollups].Target()), From: c.RulesFrom}
	for i := range rules.List {
		rules.List[i].Meaning = c.MeaningOf(rules.List[i].Query)
	}
	next, rulesChanged := known.With(rules, byDefault, now, delay)
	return next, changed || rulesChanged
}

// withSources returns a copy that may be modified. Releases up to 0.6.0 record no sources, but their rules and their
// retention of rollups must have been set.
func (h History) withSources() History {
	out := History{Current: h.Current, Earlier: slices.Clone(h.Earlier), Limits: map[Name]Limit{}}
	maps.Copy(out.Limits, h.Limits)
	if h.Current.From == 0 {
		out.Current.From = SourceOf(len(h.Current.List) > 0)
	}
	if h.Limits[Rollups].IsZero() && h.Current.Rollups > 0 {
		set := Setting{int64(h.Current.Rollups), General}
		out.Limits[Rollups] = Limit{Configured: set, Set: set}
	}
	return out
}

// withoutChangedMeanings returns rules that keep whatever a list kept by its earlier meanings, which this release may be
// unable to compute. Any trace may have matched a rule whose meaning has changed, so its retention becomes the least for
// all traces that reach it.
func withoutChangedMeanings(list []Rule, meaningOf func(string) string, byDefault time.Duration) (out []Rule) {
	var least time.Duration
	for _, r := range list {
		if r.Meaning != meaningOf(r.Query) {
			least = max(least, r.Retention)
			continue
		}
		r.Retention = max(r.Retention, least)
		out = append(out, r)
	}
	if least > byDefault {
		out = append(out, Rule{Query: "{}", Retention: least, Share: All})
	}
	return out
}
