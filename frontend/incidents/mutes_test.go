package incidents

import (
	"slices"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/frontend/notify"
	testspans "github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/tenant"
)

func TestMuteSelectsAnIncidentByItsServiceNamespace(t *testing.T) {
	for name, others := range map[string][]string{"alone": nil, "with a namesake": {"banking"}} {
		t.Run(name, func(t *testing.T) {
			inShop(t, 1, func(t *testing.T, s *shop) {
				s.send(visits{to: 35, team: "shop", faults: []fault{{place: "s1", from: 25, to: 40, failing: 1, message: "broken"}}})
				for _, team := range others {
					s.send(visits{to: 35, team: team})
				}
				s.roundAt(35)
				incident := s.stored().Incidents[0].listed()
				for namespace, want := range map[string]int64{"shop": 7, "banking": 0, "": 0} {
					mute := notify.Mute{Service: "s1", ServiceNamespace: &namespace, Until: 7}
					if got := incident.EndOfMutes([]notify.Mute{mute}); got != want {
						t.Errorf("the mute of %q ends at %d, want %d", namespace, got, want)
					}
				}
				s.o.Notifier, _ = notify.New(notify.Options{Alertmanagers: []string{"unused"}})
				if alerts := s.worker.alertsOf(s.stored(), time.Now()); len(alerts) != 1 || alerts[0].ServiceNamespace != "shop" {
					t.Errorf("the alerts are %+v", alerts)
				}
			})
		})
	}
}

func TestMuteOfACalleeHasItsOwnNamespace(t *testing.T) {
	inShop(t, 1, func(t *testing.T, s *shop) {
		batch := testspans.New()
		for n := range uint64(35 * 30) {
			start := minute(float64(n) / 30)
			wait := time.Millisecond
			if n >= 25*30 {
				wait = time.Second
			}
			add := func(id uint64, service, namespace string, kind ptrace.SpanKind, after time.Duration) {
				span := testspans.Span{Trace: testspans.TraceID(n + 1), ID: testspans.ID(id), Service: service, Name: "GET /", Kind: kind,
					Start: start.Add(after), Resource: testspans.Attributes{"service.namespace": namespace}}
				if id > 1 {
					span.Parent = testspans.ID(id - 1)
				}
				batch.Join(span).SetEndTimestamp(pcommon.NewTimestampFromTime(start.Add(wait + 20*time.Millisecond)))
			}
			add(1, "web", "shop", ptrace.SpanKindServer, 0)
			add(2, "web", "shop", ptrace.SpanKindClient, 0)
			add(3, "api", "bank", ptrace.SpanKindServer, wait)
		}
		s.add(batch)
		s.roundAt(35)
		incident := s.stored().Incidents[0].listed()
		if incident.Finding.Dependency != "api" {
			t.Fatalf("the finding is %+v", incident.Finding)
		}
		for namespace, want := range map[string]int64{"bank": 7, "shop": 0} {
			mute := notify.Mute{Service: "api", ServiceNamespace: &namespace, Until: 7}
			if got := incident.EndOfMutes([]notify.Mute{mute}); got != want {
				t.Errorf("the mute of %q ends at %d, want %d", namespace, got, want)
			}
		}
	})
}

func TestDeletionRemovesServiceNamespaces(t *testing.T) {
	inShop(t, 1, func(t *testing.T, s *shop) {
		s.send(visits{to: 35, team: "shop", faults: []fault{{place: "db1", from: 25, to: 40, failing: 1, message: "broken"}}})
		s.roundAt(35)
		stored := s.stored()
		f := stored.Incidents[0].Finding
		if f.Dependency != "db1" || f.OwnNamespace != "shop" || f.DependencyNamespace != "" {
			t.Fatalf("a database has the namespace of its caller: %+v", f)
		}
		f.DependencyNamespace = "shop"
		s.empty()
		s.send(visits{to: 35})
		if err := s.erase(t.Context(), tenant.Single, stored, []Tombstone{{Seq: 1}}); err != nil {
			t.Fatal(err)
		}
		f = stored.Incidents[0].Finding
		if f.OwnNamespace+f.DependencyNamespace != "" {
			t.Errorf("a deletion has left %+v", f)
		}
	})
}

func TestAnswersNameTheEnvironmentOfTheAlert(t *testing.T) {
	inShop(t, 1, func(t *testing.T, s *shop) {
		s.sendTowns(in(production.then(0, "data", "store")).between(0, 30).fails("store", 25))
		s.roundAt(30)
		if f := s.stored().Incidents[0].listed().Finding; f.Environment != "data" || f.AlertEnvironment != "production" {
			t.Errorf("the list has %+v", f)
		}
		for _, selected := range []string{"data", "production"} {
			f := s.answer(frontend.WithEnvironment(t.Context(), selected), 0, 30).Findings[0]
			if f.AlertEnvironment != s.firing()["environment"] {
				t.Errorf("in %s, the alert is in %q", selected, f.AlertEnvironment)
			}
		}
	})
}

func TestAnswersListTheMutesOfAnIncident(t *testing.T) {
	inPagedShop(t, func(t *testing.T, p *pagedShop) {
		p.send(visits{to: 40, faults: []fault{down("s1", 30, 40)}})
		p.until(35, "firing s1")
		ids := map[string]string{}
		for _, service := range []string{"S*1", "other"} {
			mute, err := p.o.Notifier.Mute(t.Context(), tenant.Single, "ann", []byte(`{"for": "1h", "service": "`+service+`"}`))
			if err != nil {
				t.Fatal(err)
			}
			ids[service] = mute.(notify.Mute).ID
		}
		for _, f := range []*findings.Finding{p.page()[0], p.history(Query{})[0].Finding} {
			if !slices.Equal(f.Mutes, []string{ids["S*1"]}) {
				t.Errorf("the incident has %q of the mutes %q", f.Mutes, ids)
			}
		}
	})
}
