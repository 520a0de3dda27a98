package incidents

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/incidents/conditions/paging"
	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/frontend/notify"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

// story is the life of some environments. Things happen from minute 25 on, and it ends at minute 45.
type story struct {
	towns     []town
	temporary []string
	// want is as told returns it, for a detection on demand at the end. The history of all rounds must have the same.
	want string
	// selected has what a reader gets who selects an environment.
	selected map[string]string
	// pages has the environments in the labels of all alerts.
	pages string
	// pagedBy is the last minute in which an alert may open, unless it is 0.
	pagedBy float64
	// mayHaveMovedTo is the environment that the findings must name as a possible heir, in the history and on demand.
	mayHaveMovedTo string
}

const storyEnd = 45

// in returns a town that lasts for a whole story.
func in(p placement) town { return town{in: p, to: storyEnd, perMinute: 16} }

func (w town) between(from, to float64) town {
	w.from = from
	w.to = to
	return w
}

func (w town) at(perMinute float64) town {
	w.perMinute = perMinute
	return w
}

func (w town) fails(service string, from float64) town {
	w.failing = service
	w.failsFrom = from
	return w
}

func (w town) onlyIn(environment string) town {
	w.failingIn = &environment
	return w
}

// told has the title of each end of an environment, and the blame of the other findings. It marks the minor ones.
func told(found []*findings.Finding) string {
	var lines []string
	for _, f := range found {
		line := blamed(f)
		if strings.HasPrefix(f.Title, "All services") || strings.HasPrefix(f.Title, "The environment") {
			line = f.Title
		}
		if f.Severity == findings.Minor {
			line += " (minor)"
		}
		lines = append(lines, line)
	}
	slices.Sort(lines)
	return strings.Join(lines, "; ")
}

func summaries(found []*findings.Finding) (text string) {
	for _, f := range found {
		text += fmt.Sprintf("\n  %s %q %q: %s", f.Severity, f.Environment, f.OtherEnvironments, f.Summary)
	}
	return text
}

func tell(t *testing.T, stories map[string]story) {
	seed := testseed.New(t)
	for name, c := range stories {
		t.Run(name, func(t *testing.T) { inShop(t, seed, c.check) })
	}
}

// retell checks a story with seeds whose input has once shown a fault.
func retell(t *testing.T, c story, seeds ...uint64) {
	for _, seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { inShop(t, seed, c.check) })
	}
}

// roundsOf returns the minutes of the rounds. A soak test has one in every minute.
func roundsOf(t *testing.T) (minutes []float64) {
	if !effort.AtLeast(t, effort.Soak) {
		return []float64{27, 30, 37, storyEnd}
	}
	for m := 24.0; m <= storyEnd; m++ {
		minutes = append(minutes, m)
	}
	return minutes
}

func (c story) check(t *testing.T, s *shop) {
	expect := func(how string, found []*findings.Finding, want string) {
		t.Helper()
		if got := told(found); got != want {
			t.Errorf("%s: got %q, want %q%s", how, got, want, summaries(found))
		}
		if c.mayHaveMovedTo != "" && !strings.Contains(summaries(found), "The calls may have moved to "+c.mayHaveMovedTo+".") {
			t.Errorf("%s: %s is not named:%s", how, c.mayHaveMovedTo, summaries(found))
		}
	}
	s.limits.TemporaryEnvironments = c.temporary
	s.sendTowns(c.towns...)
	for _, m := range roundsOf(t) {
		s.roundAt(m)
	}
	var recorded []*findings.Finding
	var pages []string
	for _, r := range s.stored().Incidents {
		recorded = append(recorded, r.Finding)
		if c.pagedBy > 0 && minuteOf(r.Notified) > c.pagedBy {
			t.Errorf("an alert opens at minute %g", minuteOf(r.Notified))
		}
		if r.Notified != 0 {
			pages = append(pages, cmp.Or(r.Labels["environment"], "none"))
		}
	}
	expect("in the record", recorded, c.want)
	slices.Sort(pages)
	if strings.Join(pages, " ") != c.pages {
		t.Errorf("the alerts are for %q, want %q", pages, c.pages)
	}
	for name, want := range c.selected {
		expect("in the record of "+name, s.answer(frontend.WithEnvironment(t.Context(), name), 0, storyEnd).Findings, want)
	}
	s.store(&state{})
	expect("on demand", s.page(), c.want)
	for name, want := range c.selected {
		expect("on demand in "+name, s.answer(frontend.WithEnvironment(t.Context(), name), 0, storyEnd).Findings, want)
	}
}

