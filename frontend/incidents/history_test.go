package incidents

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/servicemap"
	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/frontend/notify"
	"github.com/clewtrace/clew/storage/deletion"
	testspans "github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

func countCalls(find finder, n *int) finder {
	return func(ctx context.Context, q spans.Counter, id tenant.ID, r findings.Request) (*findings.Answer, error) {
		*n++
		return find(ctx, q, id, r)
	}
}

func blamed(f *findings.Finding) string { return cmp.Or(f.Dependency, f.Service) }

func minuteOf(ms int64) float64 { return time.UnixMilli(ms).Sub(opening).Minutes() }

// outline has the blame and the minutes of each finding, sorted.
func outline(found []*findings.Finding) string {
	var lines []string
	for _, f := range found {
		line := fmt.Sprintf("%s %g..", blamed(f), minuteOf(f.Since))
		if f.Until != 0 {
			line += fmt.Sprint(minuteOf(f.Until))
		}
		lines = append(lines, strings.TrimSpace(line+" "+f.Environment))
	}
	slices.Sort(lines)
	return strings.Join(lines, "; ")
}

func (s *shop) expect(found []*findings.Finding, want string) {
	s.t.Helper()
	if got := outline(found); got != want {
		s.t.Fatalf("at minute %g: got %q, want %q", time.Since(opening).Minutes(), got, want)
	}
}

// cardOf returns the only finding that blames a fault, and checks that it has that fault's text.
func (s *shop) cardOf(found []*findings.Finding, of fault) *findings.Finding {
	s.t.Helper()
	cards := slices.DeleteFunc(slices.Clone(found), func(f *findings.Finding) bool { return blamed(f) != of.place })
	if len(cards) != 1 {
		for _, f := range cards {
			s.t.Log(f.Summary)
		}
		s.t.Fatalf("at minute %g, %+v has %d cards: %s", time.Since(opening).Minutes(), of, len(cards), outline(found))
	}
	if f := cards[0]; f.Message != of.message || f.Example == nil || f.Harm == nil {
		s.t.Fatalf("%+v has the card %+v", of, f)
	}
	return cards[0]
}

func withSeed(t *testing.T, test func(*testing.T, *shop, *rand.Rand)) {
	seed := testseed.New(t)
	inShop(t, seed, func(t *testing.T, s *shop) { test(t, s, rand.New(rand.NewPCG(seed, 0))) })
}

func TestEndedIncidentIsTheSameInEveryRange(t *testing.T) {
	withSeed(t, func(t *testing.T, s *shop, rng *rand.Rand) {
		const length = 190
		faults := randomFaults(rng, 3, 70, 25, 5, 20)
		s.send(visits{to: length, faults: faults})
		for m := 65.0; m <= length; m += 5 {
			s.roundAt(m)
		}
		for _, of := range faults {
			facts := func(k *Keeper, start, end time.Time) string {
				f := s.cardOf(s.ask(k, start, end), of)
				if since, until := minuteOf(f.Since), minuteOf(f.Until); max(since-of.from, of.from-since, until-of.to, of.to-until) > 1.5 {
					t.Errorf("%+v lasts from %g to %g", of, since, until)
				}
				return fmt.Sprint(f.Title, f.Since, f.Until, f.Now, *f.Harm, f.Severity)
			}
			now := time.Now()
			want := facts(nil, now.Add(-7*24*time.Hour), now)
			for _, back := range []time.Duration{30 * time.Minute, 3 * time.Hour, 24 * time.Hour} {
				end := minute(of.to + 2 + 6*rng.Float64())
				if back > time.Hour {
					end = minute(of.to + 2 + 60*rng.Float64())
				}
				for name, k := range map[string]*Keeper{"on demand": nil, "recorded": s.Keeper} {
					if got := facts(k, end.Add(-back), end); got != want {
						t.Errorf("%s, in %v up to %v:\n got %s\nwant %s", name, back, end, got, want)
					}
				}
			}
		}
	})
}

// The last minute has too few slow calls to extend the condition, but enough for a suspect.
func TestLastSecondsOfAFaultAreNoNewIncident(t *testing.T) {
	inShop(t, 2994104385, func(t *testing.T, s *shop) {
		s.send(visits{to: 35, faults: []fault{{place: "s1", from: 25.808, to: 31.364, ms: 681}}})
		for m := 31.0; m <= 35; m++ {
			s.roundAt(m)
		}
		s.expect(s.page(), "s1 26..31")
	})
}

