package incidents

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

func (l *lab) incidentOf(service string) Incident {
	l.t.Helper()
	all := l.list(l.t.Context(), Query{Start: time.Now().Add(-time.Hour), Examine: true}).Incidents
	i := slices.IndexFunc(all, func(i Incident) bool { return i.Finding.Service == service })
	if i < 0 {
		l.t.Fatalf("%s has no incident", service)
	}
	return all[i]
}

// review sets a status, or removes it, in a frontend that does not own the tenant. It returns the HTTP status.
func (l *lab) review(ctx context.Context, id tenant.ID, incident string, status Status) int {
	l.t.Helper()
	var review *Review
	if status != "" {
		review = &Review{Status: status, By: "ann", At: time.Now().UnixMilli()}
	}
	err := l.keeper().SetReview(ctx, l, id, incident, review)
	if refusal, ok := errors.AsType[*frontend.Error](err); ok {
		return refusal.Code
	}
	if err != nil {
		l.t.Fatal(err)
	}
	return http.StatusOK
}

func (l *lab) mark(service string, status Status) {
	l.t.Helper()
	code := l.review(l.t.Context(), acme, l.incidentOf(service).ID, status)
	got := l.incidentOf(service).Review
	if code != http.StatusOK || (got == nil) != (status == "") || got != nil && got.Status != status {
		l.t.Fatalf("%q: %d, %+v", status, code, got)
	}
}

func TestReviewsAndAlerts(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		alert := func() Alert {
			s, _ := load(t.Context(), duty.NewState(l.store, acme, dutyName))
			return (&worker{Keeper: l.keeper(), id: acme}).alertsOf(s, time.Now())[0]
		}
		pay := outage("pay")
		l.finds(pay, outage("cart"))
		stop := l.start()
		l.after(2*time.Minute, "fired pay", "fired cart")
		first := alert().ID
		l.mark("pay", Acknowledged)
		l.after(5 * time.Minute)
		l.mark("pay", Dismissed)
		l.after(time.Minute, "resolved pay")
		if said := alert().Annotations; said["outcome"] != "dismissed" || said["summary"] != "pay fails. Somebody has dismissed the incident" {
			t.Errorf("the resolution says %v", said)
		}
		stop()
		l.start()
		l.after(30 * time.Minute)
		l.mark("pay", "")
		l.after(time.Minute, "fired pay")
		if alert().ID == first {
			t.Error("receivers would take the second alert for the first")
		}
		l.mark("pay", Dismissed)
		l.after(time.Minute, "resolved pay")
		pay.Severity = findings.Critical
		l.finds(pay, outage("cart"))
		l.after(time.Minute, "fired pay")
		if got := l.incidentOf("pay").Review; got != nil {
			t.Errorf("a worse incident is still %+v", got)
		}
	})
}

func TestDismissalLapsesWhenTheIncidentReachesProduction(t *testing.T) {
	inLab(t, func(_ *testing.T, l *lab) {
		auth := outage("pay")
		l.finds(auth)
		l.start()
		l.after(2*time.Minute, "fired pay")
		l.mark("pay", Dismissed)
		l.after(2*time.Minute, "resolved pay")
		auth.OtherEnvironments = []string{"production"}
		l.finds(auth)
		l.after(2*time.Minute, "fired pay")
		l.mark("pay", Dismissed)
		l.after(5*time.Minute, "resolved pay")
	})
}

func TestDismissalBeforeTheRecord(t *testing.T) {
	inLab(t, func(_ *testing.T, l *lab) {
		pay := outage("pay")
		l.finds(pay)
		l.mark("pay", Dismissed)
		pay.Since -= time.Minute.Milliseconds() // so it gets another ID
		l.finds(pay)
		l.start()
		l.after(10 * time.Minute)
		l.mark("pay", "")
		l.after(time.Minute, "fired pay")
	})
}

func TestWhoMayReview(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		l.limits.Notify = false
		l.finds(outage("pay", "web"), outage("cart", "web"))
		l.start()
		l.after(10 * time.Minute)
		pay, cart := l.incidentOf("pay"), l.incidentOf("cart")
		l.mark("pay", Acknowledged)
		user := func(namespace string) context.Context { return redact.NewContext(t.Context(), redact.Parse(namespace)) }
		for _, c := range []struct {
			ctx      context.Context
			tenant   tenant.ID
			incident string
			want     int
		}{
			{user("front"), acme, cart.ID, http.StatusOK},
			{user("money"), acme, pay.ID, http.StatusForbidden}, // it also names a service of another namespace
			{t.Context(), "acme|other", pay.ID, http.StatusBadRequest},
			{t.Context(), acme, "none", http.StatusNotFound},
		} {
			if got := l.review(c.ctx, c.tenant, c.incident, Dismissed); got != c.want {
				t.Errorf("%s %s: got %d, want %d", c.tenant, c.incident, got, c.want)
			}
		}
		both := []*findings.Finding{pay.Finding, cart.Finding}
		if got, err := l.keeper().Reviews(user("front"), acme, both); err != nil || len(got) != 1 || got[cart.ID] == nil {
			t.Errorf("a restricted user sees %v, %v", got, err)
		}
		if got, err := l.keeper().Reviews(t.Context(), "other", both); err != nil || len(got) != 0 {
			t.Errorf("another tenant sees %v, %v", got, err)
		}
	})
}

func TestStoredReviews(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		l.finds(outage("pay"))
		data := fmt.Sprintf(`{"status":"dismissed","by":"bob","at":7,"id":%q,"severity":"major"}`, l.incidentOf("pay").ID)
		for i := 1; i < maxReviews; i++ {
			data += fmt.Sprintf(`,{"status":"acknowledged","id":"%d"}`, i)
		}
		if err := duty.NewState(l.store, acme, reviewsObject).Save(t.Context(), 1, []byte(`{"reviews":[`+data+`]}`)); err != nil {
			t.Fatal(err)
		}
		if got := l.incidentOf("pay").Review; got == nil || *got != (Review{Dismissed, "bob", 7}) {
			t.Errorf("version 1 is read as %+v", got)
		}
		l.finds(outage("pay"), outage("cart"))
		l.mark("cart", Acknowledged)
		if all, _ := readReviews(t.Context(), l.store, acme); len(all.List) != maxReviews || l.incidentOf("pay").Review != nil {
			t.Errorf("%d reviews, and the oldest should be gone", len(all.List))
		}
		if err := DeleteReviews(t.Context(), l.store, acme); err != nil || l.incidentOf("cart").Review != nil {
			t.Errorf("a review has outlasted the tenant: %v", err)
		}
		if err := l.store.Put(t.Context(), "acme/state/reviews", []byte("damaged")); err != nil {
			t.Fatal(err)
		}
		l.mark("cart", Dismissed)
	})
}
