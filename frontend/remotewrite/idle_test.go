package remotewrite

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/tenant"
)

// TestIdleFeedStops checks that a feed without active series stops, and that it counts new and late spans exactly
// and serves a purge when it is woken.
func TestIdleFeedStops(t *testing.T) {
	inBothVersions(t, "", func(w *world, _ *rand.Rand) {
		w.hearsAll = func() bool { return true }
		p := w.start(nil)
		arrive := func(c ...*call) {
			w.add(c...)
			p.o.Duties.Wake(tenant.Single)
		}
		wantStopped := func(d time.Duration) {
			w.Helper()
			time.Sleep(d)
			queries := 0
			w.change(func() { w.uncached = 0 })
			time.Sleep(40 * time.Minute)
			if w.change(func() { queries = w.uncached }); queries > 0 || p.has("clew_remote_write_series") {
				w.Errorf("the feed of an idle tenant runs, with %d queries", queries)
			}
		}
		secret := span("secret", time.Now())
		arrive(span("op", time.Now()), secret)
		wantStopped(70 * time.Minute)
		time.Sleep(5*time.Hour + 10*time.Minute)

		woken := time.Now()
		arrive(span("op", woken), span("op", woken.Add(-2*time.Hour)), span("other", woken.Add(-20*time.Second)))
		time.Sleep(3 * time.Minute)
		w.wantIncrease(3, calls, `"op"`)
		w.exact(false)
		if w.wantLogged(0, "restart at 0"); w.to.refused > 0 {
			w.Errorf("%d samples were refused", w.to.refused)
		}

		wantStopped(70 * time.Minute)
		w.change(func() { secret.gone = true })
		if !w.purge(p, "request", false) {
			time.Sleep(5 * time.Second)
		}
		if !w.purge(p, "request", false) || w.stateHas("secret") {
			w.Error("the stopped feed has not served a purge")
		}
	})
}

// has reports whether a metric has series.
func (p *process) has(name string) bool {
	all, _ := p.reg.Gather()
	for _, f := range all {
		if f.GetName() == name {
			return true
		}
	}
	return false
}