func TestRangeThatEndsInsideAnIncident(t *testing.T) {
	withSeed(t, func(t *testing.T, s *shop, rng *rand.Rand) {
		of := randomFaults(rng, 1, 25, 10, 8, 15)[0]
		s.send(visits{to: 65, faults: []fault{of}})
		s.roundAt(65)
		all := s.cardOf(s.page(), of)
		check := func(k *Keeper, minutes float64) {
			t.Helper()
			since := time.UnixMilli(all.Since)
			f := s.cardOf(s.ask(k, opening, since.Add(time.Duration(minutes*float64(time.Minute)))), of)
			harm := f.Harm.Lost + f.Harm.Delayed
			want := (all.Harm.Lost + all.Harm.Delayed) * minutes / time.UnixMilli(all.Until).Sub(since).Minutes()
			isPast := strings.Contains(f.Title, "failed") || strings.Contains(f.Title, " was ")
			if f.Until != 0 || isPast || !strings.Contains(f.Summary, " since ") || math.Abs(harm-want) > 1.5*perMinute {
				t.Errorf("%g minutes into %+v, want the harm %.0f: %+v: %s", minutes, of, want, f.Harm, f.Summary)
			}
		}
		check(s.Keeper, 0.01+rng.Float64()) // too early for a detection
		check(s.Keeper, 3+4*rng.Float64())
		check(nil, 3+4*rng.Float64())
		s.empty()
		check(s.Keeper, 3+4*rng.Float64())
	})
}

func TestRequestsAreCountedExactly(t *testing.T) {
	withSeed(t, func(t *testing.T, s *shop, rng *rand.Rand) {
		faults := randomFaults(rng, 3, 25, 5, 8, 15) // at least two are behind one route
		if rng.IntN(2) == 0 {
			faults[0].to = 60
		}
		tr := visits{to: 55, faults: faults}
		s.send(tr)
		s.roundAt(55)
		for _, of := range faults {
			card := s.cardOf(s.page(), of)
			want := 0
			for n := range tr.to * 2 * perMinute {
				isHit := func(span timedSpan) bool {
					inPlace := span.Attributes["server.address"] == of.place || span.Service == of.place && span.Name == "serve"
					during := span.Start.UnixMilli() >= card.Since && (card.Until == 0 || span.Start.UnixMilli() < card.Until)
					return inPlace && during && (span.Message != "" || span.end.Sub(span.Start) > 100*time.Millisecond)
				}
				if slices.ContainsFunc(tr.request(rand.New(rand.NewPCG(s.seed, uint64(1+n))), n), isHit) {
					want++
				}
			}
			counted := s.history(Query{ID: card.IncidentID, Count: true})[0].Finding.Counted
			if counted == nil || *cmp.Or(counted.Lost, counted.Delayed) != want || (counted.Lost != nil) != (of.failing > 0) {
				text, _ := json.Marshal(counted)
				t.Errorf("%+v has %s, want %d", of, text, want)
			}
		}
		ended, detections := Query{ID: s.cardOf(s.page(), faults[0]).IncidentID, Count: true}, s.detections
		if s.history(ended)[0].Finding.Counted == nil || s.detections != detections {
			t.Errorf("a refresh has no counts, or took %d detections", s.detections-detections)
		}
		s.stones = []Tombstone{{Seq: 1, ID: ulid.Make()}}
		s.empty()
		if f := s.history(ended)[0].Finding; f.Counted != nil || f.Message != "" {
			t.Errorf("after a deletion: %+v", f)
		}
		s.stones = nil
		time.Sleep(countedFor + time.Second)
		s.send(visits{from: int(faults[0].from) + 3, to: 55, faults: faults})
		if f := s.history(ended)[0].Finding; f.Counted != nil || f.Harm == nil {
			t.Errorf("after some spans have expired: %+v", f)
		}
	})
}

