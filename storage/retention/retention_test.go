package retention

import (
	"encoding/binary"
	"errors"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/backend/local"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/trace"
)

const day = 24 * time.Hour

func rule(query string, days int, percent uint32) Rule {
	return Rule{Query: query, Retention: time.Duration(days) * day, Share: percent * All / 100}
}

var example = Rules{List: []Rule{rule("errors", 90, 100), rule("slow", 30, 100), rule("all", 30, 5), rule("all", 3, 100)}}

func fate(p *Policy, queries ...string) Fate {
	return p.Fate(func(q string) bool { return slices.Contains(queries, q) })
}

func TestFirstMatchWins(t *testing.T) {
	p := &Policy{14 * day, []Rules{{List: append([]Rule{rule("health", 1, 100)}, example.List...)}}}
	for _, c := range []struct {
		queries  []string
		position uint32
		days     int
	}{
		{[]string{"errors", "slow", "all"}, All - 1, 90},
		{[]string{"health", "errors", "all"}, 0, 1},
		{[]string{"slow", "all"}, All - 1, 30},
		{[]string{"all"}, All/20 - 1, 30},
		{[]string{"all"}, All / 20, 3},
		{nil, 0, 14},
	} {
		if got, _ := fate(p, c.queries...).Of(c.position); got != time.Duration(c.days)*day {
			t.Errorf("%v at %d: %v, want %d days", c.queries, c.position, got, c.days)
		}
	}
	for age, want := range map[time.Duration][2]int64{0: {All, int64(3 * day)}, 3 * day: {All / 20, int64(30 * day)}, 30 * day: {0, int64(Forever)}} {
		if share, until := fate(p, "all").At(age); int64(share) != want[0] || int64(until) != want[1] {
			t.Errorf("at %v: %d until %v, want %v", age, share, until, want)
		}
	}
}

func TestShareThatEndsEarly(t *testing.T) {
	f := fate(&Policy{14 * day, []Rules{{List: []Rule{rule("health", 1, 90)}}}}, "health")
	if share, _ := f.At(2 * day); share != All/10 {
		t.Errorf("%d are left, want a tenth", share)
	}
	if keep, rule := f.Of(0); keep != 14*day || rule != 0 {
		t.Errorf("the first position is kept for %v by rule %d", keep, rule)
	}
}

func TestWeightsAddUp(t *testing.T) {
	for _, share := range []uint32{1, 7, 50_000, 300_000, 999_999, All} {
		sum := uint32(0)
		for position := range share {
			sum += Weight(position, share)
		}
		if sum != All {
			t.Errorf("share %d: the weights add up to %d", share, sum)
		}
	}
}

// A sampler of 25 % keeps the IDs whose last 56 bits are in the top quarter.
func TestPositionIsIndependentOfSamplers(t *testing.T) {
	const n = 200_000
	rng, kept := rand.New(rand.NewPCG(1, 1)), 0
	for range n {
		var id trace.ID
		binary.BigEndian.PutUint64(id[8:], rng.Uint64()|3<<54)
		if Position(&id) < All/20 {
			kept++
		}
	}
	if math.Abs(float64(kept)/n-0.05) > 0.002 {
		t.Errorf("%d of %d traces are in a share of 5 %%", kept, n)
	}
	if got := Position(&trace.ID{15: 1}); got != 461575 {
		t.Errorf("the position of a stored trace has changed to %d", got)
	}
}

func randomRules(rng *rand.Rand) (r Rules) {
	for range rng.IntN(4) {
		r.List = append(r.List, rule(string(rune('a'+rng.IntN(3))), []int{1, 14, 20, 30}[rng.IntN(4)], []uint32{10, 50, 100, 100}[rng.IntN(4)]))
	}
	return r
}

// After any sequence of changes, each trace is kept for as long as the best of that day's rules keeps it.
func TestShorterRulesWait(t *testing.T) {
	rng, start := rand.New(rand.NewPCG(1, 2)), time.Unix(1e9, 0)
	for range 3000 {
		var h History
		seen := []Rules{{}}
		for i := range 1 + rng.IntN(6) {
			seen = append(seen, randomRules(rng))
			h, _ = h.With(seen[i+1], 14*day, start.Add(time.Duration(i)*time.Hour), day)
		}
		last := seen[len(seen)-1]
		later, _ := h.With(last, 14*day, start.Add(2*day), day)
		if _, pending := later.PendingUntil(day); pending {
			t.Fatalf("still pending: %v", later)
		}
		for set := range 8 {
			matches := func(q string) bool { return q == "{}" || set>>(q[0]-'a')&1 != 0 }
			for position := uint32(All / 20); position < All; position += All / 10 {
				got, _ := h.Policy(14 * day).Fate(matches).Of(position)
				for _, r := range seen {
					if want, _ := (&Policy{14 * day, []Rules{r}}).Fate(matches).Of(position); got < want {
						t.Fatalf("after %v, queries %b at %d are kept for %v, and by %v for %v", seen, set, position, got, r, want)
					}
				}
			}
		}
	}
}

