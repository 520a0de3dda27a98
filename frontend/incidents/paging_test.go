package incidents

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/incidents/conditions/paging"
	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	testspans "github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

func down(place string, from, to float64) fault {
	return fault{place: place, from: from, to: to, failing: 1, message: place + " is down"}
}

// unexplaining is a querier that answers nothing once the conditions are judged.
type unexplaining struct{ spans.Counter }

var errNoQuerier = errors.New("no querier")

func (unexplaining) Rollups(context.Context, tenant.ID, *rollups.Request) (*rollups.Answer, error) {
	return nil, errNoQuerier
}

func (unexplaining) QueryMetrics(context.Context, tenant.ID, *traceql.MetricsRequest) (*traceql.MetricsAnswer, error) {
	return nil, errNoQuerier
}

func (s *shop) failToExplain() {
	s.find = func(ctx context.Context, q spans.Counter, id tenant.ID, r findings.Request) (*findings.Answer, error) {
		return findings.Find(ctx, unexplaining{q}, id, r)
	}
}

func (s *shop) explainAgain() { s.find = s.findWithinRange }

func TestAlertEndsAtTheAllClear(t *testing.T) {
	inPagedShop(t, func(t *testing.T, p *pagedShop) {
		p.send(visits{to: 50, faults: []fault{down("s1", 30, 38)}})
		p.until(31)
		if r := p.only(); r.Finding.Severity != findings.Minor || r.Finding.WhyMinor == nil {
			t.Errorf("after a minute: %+v", r.Finding)
		}
		p.until(33, "firing s1")
		p.until(42)
		if r := p.only(); !r.isFiring() || r.Finding.Until == 0 || !r.hasOpenCondition() || r.hasFiringCondition() {
			t.Errorf("during the hold: %+v", r)
		}
		p.until(45, "resolved s1")
		p.until(49)
		if r := p.only(); minuteOf(r.Until) != 38 || r.Finding.Severity != findings.Critical || r.hasOpenCondition() {
			t.Errorf("in the end: %+v", r)
		}
	})
}

// No request can show a recovery.
func TestAlertOfARemovedRouteEndsAfterAnHour(t *testing.T) {
	inPagedShop(t, func(t *testing.T, p *pagedShop) {
		p.routes("pay", []string{"GET /a", "GET /b"}, 0, 100, 0, 0)
		p.routes("pay", []string{"GET /new"}, 30, 36, 30, 36)
		p.until(94, "firing pay")
		p.until(98, "resolved pay")
	})
}

func TestFlappingFaultPagesAtMostTwice(t *testing.T) {
	for _, isExplained := range []bool{true, false} {
		inPagedShop(t, func(t *testing.T, p *pagedShop) {
			p.send(visits{to: 105, faults: []fault{down("s1", 30, 34), down("s1", 44, 48), down("s1", 58, 62), down("s1", 72, 76)}})
			subject := "s1"
			if !isExplained {
				subject = "web"
				p.failToExplain()
			}
			p.until(94, "firing "+subject, "resolved "+subject, "firing "+subject)
			p.until(100, "resolved "+subject)
			if past := p.history(Query{}); len(past) != 2 {
				t.Errorf("the history has %q", titles(&History{Incidents: past}))
			}
		})
	}
}

func TestPageDoesNotWaitForItsExplanation(t *testing.T) {
	inPagedShop(t, func(t *testing.T, p *pagedShop) {
		p.send(visits{to: 60, faults: []fault{down("db1", 30, 48)}})
		p.failToExplain()
		p.until(36, "firing web")
		p.wantLast("webhook", "No cause was found")
		first := p.only()
		check := func(when string) {
			t.Helper()
			r := p.only()
			if r.ID != first.ID || r.alertID() != first.alertID() || blamed(r.Finding) != "db1" || r.Finding.Unexplained {
				t.Errorf("%s, the incident %s is %+v: %s", when, first.ID, r, r.Finding.Title)
			}
		}
		p.explainAgain()
		p.until(40)
		check("once it is explained")
		p.failToExplain()
		p.until(50)
		check("when the explanation is lost")
		p.until(58, "resolved web")
		p.wantLast("webhook", "db1")
		check("in the end")
	})
}

func TestSecondFaultAtAnEntryPages(t *testing.T) {
	inPagedShop(t, func(t *testing.T, p *pagedShop) {
		p.send(visits{to: 70, faults: []fault{down("s0", 30, 38), down("db1", 40, 58)}})
		p.until(39, "firing s0")
		p.until(47, "firing s1", "resolved s0")
		if got := p.stored().Incidents; len(got) != 2 || !slices.ContainsFunc(got[1].Conditions, got[0].stores) {
			t.Errorf("the faults share no condition: %+v", got)
		}
		p.until(61)
		p.until(68, "resolved s1")
	})
}