// The start page is read between the rounds of the worker too.
func TestCardsStayWhileFaultsDo(t *testing.T) {
	withSeed(t, func(t *testing.T, s *shop, rng *rand.Rand) {
		faults := randomFaults(rng, 3, 30, 8, 60, 60)
		s.send(visits{to: 60, faults: faults})
		ids := map[string]string{}
		for m := 28.0; m < 60; m += 1 + rng.Float64() {
			if rng.IntN(3) == 0 {
				s.roundAt(m)
			}
			time.Sleep(time.Until(minute(m)))
			found := s.page()
			for _, of := range faults {
				if m < of.from+3 {
					continue
				}
				f := s.cardOf(found, of)
				ids[of.place] = cmp.Or(ids[of.place], f.IncidentID+f.ID)
				if f.Until != 0 || ids[of.place] != f.IncidentID+f.ID {
					t.Fatalf("at minute %g, %+v has the card %+v, and had %s", m, of, f, ids[of.place])
				}
			}
			if m > 42 && len(found) != len(faults) {
				t.Fatalf("at minute %g: %s, for %+v", m, outline(found), faults)
			}
		}
	})
}

func TestIndependentFaultsEachGetACard(t *testing.T) {
	withSeed(t, func(t *testing.T, s *shop, rng *rand.Rand) {
		faults := randomFaults(rng, 1+rng.IntN(backends), 25, 6, 60, 60)
		// The caller loses far more in its own code than in a callee that has also become slower.
		both := []fault{{place: "web", from: 25 + 6*rng.Float64(), to: 60, ms: 600}, {place: "s0", from: 25 + 6*rng.Float64(), to: 60, ms: 80}}
		time.Sleep(time.Until(minute(40)))
		for _, faults := range [][]fault{faults, both} {
			s.empty()
			s.send(visits{to: 40, faults: faults})
			found := s.page()
			for _, of := range faults {
				s.cardOf(found, of)
			}
			if len(found) != len(faults) {
				t.Errorf("%s, for %+v", outline(found), faults)
			}
		}
	})
}

func TestCallerIsNoSymptomOfACalleeThatCostsItLittle(t *testing.T) {
	withSeed(t, func(t *testing.T, s *shop, rng *rand.Rand) {
		own := fault{place: "web", from: 25 + 6*rng.Float64(), to: 60, ms: 600}
		s.send(visits{to: 40, faults: []fault{own, {place: "db0", from: 25 + 6*rng.Float64(), to: 60, ms: 27}}})
		s.roundAt(40)
		found := s.page()
		if s.cardOf(found, own) != found[0] {
			t.Errorf("%q comes first", found[0].Title)
		}
	})
}

// Faults follow each other closely behind the same caller, and the last is in the place of the first.
func TestNoIncidentTakesOverAnother(t *testing.T) {
	withSeed(t, func(t *testing.T, s *shop, rng *rand.Rand) {
		faults := randomFaults(rng, 3, 0, 0, 5, 8)
		s.limits.MinSeverity = "minor"
		faults[2].place = faults[0].place
		if faults[2].message != "" {
			faults[2].message = "the disk is full" // with only another number, it would be the first fault that returns
		}
		next := 25 + rng.Float64()
		for i := range faults {
			faults[i].from, faults[i].to = next, next+faults[i].to
			next = faults[i].to + 1 + 2*rng.Float64()
		}
		s.send(visits{to: 75, faults: faults})
		for m := 24.0; m <= 75; m += 2 {
			s.roundAt(m)
			for _, r := range s.stored().Incidents {
				explains := func(of fault) bool {
					// A provisional finding is dated by the caller's failures, which may include the last of the fault before.
					isDated := minuteOf(r.Finding.Since) > of.from-2 || r.Provisional && m > of.from && m < of.from+2
					return blamed(r.Finding) == of.place && isDated && (r.Finding.Until != 0 || m < of.to+3)
				}
				if !slices.ContainsFunc(faults, explains) {
					t.Fatalf("at minute %g: %s, for %+v", m, outline([]*findings.Finding{r.Finding}), faults)
				}
			}
		}
		past := s.history(Query{})
		if len(past) != len(faults) {
			t.Fatalf("%+v, for %+v", past, faults)
		}
		for i, of := range faults {
			got := past[len(past)-1-i]
			s.cardOf([]*findings.Finding{got.Finding}, of)
			if since := minuteOf(got.Since); max(since-of.from, of.from-since) > 1.5 || got.Notified == 0 || got.Until != got.Finding.Until {
				t.Errorf("%+v is %+v", of, got)
			}
		}
	})
}