var (
	production = always("production")
	staging    = always("staging")
	prod       = always("prod")
)

// canary gives a fifth of the replicas an environment.
func canary(_ string, at, dice float64) string {
	if at >= 25 && dice < 0.2 {
		return "production"
	}
	return ""
}

var failingCanary = story{
	towns: []town{in(canary).fails("api", 0).onlyIn("production").at(30)},
	want:  "api", pages: "production",
}

func TestCallsThatMove(t *testing.T) {
	tell(t, map[string]story{
		"renamed":             {towns: []town{in(prod.then(25, "production")), in(staging)}, selected: map[string]string{"prod": ""}},
		"named":               {towns: []town{in(always("").then(25.5, "production"))}},
		"service by service":  {towns: []town{in(prod.then(25, "eu", "worker").then(29, "eu", "web").then(35, "eu", "api"))}},
		"replica by replica":  {towns: []town{in(prod.gradually(22, 38, "production")).at(60)}},
		"slowly out of prod":  {towns: []town{in(prod.gradually(18, 36, "eu")).at(60)}},
		"into an older one":   {towns: []town{in(always("eu").then(25, "us")).at(60), in(always("us")).at(20)}},
		"consumer to another": {towns: []town{in(always("eu").then(25, "us", "worker")).at(40), in(always("us")).at(8)}},
		"split in two":        {towns: []town{in(prod.then(25, "prod-eu")).at(20), in(prod.then(25, "prod-us")).at(20)}},
		"only an entry":       {towns: []town{in(prod.then(25, "eu", "web"))}},
		"only a callee":       {towns: []town{in(prod.then(25, "eu", "api"))}},
		"only a consumer":     {towns: []town{in(prod.then(25, "eu", "worker"))}},
		"one with only links": {towns: []town{in(prod.then(25, "eu", "worker")).withLinks()}},
		"callee dies in it":   {towns: []town{in(prod.then(25, "prod-eu").then(25, gone, "store"))}, want: "store", pages: "prod-eu"},
		"fault at the move": {
			towns: []town{in(prod.then(25, "production")).fails("store", 25)},
			want:  "store", pages: "production", selected: map[string]string{"production": "store"},
		},
		"fault of the moved replicas": failingCanary,
		"fault after a move back": {
			towns: []town{in(prod.then(22, "production").then(25, "prod")).fails("store", 26)},
			want:  "store", pages: "prod",
		},
		"fault across the move": {towns: []town{in(prod.then(31, "production")).fails("store", 25)}, want: "store", pages: "prod"},
		"lost in the move":      {towns: []town{in(prod.then(25, "production").then(25, gone, "admin"))}, want: "admin", pages: "prod"},
		"end after the move": {
			towns: []town{in(prod.then(25, "eu").then(33, gone)), in(staging)},
			want:  "All services of eu are silent", pages: "eu",
		},
	})
}

