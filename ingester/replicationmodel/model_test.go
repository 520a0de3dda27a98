package replicationmodel

import (
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/storagetest/effort"
)

// worlds are walked through to the end. They are small, and different: what one rule
// prevents is found in one of them.
var worlds = []world{
	{name: "a disk is lost", zones: []uint8{0, 1, 2}, owners: [][]int{{0, 1, 2}}, losses: 1},
	{name: "two disks are lost", zones: []uint8{0, 1, 2}, owners: [][]int{{0, 1, 2}}, losses: 2, plain: true},
	{name: "one stays away for long", zones: []uint8{0, 1, 2}, owners: [][]int{{0, 1, 2}}, absent: 1, plain: true},
	{name: "power cuts", zones: []uint8{0, 1, 2}, owners: [][]int{{0, 1, 2}}, syncs: true, giveUp: true},
	{name: "new ingesters", zones: []uint8{0, 1, 2}, owners: [][]int{{0, 1, 2}}, late: 0b111},
	{name: "some leave", zones: []uint8{0, 1, 2}, owners: [][]int{{0, 1, 2}}, leave: 0b011},
	{name: "slow queries", zones: []uint8{0, 1, 2}, owners: [][]int{{0, 1, 2}}, slow: true},
	{name: "slow queries, a disk is lost", zones: []uint8{0, 1, 2}, owners: [][]int{{0, 1, 2}}, slow: true, losses: 1, plain: true},
	{name: "two portions", zones: []uint8{0, 1, 2, 0}, owners: [][]int{{0, 1, 2}, {3, 1, 2}}, plain: true, giveUp: true},
}

// large worlds take minutes.
var large = []world{
	{name: "two stay away for long", zones: []uint8{0, 1, 2}, owners: [][]int{{0, 1, 2}}, absent: 2},
	{name: "one loses its disk, one stays away", zones: []uint8{0, 1, 2}, owners: [][]int{{0, 1, 2}}, absent: 1, losses: 1, plain: true},
	{name: "slow queries, a disk is lost, one leaves", zones: []uint8{0, 1, 2}, owners: [][]int{{0, 1, 2}}, slow: true, losses: 1, leave: 0b001},
	{name: "two disks of one zone are lost", zones: []uint8{0, 1, 2, 0}, owners: [][]int{{0, 1, 2}, {3, 1, 2}}, losses: 1, plain: true},
	{name: "two portions, which anyone builds", zones: []uint8{0, 1, 2, 0}, owners: [][]int{{0, 1, 2}, {3, 1, 2}}},
	{name: "a disk is lost, one comes, one leaves", zones: []uint8{0, 1, 2, 0}, owners: [][]int{{3, 1, 2}}, losses: 1, late: 0b1000, leave: 0b0011},
}

// TestRules explores all states of some small clusters. In any order of events, no acknowledged span is
// lost, and no query misses one without reporting that.
func TestRules(t *testing.T) {
	all := worlds
	if effort.AtLeast(t, effort.Soak) {
		all = append(all, large...)
	}
	for k := range all {
		m := &model{&all[k], none}
		began := time.Now()
		r := explore(m, 100e6)
		t.Logf("%s: %d states, %s", m.name, r.states, time.Since(began).Round(time.Millisecond))
		if r.wrong != "" {
			t.Errorf("%s: %s: %s", m.name, r.steps(), r.wrong)
		} else if !r.all {
			t.Errorf("%s: there are more states than can be looked at", m.name)
		}
	}
}

// TestEachRule removes each rule in turn, and prints the shortest path to a violation. If there is none,
// either the rule is unnecessary or the model is too weak.
func TestEachRule(t *testing.T) {
	for off := none + 1; off < rules; off++ {
		if why := without(off); why != "" {
			t.Logf("%s\n\t%s", texts[off], why)
		} else {
			t.Errorf("%s: and nothing goes wrong", texts[off])
		}
	}
}

// without looks for something wrong in the beginnings of all worlds first.
func without(off rule) string {
	for _, limit := range []int{3e3, 3e4, 1e6} {
		for k := range worlds {
			if r := explore(&model{&worlds[k], off}, limit); r.wrong != "" {
				return worlds[k].name + ": " + r.steps() + ": " + r.wrong
			}
		}
	}
	return ""
}

func (r *run) steps() string {
	out := make([]string, len(r.path))
	for k, s := range r.path {
		out[k] = s.String()
	}
	return strings.Join(out, ", ")
}