func TestSharpWorseningOpensAnIncident(t *testing.T) {
	for _, faults := range [][]fault{
		{{place: "s1", from: 30, to: 60, ms: 120}, {place: "s1", from: 40, to: 60, ms: 2000}},
		{{place: "db2", from: 30, to: 60, failing: 0.25, message: "busy"}, {place: "db2", from: 40, to: 60, failing: 1, message: "gone"}},
	} {
		inShop(t, 1, func(t *testing.T, s *shop) {
			s.limits.MinSeverity = "minor"
			s.send(visits{to: 50, faults: faults})
			for m := 35.0; m <= 50; m++ {
				s.roundAt(m)
			}
			place := faults[0].place
			s.expect(s.page(), place+" 30..40; "+place+" 40..")
			s.expect(s.ask(nil, opening, time.Now()), place+" 30..40; "+place+" 40..")
			if past := s.history(Query{}); len(past) != 2 || minuteOf(past[0].Notified) > 43 || past[0].Notified == 0 || past[0].Until != 0 || past[1].Until == 0 {
				t.Fatalf("%+v", past)
			}
			stored := s.history(Query{})
			worse, mild := stored[0], stored[1]
			if mild.Next != worse.ID || worse.Previous != mild.ID || worse.Next != "" || !strings.Contains(worse.Finding.Summary, "milder just before") {
				t.Errorf("%+v: %s", stored, worse.Finding.Summary)
			}
			s.o.Notifier, _ = notify.New(notify.Options{Alertmanagers: []string{"unused"}})
			said := s.worker.alertsOf(s.stored(), time.Now())[0].Annotations
			if said["outcome"] != "worsened" || !strings.HasSuffix(said["summary"], "It became worse, and continues as: "+worse.Finding.Title) {
				t.Errorf("the resolution says %v", said)
			}
			s.store(&state{})
			if onDemand := s.history(Query{ID: mild.ID}); onDemand[0].Next != worse.ID {
				t.Errorf("%+v", onDemand)
			}
		})
	}
}

func TestReturnKeepsItsAlertAndItsCard(t *testing.T) {
	inShop(t, 1, func(t *testing.T, s *shop) {
		s.send(visits{to: 60, faults: []fault{{place: "s1", from: 30, to: 40, failing: 1, message: "timeout after 31 ms"}, {place: "s1", from: 44, to: 46, failing: 1, message: "timeout after 47 ms"}}})
		for m := 35.0; m <= 60; m++ {
			s.roundAt(m)
		}
		s.expect(s.page(), "s1 30..46")
		s.expect(s.ask(s.Keeper, minute(20), minute(42)), "s1 30..40")
		if past := s.history(Query{}); len(past) != 1 || past[0].Previous != "" || minuteOf(past[0].Since) != 30 || minuteOf(past[0].Until) != 46 {
			t.Errorf("%+v", past)
		}
	})
}

func TestPastRangeShowsAStoredOutageAsGoingOn(t *testing.T) {
	inShop(t, 1, func(t *testing.T, s *shop) {
		s.send(visits{to: 60, faults: []fault{{place: "s1", from: 30, to: 45, failing: 1, message: "no"}}})
		for m := 35.0; m <= 60; m += 5 {
			s.roundAt(m)
		}
		for end, want := range map[float64][]servicemap.Ended{40: nil, 60: {{Trouble: servicemap.Failing, Since: minute(30).UnixMilli(), Until: minute(45).UnixMilli()}}} {
			h := &servicemap.Health{Trouble: []string{servicemap.Failing}, Before: &servicemap.Figures{Calls: 100}}
			suspects := []servicemap.Suspect{{Health: h, Of: []servicemap.Calls{{Service: "web"}}}}
			err := s.Confirm(t.Context(), s.o.Querier, tenant.Single, findings.Request{Start: minute(20), End: minute(end), Now: time.Now()}, suspects, false)
			if err != nil || len(h.Trouble) != 1 || !slices.Equal(h.Ended, want) {
				t.Errorf("up to minute %g: %+v, %v", end, h, err)
			}
		}
	})
}

func TestDetectionOnDemandGivesTheStoredIDs(t *testing.T) {
	inShop(t, 1, func(t *testing.T, s *shop) {
		s.send(visits{to: 65, faults: []fault{
			{place: "s1", from: 30, to: 36, failing: 1, message: "timeout"}, {place: "s1", from: 40, to: 44, failing: 1, message: "timeout"},
			{place: "db2", from: 50, to: 70, ms: 500},
		}})
		for m := 32.0; m <= 60; m += 2 {
			s.roundAt(m)
		}
		idsOf := func(k *Keeper) (ids []string) {
			found := s.ask(k, minute(0), time.Now())
			s.expect(found, "db2 50..; s1 30..44")
			for _, f := range found {
				ids = append(ids, f.IncidentID)
			}
			return ids
		}
		stored := idsOf(s.Keeper)
		if onDemand := idsOf(nil); !slices.Equal(onDemand, stored) {
			t.Errorf("the IDs are %v, and on demand %v", stored, onDemand)
		}
		s.store(&state{})
		if got := s.history(Query{ID: stored[1]}); len(got) != 1 || !got[0].OnDemand || minuteOf(got[0].Since) != 30 || minuteOf(got[0].Returned) != 40 {
			t.Errorf("the ID of the fault that has returned gives %+v", got)
		}
	})
}

