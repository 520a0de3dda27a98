package findings

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// lost has the milliseconds that each part of a request to rates loses, and that the calls of portal to redis do.
type lost struct{ own, redis, maps, pg, stock, portalsRedis float64 }

func TestStalledProcessIsBlamedItself(t *testing.T) {
	const stall = "slow rates own -6.."
	for name, c := range map[string]struct {
		calls string
		lost  lost
		want  string
	}{
		"its calls lose more than its own work": {"redis maps", lost{own: 300, redis: 900, maps: 900}, stall},
		"only its calls show it":                {"redis maps", lost{redis: 900, maps: 900}, stall},
		"nobody else calls what it calls":       {"pg maps", lost{own: 400, pg: 900, maps: 900}, stall},
		"it has one dependency":                 {"redis", lost{own: 400, redis: 900}, stall},
		"one is a service":                      {"stock maps", lost{stock: 900, maps: 1200}, stall},

		"one dependency is slow for it":    {"redis maps", lost{redis: 900}, "slow rates redis dependency -6.."},
		"another drifts":                   {"redis pg", lost{redis: 20, pg: 900}, "slow rates pg dependency -6.."},
		"its only one is slow for it":      {"redis", lost{redis: 900}, "slow rates redis dependency -6.."},
		"one of two is slow for everybody": {"redis maps", lost{redis: 900, maps: 900, portalsRedis: 900}, "redis"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.rng = rand.New(rand.NewPCG(testseed.New(t), 0))
			found := w.run(25, 60, func(m, i int) *step { return ratesAndPortal(c.calls, pick(m >= -6, c.lost, lost{}), i, w.rng) }).find(true)
			if c.want == "redis" {
				if !slices.ContainsFunc(found, func(f *Finding) bool { return f.Dependency == "redis" }) {
					t.Errorf("no finding blames redis: %s", outline(found))
				}
				return
			}
			expectPages(t, found, c.want)
			if saysSo := strings.Contains(found[0].Summary, "rates seems to stall"); saysSo != (c.want == stall) || saysSo && len(found) > 1 {
				t.Errorf("%s: %s", outline(found), found[0].Summary)
			}
		})
	}
}

// A lock makes a few queries slow, and the other requests wait for their connections without a span.
func TestLockBehindAPoolWithoutSpans(t *testing.T) {
	for name, c := range map[string]struct {
		lockFrom, waitFrom int
		acceptMs           float64
		want               string
	}{
		"the waits begin with the lock":  {-6, -6, 1, "slow api pg dependency -6.."},
		"its work was slow before":       {-4, -10, 1, "slow api own -10.."},
		"it also accepts requests later": {-6, -6, 900, "slow api own -6.."},
	} {
		t.Run(name, func(t *testing.T) {
			found := seededWorld(t).run(25, 60, func(m, i int) *step {
				api := routed("/items", server("api", pick(m >= c.waitFrom, 2500.0, 5), query(3)))
				if i < 15 {
					api = routed("/orders", server("api", 5, query(pick(m >= c.lockFrom, 3000.0, 3))))
				}
				return server("web", 1, client(pick(m >= c.waitFrom, c.acceptMs, 1), api))
			}).find(true)
			blamesPool := c.want == "slow api pg dependency -6.."
			if outline(found[:1]) != c.want || blamesPool && len(found) > 1 {
				t.Errorf("got %q, want %q", outline(found), c.want)
			}
			if strings.Contains(found[0].Summary, "waits for its pool") != blamesPool {
				t.Error(found[0].Title)
			}
		})
	}
}

// ratesAndPortal returns a request. A stall hits two thirds of the calls.
func ratesAndPortal(calls string, l lost, i int, rng *rand.Rand) *step {
	redis := func(ms float64) *step { return peer("redis", 1+ms).with("db.system.name", "redis") }
	some := func(ms float64) float64 { return pick(rng.IntN(3) > 0, ms, 0) }
	if i < 20 {
		return server("portal", 5, redis(l.portalsRedis))
	}
	rates := server("rates", 5+some(l.own))
	for name := range strings.FieldsSeq(calls) {
		rates.children = append(rates.children, map[string]*step{
			"redis": redis(some(l.redis)),
			"maps":  peer("maps", 30+some(l.maps)),
			"pg":    query(3 + some(l.pg)),
			"stock": client(1+some(l.stock), server("stock", 5)),
		}[name])
	}
	return rates
}

// A process often stalls because the requests that wait for a slow dependency pile up in it.
func TestStallLeavesAnEarlierFaultItsBlame(t *testing.T) {
	w := seededWorld(t)
	found := w.run(30, 60, func(m, i int) *step {
		l := pick(m >= -8, lost{own: 300, redis: 900, maps: 900}, lost{})
		l.pg = pick(m >= -12, 3000.0, 0)
		return ratesAndPortal("pg redis maps", l, i, w.rng)
	}).find(true)
	if !slices.ContainsFunc(found, func(f *Finding) bool { return f.Dependency == "pg" && f.Until == 0 }) {
		t.Errorf("no finding blames pg: %s", outline(found))
	}
}

func TestConnectTimeoutsOfAStalledProcess(t *testing.T) {
	for name, isStalled := range map[string]bool{"it is stalled": true, "the peer is unreachable": false} {
		t.Run(name, func(t *testing.T) {
			w := seededWorld(t)
			found := w.run(25, 60, func(m, i int) *step {
				request := ratesAndPortal("redis maps", pick(m >= -6 && isStalled, lost{own: 300, redis: 900, maps: 900}, lost{}), i, w.rng)
				if m >= -6 && i >= 54 {
					request.children[1] = peer("maps", 2000).failing(true, "ConnectTimeout")
				}
				return request.passing()
			}).find(true)
			blamesPeer := slices.ContainsFunc(found, func(f *Finding) bool { return f.Dependency == "maps" })
			if len(found) == 0 || blamesPeer == isStalled {
				t.Error(outline(found))
			}
		})
	}
}
