package retention

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
)

func TestLimit(t *testing.T) {
	type step struct {
		hour    int
		value   int64
		from    Source
		applies int64
	}
	for name, steps := range map[string][]step{
		"not set":                 {{0, 90, General, 90}, {1, 14, Unset, 90}, {9000, 14, Unset, 90}, {9001, 90, General, 90}},
		"set to the default":      {{0, 90, General, 90}, {1, 14, Unset, 90}, {50, 14, General, 90}, {74, 14, General, 14}, {75, 14, Unset, 14}},
		"shorter":                 {{0, 90, General, 90}, {1, 30, General, 90}, {24, 30, General, 90}, {25, 30, General, 30}},
		"shorter twice":           {{0, 90, General, 90}, {1, 30, General, 90}, {20, 3, General, 90}, {43, 3, General, 90}, {44, 3, General, 3}},
		"corrected":               {{0, 90, General, 90}, {1, 9, General, 90}, {2, 90, General, 90}, {50, 90, General, 90}},
		"longer":                  {{0, 14, Unset, 14}, {1, 90, General, 90}},
		"shorter than default":    {{0, 14, Unset, 14}, {1, 3, General, 14}, {25, 3, General, 3}},
		"a tenant's entry":        {{0, 90, OfTenant, 90}, {1, 30, General, 90}, {900, 14, Unset, 90}, {901, 30, OfTenant, 90}, {925, 30, General, 30}, {926, 7, General, 30}, {950, 7, General, 7}},
		"a shorter entry removed": {{0, 3, OfTenant, 3}, {1, 90, General, 90}, {2, 14, Unset, 90}, {900, 14, Unset, 90}},
		"a longer default":        {{0, 90, General, 90}, {1, Unlimited, Unset, Unlimited}, {2, 14, Unset, Unlimited}, {26, 14, Unset, 90}},
		"briefly not set":         {{0, 3, General, 3}, {1, 14, Unset, 14}, {2, 3, General, 3}},
		"long not set":            {{0, 3, General, 3}, {1, 14, Unset, 14}, {900, 3, General, 14}, {924, 3, General, 3}},
	} {
		var l Limit
		for _, s := range steps {
			now := time.Unix(0, 0).Add(time.Duration(s.hour) * time.Hour)
			l = l.With(Setting{s.value, s.from}, now, day)
			if l.Value() != s.applies || l.With(Setting{s.value, s.from}, now, day) != l {
				t.Errorf("%s: %+v gives %+v", name, s, l)
			}
		}
	}
}

func TestLastSet(t *testing.T) {
	s := LastSet{}.With(LastSet{General: 30 * day, Tenants: map[tenant.ID]time.Duration{"long": 90 * day, "short": day}}).With(LastSet{})
	s = s.Raised("short", Setting{int64(2 * day), General}).Raised("imported", Setting{int64(60 * day), OfTenant})
	for id, want := range map[tenant.ID]time.Duration{"long": 90 * day, "short": 30 * day, "imported": 60 * day, "new": 30 * day} {
		if got := time.Duration(s.Of(id).Value); got != want {
			t.Errorf("tenant %s has %v, want %v", id, got, want)
		}
	}
}

// TestChangedMeaningKeepsAll compares, for random rules, the fate of a trace by the old meaning with that by the new one.
func TestChangedMeaningKeepsAll(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	queries := []string{"derived 1", "derived 2", "plain 1", "plain 2", "{}"}
	for range 3000 {
		c := &Configured{Settings: map[Name]Setting{Spans: {int64(5 * day), General}}, RulesFrom: General}
		for range 1 + rng.IntN(4) {
			c.Rules = append(c.Rules, Rule{Query: queries[rng.IntN(len(queries))], Retention: time.Duration(1+rng.IntN(9)) * day, Share: All >> rng.IntN(3)})
		}
		meaning := "old"
		c.MeaningOf = func(query string) string {
			if slices.Contains(queries[:2], query) {
				return meaning
			}
			return ""
		}
		before, _ := History{}.Apply(c, time.Now(), 0)
		meaning = "new"
		during, _ := before.Apply(c, time.Now(), day)
		fate := func(h History, matching int) Fate {
			return h.Policy(0).Fate(func(query string) bool { return query == "{}" || matching>>slices.Index(queries, query)&1 == 1 })
		}
		matched := rng.IntN(16)
		matches := matched&^3 | rng.IntN(4)
		for position := uint32(0); position < All; position += All / 8 {
			was, _ := fate(before, matched).Of(position)
			if is, _ := fate(during, matches).Of(position); is < was {
				t.Fatalf("%+v: a trace that matched %04b is kept for %v instead of %v", c.Rules, matched, is, was)
			}
		}
		if after, _ := during.Apply(c, time.Now().Add(day), day); len(after.Earlier) > 0 {
			t.Fatalf("%+v: after the delay, %+v still apply", c.Rules, after.Earlier)
		}
	}
}

func TestMergeKeepsTheLongerRetention(t *testing.T) {
	with := func(h History, s Setting, after time.Duration) History {
		h, _ = h.Apply(&Configured{Settings: map[Name]Setting{Spans: s}, RulesFrom: Unset}, time.Now().Add(after), day)
		return h
	}
	source := with(History{}, Setting{int64(90 * day), General}, 0)
	for from, later := range map[Source]time.Duration{Unset: 90 * day, General: 14 * day} {
		own := Setting{int64(14 * day), from}
		merged := with(with(History{}, own, 0).Merge(source, time.Now()), own, time.Hour)
		if got := merged.Policy(0).Default; got != 90*day {
			t.Errorf("source %d: %v apply at first", from, got)
		}
		merged = with(merged, own, 2*day)
		if merged.Policy(0).Default != later {
			t.Errorf("source %d: %+v apply later", from, merged)
		}
	}
}