func TestNothingHidesADeadProduction(t *testing.T) {
	dead := in(production.then(25, gone))
	want := func(others ...town) story {
		return story{towns: append(others, dead), temporary: []string{"demo"}, want: "All services of production are silent", pages: "production"}
	}
	tell(t, map[string]story{
		"staging as large":      want(in(staging)),
		"small new preview":     want(in(staging).at(4), in(always("try")).between(25, storyEnd).at(4)),
		"earlier large preview": want(in(always("try")).between(12, storyEnd)),
		"listed large preview":  want(in(always("demo")).between(25, storyEnd)),
		"named like a preview":  want(in(always("shop-pr-1")).between(25, storyEnd)),
		"later large preview":   want(in(always("try")).between(33, storyEnd)),
		"three minutes later":   want(in(always("try")).between(28, storyEnd)),
		"load test soon after":  want(in(staging).at(24), in(staging).between(28, storyEnd)),
		"soon after, as large":  want(in(always("try")).between(30, storyEnd)),
	})
}

func TestUnclearMovePagesOnceAndNamesTheOtherEnvironment(t *testing.T) {
	want := func(other town) story {
		dead := in(prod.then(25, gone)).at(60)
		return story{towns: []town{dead, other}, want: "All services of prod are silent", pages: "prod", mayHaveMovedTo: "eu"}
	}
	tell(t, map[string]story{
		"half of the calls":   want(in(always("eu")).between(25, storyEnd).at(25)),
		"after three minutes": want(in(always("eu")).between(28, storyEnd).at(60)),
	})
}

// The last calls of a slow rollout in thin traffic are too few for the other environment's gain to show.
func TestThinRolloutPagesAtMostOnce(t *testing.T) {
	checkThinRollout(t, testseed.New(t))
}

// With these seeds, only the consumer's queue pages for the end of the environment.
func TestQueueThatPagesNamesTheOtherEnvironment(t *testing.T) {
	for _, seed := range []uint64{1769816808, 1771816814} {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { checkThinRollout(t, seed) })
	}
}

func checkThinRollout(t *testing.T, seed uint64) {
	inShop(t, seed, func(t *testing.T, s *shop) {
		s.sendTowns(in(prod.gradually(18, 34, "eu")))
		for _, m := range roundsOf(t) {
			s.roundAt(m)
		}
		paged := slices.DeleteFunc(s.stored().Incidents, func(r *incident) bool { return r.Notified == 0 })
		for i, r := range paged {
			if i > 0 || !strings.Contains(r.Finding.Summary, "The calls may have moved to eu.") {
				t.Errorf("page %d: %s", i+1, r.Finding.Summary)
			}
		}
	})
}

// The stored condition has the old name, and its baseline.
func TestConditionGoesOnAfterARename(t *testing.T) {
	inShop(t, testseed.New(t), func(t *testing.T, s *shop) {
		renamed := prod.then(32, "prod-eu")
		s.sendTowns(in(renamed).between(0, 50).fails("store", 25), in(renamed).between(50, 65))
		var first incident
		for m := 30.0; m <= 50; m++ {
			s.roundAt(m)
			all := s.stored().Incidents
			if len(all) != 1 {
				t.Fatalf("minute %g has the incidents %+v", m, all)
			}
			r := all[0]
			if m == 30 {
				first = *r
			}
			isFirst := func(c paging.Condition) bool { return c.IsSame(&first.Conditions[0]) && c.IsFiring() }
			if !r.isFiring() || r.Notified != first.Notified || r.Labels["environment"] != "prod" || !slices.ContainsFunc(r.Conditions, isFirst) {
				t.Fatalf("at minute %g the incident is %+v, and was %+v", m, r, first)
			}
		}
		for _, m := range []float64{53, 58, 64} {
			s.roundAt(m)
		}
		if all := s.stored().Incidents; len(all) != 1 || all[0].isOpen() || all[0].Outcome != "" {
			t.Errorf("the repair leaves %+v", all)
		}
	})
}

var (
	deadAdmin          = in(production.then(25, gone, "admin"))
	deadBesideLoadTest = story{
		towns: []town{deadAdmin, in(staging).at(60), in(staging).between(25, storyEnd).at(24)},
		want:  "admin", pages: "production",
	}
)