// Without a cause, the second fault can only be taken for a return of the first.
func TestSecondFaultPagesOnceItIsExplained(t *testing.T) {
	inPagedShop(t, func(t *testing.T, p *pagedShop) {
		p.send(visits{to: 52, faults: []fault{down("s0", 30, 36), down("db1", 39, 60)}})
		p.until(38, "firing s0")
		p.failToExplain()
		p.until(44)
		p.explainAgain()
		p.until(51, "firing s1", "resolved s0")
		p.expect(p.page(), "db1 39..; s0 30..36")
	})
}

func TestLateSpansWithdrawAPage(t *testing.T) {
	inPagedShop(t, func(t *testing.T, p *pagedShop) {
		p.send(visits{to: 30})
		p.until(38, "firing web")
		p.send(visits{from: 30, to: 55})
		p.until(39, "resolved web withdrawn")
		p.wantLast("webhook", falseAlarm, `"outcome":"withdrawn"`)
		p.wantLast("slack", `"False alarm: `, falseAlarm)
		p.wantLast("pagerduty", `"event_action":"resolve"`, falseAlarm, `"outcome":"withdrawn"`)
		p.until(52)
		p.expect(p.page(), "")
		if past := p.history(Query{}); len(past) != 0 {
			t.Errorf("the history has %+v", past)
		}
	})
}

// The fault outlasts the hours that a round reads, so only the stored baseline shows that the calls are slow.
func TestConditionsSurviveRestarts(t *testing.T) {
	inPagedShop(t, func(t *testing.T, p *pagedShop) {
		p.send(visits{to: 345, faults: []fault{{place: "s1", from: 30, to: 330, ms: 2000}}})
		p.until(34, "firing s1")
		first := p.only()
		for ; p.next < 325; p.next += 15 {
			p.restart()
			p.roundAt(p.next)
		}
		r := p.only()
		if !r.hasFiringCondition() || !r.Conditions[0].IsSame(&first.Conditions[0]) || r.Conditions[0].Usual != first.Conditions[0].Usual {
			t.Errorf("the conditions %+v have become %+v", first.Conditions, r.Conditions)
		}
		p.wantNews()
		p.restart()
		p.until(343, "resolved s1")
	})
}

func TestDeletionStripsConditionsAndKeepsTheAlert(t *testing.T) {
	inPagedShop(t, func(t *testing.T, p *pagedShop) {
		// Two routes fail, and all requests to one of them are deleted.
		for _, route := range []string{"GET /kept", "GET /secret"} {
			p.routes("pay", []string{route}, 0, 60, 30, 50)
		}
		p.until(36, "firing pay")
		first := p.only()
		if text, _ := json.Marshal(first.Conditions); !strings.Contains(string(text), "secret") {
			t.Fatalf("there is nothing to strip in %s", text)
		}
		p.empty()
		p.routes("pay", []string{"GET /kept"}, 0, 60, 30, 50)
		p.stones = []Tombstone{{Seq: 1, ID: ulid.Make()}}
		if done, _, err := p.Purge(t.Context(), tenant.Single, nil); !done || err != nil {
			t.Fatal(done, err)
		}
		for _, last := range []float64{36, 45} {
			p.until(last)
			r := p.only()
			if text, _ := json.Marshal(r); strings.Contains(string(text), "secret") || r.alertID() != first.alertID() || !r.hasFiringCondition() {
				t.Errorf("at minute %g: %s", last, text)
			}
		}
		p.until(58, "resolved pay")
	})
}

func TestDeletionAfterTheAllClearPagesNobodyAgain(t *testing.T) {
	inPagedShop(t, func(t *testing.T, p *pagedShop) {
		p.routes("pay", []string{"GET /kept"}, 0, 60, 0, 0)
		p.routes("pay", []string{"GET /secret"}, 0, 60, 30, 36)
		p.until(41, "firing pay", "resolved pay")
		if !p.only().isOpen() {
			t.Fatal("the incident has ended with its alert")
		}
		p.empty()
		p.routes("pay", []string{"GET /kept"}, 0, 60, 0, 0)
		p.stones = []Tombstone{{Seq: 1, ID: ulid.Make()}}
		p.roundAt(41.5)
		p.until(50)
		if text, _ := json.Marshal(p.stored()); strings.Contains(string(text), "secret") {
			t.Errorf("the state is %s", text)
		}
	})
}

