package incidents

import (
	"testing"
	"time"

	"github.com/clewtrace/clew/analysis/findings"
)

func TestAlertOfMinorIncidentSaysWhy(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		l.set(func() { l.limits.MinSeverity = "minor" })
		defer l.start()()
		web := outage("web")
		web.Severity = findings.Minor
		web.WhyMinor = &findings.WhyMinor{Kind: "brief", Text: "It is brief."}
		l.finds(web)
		l.after(time.Minute, "fired web")
		for _, a := range l.firing {
			want := web.Summary + " Why it is minor: It is brief."
			if got := a.Annotations["description"]; got != want {
				t.Errorf("the description is %q, want %q", got, want)
			}
		}
	})
}