func TestNothingHidesADeadService(t *testing.T) {
	tell(t, map[string]story{
		"preview":   {towns: []town{deadAdmin, in(always("try")).between(25, storyEnd)}, want: "admin", pages: "production", pagedBy: 30},
		"load test": deadBesideLoadTest,
	})
}

// The preview has only what dies in production, and as many calls. But the neighbours do not follow.
func TestPreviewOfDeadServicesIsNoMove(t *testing.T) {
	// The traces of the preview begin at the first of its services.
	beside := func(dead string, services ...string) story {
		preview := in(always(gone).then(0, "try", services...)).between(25, storyEnd)
		preview.entries = services[:1]
		preview.hasMocks = true
		return story{towns: []town{in(production.then(25, gone, dead)), preview}, want: dead, pages: "production", pagedBy: 30}
	}
	older := beside("worker", "worker")
	older.towns = append(older.towns, in(always("try")).at(4))
	linked := beside("worker", "worker")
	linked.towns[0] = linked.towns[0].withLinks()
	tell(t, map[string]story{
		"a consumer with only links":    linked,
		"an entry":                      beside("web", "web"),
		"an entry and its callee":       beside("web", "web", "api"),
		"a callee":                      beside("store", "store"),
		"a service between two others":  beside("api", "api"),
		"a consumer":                    beside("worker", "worker"),
		"a consumer and a new producer": beside("worker", "feeder", "worker"),
		"in an older environment":       older,
	})
}

// A silence that pages nobody is an incident all the same.
func TestPreviewHidesNoSilentOperation(t *testing.T) {
	inShop(t, testseed.New(t), func(t *testing.T, s *shop) {
		reports := func(name string) town {
			w := in(always(name))
			w.entries = []string{"admin"}
			w.operation = "reports"
			return w
		}
		s.sendTowns(in(production).at(40), reports("production").between(0, 25), in(always("try")).between(25, storyEnd), reports("try").between(25, storyEnd))
		time.Sleep(time.Until(minute(storyEnd)))
		if found := s.page(); told(found) != "admin (minor)" {
			t.Errorf("got %q%s", told(found), summaries(found))
		}
	})
}

// In its first five minutes, the load test is clear only in the service that has died in production.
func TestLoadTestThatShowsLate(t *testing.T) {
	retell(t, deadBesideLoadTest, 1750816751, 1766816799, 1781816844, 1783816850)
}

// splits has two systems that have had one name, and one of them gets another.
func splits() map[string]story {
	bare := always("")
	named := in(bare.then(15, "staging"))
	return map[string]story{
		"the rest dies":  {towns: []town{in(bare.then(32, gone)).at(15), named.at(35)}, want: "All services without an environment are silent", pages: "none"},
		"the rest fails": {towns: []town{in(bare).fails("store", 32).at(8), named}, want: "store", pages: "none", selected: map[string]string{"staging": ""}},
		"the heir dies":  {towns: []town{in(bare), in(bare.then(15, "eu").then(32, gone))}, want: "All services of eu are silent", pages: "eu"},
	}
}

func TestEnvironmentThatSplits(t *testing.T) {
	tell(t, splits())
}

// The minutes before the split have few calls by chance, so that the fall seems to begin before the gain.
func TestSplitAfterALull(t *testing.T) {
	retell(t, splits()["the rest fails"], 1765816796)
	retell(t, splits()["the heir dies"], 1774816823)
}

// After some hours, only the ages of the environments and their calls tell what a young one is.
func TestYoungEnvironmentThatMatters(t *testing.T) {
	for name, c := range map[string]struct {
		in   placement
		want string
	}{
		"consumer":       {production.then(50, "jobs", "worker").then(290, gone, "worker"), "worker"},
		"callee":         {production.then(50, "data", "store").then(290, gone, "store"), "store"},
		"partly renamed": {prod.then(50, "eu").then(290, gone).then(0, "prod", "admin"), "All services of eu are silent"},
	} {
		inShop(t, 1, func(t *testing.T, s *shop) {
			s.sendTowns(in(c.in).between(-20, 320).at(3))
			time.Sleep(time.Until(minute(320)))
			if found := s.page(); told(found) != c.want {
				t.Errorf("%s: %s", name, summaries(found))
			}
		})
	}
}

