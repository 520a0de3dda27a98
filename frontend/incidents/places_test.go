package incidents

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/frontend/notify"
	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	testspans "github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

// Each of clusterServices has a namespace of its own name, and a pod on each of four nodes.
var clusterServices = []string{"ads", "billing", "cart", "email", "geo", "loyalty", "media", "pricing", "search", "shipping"}

// served is one request to a pod, which a test may change.
type served struct {
	service, version    string
	node, zone, cluster string
	minute              float64
	ms                  float64
	fails, queryFails   bool
	// isLost is set if the pod does not answer, and sends no span.
	isLost bool
	// resource has more attributes of the pod.
	resource testspans.Attributes
}

// during reports whether a request comes in the usual time of a fault.
func (r *served) during() bool { return r.minute >= 30 && r.minute < 38 }

// isHit selects most requests to one node, up to minute 42. With all, a service would sometimes turn critical by chance.
func (r *served) isHit() bool { return r.node == "node-1" && r.minute < 42 && r.ms < 45 }

// runCluster adds the requests of some minutes, which come through a gateway if it has a name.
func (s *shop) runCluster(from, to int, gateway string, change func(*served)) {
	const rate = 40
	batch := testspans.New()
	for n := from * rate * len(clusterServices); n < to*rate*len(clusterServices); n++ {
		rng := rand.New(rand.NewPCG(s.seed, uint64(n)))
		pod := rng.IntN(4)
		r := &served{service: clusterServices[n%len(clusterServices)], version: "1", cluster: "east", ms: 40 * math.Exp(rng.NormFloat64()/5)}
		r.node = fmt.Sprint("node-", pod)
		r.zone = fmt.Sprint("zone-", pod/2)
		r.minute = (float64(n) + rng.Float64()) / float64(rate*len(clusterServices))
		change(r)
		var parent pcommon.SpanID
		add := func(span testspans.Span, fails bool, ms float64) {
			span.Trace = testspans.TraceID(uint64(n + 1))
			span.Parent = parent
			span.ID = testspans.ID(uint64(parent[7]) + 1)
			span.Start = minute(r.minute)
			span.Status = testspans.ErrorIf(fails)
			batch.Join(span).SetEndTimestamp(pcommon.NewTimestampFromTime(span.Start.Add(time.Duration(ms * 1e6))))
			parent = span.ID
		}
		fails := r.fails || r.queryFails || r.isLost
		if gateway != "" {
			resource := testspans.Attributes{"k8s.namespace.name": gateway, "k8s.node.name": "edge"}
			add(testspans.Span{Service: gateway, Resource: resource, Name: "GET /" + r.service, Kind: ptrace.SpanKindServer}, fails, r.ms+2)
			address := testspans.Attributes{"server.address": r.service}
			add(testspans.Span{Service: gateway, Resource: resource, Name: "GET", Kind: ptrace.SpanKindClient, Attributes: address}, fails, r.ms+1)
		}
		if r.isLost {
			continue
		}
		resource := testspans.Attributes{
			"k8s.namespace.name": r.service, "k8s.pod.name": fmt.Sprint(r.service, "-", r.version, "-", pod),
			"k8s.node.name": r.node, "cloud.availability_zone": r.zone, "k8s.cluster.name": r.cluster,
		}
		maps.Copy(resource, r.resource)
		add(testspans.Span{Service: r.service, Version: r.version, Resource: resource, Name: "serve", Kind: ptrace.SpanKindServer}, fails, r.ms)
		database := testspans.Attributes{"db.system.name": "postgresql", "server.address": "pg"}
		add(testspans.Span{Service: r.service, Version: r.version, Resource: resource, Name: "SELECT", Kind: ptrace.SpanKindClient, Attributes: database}, r.queryFails, 2)
	}
	s.add(batch)
}

func failingNode(r *served) { r.fails = r.during() && r.node == "node-1" }

func drain(r *served) {
	if r.during() && r.node == "node-1" {
		r.node = "node-0"
	}
}

// blames returns what each finding blames, in order.
func blames(found []*findings.Finding) (all []string) {
	for _, f := range found {
		name := f.Service
		if f.Place != nil {
			name = f.Place.Kind + " " + f.Dependency
		} else if f.Dependency != "" {
			name = f.Dependency
		}
		all = append(all, name)
	}
	slices.Sort(all)
	return all
}

