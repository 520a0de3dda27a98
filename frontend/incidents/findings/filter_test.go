package findings

import (
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/tenant"
)

// Only traces show that the failures of shop are the fault of stock, which keeps most of its requests.
func TestFilterKeepsAnEndedIncidentThatBlamesACallee(t *testing.T) {
	w := newWorld(t).run(30, 40, func(m, i int) *step {
		if i%4 != 0 {
			return server("reports", 5, server("stock", 20))
		}
		hit := m >= -14 && m < -9
		return server("shop", 5, unless(hit, server("stock", 20))...).failing(hit, "connect ECONNREFUSED 10.0.0.7:80")
	})
	const outage = "errors shop stock wait -14..-9"
	w.expect(true, outage)
	for _, c := range []struct {
		Request
		want string
	}{
		{Request{Service: "shop"}, outage},
		{Request{Service: "stock"}, outage},
		{Request{AnyOf: []string{"mail", "stock"}}, outage},
		{Request{Service: "reports"}, ""},
	} {
		c.Start = now.Add(-time.Hour)
		c.End = now
		c.Causes = true
		a, err := Find(t.Context(), w.querier, tenant.Single, c.Request)
		if err != nil {
			t.Fatal(err)
		}
		if got := outline(a.Findings); got != c.want {
			t.Errorf("for %s%v: got %q, want %q", c.Service, c.AnyOf, got, c.want)
		}
	}
}
