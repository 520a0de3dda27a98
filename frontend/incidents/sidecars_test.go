package incidents

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/frontend/notify"
	"github.com/clewtrace/clew/frontend/notify/receivers"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

func TestSidecarsWithoutEnvironment(t *testing.T) {
	meshed := func(environment, suffix string) town {
		w := in(always(environment))
		w.sidecarSuffix = &suffix
		return w
	}
	unseen := func(suffix string) town {
		w := meshed("production", suffix).fails("admin", 35)
		w.onlySidecars = true
		return w
	}
	lone := func(environment string) town {
		w := in(always(environment)).at(1)
		sent := false
		w.in = func(service string, _, _ float64) string {
			if service != "admin" || sent {
				return gone
			}
			sent = true
			return environment
		}
		return w
	}
	const want = "store"
	tell(t, map[string]story{
		"own name":  {towns: []town{meshed("production", ".shop").fails("store", 35)}, want: want, pages: "production"},
		"same name": {towns: []town{meshed("production", "").fails("store", 35)}, want: want, pages: "production"},
		"in two":    {towns: []town{meshed("production", ".shop").fails("store", 35), meshed("staging", ".shop")}, want: want, pages: "production"},

		"a lone span": {towns: []town{unseen(".shop"), meshed("production", ".shop").at(4), lone("dev")}, want: "admin", pages: "production"},

		"only proxies fail":   {towns: []town{unseen(".shop"), meshed("production", ".shop").at(4), meshed("pr-1", ".shop").at(4)}, want: "admin", pages: "none"},
		"two mesh namespaces": {towns: []town{unseen(".prod"), meshed("production", ".shop").at(4)}, want: "admin", pages: "none"},
		"SDK only in staging": {towns: []town{unseen(".prod"), in(always("staging")).at(4)}, want: "admin", pages: "none"},
		"staging fails too":   {towns: []town{unseen(".prod"), in(always("staging")).at(8).fails("admin", 35)}, want: "admin; admin", pages: "none staging"},
	})
}

func TestSidecarsWithoutEnvironmentAddNoHarm(t *testing.T) {
	seed := testseed.New(t)
	lost := func(environment, suffix string) (requests []float64) {
		inShop(t, seed, func(t *testing.T, s *shop) {
			w := in(always(environment)).at(8)
			w.sidecarSuffix = &suffix
			refused := w.fails("admin", 35)
			refused.onlySidecars = true
			s.sendTowns(w, refused)
			s.roundAt(storyEnd)
			for _, f := range slices.Concat(s.page(), s.ask(nil, opening, time.Now())) {
				if f.Harm == nil {
					t.Fatalf("a finding has no harm: %s", f.Summary)
				}
				requests = append(requests, f.Harm.Lost)
			}
		})
		return requests
	}
	for _, suffix := range []string{".shop", ""} {
		want := lost("", suffix)
		if got := lost("production", suffix); len(got) != 2 || !slices.Equal(got, want) {
			t.Errorf("sidecar admin%s: %v requests are lost in the record and on demand, want %v", suffix, got, want)
		}
	}
}

func TestViewsOfLargeMesh(t *testing.T) {
	mesh := sidecars{owners: map[string]string{}, adopted: map[string]string{}, bare: []string{"legacy"}}
	for i := range 3000 {
		service := fmt.Sprint("service-", i)
		mesh.owners[service+".shop"] = service
		mesh.adopted[service] = "production"
		mesh.bare = append(mesh.bare, service+".shop")
	}
	for name, want := range map[string]bool{"production": false, "": false, "staging": true} {
		if got := (&view{name: name, sidecars: mesh}).isPlain(); got != want {
			t.Errorf("%q is plain: %t", name, got)
		}
	}
	got := sourceOf(nil, &view{name: "production", sidecars: mesh}).(*joined).conditionIn("")
	if want := fmt.Sprintf(`(%s && resource.service.name !~ "legacy|%s")`, inEnvironment(""), findings.OwnService); got != want {
		t.Errorf("got %.200s, want %s", got, want)
	}
}