func TestRecordAndItsGaps(t *testing.T) {
	inShop(t, 1, func(t *testing.T, s *shop) {
		faults := []fault{{place: "s0", from: 30, to: 40, failing: 1, message: "early"}, {place: "db2", from: 170, to: 180, ms: 500}, {place: "s3", from: 201, to: 300, ms: 500}}
		s.send(visits{from: 120, to: 210, faults: faults})
		for m := 165.0; m <= 200; m += 5 {
			s.roundAt(m)
		}
		day := func() []*findings.Finding { return s.ask(s.Keeper, time.Now().Add(-24*time.Hour), time.Now()) }
		s.detections = 0
		recorded := day()
		s.expect(recorded, "db2 170..180")
		if s.detections != 0 {
			t.Errorf("a fresh record takes %d detections", s.detections)
		}

		inside := s.ask(s.Keeper, minute(150), minute(175))
		s.expect(inside, "db2 170..")
		if f := inside[0]; f.IncidentID != recorded[0].IncidentID || f.Harm.Delayed != 5*perMinute {
			t.Errorf("halfway: %+v, %+v", f, f.Harm)
		}

		time.Sleep(4 * time.Minute)
		s.detections = 0
		s.expect(day(), "db2 170..180; s3 201..")
		s.expect(s.page(), "db2 170..180; s3 201..")
		if s.detections != 1 {
			t.Errorf("two readers of the newest minutes take %d detections", s.detections)
		}

		s.send(visits{to: 120, faults: faults}) // an import
		found := day()
		s.expect(found, "db2 170..180; s0 30..40; s3 201..")
		for _, f := range found {
			if past := s.history(Query{ID: f.IncidentID}); len(past) != 1 || past[0].Finding.Title != f.Title || past[0].OnDemand != (blamed(f) != "db2") {
				t.Errorf("%s is found as %+v", f.Title, past)
			}
		}
		if stored, all := s.history(Query{}), s.history(Query{Start: opening, Examine: true}); len(stored) != 1 || len(all) != 3 {
			t.Errorf("%d incidents are stored, and %d are listed for their time", len(stored), len(all))
		}

		s.detections = 0
		listed, err := s.List(t.Context(), s.o.Querier, tenant.Single, &Query{Start: opening, End: time.Now(), Limit: 10})
		if err != nil || len(listed.Incidents) != 1 || s.detections > 0 || !strings.Contains(listed.Incomplete, "examine=true") {
			t.Errorf("without Examine, %d detections list %+v: %v", s.detections, listed, err)
		}

		s.limits.Retention = 0
		s.expect(day(), "db2 170..180; s0 30..40; s3 201..")
	})
}

func TestLateSpansRetractSilence(t *testing.T) {
	inShop(t, 1, func(t *testing.T, s *shop) {
		s.send(visits{to: 30})
		s.roundAt(38)
		s.expect(s.page(), "web 30..")
		s.send(visits{from: 30, to: 50})
		time.Sleep(45 * time.Second) // readers wait for the spans of the last minute
		s.expect(s.page(), "")
		if past := s.history(Query{Start: opening, Examine: true}); len(past) != 0 {
			t.Errorf("before the next round: %+v", past)
		}
		s.roundAt(39)
		s.expect(s.page(), "")
		past, linked := s.history(Query{}), s.history(Query{ID: s.stored().Incidents[0].ID})
		if len(past) != 0 || len(linked) != 1 || !linked[0].Retracted {
			t.Errorf("the list has %+v, and the link of its alert leads to %+v", past, linked)
		}
	})
}

