package findings

import (
	"strings"
	"testing"

	"go.opentelemetry.io/collector/pdata/ptrace"
)

// checkout takes a connection to the database of query from Node's pool.
func checkout(ms float64, children ...*step) *step {
	s := query(ms)
	s.name, s.children = "pg-pool.connect", children
	return s
}

func TestBlameForConnections(t *testing.T) {
	refused := func() *step {
		socket := (&step{name: "tcp.connect", kind: ptrace.SpanKindInternal, ms: 1, message: "refused"}).with("server.address", "pg")
		connect := checkout(0.1, socket).passing()
		connect.name = "pg.connect"
		return checkout(0.1, connect).passing()
	}
	// Java's span names the database only if it succeeds, and never the host.
	hikari := func(ms float64) *step {
		return &step{name: "HikariDataSource.getConnection", kind: ptrace.SpanKindInternal, ms: ms}
	}
	node := func() []*step { return []*step{checkout(0.1), query(3)} }
	java := func() []*step {
		return []*step{hikari(0.1).with("db.system", "postgresql").with("db.name", "shop"), query(3)}
	}
	local := func(ms float64) func() []*step {
		move := func(s *step) *step { return s.with("server.address", "localhost").with("db.name", "shop") }
		return func() []*step { return []*step{move(checkout(0.1)), move(query(ms))} }
	}
	opening := func(ms float64) func() []*step {
		return func() []*step { return []*step{checkout(0.1, named("pg.connect", query(ms))), query(3)} }
	}
	const failing, slow = "errors stock pg dependency -4..", "slow stock pg dependency -4.."
	for name, c := range map[string]struct {
		usual, faulty func() []*step
		want, title   string
		selects       string // the only span name that the finding's query finds
	}{
		"the database is down": {node, func() []*step { return []*step{refused()} },
			failing, "100 % of the attempts to get a connection to pg fail", "pg-pool.connect"},
		"a pool times out": {java, func() []*step { return []*step{hikari(300).failing(true, "timeout")} },
			failing, "100 % of the attempts to get a connection to pg fail", "HikariDataSource.getConnection"},
		"queries to a local database are slow": {local(3), local(200), "slow stock postgresql/shop dependency -4..", "postgresql/shop is ", "SELECT"},
		"a pool is slow": {node, func() []*step { return []*step{checkout(200), query(3)} },
			"slow stock pg own -4..", "stock waits longer for its pool of connections to pg", "pg-pool.connect"},
		"a pool is slow while the queries drift": {node, func() []*step { return []*step{checkout(200), query(5.5)} },
			"slow stock pg own -4..", "stock waits longer for its pool", "pg-pool.connect"},
		"a pool is slow, and the queries are a little slower": {node, func() []*step { return []*step{checkout(600), query(20)} },
			"slow stock pg own -4..", "stock waits longer for its pool", "pg-pool.connect"},
		"a pool is slow, and new connections are a little slower": {opening(2), func() []*step { return []*step{checkout(600, named("pg.connect", query(10))), query(3)} },
			"slow stock pg own -4..", "stock waits longer for its pool", "pg-pool.connect"},
		"new connections are slow": {opening(2), opening(200), slow, "Getting a connection to pg takes longer", "pg.connect"},
		"slow queries fill the pool": {node, func() []*step { return []*step{checkout(100), query(200)} },
			slow, "pg is ", "SELECT"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t).run(20, 30, func(m, _ int) *step {
				return server("web", 5, client(1, server("stock", 5, pick(m >= -4, c.faulty, c.usual)()...).passing())).passing()
			})
			w.expect(false, c.want)
			found := w.expect(true, c.want)[0]
			if !strings.HasPrefix(causeTitle(found), c.title) {
				t.Errorf("the title is %q, want %q", found.Title, c.title)
			}
			if len(w.search(found.Query+` | { name != "`+c.selects+`" }`)) > 0 {
				t.Errorf("%s finds other spans than %s", found.Query, c.selects)
			}
		})
	}
}

func TestLockThatDrainsThePool(t *testing.T) {
	for wait, namesPool := range map[float64]bool{20: false, 900: true} {
		found := newWorld(t).run(20, 30, func(m, i int) *step {
			return server("stock", 5, checkout(pick(m >= -4, wait, 0.1)), query(pick(m >= -4 && i%5 == 0, 1500.0, 3)), query(3), query(3), query(3))
		}).expect(true, "slow stock pg dependency -4..")[0]
		if !strings.HasPrefix(causeTitle(found), "pg is ") || strings.Contains(found.Summary, "As a result, stock waits for its pool of connections") != namesPool {
			t.Errorf("with a wait of %v ms, the title is %q", wait, found.Title)
		}
	}
}

func TestSlowQueriesAfterAFullPool(t *testing.T) {
	newWorld(t).run(20, 30, func(m, i int) *step {
		isLater := m > -4 || m == -4 && i >= 15
		return server("stock", 5, checkout(pick(m >= -6 && !isLater, 900, 0.1)), query(pick(isLater, 700.0, 3)))
	}).expect(true, "slow stock pg dependency -4..; slow stock pg own -6..-3")
}

func TestPoolOfAnHTTPClient(t *testing.T) {
	for name, c := range map[string]struct {
		callee                string
		wait, connect, answer float64
		want, title           string
	}{
		"to an external service":   {"cards.test", 600, 1, 30, "slow api cards.test own -4..", "api waits longer for its pool of connections to cards.test"},
		"to a service":             {"stock", 600, 1, 20, "slow api stock own -4..", "api waits longer for its pool of connections to stock"},
		"slow answers drain it":    {"cards.test", 900, 1, 400, "slow api cards.test dependency -4..", "As a result, api waits for its pool of connections"},
		"new connections are slow": {"cards.test", 0.1, 600, 20, "slow api cards.test dependency -4..", "times slower"},
	} {
		t.Run(name, func(t *testing.T) {
			found := newWorld(t).run(16, 30, func(m, _ int) *step {
				pool := named("http.getconn", peer(c.callee, pick(m >= -4, c.wait, 0.1)))
				pool.children = []*step{named("http.connect", peer("10.0.0.7", pick(m >= -4, c.connect, 1)))}
				call := peer(c.callee, pick(m >= -4, c.answer, 20))
				call.children = []*step{pool}
				if c.callee == "stock" {
					call.children = append(call.children, server("stock", 5))
				}
				return server("web", 5, client(1, server("api", 5, call)))
			}).expect(true, c.want)[0]
			if !strings.Contains(found.Summary, c.title) {
				t.Error(found.Summary)
			}
		})
	}
}

func TestMoreLookupsAreNotMoreCalls(t *testing.T) {
	newWorld(t).run(20, 30, func(m, _ int) *step {
		root := server("web", 5, query(3))
		for range pick(m >= -4, 12, 1) {
			root.children = append(root.children, &step{name: "dns.lookup", kind: ptrace.SpanKindClient, ms: 0.001}, checkout(0.001))
		}
		return root
	}).expect(true, "")
}
