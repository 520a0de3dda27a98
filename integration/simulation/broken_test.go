package simulation

import (
	"strings"
	"testing"
	"uuid"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/cluster/roster"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

// What TestBroken begins with: portion 1 is in a block, and 2 is in two logs, of which the
// first builds it.
var (
	a, b      = portion.Identity{Name: "a"}, portion.Identity{Name: "b"}
	first     = portion.ID{Tenant: tenant.Single, Boot: uuid.UUID{1}, Builder: a, Seq: 1}
	second    = portion.ID{Stream: first.Stream, Seq: 2}
	blockOf   = ulid.ULID{1}
	covers    = []block.Coverage{{Boot: first.Boot, Builder: "a", Intervals: block.Intervals{{From: 1, To: 1}}}}
	justAcked = int64(20) // before the second state
)

func sound() (before, now *state) {
	try := &attempt{began: 10}
	try.acked.Store(justAcked)
	sent := map[portion.ID]*sent{
		first:  {sum: 7, spans: []span{{0, 0}, {1, 0}}, by: try},
		second: {sum: 8, spans: []span{{0, 1}}, by: try},
	}
	log := func(id portion.Identity, builds bool) *logged {
		return &logged{Identity: id, has: map[portion.ID]uint32{second: 8}, roles: map[portion.ID]bool{}, since: 1, builds: func(portion.ID) bool { return builds }}
	}
	members := &roster.List{Version: 3, Entries: []roster.Entry{{Identity: a, State: roster.Serving}, {Identity: b, State: roster.Serving}}}
	before = &state{at: 15, list: &manifest.State{Version: 4}, roster: members}
	now = &state{at: 25, portions: sent, logs: []*logged{log(a, true), log(b, false)}, roster: members,
		list:    &manifest.State{Version: 5, Blocks: []*manifest.Entry{{ID: blockOf}}, Coverage: []manifest.Stream{{Coverage: covers[0], Version: 5}}},
		blocks:  map[ulid.ULID]*content{blockOf: {map[span]bool{{0, 0}: true, {1, 0}: true}, covers}},
		dropped: map[portion.Identity]uint64{a: 5},
		told:    []answer{{by: "q", trace: 0, want: []int{0, 1}, found: []int{0, 1}, whole: true}},
		recent:  []liveAnswer{{by: a, version: 5, dropped: 5, whole: true}},
	}
	return before, now
}

// TestBroken breaks each invariant, and nothing else.
func TestBroken(t *testing.T) {
	for _, c := range []struct {
		what, breaks string
		do           func(before, now *state)
	}{
		{"nothing", "", func(_, _ *state) {}},
		{"the logs lose a portion", "I1 I4", func(_, now *state) {
			for _, l := range now.logs {
				delete(l.has, second)
			}
		}},
		{"nobody asks who has it", "I1", func(_, now *state) { now.roster = &roster.List{Version: 4} }},
		{"both have lost their disks", "I1", func(_, now *state) {
			now.roster = &roster.List{Version: 4, Entries: []roster.Entry{{Identity: a, State: roster.Lost}}}
		}},
		{"a follower has other bytes", "I2", func(_, now *state) { now.logs[1].has[second] = 9 }},
		{"a log has what nobody sent", "I2", func(_, now *state) { now.logs[1].has[portion.ID{Stream: first.Stream, Seq: 3}] = 9 }},
		{"the list covers what is in no block", "I3", func(_, now *state) {
			now.list.Coverage[0].Intervals = block.Intervals{{From: 1, To: 2}}
		}},
		{"a merge loses a block", "I3", func(_, now *state) { now.blocks, now.list.Blocks = nil, nil }},
		{"only followers have it", "I4", func(_, now *state) { delete(now.logs[0].has, second) }},
		{"the builder has forgotten it", "I4", func(_, now *state) { now.logs[0].builds = func(portion.ID) bool { return false } }},
		{"the builder was started again", "", func(_, now *state) {
			now.logs[0].builds, now.logs[0].since = func(portion.ID) bool { return false }, 18
		}},
		{"the builder lost its disk while it answered", "", func(_, now *state) {
			now.lostLog, now.logs = now.logs[0], now.logs[1:]
			now.lostLog.since = 18
		}},
		{"the builder had lost its disk before the push", "I4", func(_, now *state) { now.lostLog, now.logs = now.logs[0], now.logs[1:] }},
		{"the builder answered without it, and lost its disk", "I4", func(_, now *state) {
			now.lostLog, now.logs = now.logs[0], now.logs[1:]
			now.lostLog.since, now.lostLog.has = 18, nil
		}},
		{"a follower took over", "", func(_, now *state) {
			delete(now.logs[0].has, second)
			now.logs[1].roles[second], now.logs[1].builds = true, func(portion.ID) bool { return true }
		}},
		{"an answer lacks a span", "I5", func(_, now *state) { now.told[0].found = []int{0} }},
		{"an answer lacks a span and says so", "", func(_, now *state) { now.told[0].found, now.told[0].whole = nil, false }},
		{"the list goes back", "I6", func(before, _ *state) { before.list.Version = 6 }},
		{"coverage shrinks", "I6", func(before, _ *state) {
			before.list.Coverage = []manifest.Stream{{Boot: first.Boot, Builder: "a", Intervals: block.Intervals{{From: 9, To: 9}}}}
		}},
		{"a query is answered that is too old", "I6", func(_, now *state) { now.recent[0].version = 4 }},
		{"something is dropped before it is in the list", "I6", func(_, now *state) { now.dropped[a] = 6 }},
		{"a block is taken for too old", "I7", func(_, now *state) {
			now.list.Removed = []manifest.Removed{{ID: ulid.ULID{2}, Why: manifest.Expired}}
		}},
		{"objects of a block are deleted too soon", "I7", func(_, now *state) { now.lacking = []string{"data.parquet"} }},
		{"a block has half of a portion", "I3 I8", func(_, now *state) { delete(now.blocks[blockOf].spans, span{1, 0}) }},
		{"a block has spans of a portion that it does not cover", "I8", func(_, now *state) { now.blocks[blockOf].spans[span{0, 1}] = true }},
	} {
		before, now := sound()
		c.do(before, now)
		var broken []string
		for _, i := range invariants {
			if err := i.broken(before, now); err != nil {
				broken = append(broken, i.name)
			}
		}
		if got := strings.Join(broken, " "); got != c.breaks {
			t.Errorf("%s: breaks %q, and should break %q", c.what, got, c.breaks)
		}
	}
}
