package plan

import (
	"reflect"
	"testing"
)

func TestBuild(t *testing.T) {
	sources := []Source{
		{Rollups: AllRollups},               // a block
		{Rollups: AllRollups, Cached: true}, // a block that was counted before
		{Rollups: Operations | Resources},   // a block that holds a deleted trace
		{Rollups: AttributeNames},           // live spans in this process
		{Rollups: AttributeNames, Remote: true},
	}
	rate, edges, roots := Needs{Rollups: Operations, Pushdown: true}, Needs{Rollups: Edges, Pushdown: true}, Needs{RootsOnly: true}
	for _, c := range []struct {
		name    string
		needs   Needs
		without []string
		want    Plan
	}{
		{"rate", rate, nil, Plan{[]Method{Rollup, Cached, Rollup, Scan, Pushdown}, true, false, true, false, true}},
		{"rate without cache", rate, []string{CacheRule}, Plan{[]Method{Rollup, Rollup, Rollup, Scan, Pushdown}, false, false, true, false, true}},
		{"rate without rollups", rate, []string{RollupRule}, Plan{[]Method{Scan, Cached, Scan, Scan, Pushdown}, true, false, true, false, true}},
		{"rate without pushdown", rate, []string{PushdownRule}, Plan{[]Method{Rollup, Cached, Rollup, Scan, Scan}, true, false, true, false, true}},
		{"edges", edges, []string{CorrectionsRule}, Plan{[]Method{Rollup, Cached, Scan, Scan, Pushdown}, true, false, false, false, true}},
		{"names", Needs{Rollups: AttributeNames, Pushdown: true}, nil, Plan{[]Method{Rollup, Cached, Scan, Rollup, Rollup}, true, false, true, false, true}},
		{"roots", roots, nil, Plan{[]Method{Scan, Cached, Scan, Scan, Scan}, true, true, true, false, true}},
		{"roots without cache", roots, []string{CacheRule}, Plan{make([]Method, 5), false, false, true, false, true}},
	} {
		if got := Build(c.needs, sources, DefaultRules().Without(c.without...)); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: %+v, want %+v", c.name, got, c.want)
		}
	}
}

func TestDaysNeedTheRollupsOfAllBlocks(t *testing.T) {
	edges, all := Needs{Rollups: Edges}, Source{Rollups: AllRollups}
	for name, c := range map[string]struct {
		needs   Needs
		sources []Source
		without string
		want    bool
	}{
		"all have them":    {edges, []Source{all, all}, "", true},
		"one lacks them":   {edges, []Source{all, {Rollups: Operations}}, "", false},
		"exemplars":        {Needs{Rollups: Operations, SomeSpans: true}, []Source{all}, "", false},
		"without rollups":  {edges, []Source{all}, RollupRule, false},
		"without the rule": {edges, []Source{all}, DaysRule, false},
	} {
		if got := Build(c.needs, c.sources, DefaultRules().Without(c.without)).Days; got != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}

// TestLimitsFollowThePlan: a limit is waived only for a path that runs.
func TestLimitsFollowThePlan(t *testing.T) {
	for _, c := range []struct {
		needs        Needs
		without      string
		scans, reads bool
	}{
		{Needs{Rollups: Operations}, "", false, false},
		{Needs{Rollups: Operations}, CacheRule, false, false},
		{Needs{Rollups: Operations}, RollupRule, true, true},
		{Needs{Rollups: Operations, SomeSpans: true}, "", false, true},
		{Needs{Pushdown: true}, "", true, true},
	} {
		rules := DefaultRules().Without(c.without)
		if scans, reads := Scans(c.needs, rules), ReadsSpans(c.needs, rules); scans != c.scans || reads != c.reads {
			t.Errorf("%+v without %q: scans %t, reads spans %t", c.needs, c.without, scans, reads)
		}
	}
}
