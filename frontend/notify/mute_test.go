package notify

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend/notify/receivers"
	"github.com/clewtrace/clew/internal/cluster/duty"
)

func TestMuteMustMatchAllSidecars(t *testing.T) {
	d := &receivers.Details{Labels: map[string]string{
		"service": "reviews", "service_sidecar": "reviews.canary,reviews.shop", "dependency_sidecar": "ratings.shop",
	}}
	for service, want := range map[string]bool{"reviews": true, "reviews.*": true, "ratings.shop": true, "reviews.canary": false, "*.canary*": false} {
		if got := (&Mute{Service: service}).Matches(d); got != want {
			t.Errorf("a mute of %s matches: %t", service, got)
		}
	}
}

func incident(more ...string) Alert { return firing(receivers.IncidentAlert, more...) }

func TestMuteOfAServiceNamespace(t *testing.T) {
	unique := incident("service", "api")
	unique.ServiceNamespace = "shop"
	call := incident("service", "web", "dependency", "api")
	call.ServiceNamespace = "shop"
	call.DependencyNamespace = "bank"
	selected := firing("Slow")
	selected.Service = "api"
	selected.ServiceNamespace = "shop"
	alerts := map[string]Alert{
		"shop":     incident("service", "api", "service_namespace", "shop"),
		"bank":     incident("service", "api", "service_namespace", "bank"),
		"bare":     incident("service", "api"),
		"unique":   unique,
		"call":     call,
		"selected": selected,
		"sum":      firing("Slow", "service", "api"),
		"edge":     firing("Slow", "client", "api", "client_service_namespace", "bank", "server", "db", "server_service_namespace", "shop"),
	}
	for conditions, want := range map[string]string{
		`"service": "api"`:                               "bank bare call edge selected shop sum unique",
		`"service": "api", "serviceNamespace": "*"`:      "bank bare call edge selected shop sum unique",
		`"service": "api", "serviceNamespace": " Shop "`: "selected shop unique",
		`"service": "api", "serviceNamespace": "ba*"`:    "bank call edge",
		`"service": "api", "serviceNamespace": ""`:       "bare",
		`"service": "api", "serviceNamespace": "<none>"`: "bare",
		`"serviceNamespace": "shop"`:                     "call edge selected shop unique",
	} {
		wantMuted(t, conditions, alerts, want)
	}
}

func TestMuteOfNoEnvironment(t *testing.T) {
	wantMuted(t, `"environment": "<none>"`, map[string]Alert{
		"bare": incident(), "production": incident("environment", "production"),
		"rule": firing("Slow", "environment", "<none>"), "sum": firing("Slow"),
	}, "bare rule")
}

// wantMuted stores a mute, and checks which alerts it selects when it is read again.
func wantMuted(t *testing.T, conditions string, alerts map[string]Alert, want string) {
	inLab(t, func(l *lab) {
		l.mute(l.start(), `{"for": "1h", `+conditions+`}`)
		stored, err := read(l.Context(), l.store, acme)
		must(l, err)
		mutes := stored.Mutes
		var muted []string
		for name, a := range alerts {
			if mutes[0].Matches(a.details()) {
				muted = append(muted, name)
			}
		}
		slices.Sort(muted)
		if got := strings.Join(muted, " "); got != want || mutes[0].Warning != "" {
			l.Errorf("%s selects %q, want %q; its warning is %q", conditions, got, want, mutes[0].Warning)
		}
	})
}

func TestStoredMutesKeepTheirMeaning(t *testing.T) {
	inLab(t, func(l *lab) {
		const stored = `{"mutes":[{"id":"a","service":"api","at":1,"until":9000000000000},{"id":"b","environment":"<none>","at":1,"until":9000000000000}]}`
		must(l, duty.NewState(l.store, acme, Object).Save(l.Context(), 1, []byte(stored)))
		f := l.start()
		l.mute(f, `{"for": "1h", "name": "Other"}`) // which writes them again
		f.offer(firing("Bank", "service", "api", "service_namespace", "bank"), incident("service", "pay"))
		l.want(time.Minute, "chat firing ClewFinding")
	})
}

func TestRouteByServiceNamespaceNeedsNoNamesake(t *testing.T) {
	a := incident("service", "api")
	a.ServiceNamespace = "shop"
	for value, want := range map[string]bool{"shop": true, "bank": false, "": true} { // it has no such label
		route := receivers.Route{Labels: map[string]string{"service_namespace": value}}
		if route.Matches(a.details()) != want {
			t.Errorf("the route for %q: want %t", value, want)
		}
	}
}
