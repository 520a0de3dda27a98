package receivers

import (
	"strconv"
	"strings"
	"testing"

	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/tenant"
)

func routeWith(t *testing.T, conditions string, multitenancy bool) *File {
	t.Helper()
	f, err := readText(t, "receivers: [{name: a, webhook: {url: 'http://127.0.0.1:1'}}]\nroutes: [{receivers: [a], "+conditions+"}]", multitenancy)
	must(t, err)
	return f
}

func TestPatternsInRoutes(t *testing.T) {
	d := &Details{Labels: map[string]string{"severity": "critical", "environment": "production/eu", "dependency": "Orders-DB", "team": "pay"}}
	for conditions, want := range map[string]bool{
		"environments: [prod*]":             true,
		"environments: ['*/eu']":            true,
		"environments: [test, p*n/*]":       true,
		"environments: [Production/EU]":     true,
		"environments: ['*duc*n/*u']":       true,
		"environments: ['production/eu*u']": false,
		"environments: [prod]":              false,
		"environments: [duction*]":          false,
		"services: [orders-*]":              true,
		"services: [cart*]":                 false,
		"severities: [crit*]":               true,
		"labels: {team: P*}":                true,
		"labels: {team: '*'}":               true,
		"labels: {owner: '*'}":              false,
		"labels: {owner: '', team: pay}":    true,
		"labels: {team: ''}":                false,
	} {
		f := routeWith(t, conditions, false)
		if got := f.Routes[0].Matches(d); got != want || f.Warnings() != nil {
			t.Errorf("%s: %t, with the warnings %q", conditions, got, f.Warnings())
		}
	}
}

func TestPatternsOfTenants(t *testing.T) {
	f := routeWith(t, "tenants: [team-*, a*]", true)
	names := map[string]string{"7": "team-shop", "8": "others", "a*": "starred"}
	for id, want := range map[tenant.ID]int{"team-a": 1, "7": 1, "8": 0, "Team-a": 0, "a*": 1, "ab": 0} {
		if got := len(f.RoutesOf(id, names)); got != want {
			t.Errorf("%s has %d routes, want %d", id, got, want)
		}
	}
}

func TestMistakesInLabelsGetAWarning(t *testing.T) {
	for labels, want := range map[string]string{"{severity: critcal}": "is none of critical", "{'team*': a}": "only in values"} {
		if got := routeWith(t, "labels: "+labels, false).Warnings(); len(got) != 1 || !strings.Contains(got[0], want) {
			t.Errorf("%s: %q", labels, got)
		}
	}
}

// Each of these may be a real name, and must still select that.
func TestForeignSyntaxGetsAWarning(t *testing.T) {
	for advice, conditions := range map[string][]string{
		"such as prod*":     {"prod.*", "prod.+", "~prod", "=~prod", "/prod/", "^prod", "prod$", "prod?", "prod[12]", `prod\d`, "prod%", "(?i)prod"},
		"its own list item": {"prod|staging", "prod, staging", "{prod,staging}", "prod OR staging"},
		"cannot exclude":    {"!staging", "!=staging", "not staging", "-staging"},
		"expands variables": {"$ENV"},
		"without a label":   {"<none>"},
		"remove the space":  {"prod "},
	} {
		for _, name := range conditions {
			f := routeWith(t, strings.ReplaceAll("tenants: [X], severities: [X], services: [X], environments: [X], labels: {team: X}", "X", strconv.Quote(name)), true)
			if got := strings.Join(f.Warnings(), "\n"); strings.Count(got, advice) != 5 || strings.Count(got, strconv.Quote(name)) != 5 {
				t.Errorf("%s: want five warnings with %q, got\n%s", name, advice, got)
			}
			d := &Details{Labels: map[string]string{"severity": name, "service": name, "environment": name, "team": name}}
			if len(f.RoutesOf(tenant.ID(name), nil).Receivers(d)) != 1 {
				t.Errorf("%s does not select itself", name)
			}
		}
	}
}

// TestRoutesFollowRenamedOperations has conditions that were written for the operations of 0.4.0.
func TestRoutesFollowRenamedOperations(t *testing.T) {
	for _, c := range []struct {
		condition, operation string
		want                 bool
	}{
		{"graphql.execute", "query Cart", true},
		{"GraphQL*", "mutation Pay", true},
		{"graphql.execute", "graphql.execute", true},
		{"graphql.execute", "SELECT carts", false},
		{"graphql.execute", "connect", false},
		{"graphql.execute", "", false},
		{"ratings.shop.svc:{id}/*", "ratings.shop.svc:9080/*", true},
		{"ratings.shop.svc:{id}/*", "reviews.shop.svc:9080/*", false},
		{"GET /errors/{id}", "GET /errors/404", false}, // routes came after that change
	} {
		for _, label := range []string{"operation", "span_operation"} {
			route := Route{Labels: map[string]string{label: c.condition}}
			if route.Matches(&Details{Labels: map[string]string{label: c.operation}}) != c.want {
				t.Errorf("%s %q meets %q: want %t", label, c.operation, c.condition, c.want)
			}
		}
	}
}

// Peers were last renamed before there were routes and mutes, so the test also tries them as if they were older.
func TestRoutesAndMutesOfRenamedPeers(t *testing.T) {
	present := renames
	t.Cleanup(func() { renames = present })
	for _, c := range []struct {
		label, peer, condition string
		routed, muted          bool
	}{
		{"dependency", "postgresql/orders", "localhost", true, true},
		{"server", "localhost:8081", "LocalHost", true, true},
		{"client", "rabbitmq (temporary)", "amq.gen-*", true, true},
		{"dependency", "redis", "localhost", true, false}, // may be a host
		{"dependency", "postgresql/orders", "orders", false, false},
		{"service", "postgresql/orders", "localhost", false, false},
	} {
		d := &Details{Labels: map[string]string{c.label: c.peer}}
		for _, isOlder := range []bool{false, true} {
			renames = present
			if isOlder {
				renames = (*derived.Rules)(nil).Renames(derived.OldestFormatOfRules)
			}
			for _, route := range []Route{{Services: []string{c.condition}}, {Labels: map[string]string{c.label: c.condition}}} {
				if got := route.Matches(d); got != (c.routed && isOlder) {
					t.Errorf("the route %+v gets %v: %t, if it is older: %t", route, d.Labels, got, isOlder)
				}
			}
			if got := d.IsSurelyAbout(c.condition, nil); got != (c.muted && isOlder) {
				t.Errorf("a mute of %q silences %v: %t, if it is older: %t", c.condition, d.Labels, got, isOlder)
			}
		}
	}
}

func TestOutcomeOfRule(t *testing.T) {
	for annotation, want := range map[string]string{Vanished: "May not be over", "anything": "Resolved", "": "Resolved"} {
		d := Details{Labels: map[string]string{NameLabel: "ManyErrors"}, Annotations: map[string]string{OutcomeAnnotation: annotation}}
		if got := slackResolution(&d); got != want {
			t.Errorf("with the annotation %q, Slack shows %q, want %q", annotation, got, want)
		}
	}
}