func TestIncidentThatReachesProduction(t *testing.T) {
	inShop(t, 1, func(t *testing.T, s *shop) {
		s.sendTowns(in(always("").then(31, "production")).fails("store", 25))
		s.roundAt(28)
		s.roundAt(36)
		s.roundAt(37)
		s.o.Notifier, _ = notify.New(notify.Options{Alertmanagers: []string{"unused"}})
		alerts := s.worker.alertsOf(s.stored(), time.Now())
		if len(alerts) != 2 || s.firing()["environment"] != "production" {
			t.Fatalf("the alerts are %+v", alerts)
		}
		old := alerts[slices.IndexFunc(alerts, func(a Alert) bool { return a.Labels["environment"] == "" })]
		if old.Successor == "" || old.Annotations["outcome"] != "worsened" || !strings.HasSuffix(old.Annotations["summary"], "now affects production") {
			t.Errorf("the first alert has become %+v", old)
		}
	})
}

func TestOtherEnvironmentsAreHiddenAndDeleted(t *testing.T) {
	inShop(t, 1, func(t *testing.T, s *shop) {
		s.sendTowns(in(production.then(0, "data", "store")).between(0, 30).fails("store", 25))
		s.roundAt(30)
		r := s.stored().Incidents[0]
		if r.Finding.Environment != "data" || !slices.Equal(r.Finding.OtherEnvironments, []string{"production"}) {
			t.Fatal(summaries([]*findings.Finding{r.Finding}))
		}
		r.Namespaces["store"] = []string{"own"}
		if !r.restrict(redact.Parse("own")) || len(r.Finding.OtherEnvironments) > 0 {
			t.Errorf("a restricted user gets %+v", r.Finding)
		}
		erased := func() []string {
			stored := s.stored()
			if err := s.erase(t.Context(), tenant.Single, stored, []Tombstone{{Seq: 1}}); err != nil {
				t.Fatal(err)
			}
			return stored.Incidents[0].Finding.OtherEnvironments
		}
		if len(erased()) != 1 {
			t.Error("a deletion has removed an environment that still has spans")
		}
		s.empty()
		s.sendTowns(in(always("data")).between(0, 30).at(1))
		if others := erased(); len(others) > 0 {
			t.Errorf("a deletion has left %q", others)
		}
	})
}

func TestEnvironmentsThatEnd(t *testing.T) {
	oneByOne := func(name string) town {
		return in(always(name).then(25, gone, "admin").then(28, gone, "worker").then(30, gone))
	}
	beside := func(w town) []town { return []town{in(production).at(8), w} }
	tell(t, map[string]story{
		"preview": {
			towns: beside(oneByOne("try").between(8, storyEnd)),
			want:  "The environment try ended (minor)", selected: map[string]string{"production": "", "try": "The environment try ended (minor)"},
		},
		"preview, callee first": {towns: beside(in(always("try").then(25, gone, "store").then(29, gone)).between(8, storyEnd)), want: "The environment try ended (minor)"},
		"listed":                {towns: beside(oneByOne("pr-1")), temporary: []string{"pr-*"}, want: "The environment pr-1 ended (minor)"},
		"as old as any":         {towns: beside(oneByOne("staging")), want: "All services of staging are silent", pages: "staging"},
		"named like production": {towns: beside(oneByOne("eu-prod").between(8, storyEnd)), want: "All services of eu-prod are silent", pages: "eu-prod"},
		"without a name": {
			towns: beside(in(always("")).between(8, 27)),
			want:  "All services without an environment are silent", pages: "none",
		},
		"all together": {
			towns: []town{in(always("pr-1")).between(0, 25), in(always("pr-2")).between(8, 27)}, temporary: []string{"pr-*"},
			want: "All services are silent; All services are silent", pages: "pr-1 pr-2",
		},
		"together with a rare job": {
			towns: []town{{in: always("dev"), from: -15, to: 25, jobEvery: 30}, in(always("main")).between(0, 25)},
			want:  "All services are silent", pages: "main",
		},
		"one service of a preview": {towns: beside(in(always("try").then(25, gone, "admin")).between(8, storyEnd)), want: "admin", pages: "try"},
	})
}