func TestPlacesOnDemand(t *testing.T) {
	seed := testseed.New(t)
	for name, c := range map[string]struct {
		gateway string
		change  func(*served)
		want    []string
		title   string
	}{
		"failing pods":     {"", failingNode, []string{"node node-1"}, "The node node-1 "},
		"behind a gateway": {"gateway", failingNode, []string{"node node-1"}, "11 services"},
		"slow pods": {"gateway", func(r *served) {
			if r.during() && r.node == "node-1" {
				r.ms += 3000
			}
		}, []string{"node node-1"}, "slow"},
		"a dead node": {"gateway", func(r *served) { r.isLost = r.during() && r.node == "node-1" }, []string{"node node-1"}, "down"},
		"a zone":      {"gateway", func(r *served) { r.fails = r.during() && r.zone == "zone-1" }, []string{"zone zone-1"}, "The zone zone-1 "},
		"a dead zone": {"gateway", func(r *served) { r.isLost = r.during() && r.zone == "zone-1" }, []string{"zone zone-1"}, "down"},
		"a namesake in another cluster": {"", func(r *served) {
			failingNode(r)
			if r.node == "node-0" {
				r.node = "node-1"
				r.cluster = "west"
			}
		}, []string{"node node-1"}, "in the cluster east"},
		"services whose SDK detects no zone": {"", func(r *served) {
			failingNode(r)
			if r.service > "geo" {
				r.zone = ""
				r.cluster = ""
			}
		}, []string{"node node-1"}, "in the cluster east"},
		"a bad release at the same time": {"", func(r *served) {
			failingNode(r)
			if r.during() && r.service == "cart" && r.node != "node-1" {
				r.version = "2"
				r.fails = true
			}
		}, []string{"cart", "node node-1"}, ""},
		"two nodes": {"gateway", func(r *served) {
			r.fails = r.during() && (r.node == "node-1" || r.node == "node-2")
		}, []string{"node node-1"}, ""},
		"two dead nodes": {"gateway", func(r *served) {
			r.isLost = r.during() && (r.node == "node-1" || r.node == "node-2")
		}, []string{"node node-1"}, ""},
		"a node that cannot reach the database": {"", func(r *served) {
			r.queryFails = r.during() && r.node == "node-1"
		}, []string{"node node-1"}, "node node-1"},
		"a drain": {"gateway", drain, nil, ""},
		"a drain while a service is down": {"gateway", func(r *served) {
			drain(r)
			r.isLost = r.during() && r.service == "cart"
		}, []string{"cart"}, ""},
		"a shared database":             {"", func(r *served) { r.queryFails = r.during() }, []string{"pg"}, ""},
		"a shared database in one zone": {"", func(r *served) { r.queryFails = r.during() && r.zone == "zone-1" }, []string{"pg"}, ""},
		"one node": {"", func(r *served) {
			failingNode(r)
			r.node = "collector"
			r.zone = "zone-0"
		}, clusterServices, ""},
	} {
		t.Run(name, func(t *testing.T) {
			inShop(t, seed, func(t *testing.T, s *shop) {
				for _, end := range []int{36, 52} { // while it goes on, and afterwards
					s.runCluster(map[int]int{36: 12, 52: 36}[end], end, c.gateway, c.change)
					time.Sleep(time.Until(minute(float64(end))))
					found := s.ask(nil, minute(20), time.Now())
					if got := blames(found); !slices.Equal(got, c.want) {
						t.Fatalf("at minute %d, the findings blame %q, want %q", end, got, c.want)
					}
					if c.title != "" {
						checkPlace(t, found[0], c.title, min(end, 38)-30)
					}
				}
			})
		})
	}
}

// checkPlace checks the finding of a place whose fault has lasted some minutes.
func checkPlace(t *testing.T, f *findings.Finding, title string, minutes int) {
	t.Helper()
	t.Log(f.Summary)
	if !strings.Contains(f.Summary, title) || f.Severity == findings.Minor {
		t.Errorf("%s: %s; want a page about %q", f.Severity, f.Title, title)
	}
	if strings.Contains(f.Summary, "The same trouble") {
		t.Errorf("it names a healthy place: %s", f.Summary)
	}
	for _, service := range clusterServices {
		if !slices.Contains(f.Services(), service) || !strings.Contains(f.Summary, service) {
			t.Errorf("it does not list %s", service)
		}
	}
	want := float64(100 * minutes)
	if f.Place.Kind == findings.Zone {
		want *= 2
	}
	if got := f.Harm.Lost + f.Harm.Delayed; math.Abs(got-want) > want/7 {
		t.Errorf("it has harmed %g requests, want about %g", got, want)
	}
}