// routes adds 12 requests a minute to each route of a service. They fail between two minutes.
func (s *shop) routes(service string, names []string, from, to int, failsFrom, failsTo float64) {
	batch := testspans.New()
	for _, name := range names {
		var number uint64
		for _, c := range service + name {
			number = 31*number + uint64(c)
		}
		for n := from * perMinute; n < to*perMinute; n++ {
			at := float64(n) / perMinute
			batch.Join(testspans.Span{Trace: testspans.TraceID(number<<16 + uint64(n)), ID: testspans.ID(1), Service: service, Name: name,
				Kind: ptrace.SpanKindServer, Start: minute(at), Status: testspans.ErrorIf(at >= failsFrom && at < failsTo)})
		}
	}
	s.add(batch)
}

func TestHoleOfADeletionPagesNobody(t *testing.T) {
	for _, goesOn := range []bool{true, false} {
		inPagedShop(t, func(t *testing.T, p *pagedShop) {
			p.send(visits{to: 45})
			p.next = 42
			p.until(44)
			p.empty()
			p.send(visits{to: 33})
			if goesOn {
				p.send(visits{from: 45, to: 60})
			}
			p.stones = []Tombstone{{Seq: 1, ID: ulid.Make()}}
			p.until(47)
			if goesOn {
				p.until(56)
				return
			}
			for seq := uint64(2); seq < 6; seq++ { // further deletions must not hide a real absence
				p.stones = append(p.stones, Tombstone{Seq: seq, ID: ulid.Make()})
				p.roundAt(p.next)
				p.next++
			}
			p.wantNews("firing web")
		})
	}
}

func TestIncidentWithMoreConditionsThanItStores(t *testing.T) {
	inPagedShop(t, func(t *testing.T, p *pagedShop) {
		var names []string
		for i := range maxConditions + 5 {
			names = append(names, "GET /"+strings.Repeat("long/", 40)+string(rune('a'+i)))
		}
		p.routes("pay", names, 0, 55, 30, 38)
		p.until(37, "firing pay")
		if r := p.only(); len(r.Conditions) != maxConditions || r.Reduced != "" {
			t.Errorf("it has %d conditions, and is reduced by %q", len(r.Conditions), r.Reduced)
		}
		p.until(52, "resolved pay")
		p.only()
	})
}

// Without an explanation, each service has a finding of its own. The incident stores the conditions of only some.
func TestIncidentOfManyEntriesOutlastsItsExplanation(t *testing.T) {
	inPagedShop(t, func(t *testing.T, p *pagedShop) {
		batch := testspans.New()
		for n := range uint64(55 * perMinute * (maxConditions + 3)) {
			at := float64(n) / perMinute / (maxConditions + 3)
			span := testspans.Span{Trace: testspans.TraceID(1 + n), ID: testspans.ID(1), Service: fmt.Sprint("app", n%(maxConditions+3)), Name: "GET /",
				Kind: ptrace.SpanKindServer, Start: minute(at), Duration: 10 * time.Millisecond, Status: testspans.ErrorIf(at >= 30 && at < 42)}
			batch.Join(span)
			span.Parent = span.ID
			span.ID = testspans.ID(2)
			span.Name = "SELECT"
			span.Kind = ptrace.SpanKindClient
			span.Attributes = testspans.Attributes{"db.system.name": "postgresql", "server.address": "db"}
			batch.Join(span)
		}
		p.add(batch)
		p.next = 35
		p.roundAt(34)
		if got := p.news(); len(got) != 1 || len(p.only().Conditions) != maxConditions {
			t.Fatalf("the webhook got %q for %+v", got, p.only())
		}
		p.failToExplain()
		p.until(45)
		p.until(53, "resolved "+p.only().Labels["service"])
		p.only()
	})
}

// storeAsRelease050 drops what that release does not know, and then changes each incident.
func (s *shop) storeAsRelease050(change func(*incident)) {
	old := s.stored()
	for _, r := range old.Incidents {
		r.Conditions = nil
		r.Provisional = false
		r.Finding.Unexplained = false
		r.Finding.WhyMinor = nil
		change(r)
	}
	s.store(old)
}

