package findings

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend/incidents/conditions/changes"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
)

// lowerBudgets makes a few spans exceed every budget that counts those of all services.
func lowerBudgets(t *testing.T, spans float64) {
	for _, budget := range []*float64{&maxScannedSpans, &screenedSpans, &examinedSpans, &comparedSpans} {
		usual := *budget
		t.Cleanup(func() { *budget = usual })
		*budget = spans
	}
}

func (s *step) in(key string, value any) *step {
	s.resource = map[string]any{key: value}
	return s
}

// clearFaults each return a trace of their own services. i is its number in a minute that has clearTraces.
var clearFaults = []func(isBroken bool, i int) *step{
	func(isBroken bool, i int) *step { // a canary with too few calls to show in its operation
		s := server("search", pick(isBroken && i == 0, 120.0, 20))
		s.version = pick(isBroken && i == 0, "2", "1")
		return s
	},
	func(isBroken bool, i int) *step {
		return server("cart", pick(isBroken && i == 0, 90.0, 10)).in("k8s.pod.name", fmt.Sprint("cart-", (i+9)/10))
	},
	func(isBroken bool, i int) *step {
		return server("login", 5).with("http.response.status_code", pick(isBroken && i%3 == 0, 403, 200))
	},
	func(isBroken bool, i int) *step { // a cause that two minutes do not show
		plan := pick(i < 2, "trial", "paid")
		return server("billing", 5).with("plan", plan).failing(isBroken && plan == "trial", "no quota")
	},
	func(isBroken bool, i int) *step { // a database that only one of its callers finds slow
		return server(pick(i%2 == 0, "orders", "stock"), 2, query(pick(isBroken && i%2 == 0, 300.0, 4)))
	},
	func(isBroken bool, _ int) *step {
		return server("web", 2, client(1, server("mail", 5).failing(isBroken, "no key"))).passing()
	},
}

const clearTraces = 60

// blames has what each finding blames, and its causes. It lacks the start, which is an estimate that depends on
// whether a part or its whole operation shows the change.
func blames(found []*Finding) (all []string) {
	for _, f := range found {
		words := []string{fmt.Sprintln(f.Kind, f.Service, f.Dependency, f.StatusCode, f.Origin, f.Severity, f.Until)}
		for _, c := range f.Causes {
			words = append(words, c.Condition)
		}
		all = append(all, strings.Join(words, " "))
	}
	slices.Sort(all)
	return all
}

func TestHealthyServicesChangeNoIncident(t *testing.T) {
	const minutes = 45
	rng := rand.New(rand.NewPCG(testseed.New(t), 1))
	w := newWorld(t)
	w.rng = rng
	w.isEven = true
	for _, fault := range clearFaults {
		begin := -10 - rng.IntN(9)
		w.run(minutes, clearTraces, func(m, i int) *step { return fault(m >= begin, i) })
	}
	want := blames(w.find(true))
	if len(want) != len(clearFaults) {
		t.Fatalf("alone, the faults give %q", want)
	}
	check := func(added string) {
		t.Helper()
		a, err := Find(t.Context(), w.querier, tenant.Single, Request{Start: now.Add(-time.Hour), End: now, Causes: true})
		if err != nil {
			t.Fatal(err)
		}
		if got := blames(a.Findings); !slices.Equal(got, want) {
			t.Errorf("with %s:\ngot  %q\nwant %q\n%v", added, got, want, a.Lacks)
		}
	}

	w.run(minutes, 12*8, func(_, i int) *step {
		isFar := i%8 == 0
		return server(fmt.Sprint("spread-", i/8), pick(isFar, 200.0, 10)).in("cloud.region", pick(isFar, "far", "near"))
	})
	check("services that are always slower in one region")

	w.run(minutes, minScreenedServices, func(m, i int) *step {
		return pick((m+i)%3 == 0, server(fmt.Sprint("calm-", i), 5), nil)
	})
	check("so many services that they are screened")

	lowerBudgets(t, clearTraces)
	check("more spans in each minute than any budget has")
}

// The first minutes of a service have only a call or two in the far region, which may be quick, or missing.
func TestRegionThatWasAlwaysSlowIsSeldomBlamed(t *testing.T) {
	const services = 40
	for name, isFar := range map[string]func(rng *rand.Rand, i int) bool{
		"one call in each minute": func(_ *rand.Rand, i int) bool { return i%8 == 0 },
		"calls at random":         func(rng *rand.Rand, _ int) bool { return rng.IntN(8) == 0 },
	} {
		t.Run(name, func(t *testing.T) {
			w := seededWorld(t)
			w.run(45, services*8, func(_, i int) *step {
				far := isFar(w.rng, i)
				return server(fmt.Sprint("spread-", i/8), pick(far, 200.0, 10)).in("cloud.region", pick(far, "far", "near"))
			})
			blamed := slices.DeleteFunc(w.find(true), func(f *Finding) bool { return f.Only == "" })
			if len(blamed) > services/20 {
				t.Errorf("%d of %d services have a finding: %s", len(blamed), services, outline(blamed))
			}
		})
	}
}

