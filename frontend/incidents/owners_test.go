package incidents

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/frontend/notify"
	"github.com/clewtrace/clew/internal/cluster/duty"
	testspans "github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

const ownerRoutes = `
receivers:
  - {name: cart, webhook: {url: "http://127.0.0.1:1/cart"}}
  - {name: ads, webhook: {url: "http://127.0.0.1:1/ads"}}
  - {name: other, webhook: {url: "http://127.0.0.1:1/other"}}
routes:
  - {receivers: [cart], labels: {team: of-cart}}
  - {receivers: [ads], labels: {team: of-ads}}
  - {receivers: [other], labels: {team: "other*"}}
`

// ownTeam gives each service a team of its own, before another change.
func ownTeam(change func(*served)) func(*served) {
	return func(r *served) {
		r.resource = testspans.Attributes{"team": "of-" + r.service}
		change(r)
	}
}

// pagedTeams runs the rounds from minute 29 to another, with ownerRoutes. It returns the status and the copied labels
// of the messages to each receiver.
func (s *shop) pagedTeams(last int, gateway string, change func(*served)) map[string]string {
	calls := newOnCall(s.t)
	s.limits.LabelAttributes = []string{"team", "service.criticality"}
	s.o.Notifier = calls.notifierWith(notify.Options{}, s.o.Store, ownerRoutes)
	s.worker = s.newWorker(tenant.Single, duty.NewState(s.o.Store, tenant.Single, dutyName))
	ctx, cancel := context.WithCancel(s.t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { s.worker.feed.Run(ctx) })
	s.runCluster(12, 28, gateway, ownTeam(change))
	for m := 29; m <= last; m++ {
		s.runCluster(m-1, m, gateway, ownTeam(change))
		s.roundAt(float64(m))
	}
	time.Sleep(5 * time.Second)
	cancel()
	wg.Wait()
	got := map[string]string{}
	for name, bodies := range calls.bodies {
		for _, body := range bodies {
			var m struct {
				Status       string
				CommonLabels map[string]string
			}
			if err := json.Unmarshal([]byte(body), &m); err != nil {
				s.t.Fatal(err)
			}
			got[name] += strings.TrimSpace(m.Status+" "+m.CommonLabels["service_criticality"]) + ";"
		}
	}
	return got
}

// labelled returns a label of each series of the stored incidents.
func (s *shop) labelled(ctx context.Context, label string) (values []string) {
	s.t.Helper()
	all, _, err := s.Labelled(ctx, tenant.Single, opening, time.Now())
	if err != nil {
		s.t.Fatal(err)
	}
	for _, one := range all {
		values = append(values, one.Labels[label])
	}
	slices.Sort(values)
	return values
}

func failingCart(r *served) { r.fails = r.service == "cart" && r.during() }

func TestRoutesByTeam(t *testing.T) {
	for name, c := range map[string]struct {
		gateway string
		change  func(*served)
		want    string
	}{
		"the team changes while it fires": {"", func(r *served) {
			failingCart(r)
			r.resource["service.criticality"] = "high"
			if r.minute > 33 {
				r.resource = testspans.Attributes{"team": "other", "service.criticality": "low"}
			}
		}, "map[cart:firing high;resolved high;]"},
		"pods disagree": {"", func(r *served) {
			failingCart(r)
			r.resource["service.criticality"] = strings.Repeat("free text ", 7)
			if r.node == "node-1" {
				r.resource = testspans.Attributes{"team": "other", "service.criticality": "low"}
			}
		}, "map[cart:firing low;resolved low;]"},
		"a dead callee": {"gateway", func(r *served) { r.isLost = r.service == "cart" && r.during() }, "map[cart:firing;resolved;]"},
		"a database":    {"", func(r *served) { r.queryFails = r.service == "cart" && r.during() }, "map[cart:firing;resolved;]"},
		"a node":        {"", func(r *served) { r.fails = r.during() && r.node == "node-1" && r.ms < 45 }, "map[ads:firing;resolved; cart:firing;resolved;]"},
	} {
		t.Run(name, func(t *testing.T) {
			inShop(t, 1, func(t *testing.T, s *shop) {
				if got := fmt.Sprint(s.pagedTeams(50, c.gateway, c.change)); got != c.want {
					t.Errorf("the receivers got %s, want %s", got, c.want)
				}
				if teams := s.labelled(t.Context(), "team"); !slices.Contains(teams, "of-cart") || slices.Contains(teams, "other") {
					t.Errorf("the series have the teams %q", teams)
				}
			})
		})
	}
}