func TestEachEnvironmentHasItsIncidents(t *testing.T) {
	inShop(t, 1, func(t *testing.T, s *shop) {
		s.send(visits{to: 40, environment: "production", faults: []fault{{place: "s1", from: 30, to: 60, failing: 1, message: "a"}}})
		s.send(visits{to: 40, environment: "staging", faults: []fault{{place: "s1", from: 31, to: 60, failing: 1, message: "b"}}})
		s.send(visits{to: 40})
		s.roundAt(39)
		s.roundAt(40)
		for _, k := range []*Keeper{nil, s.Keeper} {
			found := s.ask(k, opening, time.Now())
			s.expect(found, "s1 30.. production; s1 31.. staging")
			if f := found[0]; f.Now != 1 || !strings.Contains(f.Query, `"production"`) {
				t.Errorf("%+v", f)
			}
			a, err := k.Findings(frontend.WithEnvironment(t.Context(), "staging"), s.o.Querier, tenant.Single, findings.Request{Start: opening, End: time.Now()})
			if err != nil || outline(a.Findings) != "s1 31.." || a.Findings[0].IncidentID != found[1].IncidentID {
				t.Errorf("in staging: %+v, %v", a, err)
			}
		}
		stored := s.stored()
		if got := stored.Incidents; len(got) != 2 || got[0].Labels["environment"] != "production" || got[1].Labels["environment"] != "staging" {
			t.Errorf("%+v", got)
		}
	})
}

func TestCallerWithoutEnvironmentRepeatsNoIncident(t *testing.T) {
	inShop(t, 1, func(t *testing.T, s *shop) {
		faults := []fault{{place: "db1", from: 30, to: 60, failing: 1, message: "a"}, {place: "s2", from: 32, to: 60, ms: 500}}
		s.send(visits{to: 40, environment: "production", bare: "web", faults: faults})
		time.Sleep(40 * time.Minute)
		s.expect(s.page(), "db1 30.. production; s2 32.. production")
	})
}

// Release 0.3.0 has stored incidents without their environment, and no coverage.
func TestIncidentsOfEarlierReleaseAreContinued(t *testing.T) {
	inShop(t, 1, func(t *testing.T, s *shop) {
		faults := []fault{{place: "s0", from: 25, to: 30, failing: 1, message: "over"}, {place: "s3", from: 40, to: 60, failing: 1, message: "on"}}
		s.send(visits{to: 60, environment: "production", faults: faults})
		s.roundAt(28)
		s.roundAt(38)
		s.roundAt(45)
		old := s.stored()
		old.Examined = coverage{}
		for _, r := range old.Incidents {
			r.Finding.Environment, r.Standing, r.Minor = "", nil, nil
		}
		s.store(old)
		s.expect(s.page(), "s0 25..30 production; s3 40.. production")
		s.roundAt(46)
		s.roundAt(55)
		got := s.stored().Incidents
		if len(got) != 2 || got[1].ID != old.Incidents[1].ID || !got[1].isOpen() || got[1].Notified != old.Incidents[1].Notified {
			t.Errorf("%+v", got)
		}
	})
}

// Release 0.3.0 has stored the environment only in the labels of an alert.
func TestAlertsOfEarlierReleaseKeepTheirEnvironments(t *testing.T) {
	inShop(t, 1, func(t *testing.T, s *shop) {
		for _, environment := range []string{"production", "staging"} {
			s.send(visits{to: 42, environment: environment, faults: []fault{{place: "s1", from: 30, to: 60, failing: 1, message: environment}}})
		}
		s.roundAt(40)
		if _, _, err := s.worker.object.Load(t.Context(), 1); err != nil {
			t.Fatal(err)
		}
		old := &state{Incidents: s.stored().Incidents}
		for _, r := range old.Incidents {
			r.Finding.Environment, r.Standing = "", nil
		}
		s.store(old)
		s.roundAt(41)
		got := s.stored().Incidents
		if len(got) != 2 || slices.ContainsFunc(got, func(r *incident) bool { return r.Finding.Message != r.Labels["environment"] }) {
			t.Errorf("%+v", got)
		}
	})
}

func TestCardTooLargeToStoreKeepsItsDetails(t *testing.T) {
	inShop(t, 1, func(t *testing.T, s *shop) {
		of := fault{place: "s1", from: 30, to: 35, failing: 1, message: "long"}
		s.send(visits{to: 55, faults: []fault{of}})
		s.roundAt(55)
		stored := s.stored()
		stored.Incidents[0].reduce(TooLarge)
		s.store(stored)
		s.cardOf(s.page(), of)
	})
}

