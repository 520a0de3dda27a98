package errorgroups

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/engine/call"
	"github.com/clewtrace/clew/internal/engine/errorcount"
	"github.com/clewtrace/clew/storage/storagetest/recordtest"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// fewPlaces gives a request far fewer places than failInManyWays has kinds.
func fewPlaces(f *finder) {
	f.groups = 8
	f.messages = 3
	f.tallied = 60
	f.Before = 0
}

// failInManyWays fills blocks with kinds that are each in one block, where they are larger than the kinds that all blocks
// share. It returns the errors of each type and message, by their weights.
func (l *fixture) failInManyWays(rnd *rand.Rand) map[[2]string]int {
	counts := map[[2]string]int{}
	var records []recordtest.Record
	services := []string{"cart", "pay"} // see inShards
	add := func(typ, message string, n int, isSampled bool) {
		for range n {
			s := l.span(0, time.Duration(rnd.IntN(3600))*time.Second, services[rnd.IntN(2)], "", "get")
			counts[[2]string{typ, message}]++
			if isSampled {
				s.TraceState().FromRaw("ot=th:c")
				counts[[2]string{typ, message}] += 3
			}
			if rnd.IntN(8) == 0 {
				fail(s, "")
				records = append(records, logged(s, typ, message, ""))
			} else {
				throw(s, typ, message, "")
			}
		}
	}
	const blocks = 8
	for block := range blocks {
		for n := range 10 {
			own := word(10*block + n)
			add("Rare"+own, "", 3+rnd.IntN(2), false)
			add("Storm", "no user "+own, 3+rnd.IntN(2), false)
			add("Drizzle", "no item "+own, 1, false)
		}
		add("Spread", "", 2, false)
		add("Storm", "spread", 2, false)
		add("Tied", "", 2, false)
		add("Sampled", "", block%2, true)
		l.Push("a", block < blocks-1)
	}
	l.log(true, records...)
	return counts
}

// groupsOf returns the size of each group. The messages of a type beyond the largest are in one with the message "*".
func groupsOf(counts map[[2]string]int, messages int) map[[2]string]int {
	groups := map[[2]string]int{}
	seen := map[string]int{}
	for _, kind := range slices.SortedFunc(maps.Keys(counts), func(a, b [2]string) int { return counts[b] - counts[a] }) {
		n := counts[kind]
		seen[kind[0]]++
		if seen[kind[0]] > messages || n == 1 {
			kind[1] = "*"
		}
		groups[kind] += n
	}
	return groups
}

// unlisted returns the errors of a type whose messages have no groups.
func unlisted(counts map[[2]string]int, typ string, groups []*Group) (sum int) {
	for kind, n := range counts {
		isListed := slices.ContainsFunc(groups, func(g *Group) bool { return kind == [2]string{g.Type, g.Message} })
		if kind[0] == typ && !isListed {
			sum += n
		}
	}
	return sum
}

func TestLargestGroupsAreExact(t *testing.T) { inEveryWay(t, testLargestGroupsAreExact) }

func testLargestGroupsAreExact(t *testing.T, l *fixture) {
	counts := l.failInManyWays(rand.New(rand.NewPCG(testseed.New(t), 0)))
	want := groupsOf(counts, 3)
	sizes := slices.Sorted(maps.Values(want))
	for name, q := range map[string]Querier{"alone": l.via, "in shards": call.Methods{Runner: inShards(l.Querier)}} {
		a := l.find(t.Context(), func(f *finder) {
			fewPlaces(f)
			f.q = q
		})
		var got []int
		for _, g := range a.Groups {
			size := counts[[2]string{g.Type, g.Message}]
			count := size
			if g.Mixed {
				size = want[[2]string{g.Type, "*"}]
				count = unlisted(counts, g.Type, a.Groups)
			}
			if g.Count != count {
				t.Errorf("%s: %s has %d errors, want %d", name, label(g), g.Count, count)
			}
			got = append(got, size)
		}
		slices.Sort(got)
		if largest := sizes[len(sizes)-8:]; !slices.Equal(got, largest) || len(a.Cut) != 1 {
			t.Errorf("%s: groups of %v errors, want %v; %q", name, got, largest, a.Cut)
		}
	}
}

// Any pass may fail. The first pass is then the answer.
func TestUnrankedGroupsSaySo(t *testing.T) {
	l := newLab(t)
	l.failInManyWays(rand.New(rand.NewPCG(testseed.New(t), 0)))
	for name, fault := range map[string]func(*errorcount.Request) error{
		"no time": func(r *errorcount.Request) error {
			if len(r.Reserved) > 0 {
				return context.DeadlineExceeded
			}
			return nil
		},
	} {
		faulty := call.RunnerFunc(func(ctx context.Context, c call.Call) (any, error) {
			if r, ok := c.Request.(*errorcount.Request); ok {
				own := *r
				c.Request = &own
				if err := fault(&own); err != nil {
					return nil, err
				}
			}
			return call.To(l.Querier).Run(ctx, c)
		})
		a := l.find(t.Context(), func(f *finder) {
			fewPlaces(f)
			f.q = call.Methods{Runner: faulty}
		})
		if a.Spans == 0 || !strings.Contains(strings.Join(a.Cut, ""), "a large group may be missing") {
			t.Errorf("%s: %d spans, cut %q", name, a.Spans, a.Cut)
		}
	}
}