func TestIncidentOfRelease050KeepsItsAlert(t *testing.T) {
	for name, c := range map[string]struct {
		of                         fault
		isExplained, hasConditions bool
	}{
		"an outage":                     {down("s1", 30, 48), true, true},
		"an outage that is unexplained": {down("s1", 30, 48), false, true},
		"harm that is now only major":   {fault{place: "s1", from: 30, to: 48, ms: 2000}, true, true},
		"harm that is now only minor":   {fault{place: "s1", from: 30, to: 48, ms: 100}, true, false},
	} {
		t.Run(name, func(t *testing.T) {
			inPagedShop(t, func(t *testing.T, p *pagedShop) {
				p.send(visits{to: 60, faults: []fault{c.of}})
				p.limits.Notify = false
				p.until(38)
				p.storeAsRelease050(func(r *incident) {
					r.Finding.Severity = findings.Critical
					r.openAlert(minute(31))
				})
				p.limits.Notify = true
				old := p.only()
				p.worker.publish(p.stored())
				p.wantNews("firing s1")

				p.restart()
				if !c.isExplained {
					p.failToExplain()
				}
				p.until(47)
				r := p.only()
				if r.alertID() != old.alertID() || r.Finding.Severity != findings.Critical || r.hasFiringCondition() != c.hasConditions {
					t.Errorf("%+v is %s", r, r.Finding.Severity)
				}
				p.until(58, "resolved s1")
			})
		})
	}
}

func TestUnexplainedIncidentOfRelease050KeepsItsAlert(t *testing.T) {
	inPagedShop(t, func(t *testing.T, p *pagedShop) {
		p.send(visits{to: 55, faults: []fault{down("db1", 30, 44)}})
		p.failToExplain()
		p.until(36, "firing web")
		p.storeAsRelease050(func(*incident) {})
		p.restart()
		p.until(42)
		if r := p.only(); !r.isFiring() || !r.hasFiringCondition() {
			t.Errorf("%+v", r)
		}
		p.until(53, "resolved web")
	})
}

func TestMinSeverity(t *testing.T) {
	faults := []fault{{place: "s1", from: 30, to: 40, ms: 2000}, down("s2", 32, 40)}
	for least, want := range map[string][]string{
		"critical": {"firing s2"},
		"major":    {"firing s1", "firing s2"},
		"minor":    {"firing s1", "firing s1", "firing s2", "firing s2", "resolved s1 worsened", "resolved s2 worsened"},
	} {
		inPagedShop(t, func(t *testing.T, p *pagedShop) {
			p.limits.MinSeverity = least
			p.send(visits{to: 55, faults: faults})
			for ; p.next <= 43; p.next++ {
				p.roundAt(p.next)
			}
			if got := slices.Sorted(slices.Values(p.news())); !slices.Equal(got, want) {
				t.Errorf("%s: got %q, want %q", least, got, want)
			}
			for ; p.next <= 50; p.next++ {
				p.roundAt(p.next)
			}
			if r := p.stored().find(func(r *incident) bool { return r.isFiring() || r.isOpen() }); r != nil {
				t.Errorf("%s: %+v goes on", least, r)
			}
		})
	}
}

func TestDismissedConditionPagesNobodyAgain(t *testing.T) {
	inPagedShop(t, func(t *testing.T, p *pagedShop) {
		// Two causes share the harm of one route from the start.
		p.send(visits{to: 55, faults: []fault{{place: "s0", from: 30, to: 44, ms: 2000}, {place: "db1", from: 30, to: 44, ms: 2000}}})
		for ; p.next <= 36; p.next++ {
			p.roundAt(p.next)
		}
		paged := p.stored().find((*incident).isFiring)
		p.wantNews("firing " + paged.Finding.Service)
		review := &Review{Status: Dismissed, By: "ann", At: time.Now().UnixMilli()}
		if err := p.SetReview(t.Context(), p.o.Querier, tenant.Single, paged.ID, review); err != nil || len(p.stored().Incidents) != 2 {
			t.Fatal(err, p.stored().Incidents)
		}
		p.until(53, "resolved "+paged.Finding.Service+" dismissed")
	})
}

// Readers detect the newest minutes themselves, and so may get findings for conditions that the history has explained.
func TestReadersSeeOneIncidentWhileExplainingFails(t *testing.T) {
	inPagedShop(t, func(t *testing.T, p *pagedShop) {
		p.send(visits{to: 50, faults: []fault{down("db1", 30, 60)}})
		p.until(36, "firing s1")
		p.failToExplain()
		time.Sleep(4 * time.Minute)
		a, err := p.Findings(t.Context(), p.o.Querier, tenant.Single, findings.Request{Start: opening, End: time.Now(), Causes: true})
		if err != nil {
			t.Fatal(err)
		}
		p.expect(a.Findings, "db1 30..")
		if past := p.history(Query{Start: opening, Examine: true}); len(past) != 1 || past[0].OnDemand || past[0].Finding.Severity != findings.Critical {
			t.Errorf("%+v", past)
		}
	})
}

