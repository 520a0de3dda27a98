package ruler

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
)

// purge deletes spans, and calls the frontends as a compactor does. It returns how long they took.
func (l *lab) purge(d *deletion.Record, deleted func(span) bool, frontends ...*Ruler) time.Duration {
	l.Helper()
	d.ID = ulid.Make()
	must(l, EraseStoredRules(l.Context(), frontends[0].o, tenant.Single, d))
	l.spans.do(func() {
		l.spans.of[tenant.Single] = slices.DeleteFunc(slices.Clone(l.spans.of[tenant.Single]), deleted)
	})
	d.Hide(time.Now())
	for all := false; !all; time.Sleep(time.Second) {
		all = true
		for _, r := range frontends {
			done, _, err := r.Purge(l.Context(), tenant.Single, d)
			must(l, err)
			all = all && done
		}
		if time.Since(d.Hidden) > 10*time.Minute {
			l.Fatal("the purge does not end")
		}
	}
	return time.Since(d.Hidden)
}

// objects returns the uncompressed state and stored rules.
func (l *lab) objects() (text string) {
	for _, name := range []string{dutyName, "stored_rules"} {
		data, _, err := duty.NewState(l.store, tenant.Single, name).Load(l.Context(), 4)
		must(l, err)
		text += string(data)
	}
	return text
}

func TestDeletedValuesLeaveAlertsAndRules(t *testing.T) {
	for _, keepFiring := range []string{"0s", "1h"} {
		testwait.Bubble(t, func(t *testing.T) {
			l := newLab(t)
			l.write("a.yaml", `groups: [{name: g, rules: [{alert: Filed, expr: '{} | count_over_time() by (span.http.route) > 0', keep_firing_for: `+keepFiring+`, labels: {team: web, copy: '{{ $labels.span_http_route }}'}}]}]`)
			l.cluster = true
			secret := failed
			secret.route = "/users/ann"
			l.calls(tenant.Single, 0, 2, 1, secret)
			l.calls(tenant.Single, 4, 30, 1, secret)
			l.calls(tenant.Single, 0, 30, 1, failed)
			owner, _ := l.start(nil)
			other, _ := l.start(ownsNothing)
			l.save(other, tenant.Single, "", byRoute)
			l.save(other, tenant.Single, "", `{"name": "Of /users/ann", "alert": {"query": "{ .http.route = \"/users/ann\" } | rate()", "op": ">", "threshold": 0}}`)
			before := l.wantFiring(7, "Filed Filed Of /users/ann Routes Routes")

			d := &deletion.Record{Kind: deletion.ByQuery, Query: `{ span.http.route = "/users/ann" }`}
			took := l.purge(d, func(s span) bool { return s.route == secret.route }, other, owner)
			if keepFiring == "0s" && took > 15*time.Second {
				t.Errorf("the purge took %s", took)
			}
			for _, minute := range []int{7, 12} {
				l.until(minute)
				all := l.objects() + asJSON(l.overview(t.Context(), owner, tenant.Single), nil) + asJSON(l.overview(t.Context(), other, tenant.Single), nil)
				if strings.Contains(all, "users") {
					t.Errorf("minute %d: the value remains: %q", minute, all)
				}
			}
			if after := l.wantFiring(12, "Filed Routes"); !after[0].StartsAt.Equal(before[0].StartsAt) {
				t.Errorf("an alert on other spans has started again: %+v", after[0])
			}
			rules := l.overview(t.Context(), other, tenant.Single).Rules
			if h := rules[0].History; len(h) == 0 || !h[0].Erased || h[0].Labels["team"] != "web" || rules[2].State != "unused" || rules[2].Name != "Of ***" {
				t.Errorf("got %s", asJSON(rules, nil))
			}
		})
	}
}

func TestDeletedTenantLosesRulesAndHistory(t *testing.T) {
	for _, rulesRemain := range []bool{true, false} {
		testwait.Bubble(t, func(t *testing.T) {
			l := newLab(t)
			l.cfg.Path = ""
			l.calls(tenant.Single, 0, 2, 1, failed)
			l.calls(tenant.Single, 4, 30, 1, failed)
			r, stop := l.start(nil)
			ids := []string{l.save(r, tenant.Single, "", byRoute).ID, l.save(r, tenant.Single, "", shopIsGood).ID}
			l.wantFiring(7, "ErrorBudgetBurningFast Routes")
			if !rulesRemain { // so no worker has the state
				for _, id := range ids {
					_, err := r.WebAPI(l.spans).Delete(t.Context(), tenant.Single, id, "")
					must(t, err)
				}
				l.until(8)
				stop()
				r, _ = l.start(nil)
			}
			if !strings.Contains(l.objects(), "/cart") {
				t.Fatal("the state has no labels")
			}
			notes, err := PreviewDeletion(t.Context(), r.o, &deletion.Record{Tenant: tenant.Single, Kind: deletion.All})
			said := strings.Join(notes, " ")
			if err != nil || !strings.Contains(said, "Past alerts") || strings.Contains(said, "SLOs) that would be deleted: 2.") != rulesRemain || rulesRemain && !strings.Contains(said, "SLOs whose counts") {
				t.Errorf("the preview: %s, %v", said, err)
			}
			l.purge(&deletion.Record{Kind: deletion.All}, func(span) bool { return true }, r)
			if all := strings.ToLower(l.objects()); strings.Contains(all, "shop") || strings.Contains(all, "routes") || strings.Contains(all, "cart") {
				t.Errorf("the store has %q", all)
			}
			l.wantFiring(9, "")
		})
	}
}
