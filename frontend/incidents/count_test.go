package incidents

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/affected"
	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

// enlarge stores that the hour before the opening had manySpans.
func (s *shop) enlarge() {
	examined := coverage{Spans: map[rollups.Minute]int64{hourOf(rollups.Of(opening)) - 60: manySpans}}
	_, err := s.worker.load(s.t.Context())
	if err := errors.Join(err, s.worker.save(s.t.Context(), &state{Examined: examined}, nil)); err != nil {
		s.t.Fatal(err)
	}
}

func TestOngoingIncidentSaysIfItsCountIsCostly(t *testing.T) {
	for _, isLarge := range []bool{false, true} {
		inShop(t, 1, func(t *testing.T, s *shop) {
			if isLarge {
				s.enlarge()
			}
			s.send(visits{to: 25, faults: []fault{{place: "s1", from: 20, to: 30, failing: 1, message: "refused"}}})
			s.roundAt(25)
			s.detections = 0
			id := s.page()[0].IncidentID
			if i := s.history(Query{ID: id})[0]; i.CostlyCount != isLarge || s.detections != 0 {
				t.Errorf("large: %v, and %d detections for %+v", isLarge, s.detections, i)
			}
			if s.history(Query{ID: id, Count: true})[0].Finding.Counted == nil {
				t.Error("it is not counted on request")
			}
		})
	}
}

// customersOf lists the customers of an incident as the user of a context sees it, and has their number in words.
func (s *shop) customersOf(ctx context.Context, t *testing.T, id string) ([]affected.Customer, string) {
	h, err := s.List(ctx, s.o.Querier, tenant.Single, &Query{ID: id, Limit: 1})
	if err != nil || len(h.Incidents) == 0 {
		t.Fatal(h, err)
	}
	f := h.Incidents[0].Finding
	if f.Affected == nil || f.Affected.Attribute == "" {
		return nil, ""
	}
	reader := affected.Reader{Source: s.o.Querier, Tenant: tenant.Single, Start: time.UnixMilli(f.Since), End: time.UnixMilli(h.Incidents[0].Seen), OnRead: func(*storage.Completeness) {}}
	list, err := reader.Hit(ctx, f.Affected, 100)
	if err != nil {
		t.Fatal(err)
	}
	return list.Customers, f.Affected.Recounted(&list).Who()
}

func TestOnlyTheNumberOfCustomersIsStoredAndSent(t *testing.T) {
	inShop(t, 1, func(t *testing.T, s *shop) {
		s.limits.CustomerAttributes = []string{"customer.id"}
		// Every second request calls s1, and so half of the customers do.
		s.send(visits{to: 30, customers: 26, namespaces: true, faults: []fault{{place: "s1", from: 20, to: 40, failing: 1, message: "refused"}}})
		s.roundAt(25)
		s.roundAt(30)
		stored := s.stored()
		incident := stored.Incidents[0]
		alert := s.worker.alertOf(stored, incident, incident.alert())
		written, err := json.Marshal([]any{stored, alert})
		if err != nil || bytes.Contains(written, []byte("firm-")) {
			t.Fatalf("%v: %s", err, written)
		}
		if !strings.Contains(fmt.Sprint(alert.Annotations), "requests failed for 13 customers, all or nearly all on route {id}.") {
			t.Errorf("the alert says %v", alert.Annotations)
		}

		// 120 requests have failed, which is 10 for three customers, and 9 for the others.
		for _, ctx := range []context.Context{t.Context(), redact.NewContext(t.Context(), redact.Parse("web,s0,s1"))} {
			list, _ := s.customersOf(ctx, t, incident.ID)
			if len(list) != 13 || list[2].Requests != 10 || list[3].Requests != 9 {
				t.Errorf("%+v", list)
			}
		}
		for _, own := range []string{"s1", "s2"} {
			if list, who := s.customersOf(redact.NewContext(t.Context(), redact.Parse(own)), t, incident.ID); len(list) > 0 || who != "" {
				t.Errorf("a user who sees only %s gets %+v", own, list)
			}
		}
		s.empty()
		if list, who := s.customersOf(t.Context(), t, incident.ID); len(list) > 0 || who != "13 customers" {
			t.Errorf("without spans: %+v", list)
		}
	})
}

func TestCustomersOfAnIncidentAreThoseOfItsEnvironment(t *testing.T) {
	inShop(t, 1, func(t *testing.T, s *shop) {
		s.limits.CustomerAttributes = []string{"customer.id"}
		want := map[string]int{"production": 3, "staging": 7}
		for environment, n := range want {
			s.send(visits{to: 26, customers: n, environment: environment, faults: []fault{{place: "s1", from: 20, to: 40, failing: 1, message: "refused"}}})
		}
		s.roundAt(26)
		got := map[string]int{}
		for _, i := range s.stored().Incidents {
			list, _ := s.customersOf(t.Context(), t, i.ID)
			if len(list) != i.Finding.Affected.Customers {
				t.Fatalf("%+v for %+v", list, i.Finding.Affected)
			}
			got[i.Finding.Environment] = len(list)
		}
		if !maps.Equal(got, want) {
			t.Errorf("%v, want %v", got, want)
		}
	})
}

func TestHiddenSendersCostAUserOnlyTheirOwnFacts(t *testing.T) {
	senders := &affected.Summary{Harm: affected.Queued, Endpoints: []affected.Endpoint{{Service: "web", Operation: "POST /order"}}, Services: []string{"web"}}
	f := &findings.Finding{Service: "mailer", Kind: findings.Lag, Summary: "It lags.", Affected: senders}
	o := &observation{namespaces: map[string][]string{"mailer": {"mail"}, "web": {"front"}}}
	for own, seesSenders := range map[string]bool{"mail": false, "mail,front": true} {
		r := (&state{}).begin(f, o)
		if !r.restrict(redact.Parse(own)) || r.Finding.Summary == "" || (r.Finding.Affected != nil) != seesSenders {
			t.Errorf("the user of %s sees %+v", own, r.Finding)
		}
	}
	r := (&state{}).begin(f, o)
	r.reduce(Deleted)
	if stored, _ := json.Marshal(r); bytes.Contains(stored, []byte("web")) || bytes.Contains(stored, []byte("front")) {
		t.Errorf("a deletion leaves %s", stored)
	}
}