// ownerOf returns the copied labels that a new incident gets.
func (s *shop) ownerOf(f findings.Finding) string {
	r := &incident{Finding: &f}
	s.worker.findOwners(s.t.Context(), &state{Incidents: []*incident{r}}, []string{"team"}, time.Now())
	return r.listed().Owner["team"]
}

func TestOwnerIsTheLastKnownOfItsEnvironment(t *testing.T) {
	inShop(t, 1, func(t *testing.T, s *shop) {
		batch := testspans.New()
		for n, one := range []struct {
			service, namespace, environment, team string
			minute                                float64
		}{
			{"job", "", "prod", "former", 0}, {"job", "", "prod", "former", 1}, {"job", "", "prod", "last", 200},
			{"job", "", "staging", "testers", 1200},
			{"api", "a", "prod", "of-a", 1200}, {"api", "a", "prod", "of-a", 1200}, {"api", "b", "prod", "of-b", 1200},
			{"bare", "", "", "of-bare", 1200},
		} {
			resource := testspans.Attributes{"team": one.team, "service.namespace": one.namespace, "deployment.environment.name": one.environment}
			batch.Join(testspans.Span{
				Trace: testspans.TraceID(uint64(n + 1)), ID: testspans.ID(1), Service: one.service, Name: "run", Start: minute(one.minute), Resource: resource,
			})
		}
		s.add(batch)
		time.Sleep(time.Until(minute(1205)))
		for want, f := range map[string]findings.Finding{
			"last":    {Service: "job", Environment: "prod"},
			"testers": {Service: "job", Environment: "staging", Dependency: "postgres"},
			"of-a":    {Service: "job", Environment: "prod", Dependency: "api", DependencyNamespace: "a"},
			"of-b":    {Service: "api", Environment: "prod", ServiceNamespace: new("b")},
			"of-bare": {Service: "bare", Environment: "prod"},
			"":        {Service: "unknown", Environment: "prod"},
		} {
			if got := s.ownerOf(f); got != want {
				t.Errorf("%s in %s belongs to %q, want %q", f.Service, f.Environment, got, want)
			}
		}
	})
}

func TestFiringAlertGetsNoOwnerLater(t *testing.T) {
	inShop(t, 1, func(t *testing.T, s *shop) {
		s.runCluster(12, 36, "", ownTeam(failingCart))
		s.roundAt(35)
		s.limits.LabelAttributes = []string{"team"}
		s.roundAt(36)
		if r := s.stored().Incidents[0]; !r.isFiring() || s.worker.alertOf(s.stored(), r, r.alert()).Labels["team"] != "" {
			t.Errorf("the identity of the alert has changed: %+v", r)
		}
	})
}

// Each span comes through two Collectors, of which one does not know its namespace.
func TestNamespaceOfCopiesThatDisagree(t *testing.T) {
	inShop(t, 1, func(t *testing.T, s *shop) {
		s.limits.LabelAttributes = []string{"k8s.namespace.name"}
		s.runCluster(12, 36, "", failingCart)
		s.runCluster(12, 36, "", func(r *served) {
			failingCart(r)
			r.resource = testspans.Attributes{"k8s.namespace.name": ""}
		})
		s.roundAt(36)
		for _, label := range []string{"namespace", "k8s_namespace_name"} {
			if got := s.labelled(t.Context(), label); !slices.Equal(got, []string{"cart"}) {
				t.Errorf("the label %s is %q, want cart", label, got)
			}
		}
		for _, own := range []string{"cart", "[cart]", "cart,,,"} {
			if got := s.labelled(redact.NewContext(t.Context(), redact.Parse(own)), "service"); got != nil {
				t.Errorf("the user of %q sees incidents of %q, whose spans are redacted", own, got)
			}
		}
	})
}

