package servicemap

import (
	"context"
	"slices"
	"testing"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

func TestLatestMinutes(t *testing.T) {
	for name, c := range map[string]struct {
		from, to, want rollups.Minute
		calls          float64
	}{
		"a quiet day":        {0, 1440, 60, 1e6},
		"a busy day":         {0, 1440, fewMinutes, 1e8},
		"a day in mid-hour":  {1, 1441, fewMinutes, 1e6},
		"a short quiet time": {0, 60, fewMinutes, 10},
	} {
		if got := latestMinutes(c.from, c.to, c.calls); got != c.want {
			t.Errorf("%s: %d minutes, want %d", name, got, c.want)
		}
	}
}

// inNamespace has one series of the service "shop", with this k8s.namespace.name.
type inNamespace struct{ value string }

func (s inNamespace) Rollups(context.Context, tenant.ID, *rollups.Request) (*rollups.Answer, error) {
	var series rollups.Series
	series.Service, series.Attributes = "shop", rollups.JoinAttributes(s.value, "")
	a := new(rollups.Answer)
	a.Series = append(a.Series, series)
	return a, nil
}

func TestNamespacesOfCopiesThatDisagree(t *testing.T) {
	for value, want := range map[string][]string{"pay": {"pay"}, "[pay]": {"pay"}, "[pay,web]": {"pay", "web"}} {
		n := &Node{service: traffic.Service{Name: "shop"}}
		if err := findNamespaces(t.Context(), inNamespace{value: value}, tenant.Single, []*Node{n}, 0, 10, fewMinutes); err != nil {
			t.Fatal(err)
		}
		if n.Namespace != want[0] || !slices.Equal(n.namespaces, want) {
			t.Errorf("%s: the namespace is %q of %q, want the first of %q", value, n.Namespace, n.namespaces, want)
		}
	}
}