func TestLongerRulesDoNotWait(t *testing.T) {
	longer := Rules{List: slices.Clone(example.List)}
	longer.List[3].Retention = 7 * day
	for _, c := range []struct {
		old, next Rules
		want      bool
	}{
		{Rules{}, Rules{List: example.List[:2]}, false},
		{Rules{}, Rules{Rollups: 400 * day}, false},
		{example, longer, false},
		{example, Rules{List: append([]Rule{rule("vip", 90, 100)}, example.List...)}, false},
		{Rules{}, example, true},
		{longer, example, true},
		{example, Rules{}, true},
		{Rules{Rollups: 400 * day}, Rules{}, true},
	} {
		if got := MayShorten(&c.old, &c.next, 14*day); got != c.want {
			t.Errorf("from %v to %v: %t", c.old, c.next, got)
		}
	}
}

func TestHistoryAndUsage(t *testing.T) {
	store, err := local.Open(vfs.OS{}, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	ctx := t.Context()
	rules := Rules{List: []Rule{rule(`{ duration > 2s && .a = "<&>" }`, 30, 100), rule("{}", 30, 5)}}
	h, _ := History{Current: example}.With(rules, day, time.Unix(1e9, 0).UTC(), day)
	if err := Write(ctx, store, "a", &h); err != nil {
		t.Fatal(err)
	}
	if got, err := Read(ctx, store, "a"); err != nil || !reflect.DeepEqual(got, h) {
		t.Fatalf("%v, %v: want %v", got, err, h)
	}

	judged := &block.Thinning{Kept: []block.Kept{{Rule: rules.List[0].ID(), Traces: 2, Spans: 60}, {Traces: 6, Spans: 20}, {Rule: 7, Traces: 12, Spans: 120}}}
	got, err := Usage(ctx, store, "a", &manifest.State{Blocks: []*manifest.Entry{
		{Normal: manifest.Part{Traces: 10, Rows: 100}, DataBytes: 1000, Thinning: judged},
		{Normal: manifest.Part{Traces: 1, Rows: 2}, DataBytes: 30},
		{Normal: manifest.Part{MaxEnd: 1}, DataBytes: 5, Removed: 77},
	}})
	want := []RuleUsage{
		{KindRule, "", rules.List[0].Query, 30 * day, 1, 1, 30, 300},
		{KindRule, "", "{}", 30 * day, 0.05, 0, 0, 0},
		{Kind: KindDefault, Traces: 3, Spans: 10, Bytes: 100},
		{Kind: KindUnjudged, Traces: 7, Spans: 62, Bytes: 630},
		{Kind: KindRollups, Spans: 77, Bytes: 5},
	}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("usage %v, %v: want %v", got, err, want)
	}

	b, _, _ := store.Read(ctx, Key("a"), "")
	b[len(b)/2] ^= 1
	if err := store.Put(ctx, Key("a"), b); err != nil {
		t.Fatal(err)
	}
	if _, err := Read(ctx, store, "a"); !errors.Is(err, ErrDamaged) {
		t.Errorf("after a flipped bit: %v", err)
	}
}

// TestUpdateKeepsAConcurrentChange has two compactors that both believe they own the tenant.
func TestUpdateKeepsAConcurrentChange(t *testing.T) {
	store := &backendtest.Memory{}
	longer := KeepAll()
	overtaken := false
	h, err := Update(t.Context(), store, "a", func(h History) (History, bool) {
		if !overtaken {
			overtaken = true
			if err := Write(t.Context(), store, "a", &longer); err != nil {
				t.Fatal(err)
			}
		}
		return h.With(Rules{List: []Rule{{Query: "{}", Retention: time.Hour, Share: All}}}, time.Hour, time.Now(), time.Hour)
	}, func(err error) { t.Error(err) })
	if err != nil || len(h.Earlier) != 1 || !h.Earlier[0].Equal(&longer.Current) {
		t.Errorf("the longer rules are not pending: %+v, %v", h, err)
	}
}