func TestPartIsFollowedBeyondTheScannedSpans(t *testing.T) {
	w := newWorld(t).run(80, clearTraces, func(m, i int) *step { return clearFaults[0](m >= -50, i) })
	known := w.expect(true, "slow search own -50..")
	lowerBudgets(t, clearTraces)
	r := Request{Start: now.Add(-10 * time.Minute), End: now, Causes: true, Ongoing: known}
	a, err := Find(t.Context(), w.querier, tenant.Single, r)
	if err != nil || len(a.Findings) != 1 {
		t.Fatal(err, a)
	}
	if f := a.Findings[0]; f.Until != 0 || f.Only != known[0].Only || f.Incident != known[0].Incident {
		t.Errorf("the canary has become: %s", f.Summary)
	}
	if !slices.ContainsFunc(a.Lacks, func(l Lack) bool { return l.Kind == LackCoarse }) {
		t.Errorf("the answer does not say what it lacks: %v", a.Lacks)
	}
}

// The last round may have run on a frontend whose clock is ahead.
func TestPartIsFoundAfterARoundInTheFuture(t *testing.T) {
	w := newWorld(t).run(45, clearTraces, func(m, i int) *step { return clearFaults[0](m >= -9, i) })
	r := Request{Start: now.Add(-10 * time.Minute), End: now, Causes: true, Followed: now.Add(2 * time.Hour)}
	a, err := Find(t.Context(), w.querier, tenant.Single, r)
	if err != nil || outline(a.Findings) != "slow search own -9.." {
		t.Errorf("%v; got %+v", err, a)
	}
}

// Each route has four failures, which are too few for an incident.
func TestBadPodShowsInItsRoutesTogether(t *testing.T) {
	found := newWorld(t).run(12, 600, func(m, i int) *step {
		route, pod := i%6, i/6%10
		s := named("GET /"+string(rune('a'+route)), server("cart", 5)).in("k8s.pod.name", fmt.Sprint("cart-", pod))
		return s.failing(m >= -2 && pod == 0 && i < 120, "bug")
	}).find(true)
	if len(found) != 1 || len(found[0].Causes) == 0 || found[0].Causes[0].Value != "cart-0" {
		t.Errorf("got %q, want one finding for cart-0", outline(found))
	}
}

// The pod has too few calls to keep the incident of its operation open.
func TestBadPodOutlastsTheFaultOfAll(t *testing.T) {
	found := newWorld(t).run(30, 200, func(m, i int) *step {
		isSlow := m >= -14 && (m < -10 || i < 3)
		return server("cart", pick(isSlow, 90.0, 10)).in("k8s.pod.name", fmt.Sprint("cart-", (i+47)/50))
	}).find(true)
	if !slices.ContainsFunc(found, func(f *Finding) bool { return f.Until == 0 && strings.Contains(f.Only, `"cart-0"`) }) {
		t.Errorf("got %q, want an ongoing finding for cart-0", outline(found))
	}
}

// A round screens only its newest minutes, in which the pod is no worse than just before.
func TestRoundKeepsAnOldBadPod(t *testing.T) {
	w := newWorld(t).run(70, 200, func(m, i int) *step {
		return server("cart", 10).failing(m >= -50 && i == 0, "bug").in("k8s.pod.name", fmt.Sprint("cart-", (i+48)/50))
	})
	known := w.expect(true, "errors cart own -50..")
	r := Request{Start: now.Add(-10 * time.Minute), End: now, Causes: true, Ongoing: known, Followed: now.Add(-time.Minute)}
	a, err := Find(t.Context(), w.querier, tenant.Single, r)
	if err != nil || outline(a.Findings) != outline(known) {
		t.Errorf("%v; got %+v", err, a)
	}
}

// In an hour, some other route of a part has a few slow calls by chance. In the same three minutes it seldom does.
func TestHintsMustAgreeInTime(t *testing.T) {
	hint := func(from, to int, evidence float64) *condition {
		e := &condition{subject: &subject{}, from: from, to: to, evidence: evidence}
		e.during.Calls, e.during.StoredCalls, e.during.Bad[e.test] = 10, 10, 3
		return e
	}
	for length, want := range map[int]int{3: 2, 60: 0} {
		sure := corroborated([]*condition{hint(0, length, 10), hint(0, 3, 12)}, changes.Threshold{Evidence: 17, Bad: 5})
		if len(sure) != want {
			t.Errorf("with a hint of %d steps, %d are sure, want %d", length, len(sure), want)
		}
	}
}