func TestNamespacesOfSidecar(t *testing.T) {
	for name, c := range map[string]struct {
		application, sidecar, earlier []string
		user, label                   string
		sees                          bool
	}{
		"one team":             {application: []string{"shop"}, sidecar: []string{""}, user: "shop", label: "shop", sees: true},
		"only a sidecar":       {sidecar: []string{"shop"}, user: "shop", label: "shop", sees: true},
		"another team":         {application: []string{"books"}, sidecar: []string{"shop"}, user: "books"},
		"member of both":       {application: []string{"books"}, sidecar: []string{"shop"}, user: "books,shop", sees: true},
		"another team by name": {application: []string{"books"}, sidecar: []string{""}, user: "books,shop"},
		"silent sidecar":       {application: []string{"books"}, user: "books"},
		"silent application":   {earlier: []string{"books"}, sidecar: []string{"shop"}, user: "shop"},
	} {
		r := &incident{Namespaces: map[string][]string{"reviews": c.earlier}}
		r.replace(new(meshOutage()), &observation{namespaces: map[string][]string{"reviews": c.application, "reviews.shop": c.sidecar}})
		if got := r.labels()["namespace"]; got != c.label {
			t.Errorf("%s: the label is %q, want %q", name, got, c.label)
		}
		if got := r.restrict(redact.Parse(c.user)); got != c.sees {
			t.Errorf("%s: the user sees it: %t", name, got)
		}
	}
}

func TestAlertWithSeveralSidecars(t *testing.T) {
	f := meshOutage()
	f.Sidecars["reviews.canary"] = "reviews"
	r := &incident{}
	r.replace(&f, &observation{})
	r.Labels = r.labels()
	for name, want := range map[string]bool{"reviews.shop": true, "reviews.canary": true, "reviews.books": false} {
		route := receivers.Route{Services: []string{name}, Labels: map[string]string{"service": name, "service_sidecar": name}}
		if got := route.Matches(&receivers.Details{Labels: r.Labels}); got != want {
			t.Errorf("the route for %s matches: %t", name, got)
		}
	}
	r.eraseLabels(func(name string) bool { return name != "reviews.canary" })
	if got := r.Labels["service_sidecar"]; got != "reviews.shop" {
		t.Errorf("a deletion leaves %q", got)
	}
}

func TestListedIncidentHasVisibleSidecars(t *testing.T) {
	f := meshOutage()
	f.Dependency = "vault"
	f.Sidecars["vault.secret"] = "vault"
	r := &incident{}
	r.replace(&f, &observation{})
	r.Namespaces = map[string][]string{"reviews": {"shop"}, "vault": {"secret"}}
	mute := notify.Mute{Until: 7}
	mute.Service = "vault.secret"
	if got := new(r.listed()).EndOfMutes([]notify.Mute{mute}); got != 7 {
		t.Errorf("the mute of a sidecar ends at %d", got)
	}
	r.restrict(redact.Parse("shop"))
	if got := r.listed().Sidecars; len(got) != 1 || got["reviews.shop"] != "reviews" {
		t.Errorf("a restricted user gets %v", got)
	}
}

func meshOutage() findings.Finding {
	f := outage("reviews")
	f.Incident = "at reviews"
	f.Sidecars = map[string]string{"reviews.shop": "reviews"}
	return f
}

func TestIncidentUnderNameOfSidecarGoesOn(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		l.start()
		renamed := meshOutage()
		l.finds(outage("reviews.shop"))
		l.after(10*time.Minute, "fired reviews.shop")
		l.finds(renamed)
		l.after(10 * time.Minute)
		if h := l.list(t.Context(), Query{Service: "reviews.shop"}); len(h.Incidents) != 1 || h.Incidents[0].Finding.Service != "reviews" {
			t.Errorf("got %q", titles(h))
		}
	})
}

func TestAlertHasNameOfSidecar(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		l.namespaces["reviews.shop"] = []string{""}
		l.start()
		l.finds(meshOutage())
		l.after(2*time.Minute, "fired reviews")
		route := receivers.Route{Services: []string{"reviews.shop"}, Labels: map[string]string{"service": "reviews.shop", "namespace": "shop"}}
		for _, a := range l.firing {
			if !route.Matches(&receivers.Details{Labels: a.Labels}) {
				t.Errorf("the route does not match %v", a.Labels)
			}
		}
		if h := l.list(redact.NewContext(t.Context(), redact.Parse("shop")), Query{}); len(h.Incidents) > 0 {
			t.Error("the namespace that a mesh claims has granted access")
		}
		l.delete(Tombstone{}) // the spans that remain still give the alert its names
		l.after(3 * time.Minute)
	})
}
