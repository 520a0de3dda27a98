package ruler

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/ruler/stored"
	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/internal/engine/promeval"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	presentHost = "ratings.shop.svc.cluster.local:9080/*"
	formerHost  = "ratings.shop.svc.cluster.local:{id}/*"
)

func callsIn(selector string) string {
	return `sum(increase(traces_spanmetrics_calls_total{` + selector + `}[1m]))`
}

// formerAlerts has queries for the calls of withFormerRules, and what they counted in a minute under the former names.
var formerAlerts = map[string]float64{
	callsIn(`operation="graphql.execute"`):                                       7,
	callsIn(`operation=~"graphql.*"`):                                            15,
	callsIn(`operation!="graphql.execute"`):                                      120,
	callsIn(`operation="` + formerHost + `"`):                                    16,
	callsIn(fmt.Sprintf("operation=~%q", "GET /|"+regexp.QuoteMeta(formerHost))): 48,
	callsIn(`operation="GET /errors/{id}"`):                                      64,
	callsIn(`operation="query Cart"`):                                            9,
	`{ span:operation = "graphql.execute" } | count_over_time()`:                 7,
	`{ span:operation = "` + formerHost + `" } | count_over_time()`:              16,
	`sum(increase(traces_service_graph_request_total{server="localhost"}[1m]))`:  32,
}

// formerObjectives is formerAlerts for the operations of SLOs.
var formerObjectives = map[string]float64{"graphql.execute": 7, formerHost: 16, "GET /errors/{id}": 64, "GET /": 32}

// withFormerRules runs a test on stored rules as releases up to 0.6.0 leave them, while a process of 0.6.0 is a member.
func withFormerRules(t *testing.T, test func(l *lab)) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newLab(t)
		l.cluster = true
		l.hasOlderMember.Store(true)
		l.addPowersOfTwo(ptrace.StatusCodeUnset, span{name: "graphql.execute", query: "Cart"}, span{name: "graphql.execute", query: "Stock"},
			span{name: "graphql.execute"}, span{name: "query Cart", query: "Cart"}, span{name: presentHost},
			span{name: "GET /", peer: "postgresql/orders", peerKind: rollups.Database}, span{name: "GET /errors/404", route: "/errors/404"})
		var rules []string
		for query := range formerAlerts {
			rules = append(rules, fmt.Sprintf(`{"id":"a%d","revision":1,"name":%q,"alert":{"query":%[2]q,"op":">","threshold":0}}`, len(rules), query))
		}
		for name := range formerObjectives {
			rules = append(rules, fmt.Sprintf(`{"id":"o%d","revision":1,"name":%q,"objective":{"service":"shop","normalizedOperation":%[2]q,"target":0.99,"window":"1d"}}`, len(rules), name))
		}
		data := `{"stamp":"old","rules":[` + strings.Join(rules, ",") + `]}`
		must(t, duty.NewState(l.store, tenant.Single, "stored_rules").Save(t.Context(), 1, []byte(data)))
		test(l)
	})
}

func (l *lab) storedRules() stored.List {
	l.Helper()
	list, err := stored.Load(l.Context(), l.store, tenant.Single)
	must(l, err)
	return list
}

// expireSpans leaves the calls before a minute only in the ledgers.
func (l *lab) expireSpans(minute int) {
	l.spans.do(func() {
		var kept []span
		for _, s := range l.spans.of[tenant.Single] {
			if s.start.Sub(l.began).Minutes() >= float64(minute) {
				kept = append(kept, s)
			}
		}
		l.spans.of[tenant.Single] = kept
	})
}

// wantFormerCalls lets time pass, and checks that the rules have counted all calls since minute -9.
func (l *lab) wantFormerCalls(r *Ruler, minute int) {
	l.Helper()
	l.until(minute)
	s, err := r.stateOf(l.Context(), tenant.Single)
	must(l, err)
	got := map[string]float64{}
	for _, rs := range s.Rules {
		for _, a := range rs.Alerts {
			got[a.Labels["alertname"]] = a.Value
		}
	}
	if !maps.Equal(got, formerAlerts) {
		l.Errorf("minute %d: the alerts count %v, want %v", minute, got, formerAlerts)
	}
	for _, e := range l.overview(l.Context(), r, tenant.Single).Rules {
		if e.Error != "" || len(e.Warnings) > 0 {
			l.Errorf("minute %d: %s has the error %q and the warnings %q", minute, e.Name, e.Error, e.Warnings)
		}
		if want := formerObjectives[e.Name] * float64(9+minute); e.Objective != nil && float64(e.Objective.Total.Calls) != want {
			l.Errorf("minute %d: the SLO %s has %v calls, want %v", minute, e.Name, e.Objective.Total.Calls, want)
		}
	}
}

func (l *lab) wantMigratedOnce() {
	l.Helper()
	list := l.storedRules()
	for _, rule := range list.Rules {
		want := 2
		if rule.Name == "GET /" || strings.Contains(rule.Name, "query Cart") {
			want = 1
		}
		if !list.Migrated || rule.Revision != want {
			l.Errorf("migrated: %t, want revision %d of %s", list.Migrated, want, asJSON(rule, nil))
		}
	}
}

func TestStoredRulesAreMigratedWhenNoOlderProcessIsLeft(t *testing.T) {
	withFormerRules(t, func(l *lab) {
		r, stop := l.start(nil)
		l.wantFormerCalls(r, 2)
		if list := l.storedRules(); list.Stamp != "old" {
			l.Fatalf("beside 0.6.0 they have become %s", asJSON(list, nil))
		}
		l.expireSpans(0)
		l.hasOlderMember.Store(false)
		l.wantFormerCalls(r, 5)
		l.wantMigratedOnce()
		stamp := l.storedRules().Stamp
		stop()
		r, _ = l.start(nil)
		l.wantFormerCalls(r, 7)
		if l.storedRules().Stamp != stamp {
			l.Error("a restart has written the rules again")
		}
	})
}

// TestMigrationSurvivesAKill cuts a frontend off the store at each of its writes, before the write and after it.
func TestMigrationSurvivesAKill(t *testing.T) {
	for step, isMigrated := 0, false; !isMigrated || step < 10; step++ {
		withFormerRules(t, func(l *lab) {
			_, stop := l.start(nil)
			l.until(1)
			stop()
			l.expireSpans(0)
			l.hasOlderMember.Store(false)
			var writes atomic.Int64
			isDead := func() bool { return writes.Load() > int64(step/2) }
			shared := l.store
			l.store = shared.Client(func(op, _ string, do func() error) error {
				if isDead() {
					return errors.New("killed")
				}
				if isWrite(op) {
					writes.Add(1)
				}
				if !isDead() {
					return do()
				}
				if step%2 == 1 {
					_ = do() // nobody is left to get the result
				}
				return errors.New("killed")
			})
			_, stop = l.start(nil)
			l.until(3)
			stop()
			l.store = shared
			isMigrated = l.storedRules().Migrated
			r, _ := l.start(nil)
			l.wantFormerCalls(r, 6)
			l.wantMigratedOnce()
		})
		if t.Failed() || step > 100 {
			t.Fatalf("after a kill at step %d", step)
		}
	}
}

func isWrite(op string) bool { return op == "Put" || op == "Swap" || op == "Create" }

// Both frontends believe that they own the tenant.
func TestTwoFrontendsMigrateAtOnce(t *testing.T) {
	withFormerRules(t, func(l *lab) {
		_, stop := l.start(nil)
		l.until(1)
		stop()
		l.expireSpans(0)
		l.hasOlderMember.Store(false)
		var arrived atomic.Int64
		both := make(chan struct{})
		l.store = l.store.Client(func(op, key string, do func() error) error {
			if isWrite(op) && strings.HasSuffix(key, "stored_rules") {
				if arrived.Add(1) == 2 {
					close(both)
				}
				<-both
			}
			return do()
		})
		r, _ := l.start(nil)
		_, stop = l.start(nil)
		l.until(2)
		stop()
		l.wantFormerCalls(r, 6)
		l.wantMigratedOnce()
		if arrived.Load() != 2 {
			l.Errorf("there were %d attempts to write the rules, want 2", arrived.Load())
		}
	})
}

func TestFilesWithFormerNamesAreNeverOK(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newLab(t)
		l.calls(tenant.Single, -9, 9, 1, good)
		l.write("a.yaml", `
groups: [{name: g, rules: [
  {alert: PromQL, expr: 'rate(traces_spanmetrics_calls_total{operation="graphql.execute"}[5m]) > 9'},
  {alert: TraceQL, expr: '{ span:operation = "db.local:{id}" } | rate() > 9'},
  {alert: Peer, expr: 'rate(traces_service_graph_request_total{server=~"amq\\.gen-.*"}[5m]) > 9'},
  {alert: Present, expr: 'rate(traces_spanmetrics_calls_total{operation="GET /users/{id}"}[5m]) > 9'}]}]
objectives: [{name: SLO, service: shop, normalized_operation: graphql.execute, target: 99%, window: 1h}]`)
		report, err := l.cfg.CheckFiles(Options{PromQL: promeval.DefaultConfig()})
		must(t, err)
		r, _ := l.start(nil)
		l.until(2)
		for name, spelling := range map[string]string{
			"PromQL":  `{span_name="graphql.execute"}`,
			"TraceQL": `span:operation =~ "db\\.local:[0-9]+"`,
			"Peer":    `temporary`,
			"SLO":     `span_name: "graphql.execute"`,
		} {
			if e := l.entry(r, name); e.State != "failing" || !strings.Contains(e.Error, spelling) {
				t.Errorf("%s is %s with the error %q, want %s", name, e.State, e.Error, spelling)
			}
			isNamed := func(line string) bool {
				return strings.Contains(line, `"`+name+`"`) && strings.Contains(line, spelling)
			}
			if !slices.ContainsFunc(report, isNamed) {
				t.Errorf("the check of the files does not name %s with %s: %q", name, spelling, report)
			}
		}
		if _, body := ask(l.single(), t, r, "/api/v1/rules", nil); strings.Count(body, `"health":"ok"`) != 1 {
			t.Errorf("want only Present to be healthy: %s", body)
		}
	})
}

// The text of these names does not show whether they are former ones.
func TestFilesWithRenamedRoutesAreNotOK(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newLab(t)
		l.addPowersOfTwo(ptrace.StatusCodeUnset, span{name: "GET /errors/404", route: "/errors/404"},
			span{name: "GET /api/users/{id}"}, span{name: "GET /users/me"})
		states := map[string]string{"GET /errors/{id}": "failing", "GET /api/**": "failing", "GET /users/{id}": "ok"}
		var rules []string
		for name := range states {
			rules = append(rules, fmt.Sprintf(`{alert: %q, expr: '%s > 999'}`, name, callsIn(`operation="`+name+`"`)))
		}
		l.write("a.yaml", "groups: [{name: g, rules: ["+strings.Join(rules, ",")+"]}]")
		r, _ := l.start(nil)
		l.until(2)
		for name, state := range states {
			if e := l.entry(r, name); e.State != state || len(e.Warnings) != 1 {
				t.Errorf("%s is %s with the warnings %q, want %s with one", name, e.State, e.Warnings, state)
			}
		}
	})
}

// A query without a name still has the operation graphql.execute, and an address without a port the peer localhost.
func TestNewStoredRulesKeepNamesThatLookFormer(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newLab(t)
		l.addPowersOfTwo(ptrace.StatusCodeUnset, span{name: "graphql.execute", peer: "localhost"})
		r, _ := l.start(nil)
		for name, query := range map[string]string{
			"Operation": callsIn(`operation="graphql.execute"`),
			"Peer":      `sum(increase(traces_service_graph_request_total{server="localhost"}[1m]))`,
		} {
			l.save(r, tenant.Single, "", fmt.Sprintf(`{"name":%q,"alert":{"query":%q,"op":">","threshold":999}}`, name, query))
		}
		l.save(r, tenant.Single, "", `{"name":"SLO","objective":{"service":"shop","normalizedOperation":"graphql.execute","target":0.99,"window":"1d"}}`)
		l.until(3)
		for _, name := range []string{"Operation", "Peer", "SLO"} {
			if e := l.entry(r, name); e.State != "ok" || e.Stored.Revision != 1 {
				t.Errorf("%s is %s at revision %d, with the error %q", name, e.State, e.Stored.Revision, e.Error)
			}
		}
	})
}
