package receivers

import (
	"github.com/clewtrace/clew/storage/tenant"
	"strconv"
	"strings"
	"testing"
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

func TestRoutesOfFormerOperationsAreNamed(t *testing.T) {
	for condition, want := range map[string]string{
		"graphql.execute":         `such as "query *"`,
		"GraphQL*":                `such as "query *"`,
		"ratings.shop.svc:{id}/*": `such as "ratings.shop.svc:*/*"`,
		"ratings.shop.svc:*/*":    "",
		"GET /users/{id}":         "",
		"*":                       "",
	} {
		for _, label := range operationLabels {
			f := File{Routes: []Route{{Labels: map[string]string{label: condition, "team": condition}}}}
			got := f.Warnings()
			if want == "" && len(got) > 0 || want != "" && (len(got) != 1 || !strings.Contains(got[0], want)) {
				t.Errorf("%s %q has the warnings %q, want %q", label, condition, got, want)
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