func TestAbsenceOfAnIdleTenantPagesOnce(t *testing.T) {
	inPagedShop(t, func(t *testing.T, p *pagedShop) {
		p.send(visits{to: 30})
		p.until(38, "firing web")
		for m := 60.0; m < 30*60; m += 50 {
			p.roundAt(m)
		}
		p.wantNews("resolved web expired")
		if r := p.only(); r.isOpen() || r.hasOpenCondition() {
			t.Errorf("%+v", r)
		}
	})
}

// damagedAt is a querier that cannot read a block with the spans of one minute.
type damagedAt struct {
	frontend.Counter
	minute rollups.Minute
}

func (q damagedAt) Rollups(ctx context.Context, id tenant.ID, r *rollups.Request) (*rollups.Answer, error) {
	a, err := q.Counter.Rollups(ctx, id, r)
	if err == nil && r.From <= q.minute && q.minute < r.To {
		a.Completeness.Failed = []storage.FailedSource{{Name: "a block"}}
	}
	return a, err
}

func TestOnlyARecentDamagedBlockHoldsBackAnAbsence(t *testing.T) {
	for damaged, want := range map[float64][]string{10: {"firing web"}, 110: {"firing web"}, 185: nil} {
		inPagedShop(t, func(t *testing.T, p *pagedShop) {
			p.send(visits{to: 190})
			p.o.Querier = damagedAt{p.o.Querier, rollups.Of(minute(damaged))}
			p.next = 188
			p.until(197, want...)
		})
	}
}

func TestRestrictedUserGetsNothingOfAHiddenEntry(t *testing.T) {
	for _, failsFrom := range []float64{0, 30} { // without a baseline, the finding has the figures of the entry
		inPagedShop(t, func(t *testing.T, p *pagedShop) {
			p.send(visits{to: 40, namespaces: true, faults: []fault{down("s1", failsFrom, 60)}})
			p.until(36, "firing s1")
			r := p.only()
			if r.Provisional != (failsFrom == 0) || r.Namespaces["web"] == nil || len(r.Conditions) == 0 {
				t.Fatalf("%+v", r)
			}
			var known int
			p.judge = func(ctx context.Context, q spans.Counter, id tenant.ID, r findings.Request) *findings.Judgement {
				known += len(r.Known) + len(r.Ongoing)
				return findings.Judge(ctx, q, id, r)
			}
			ctx := redact.NewContext(t.Context(), redact.Parse("s1"))
			if _, err := p.Findings(ctx, p.o.Querier, tenant.Single, findings.Request{Start: opening, End: time.Now(), Causes: true}); err != nil || known > 0 {
				t.Errorf("the detection has used %d stored conditions and findings: %v", known, err)
			}
			for _, q := range []Query{{}, {ID: r.ID, Count: true}, {Start: opening, Examine: true}} {
				q.End = time.Now()
				q.Limit = 10
				h, err := p.List(ctx, p.o.Querier, tenant.Single, &q)
				if err != nil || len(h.Incidents) != 1 || known > 0 {
					t.Fatalf("%+v: %+v, %v", q, h, err)
				}
				text, _ := json.Marshal(h)
				for _, hidden := range []string{"web", "route", `"conditions"`, `"usual"`} {
					if strings.Contains(string(text), hidden) {
						t.Errorf("%+v reveals %s: %s", q, hidden, text)
					}
				}
				if f := h.Incidents[0].Finding; r.Provisional && fmt.Sprint(f.Calls, f.Now, f.Before, len(f.Series.Values)) != "0 0 0 0" {
					t.Errorf("%+v reveals figures of the entry: %s", q, text)
				}
			}
		})
	}
}

// Whoever dismisses an incident ends the page for all its entries.
func TestIncidentHasTheNamespacesOfAllItsEntries(t *testing.T) {
	o := &observation{namespaces: map[string][]string{"s1": {"mine"}, "web": {"theirs"}}}
	own := new(outage("s1"))
	atWeb := new(outage("s1"))
	atWeb.Conditions = []paging.Condition{{Type: paging.Service, Service: "web", Signal: paging.Failed}}
	for name, steps := range map[string]func(*incident){
		"it takes only the harm of a finding": func(r *incident) { r.takeHarmOf(atWeb, o) },
		"a later finding lacks the entry": func(r *incident) {
			r.replace(atWeb, o)
			r.replace(own, o)
		},
	} {
		r := new(state).begin(own, o)
		steps(r)
		if !r.restrict(redact.Parse("mine")) || r.Reduced != Restricted {
			t.Errorf("%s: the namespaces are %v", name, r.Namespaces)
		}
	}
}