// runChain adds 120 requests a minute to web, which calls three services in turn. Each span is on one of eight nodes, and
// most of those on the bad ones fail from minute 30 on. No span names its pod.
func (s *shop) runChain(from, to int, bad ...int) {
	const rate = 120
	batch := testspans.New()
	for n := from * rate; n < to*rate; n++ {
		rng := rand.New(rand.NewPCG(s.seed, uint64(n)))
		at := (float64(n) + rng.Float64()) / rate
		serve := func(service string, id uint64, parent pcommon.SpanID) (testspans.Span, bool) {
			node := rng.IntN(8)
			return testspans.Span{
				Trace: testspans.TraceID(uint64(n + 1)), ID: testspans.ID(id), Parent: parent, Service: service, Name: "serve",
				Kind: ptrace.SpanKindServer, Start: minute(at), Duration: 5 * time.Millisecond,
				Resource: testspans.Attributes{"k8s.node.name": fmt.Sprint("node-", node)},
			}, at >= 30 && slices.Contains(bad, node) && rng.Float64() < 0.8
		}
		end := func(span testspans.Span, fails bool, message string) {
			if fails {
				span.Status = testspans.ErrorIf(true)
				span.Attributes = testspans.Attributes{"error.type": "500"}
				batch.Join(span).Status().SetMessage(message)
			} else {
				batch.Join(span)
			}
		}
		web, fails := serve("web", 1, pcommon.SpanID{})
		web.Duration *= 5
		message := "EIO"
		for i := 0; i < 3 && !fails; i++ {
			call := web
			call.Parent = web.ID
			call.ID = testspans.ID(uint64(2 * (i + 1)))
			call.Kind = ptrace.SpanKindClient
			call.Start = web.Start.Add(time.Duration(i+1) * 6 * time.Millisecond)
			call.Duration = 5 * time.Millisecond
			var callee testspans.Span
			callee, fails = serve(clusterServices[i], uint64(2*(i+1)+1), call.ID)
			callee.Start = call.Start
			end(callee, fails, "EIO")
			end(call, fails, "")
			message = clusterServices[i] + " has failed"
		}
		end(web, fails, message)
	}
	s.add(batch)
}

// A caller fails by itself on the bad nodes, and on all others because its callees do.
func TestCallerJoinsItsBadNodes(t *testing.T) {
	seed := testseed.New(t)
	for _, bad := range [][]int{{3}, {3, 5}} {
		inShop(t, seed, func(t *testing.T, s *shop) {
			s.runChain(12, 37, bad...)
			time.Sleep(time.Until(minute(37)))
			found := s.ask(nil, minute(20), time.Now())
			if len(found) == 0 || len(found) > len(bad) {
				t.Errorf("with the bad nodes %v, the findings blame %q", bad, blames(found))
			}
			for _, f := range found {
				isBad := func(node int) bool { return f.Dependency == fmt.Sprint("node-", node) }
				if !slices.ContainsFunc(bad, isBad) || f.Message != "EIO" {
					t.Errorf("with the bad nodes %v: %s", bad, f.Summary)
				}
			}
		})
	}
}

// The requests are spread over six nodes, so that no bad one has most of a service's failures.
func TestManyBadNodesPageOnce(t *testing.T) {
	seed := testseed.New(t)
	for _, bad := range [][]string{{"node-1", "node-3"}, {"node-1", "node-3", "node-5"}} {
		inShop(t, seed, func(t *testing.T, s *shop) {
			got := s.pagedCluster(37, func(r *served) {
				node := int(r.minute*1e6) % 6
				r.node = fmt.Sprint("node-", node)
				r.zone = fmt.Sprint("zone-", node/2)
				r.resource = testspans.Attributes{"k8s.pod.name": fmt.Sprint(r.service, "-", node)}
				r.fails = r.minute >= 30 && slices.Contains(bad, r.node) && r.ms < 45
			})
			all := s.history(Query{})
			if len(all) != 1 || strings.Count(got["all"], "firing") != 1 {
				t.Fatalf("with %q, the incidents are %q, and the messages %q", bad, titles(&History{Incidents: all}), got["all"])
			}
			f := s.stored().Incidents[0].Finding
			isUnnamed := func(node string) bool { return !strings.Contains(f.Summary, node) }
			if slices.ContainsFunc(bad, isUnnamed) || strings.Count(f.Summary, "node-") != len(bad) {
				t.Errorf("with %q: %s", bad, f.Summary)
			}
			if want := float64(360 * len(bad)); math.Abs(f.Harm.Lost-want) > want/5 {
				t.Errorf("with %q, it has lost %g requests, want about %g", bad, f.Harm.Lost, want)
			}
		})
	}
}