func TestSeriesObeyRestrictionsAndDeletions(t *testing.T) {
	inShop(t, 1, func(t *testing.T, s *shop) {
		s.limits.LabelAttributes = []string{"team"}
		s.runCluster(12, 36, "", ownTeam(failingNode))
		s.roundAt(36)
		for own, want := range map[string][]string{"cart": {"of-cart"}, "ads,geo": {"of-ads", "of-geo"}, "elsewhere": nil} {
			if got := s.labelled(redact.NewContext(t.Context(), redact.Parse(own)), "team"); !slices.Equal(got, want) {
				t.Errorf("the user of %s sees the teams %q, want %q", own, got, want)
			}
		}

		// The deletion removes all of geo, and the attribute of ads.
		s.empty()
		s.runCluster(12, 36, "", ownTeam(func(r *served) {
			r.isLost = r.service == "geo"
			if r.service == "ads" {
				r.resource = nil
			}
		}))
		s.stones = []Tombstone{{Seq: 1, ID: ulid.Make()}}
		s.detections = 0
		check := func(when, text string) {
			if strings.Contains(text, "geo") || strings.Contains(text, "of-ads") || !strings.Contains(text, "of-cart") {
				t.Errorf("%s: %s", when, text)
			}
		}
		check("at once", fmt.Sprint(s.labelled(t.Context(), "team"), s.labelled(t.Context(), "service")))
		if done, _, err := s.Purge(t.Context(), tenant.Single, nil); !done || err != nil {
			t.Fatal(done, err)
		}
		stored, _ := json.Marshal(s.stored())
		check("after the purge", string(stored))
		time.Sleep(time.Hour)
		_, lacks, err := s.Labelled(t.Context(), tenant.Single, minute(20), time.Now())
		if err != nil || !lacks.Has(findings.LackUnrecorded) || s.detections > 0 {
			t.Errorf("with a gap and a stripped incident: %v, %v, after %d detections", lacks, err, s.detections)
		}
	})
}

func TestCallerDoesNotLearnTheTeamOfItsDependency(t *testing.T) {
	f := &findings.Finding{Service: "web", Dependency: "pay"}
	r := &incident{Finding: f, Namespaces: map[string][]string{"web": {"front"}, "pay": {"money"}}}
	r.Owners = []owner{{Blame: blame{Service: "web", Dependency: "pay"}, Of: "pay", Attributes: map[string]string{"team": "billing"}}}
	if !r.restrict(redact.Parse("front,money")) || r.listed().Owner["team"] != "billing" {
		t.Errorf("the user of both namespaces sees %v", r.listed().Owner)
	}
	if !r.restrict(redact.Parse("front")) || r.listed().Owner != nil {
		t.Errorf("the user of the caller sees %v", r.listed().Owner)
	}
}

func TestManyOwnersCostAnIncidentNoDetails(t *testing.T) {
	r := &incident{Finding: &findings.Finding{Service: "web", Summary: "The zone fails."}}
	for i := range 200 {
		name := fmt.Sprint("service-", i)
		r.Owners = append(r.Owners, owner{Blame: blame{Service: name}, Of: name, Attributes: map[string]string{"team": "the-team-of-" + name}})
	}
	if _, err := (&state{Incidents: []*incident{r}}).encode(time.Now(), 1<<20); err != nil || r.Reduced != "" {
		t.Errorf("reduced: %q, %v", r.Reduced, err)
	}
}
