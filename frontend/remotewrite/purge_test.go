package remotewrite

import (
	"bytes"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

func (w *world) stateHas(text string) bool {
	data, _, err := duty.NewState(&w.store, tenant.Single, "remote_write.main").Load(w.Context(), stateVersion)
	must(w, err)
	return bytes.Contains(data, []byte(text))
}

// purge reports whether a request is done after a few calls.
func (w *world) purge(p *process, request string, redacted bool) bool {
	for range 3 {
		waitingFor, err := p.Purge(w.Context(), tenant.Single, request, redacted)
		if must(w, err); waitingFor == "" {
			return true
		}
		time.Sleep(time.Second)
	}
	return false
}

// TestPurge deletes a span with a secret in its name, and redacts an attribute with a secret. The state must
// lose both, and no span may count twice or not at all.
func TestPurge(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		w := newWorld(t, "", v2)
		w.limits.Store(&limits.Limits{Metrics: limits.Metrics{Attributes: []string{"span.http.route"}}})
		const removedTarget = string(tenant.Single) + "/state/remote_write.removed"
		must(t, w.store.Put(t.Context(), removedTarget, []byte("secret")))
		p := w.start(nil)
		deleted, redacted := span("GET /secret-name", time.Now()), span("pay", time.Now())
		redacted.route = "/secret-route"
		w.add(deleted, redacted, span("list", time.Now()))
		time.Sleep(10*time.Minute + 5*time.Second)
		if !w.stateHas("secret-name") || !w.stateHas("secret-route") {
			t.Fatal("the state has no labels to purge")
		}

		w.change(func() { deleted.gone, w.down = true, true })
		if w.purge(p, "first", false) {
			t.Error("a purge is done although no span can be counted")
		}
		w.change(func() { w.down = false })
		if !w.purge(p, "first", false) || w.stateHas("secret-name") || !w.stateHas("secret-route") || len(w.backup(removedTarget)) > 0 {
			t.Error("the state has the name of a deleted span, or lacks the label of another, or the state of a removed target is left")
		}
		w.change(func() { redacted.route = "" })
		if !w.purge(p, "second", true) || w.stateHas("secret-route") {
			t.Error("the state has the value of a redacted attribute")
		}

		time.Sleep(2 * time.Minute)
		w.add(span("list", time.Now()))
		time.Sleep(2 * time.Hour)
		w.wantIncrease(4, calls)
		w.wantIncrease(2, calls, `"list"`)
		if w.stateHas("secret") {
			t.Error("a label has come back")
		}
	})
}
