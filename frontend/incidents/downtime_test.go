package incidents

import (
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend/incidents/findings"
)

func TestOwnDowntimePagesNobody(t *testing.T) {
	silence := func(service string) findings.Finding {
		f := outage(service)
		f.ID = "silent " + service
		f.Kind = findings.Silent
		return f
	}
	inLab(t, func(t *testing.T, l *lab) {
		stop := l.start()
		earlier := outage("both")
		l.finds(earlier)
		l.after(2*time.Minute, "fired both")
		stop()
		returns := silence("web")
		staysSilent := silence("cart")
		l.after(20*time.Minute, "resolved both")

		l.finds(returns, staysSilent, earlier)
		stop = l.start()
		l.after(time.Minute, "fired both")
		stop()
		l.start()
		l.finds(ended(returns), staysSilent, earlier, outage("pay"))
		l.after(time.Minute, "fired pay")
		l.after(2*time.Minute, "fired cart")
		l.after(10 * time.Minute)
		if all := titles(l.list(t.Context(), Query{})); len(all) != 4 {
			t.Errorf("the history has %q, want the gap too", all)
		}
	})
}