func TestEndOfProductionIsCriticalWhateverEndsWithIt(t *testing.T) {
	for _, stagingEnd := range []float64{25, 35} {
		inShop(t, 1, func(t *testing.T, s *shop) {
			s.sendTowns(in(production).between(0, 25), in(staging).between(0, stagingEnd))
			time.Sleep(time.Until(minute(35)))
			found := s.page()
			if !slices.ContainsFunc(found, func(f *findings.Finding) bool {
				return f.Environment == "production" && f.Severity == findings.Critical
			}) {
				t.Error(summaries(found))
			}
		})
	}
}

func TestListOfTemporaryEnvironments(t *testing.T) {
	for _, c := range []struct {
		pattern, environment string
		want                 bool
	}{
		{"demo", "demo", true},
		{"demo", "demo-2", false},
		{"PR-*", "pr-4711", true},
		{"pr-*", "apr-1", false},
		{"pr-*", "pr-7-prod", true},
		{"prod-canary-*", "prod-canary-3", true},
		{"production", "production", true},
		{"pr*", "pr7", true},
		{"pr*", "production", false},
		{"pr*", "prod-eu", false},
		{"*", "staging", true},
		{"*", "eu-live", false},
		{"*", "", false},
	} {
		if got := lists([]string{"other", c.pattern}, c.environment); got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}

func TestFaultsAcrossEnvironments(t *testing.T) {
	one := func(w town, blamed string, others ...town) story {
		return story{towns: append(others, w), want: blamed, pages: "production", selected: map[string]string{"production": blamed, "staging": ""}}
	}
	bare := func(service string) placement { return production.then(0, "", service) }
	tell(t, map[string]story{
		"callee without one":    one(in(bare("store")).fails("store", 25), "store", in(staging)),
		"behind one without":    one(in(bare("api")).fails("store", 25), "store"),
		"middle without one":    one(in(bare("api")).fails("api", 25), "api"),
		"shared caller without": one(in(bare("web")).fails("store", 25), "store", in(staging.then(0, "", "web"))),
		"dead callee":           one(in(bare("store").then(25, gone, "store")), "store"),
		"dead caller":           one(in(bare("web").then(25, gone, "web")), "web"),
		"dead consumer":         one(in(bare("worker").then(25, gone, "worker")), "worker"),
		"replicas without one":  one(in(production.partly(0.5, "", "store")).fails("store", 25), "store"),
		"from production":       one(in(production.then(0, "shared", "store")).fails("store", 25), "store"),
		"into production":       one(in(production.then(0, "edge", "web")).fails("api", 25), "api"),
		"callee of both": {
			towns: []town{in(bare("store")).fails("store", 25), in(staging.then(0, "", "store")).fails("store", 25)},
			want:  "store", pages: "production", selected: map[string]string{"production": "store", "staging": "store", "": "store"},
		},
		"callee that both have": {
			towns: []town{in(staging.partly(0.5, "test", "store")).fails("store", 25).onlyIn("test"), in(always("test")).at(4)},
			want:  "store", pages: "test",
		},
		"all end": {towns: []town{in(bare("store").then(25, gone))}, want: "All services are silent", pages: "production"},
	})
}

func TestMoveDoesNotComeBackAfterHours(t *testing.T) {
	const moved = 14 * 60
	const end = 20 * 60
	for name, c := range map[string]struct {
		in   placement
		want string
	}{
		"all":               {in: prod.then(moved, "production")},
		"some":              {in: prod.then(moved, "production", "admin", "cron")},
		"the job has ended": {in: prod.then(moved, "production", "admin").then(moved, gone, "cron"), want: "cron"},
	} {
		inShop(t, testseed.New(t), func(t *testing.T, s *shop) {
			s.sendTowns(town{in: c.in, to: end, perMinute: 0.5, jobEvery: 60}, town{in: staging, to: end, jobEvery: 60})
			time.Sleep(time.Until(minute(end)))
			if found := s.page(); told(found) != c.want {
				t.Errorf("%s: %s", name, summaries(found))
			}
		})
	}
}

// A job that has ended pages once it has missed three runs.
func TestJobThatMoves(t *testing.T) {
	for to, wants := range map[string][]string{"production": {"", "", "", ""}, gone: {"cron (minor)", "cron (minor)", "cron", "cron"}} {
		inShop(t, 1, func(t *testing.T, s *shop) {
			s.sendTowns(town{in: prod.then(70, to), to: 95, jobEvery: 8}, town{in: staging, from: 3, to: 95, jobEvery: 8})
			for i, want := range wants {
				time.Sleep(time.Until(minute(80 + 5*float64(i))))
				if found := s.page(); told(found) != want {
					t.Errorf("after %d minutes in %q: %s", 10+5*i, to, summaries(found))
				}
			}
		})
	}
}

func TestPreviewHidesNoDeadJob(t *testing.T) {
	inShop(t, 1, func(t *testing.T, s *shop) {
		s.sendTowns(town{in: always("main").then(70, gone, "cron"), to: 90, jobEvery: 8, perMinute: 2}, town{in: always("try"), from: 55, to: 90, jobEvery: 8})
		time.Sleep(time.Until(minute(90)))
		if found := s.page(); told(found) != "cron" {
			t.Error(summaries(found))
		}
	})
}

func TestWhichEnvironmentsAreTemporary(t *testing.T) {
	const day = 24 * 60
	inShop(t, 1, func(t *testing.T, s *shop) {
		hourly := func(name string, from, to float64) town {
			return town{in: always(name), from: from, to: to, jobEvery: 60}
		}
		s.sendTowns(hourly("first", -9*day, 0), hourly("old", -8*day, 0), hourly("young", -6*day, 0), hourly("live", -day, 0), hourly("", -day, 0),
			hourly("paused", -8*day, -7.5*day), hourly("paused", -day, 0), hourly("before", -9*day, -2*day), hourly("renamed", -2*day, 0))
		l := s.detector(s.o.Querier, tenant.Single).lifetimes(findings.Period{Start: minute(-60), End: minute(0)})
		for _, name := range []string{"first", "old", "young", "live", "", "paused", "renamed"} {
			if is, err := l.isTemporary(t.Context(), name); err != nil || is != (name == "young") {
				t.Errorf("%q: %t, %v", name, is, err)
			}
		}
	})
}

func TestEndedPreviewsLeaveRoom(t *testing.T) {
	inShop(t, 1, func(t *testing.T, s *shop) {
		only := func(name string) placement { return always(gone).then(0, name, "admin") }
		towns := []town{in(only("main")).between(0, 60).at(8).fails("admin", 27)}
		for i := range maxEnvironments + 4 {
			towns = append(towns, in(only(fmt.Sprint("try-", i))).between(8, 22).at(40))
		}
		s.sendTowns(towns...)
		for _, m := range []float64{24, 31, 35, 42, 48, 54} {
			s.roundAt(m)
		}
		s.detections = 0
		s.roundAt(55)
		open := slices.DeleteFunc(s.stored().Incidents, func(r *incident) bool { return !r.isOpen() && r.Notified == 0 })
		if len(open) != 1 || open[0].Labels["environment"] != "main" || minuteOf(open[0].Notified) != 31 || s.detections != 1 {
			t.Errorf("%d detections, and the incidents %+v", s.detections, open)
		}
	})
}