// A round records only the most harmful findings.
func TestServiceHasItsFindingAmongMany(t *testing.T) {
	inShop(t, 1, func(t *testing.T, s *shop) {
		s.send(visits{to: 40, faults: []fault{{place: "s1", from: 30, to: 60, ms: 500}}})
		s.roundAt(40)
		full := &state{Examined: s.stored().Examined}
		for i := range findings.MaxFindings {
			full.begin(new(outage(fmt.Sprint("other", i))), &observation{at: time.Now()})
		}
		full.Examined.Lacks = []lack{{Text: "services were screened", Until: full.Examined.Until}} // as in every large fleet
		s.store(full)
		r := findings.Request{Start: opening, End: time.Now(), Causes: true}
		all, err := s.Findings(t.Context(), s.o.Querier, tenant.Single, r)
		if err != nil || len(all.Findings) != findings.MaxFindings || len(all.Lacks) != 2 {
			t.Errorf("%+v, %v", all, err)
		}
		r.Service = "s1"
		own, err := s.Findings(t.Context(), s.o.Querier, tenant.Single, r)
		if err != nil {
			t.Fatal(err)
		}
		s.expect(own.Findings, "s1 30..")
	})
}

func TestRestrictedUserSeesOwnServiceSuffer(t *testing.T) {
	inShop(t, 1, func(t *testing.T, s *shop) {
		s.send(visits{to: 40, namespaces: true, faults: []fault{{place: "s1", from: 30, to: 60, failing: 1, message: "secret"}}})
		s.roundAt(39)
		s.roundAt(40)
		ctx := redact.NewContext(t.Context(), redact.Parse("web"))
		a, err := s.Findings(ctx, s.o.Querier, tenant.Single, findings.Request{Start: opening, End: time.Now(), Causes: true})
		if err != nil {
			t.Fatal(err)
		}
		byID, err := s.List(ctx, s.o.Querier, tenant.Single, &Query{ID: s.page()[0].IncidentID, Limit: 1})
		if text, _ := json.Marshal([]any{a.Findings, byID}); err != nil || len(a.Findings) != 1 || strings.Contains(string(text), "secret") {
			t.Errorf("%s, %v", text, err)
		}
		past, err := s.List(ctx, s.o.Querier, tenant.Single, &Query{Start: opening, End: time.Now(), Examine: true, Limit: 1})
		if err != nil || !strings.Contains(past.Incomplete, "only stored incidents") {
			t.Errorf("%+v, %v", past, err)
		}
	})
}

func TestOwnSpansRaiseNoFindings(t *testing.T) {
	inShop(t, 1, func(t *testing.T, s *shop) {
		own := testspans.New()
		for n := range 40 * 20 {
			own.Join(testspans.Span{Trace: testspans.TraceID(uint64(1e9 + n)), ID: testspans.ID(1), Service: findings.OwnService, Name: "GET clew", Kind: ptrace.SpanKindServer,
				Start: minute(float64(n) / 20), Status: testspans.ErrorIf(n > 30*20)})
		}
		s.add(own)
		time.Sleep(40 * time.Minute)
		s.expect(s.page(), "")
		s.send(visits{to: 32})
		if found := s.page(); len(found) != 1 || found[0].Title != "All services are silent" {
			t.Error(outline(found))
		}
	})
}

func between(from, to float64) deletion.Period {
	return deletion.Period{From: uint64(minute(from).UnixNano()), To: uint64(minute(to).UnixNano())}
}

// A query cannot search expired spans, but an incident may still quote them.
func TestDeletionStripsWhatItCouldNotSearch(t *testing.T) {
	inShop(t, 1, func(t *testing.T, s *shop) {
		faults := []fault{{place: "s0", from: 25, to: 35, failing: 1, message: "expired"}, {place: "s3", from: 60, to: 70, failing: 1, message: "searched"}}
		s.send(visits{to: 85, faults: faults})
		s.roundAt(85)
		s.empty()
		s.send(visits{from: 40, to: 85, faults: faults})
		request := &deletion.Record{ID: ulid.Make(), Tenant: tenant.Single, Kind: deletion.ByQuery, State: deletion.Purging}
		notes, err := PreviewDeletion(t.Context(), s.o.Store, s.o.Querier, request)
		if err != nil || len(notes) != 1 || !strings.HasSuffix(notes[0], ": 1.") {
			t.Errorf("%q, %v", notes, err)
		}
		if err := deletion.Create(t.Context(), s.o.Store, request); err != nil {
			t.Fatal(err)
		}
		s.stones = []Tombstone{{Seq: 1, ID: request.ID}}
		if past := s.history(Query{}); len(past) != 2 || past[0].Finding.Message != "searched" || past[1].Reduced != Deleted {
			t.Errorf("%+v", past)
		}
	})
}

