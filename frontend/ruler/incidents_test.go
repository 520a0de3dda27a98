package ruler

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/engine/promeval"
	"github.com/clewtrace/clew/storage/tenant"
)

func TestRulesOnIncidentsDoNotPageTwice(t *testing.T) {
	for _, c := range []struct {
		rules          string
		notify, isSent bool
	}{
		{"{alert: A, expr: clew_incident, labels: {severity: critical}}", true, false},
		{"{alert: A, expr: 'vector(1) and on () count(clew_incident)'}", true, false},
		{"{record: 'incidents:open', expr: count(clew_incident)}, {alert: A, expr: 'incidents:open > 0'}", true, false},
		{"{alert: A, expr: clew_incident, annotations: {page_again: 'true'}}", true, true},
		{"{alert: A, expr: clew_incident}", false, true},
		{"{alert: A, expr: 'vector(1) unless on () absent(clew_incident)'}", true, true},
	} {
		withWebhook(t, "labels: {alertname: A}", func(l *lab) {
			l.notifiesIncidents = c.notify
			l.events = func(context.Context, tenant.ID, promeval.EventRequest) ([]promeval.Event, promeval.Notes, error) {
				labels := map[string]string{"alertname": "ClewFinding", "severity": "major"}
				return []promeval.Event{{Labels: labels, To: l.began.Add(5 * time.Minute).UnixMilli()}}, promeval.Notes{}, nil
			}
			l.write("a.yaml", "groups: [{name: g, rules: ["+c.rules+"]}]")
			r, _ := l.start(nil)
			time.Sleep(3 * time.Minute)
			var listed struct{ Alerts []map[string]any }
			ask(l.single(), l.T, r, "/api/v1/alerts", &listed)
			if len(listed.Alerts) != 1 || strings.Contains(fmt.Sprint(listed), "not_sent") == c.isSent {
				l.Errorf("%+v: the alerts are %v", c, listed)
			}
			e := l.overview(l.Context(), r, tenant.Single).Rules[0]
			if (len(e.Routing.To) > 0) != c.isSent || e.Routing.RepeatsIncidents == c.isSent || (e.Alerts[0].Delivery != nil) != c.isSent {
				l.Errorf("%+v: the page says %+v and %+v", c, e.Routing, e.Alerts[0].Delivery)
			}
			want := map[bool]string{true: "firing A, resolved A"}
			l.wantMessages(10*time.Minute, want[c.isSent])
		})
	}
}