// nodeReads counts the requests for rollups by node, which read spans.
type nodeReads struct {
	frontend.Counter
	n int
}

func (c *nodeReads) Rollups(ctx context.Context, id tenant.ID, r *rollups.Request) (*rollups.Answer, error) {
	if slices.Contains(r.Attributes, storage.Field{Of: storage.OfResource, Key: "k8s.node.name"}) {
		c.n++
	}
	return c.Counter.Rollups(ctx, id, r)
}

func TestNodesAreReadOnlyOnSuspicion(t *testing.T) {
	inShop(t, 1, func(t *testing.T, s *shop) {
		reads := &nodeReads{Counter: s.o.Querier}
		s.o.Querier = reads
		s.runCluster(12, 42, "gateway", func(r *served) {
			r.fails = r.minute >= 30 && r.service == "cart" || r.minute >= 37 && r.node == "node-1"
		})
		for _, end := range []float64{29, 36, 42} {
			time.Sleep(time.Until(minute(end)))
			s.ask(nil, minute(20), time.Now())
			if (reads.n > 0) != (end == 42) {
				t.Errorf("by minute %g, nodes were read %d times", end, reads.n)
			}
		}
	})
}

const teamRoutes = `
receivers:
  - {name: all, webhook: {url: "http://127.0.0.1:1/all"}}
  - {name: ads, webhook: {url: "http://127.0.0.1:1/ads"}}
  - {name: cart, webhook: {url: "http://127.0.0.1:1/cart"}}
  - {name: shipping, webhook: {url: "http://127.0.0.1:1/shipping"}}
  - {name: platform, webhook: {url: "http://127.0.0.1:1/platform"}}
  - {name: other, webhook: {url: "http://127.0.0.1:1/other"}}
routes:
  - {receivers: [all]}
  - {receivers: [ads], services: [ads]}
  - {receivers: [cart], labels: {namespace: cart}}
  - {receivers: [shipping], labels: {namespace: shipping}}
  - {receivers: [platform], labels: {node: "node-*"}}
  - {receivers: [other], services: [ads], labels: {namespace: cart}}
`

// pagedCluster runs the rounds from minute 29 to another, with teamRoutes and some mutes. It returns the status and the
// outcome of the messages to each receiver.
func (s *shop) pagedCluster(last int, change func(*served), mutes ...string) map[string]string {
	calls := newOnCall(s.t)
	s.o.Notifier = calls.notifierWith(notify.Options{}, s.o.Store, teamRoutes)
	for _, mute := range mutes {
		if _, err := s.o.Notifier.Mute(s.t.Context(), tenant.Single, "", []byte(mute)); err != nil {
			s.t.Fatal(err)
		}
	}
	s.worker = s.newWorker(tenant.Single, duty.NewState(s.o.Store, tenant.Single, dutyName))
	ctx, cancel := context.WithCancel(s.t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { s.worker.feed.Run(ctx) })
	s.runCluster(12, 28, "", change)
	for m := 29; m <= last; m++ {
		s.runCluster(m-1, m, "", change)
		s.roundAt(float64(m))
	}
	time.Sleep(5 * time.Second)
	cancel()
	wg.Wait()
	got := map[string]string{}
	for receiver, bodies := range calls.bodies {
		var lines []string
		for _, body := range bodies {
			var m struct {
				Status                          string
				CommonLabels, CommonAnnotations map[string]string
			}
			if err := json.Unmarshal([]byte(body), &m); err != nil {
				s.t.Fatal(err)
			}
			lines = append(lines, strings.Join(strings.Fields(m.Status+" "+m.CommonLabels["node"]+" "+m.CommonAnnotations["outcome"]), " "))
		}
		got[receiver] = strings.Join(lines, ", ")
	}
	return got
}