func TestDeletionStripsOnlyItsTime(t *testing.T) {
	inShop(t, 1, func(t *testing.T, s *shop) {
		faults := []fault{{place: "s0", from: 25, to: 35, failing: 0.4, message: "kept"}, {place: "s0", from: 25, to: 35, failing: 0.6, message: "marker-a"},
			{place: "db2", from: 30, to: 35, failing: 1, message: "marker-a"}, {place: "s3", from: 60, to: 70, failing: 1, message: "marker-b"}}
		s.send(visits{to: 90, faults: faults})
		for m := 30.0; m <= 85; m += 5 {
			s.roundAt(m)
		}
		text := func(v any) string { data, _ := json.Marshal(v); return string(data) }
		before := s.history(Query{})
		if len(before) != 3 || before[0].Finding.Message != "marker-b" || before[1].Finding.Message != "marker-a" || before[2].Finding.Message != "marker-a" {
			t.Fatal(text(before))
		}

		// The spans of the later incident have expired, so its details could not be computed again.
		s.empty()
		s.send(visits{to: 55, faults: faults, without: "marker-a"})
		s.send(visits{from: 55, to: 90})
		request := &deletion.Record{ID: ulid.Make(), Tenant: tenant.Single, Kind: deletion.ByQuery, State: deletion.Purging,
			Match: deletion.Match{Traces: 2, Periods: []deletion.Period{between(25, 35), between(84, 85)}}}
		if err := deletion.Create(t.Context(), s.o.Store, request); err != nil {
			t.Fatal(err)
		}
		s.stones = []Tombstone{{Seq: 1, ID: request.ID}}
		check := func(when string) {
			after := s.history(Query{})
			byID := func(i int) Incident {
				return after[slices.IndexFunc(after, func(o Incident) bool { return o.ID == before[i].ID })]
			}
			if all := text(after) + text(s.ask(s.Keeper, opening, time.Now())); strings.Contains(all, "marker-a") || byID(0).Finding.Summary != before[0].Finding.Summary ||
				byID(1).Reduced != Deleted || text(byID(1).Finding.Harm) != text(before[1].Finding.Harm) || byID(2).Reduced != "" || byID(2).Finding.Message != "kept" {
				t.Errorf("%s: %s", when, all)
			}
		}
		check("at once")
		if done, _, err := s.Purge(t.Context(), tenant.Single, request); !done || err != nil || strings.Contains(text(s.stored()), "marker-a") {
			t.Errorf("after the purge: %v, %s", err, text(s.stored()))
		}
		s.roundAt(86)
		s.detections = 0
		if got := text(s.stored()); !strings.Contains(got, "kept") || !strings.Contains(got, "marker-b") || strings.Contains(got, "marker-a") {
			t.Errorf("after a round: %s", got)
		}
		if s.history(Query{}); s.detections != 0 {
			t.Error("the incidents are computed again and again")
		}
		check("after a round")
	})
}

// The earlier fault is beside the later one, so only their caller shows both.
func TestBaselineSkipsAnEarlierIncident(t *testing.T) {
	withSeed(t, func(t *testing.T, s *shop, rng *rand.Rand) {
		first := fault{place: "s0", from: 20 + rng.Float64(), to: 25, failing: 1, message: "first"}
		second := fault{place: "db1", from: 26 + 4*rng.Float64(), to: 35, ms: 500}
		s.send(visits{to: 35, faults: []fault{first, second}})
		s.roundAt(35)
		for _, of := range []fault{first, second} {
			f := s.cardOf(s.page(), of)
			start := minuteOf(f.Baseline.Start)
			end := minuteOf(f.Baseline.End)
			if end > first.from+0.5 || end < first.from-3 || end-start < 5 {
				t.Errorf("%+v is compared with the minutes %g to %g", of, start, end)
			}
			isCalm := false
			for n := range uint64(end * 2 * perMinute) {
				isCalm = isCalm || fmt.Sprintf("%x", testspans.TraceID(1+n)) == f.Normal.TraceID
			}
			if !isCalm {
				t.Errorf("the normal trace of %+v is from after minute %g", of, end)
			}
		}
	})
}