func wantMessages(t *testing.T, got, want map[string]string) {
	t.Helper()
	if fmt.Sprintf("%q", got) != fmt.Sprintf("%q", want) {
		t.Errorf("the receivers got\n%q, want\n%q", got, want)
	}
}

// A team whose service suffers only later is reached, and nobody is paged again. A mute holds for its own service.
func TestBadNodePagesEachTeamOnce(t *testing.T) {
	inShop(t, testseed.New(t), func(t *testing.T, s *shop) {
		got := s.pagedCluster(52, func(r *served) {
			r.fails = r.isHit() && r.minute >= 30 && (r.service != "shipping" || r.minute >= 35)
		}, `{"for": "2h", "service": "ads"}`)
		const once = "firing node-1, resolved node-1"
		wantMessages(t, got, map[string]string{"all": once, "cart": once, "shipping": once, "platform": once})
		if all := s.history(Query{}); len(all) != 1 {
			t.Errorf("want one incident, got %q", titles(&History{Incidents: all}))
		}
	})
}

// Without a mute, nothing but the new service makes the courier look at the routes again.
func TestLatecomerOnANodeReachesItsTeam(t *testing.T) {
	inShop(t, testseed.New(t), func(t *testing.T, s *shop) {
		got := s.pagedCluster(41, func(r *served) {
			r.fails = r.isHit() && r.minute >= 30 && (r.service != "shipping" || r.minute >= 36)
		})
		const once = "firing node-1"
		wantMessages(t, got, map[string]string{"all": once, "ads": once, "cart": once, "shipping": once, "platform": once})
	})
}

// Two services page before a third shows that their node is to blame. Both alerts go on, and end with the node's recovery.
func TestEarlierAlertsJoinTheirNode(t *testing.T) {
	inShop(t, testseed.New(t), func(t *testing.T, s *shop) {
		got := s.pagedCluster(52, func(r *served) {
			isEarly := r.service == "ads" || r.service == "cart"
			r.fails = r.isHit() && (isEarly && r.minute >= 30 || r.minute >= 35)
		})
		const once = "firing, resolved"
		const both = "firing, firing, resolved, resolved"
		wantMessages(t, got, map[string]string{"all": both, "ads": once, "cart": once, "shipping": once, "platform": once})
	})
}

// A critical and two major alerts fire when their node is blamed, as after an upgrade. Only the major ones are replaced.
func TestNodeContinuesTheWorstAlert(t *testing.T) {
	inShop(t, 1, func(t *testing.T, s *shop) {
		got := s.pagedCluster(41, func(r *served) {
			isEarly := r.service == "ads" || r.service == "cart"
			r.fails = r.isHit() && (isEarly && r.minute >= 30 || r.minute >= 35)
			if r.service == "cart" && r.node != "node-0" { // most of its requests go to the node
				r.node = "node-1"
				r.zone = "zone-0"
				r.fails = r.minute >= 30
			}
		})
		wantMessages(t, got, map[string]string{
			"all": "firing, firing, resolved merged", "ads": "firing, firing, resolved merged",
			"cart": "firing", "shipping": "firing", "platform": "firing",
		})
	})
}

func TestServiceThatLeavesANodeIsResolved(t *testing.T) {
	inShop(t, 1, func(t *testing.T, s *shop) {
		s.o.Notifier = newOnCall(t).notifierWith(notify.Options{}, s.o.Store, teamRoutes)
		w := s.newWorker(tenant.Single, duty.NewState(s.o.Store, tenant.Single, dutyName))
		place := &findings.Place{Kind: findings.Node, Services: []findings.Sufferer{{Name: "cart"}, {Name: "geo"}, {Name: "ads"}}}
		f := &findings.Finding{Service: "cart", Dependency: "node-1", Severity: findings.Major, Place: place}
		all := &state{Incidents: []*incident{{ID: "one", Finding: f}}}
		all.notify(time.Now(), limits.Findings{Notify: true, MinSeverity: string(findings.Major)}, true)
		w.alerts = w.alertsOf(all, time.Now())
		place.Services = place.Services[:2]
		var got []string
		for _, a := range w.alertsOf(all, time.Now()) {
			got = append(got, fmt.Sprint(a.Labels["service"], " ", a.Labels["node"], " fires: ", a.EndsAt.IsZero()))
		}
		if want := []string{"cart node-1 fires: true", "ads node-1 fires: false"}; !slices.Equal(got, want) {
			t.Errorf("the alerts are %q, want %q", got, want)
		}
	})
}

// The alert of one service gives way to a critical one, in the round that blames its node.
func TestReplacedAlertReachesNoOtherTeam(t *testing.T) {
	inShop(t, 1, func(t *testing.T, s *shop) {
		w := s.newWorker(tenant.Single, duty.NewState(s.o.Store, tenant.Single, dutyName))
		r := &incident{ID: "one", Finding: &findings.Finding{Service: "cart", Severity: findings.Major}}
		all := &state{Incidents: []*incident{r}}
		settings := limits.Findings{Notify: true, MinSeverity: string(findings.Major)}
		all.notify(time.Now(), settings, true)
		place := &findings.Place{Kind: findings.Node, Services: []findings.Sufferer{{Name: "cart"}, {Name: "ads"}}}
		r.Finding = &findings.Finding{Service: "cart", Dependency: "node-1", Severity: findings.Critical, Place: place}
		all.notify(time.Now(), settings, true)
		replaced := w.alertOf(all, r, r.Earlier[0])
		critical := w.alertOf(all, r, r.alert())
		if replaced.Affected != nil || len(critical.Affected) != 2 {
			t.Errorf("routes see the replaced alert as %v, and its successor as %v", replaced.Affected, critical.Affected)
		}
	})
}

func TestRestrictedUsersSeeOnlyTheirServicesOnANode(t *testing.T) {
	inShop(t, testseed.New(t), func(t *testing.T, s *shop) {
		s.runCluster(12, 36, "", failingNode)
		s.roundAt(36)
		for _, own := range append([]string{"elsewhere"}, clusterServices...) {
			ctx := redact.NewContext(t.Context(), redact.Parse(own))
			h, err := s.List(ctx, s.o.Querier, tenant.Single, &Query{End: time.Now(), Limit: 10})
			if err != nil {
				t.Fatal(err)
			}
			text, _ := json.Marshal(h)
			for _, service := range clusterServices {
				if strings.Contains(string(text), service) != (service == own) {
					t.Errorf("about %s, the team of %s sees %s", service, own, text)
				}
			}
			if strings.Contains(string(text), "node-1") == (own == "elsewhere") {
				t.Errorf("about the node, the team of %s sees %s", own, text)
			}
		}
	})
}

func TestDeletionsReachTheNamesOfANode(t *testing.T) {
	inShop(t, testseed.New(t), func(t *testing.T, s *shop) {
		s.o.Notifier = newOnCall(t).notifierWith(notify.Options{}, s.o.Store, teamRoutes)
		s.worker = s.newWorker(tenant.Single, duty.NewState(s.o.Store, tenant.Single, dutyName))
		s.runCluster(12, 36, "", failingNode)
		s.roundAt(36)
		for i, deleted := range []string{"cart", "node-1"} {
			s.empty()
			s.runCluster(12, 36, "", func(r *served) {
				r.isLost = r.service == "cart" || r.node == deleted
			})
			s.stones = append(s.stones, Tombstone{Seq: uint64(i + 1), ID: ulid.Make()})
			if done, _, err := s.Purge(t.Context(), tenant.Single, nil); !done || err != nil {
				t.Fatal(done, err)
			}
			r := s.stored().Incidents[0]
			text, _ := json.Marshal(r)
			node := s.worker.withTenant(s.worker.id, r.Labels)["node"]
			if strings.Contains(string(text), deleted) || deleted == "cart" && node != "node-1" {
				t.Errorf("after the deletion of %s: %s", deleted, text)
			}
			for label, value := range r.Labels {
				if value == "node-1" && label != "dependency" {
					t.Errorf("the deletions of release 0.5.0 would miss the label %s", label)
				}
			}
			if forms := r.affected(); len(forms) != len(clusterServices)-1 || forms[0].Labels["namespace"] == "" {
				t.Errorf("after the deletion of %s, routes see %v", deleted, forms)
			}
		}
	})
}
