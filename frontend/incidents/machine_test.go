package incidents

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// sketch returns the finding for a text such as "pay 3..7 op=a pod=b". The numbers are minutes.
func sketch(text string) *findings.Finding {
	words := strings.Fields(text)
	f := &findings.Finding{Service: words[0], Incident: words[0], Kind: findings.Errors, Severity: findings.Major, Title: text, Now: 0.5, AttributesCompared: true}
	var from, to float64
	n, _ := fmt.Sscan(strings.Replace(words[1], "..", " ", 1), &from, &to)
	f.Since = minute(from).UnixMilli()
	if n == 2 {
		f.Until = minute(to).UnixMilli()
	}
	f.Baseline = &findings.Interval{Start: minute(from - 5).UnixMilli(), End: f.Since}
	f.Facts = &findings.Facts{Title: findings.Clause{{Kind: "asIs", Values: []string{text}}}}
	f.Facts.Fault = findings.Clause{{Kind: "asIs", Values: []string{"It fails"}}}
	for _, word := range words[2:] {
		switch key, value, _ := strings.Cut(word, "="); key {
		case "op":
			f.Operation = value
		case "namespace":
			f.ServiceNamespace = &value
			f.Incident = value + "/" + f.Service
		case "message":
			f.Message = value
		case "origin":
			f.Origin = findings.Origin(value)
		case "kind":
			f.Kind = findings.Kind(value)
		case "severity":
			f.Severity = findings.Severity(value)
		case "lost":
			f.Harm = &findings.Harm{}
			_, _ = fmt.Sscan(value, &f.Harm.Lost)
		case "caller":
			f = f.WithSuffering([]string{value})
		default:
			f.Causes = append(f.Causes, findings.Cause{Attribute: key, Value: value})
		}
	}
	f.ID = fmt.Sprint(f.Kind, f.Service, f.Operation)
	f.Describe(minute(from))
	return f
}

// see runs a round with some sketches at a minute. It checks that no start moves after its time.
func (s *state) see(t *testing.T, at float64, sketches ...string) {
	t.Helper()
	o := &observation{at: minute(at), hold: 5 * time.Minute}
	for _, text := range sketches {
		o.found = append(o.found, sketch(text))
	}
	starts := map[*incident]int64{}
	for _, r := range s.Incidents {
		starts[r] = r.Since
	}
	s.advance(o)
	s.notify(o.at, limits.Findings{Notify: true, MinSeverity: "major"}, true)
	for r, since := range starts {
		if r.Since != since && at-minuteOf(since) >= 5 {
			t.Errorf("at minute %g, a start moves from %g to %g", at, minuteOf(since), minuteOf(r.Since))
		}
		r.Finding.Describe(o.at)
		if !strings.Contains(r.Finding.Summary, time.UnixMilli(r.Finding.Since).UTC().Format(" 15:04 ")) {
			t.Errorf("the start is minute %g: %s", minuteOf(r.Finding.Since), r.Finding.Summary)
		}
	}
}

// alerted returns the start and the latest sketch of each incident that has had an alert.
func (s *state) alerted() (all []string) {
	for _, r := range s.Incidents {
		if r.Notified != 0 {
			all = append(all, fmt.Sprintf("%g: %s", minuteOf(r.Since), r.Finding.Title))
		}
	}
	return all
}

func TestWhichFindingsAreOneIncident(t *testing.T) {
	// Each round is its minute and its findings.
	for name, c := range map[string]struct{ rounds, want string }{
		"the blame settles":        {"1: web 0.. | 2: pay 1.. caller=web", "1: pay 1.. caller=web"},
		"the kind settles":         {"1: pay 0.. kind=slow op=a | 2: pay 0.. op=b", "0: pay 0.. op=b"},
		"it spreads":               {"1: pay 0.. op=a pod=a | 20: pay 0..", "0: pay 0.."},
		"another message prevails": {"1: pay 0.. message=a | 20: pay 0.. message=b", "0: pay 0.. message=b"},
		"the start slides":         {"1: pay 0.. | 67: pay 5.. | 68: pay 6.. severity=critical", "0: pay 6.. severity=critical"},
		"two spells are joined":    {"4: pay 0..3 | 6: pay 0..", "0: pay 0.."},
		"they are joined later":    {"4: pay 0..3 | 5: pay 4.. | 6: pay 0..", "0: pay 0.."},
		"and parted again":         {"4: pay 0..3 message=a | 5: pay 0.. | 6: pay 4.., pay 0..3 message=a | 7: pay 4.. message=b", "0: pay 0..3 message=a | 4: pay 4.. message=b"},
		"a worse return":           {"4: pay 0..3 | 5: pay 4.. severity=critical", "0: pay 4.. severity=critical"},
		"a return of a range":      {"4: pay 0..3 size=>=90 | 9: pay 5.. size=>=95", "0: pay 5.. size=>=95"},
		"a crash loop":             {"4: pay 0..3 origin=wait message=a | 6: pay 5.. origin=wait message=b", "0: pay 5.. origin=wait message=b"},
		"that of a database":       {"4: pg 0..3 origin=dependency message=ECONNRESET | 6: pg 5.. origin=dependency message=EOF", "0: pg 5.. origin=dependency message=EOF"},
		"a crash, then a bug":      {"4: pay 0..3 origin=wait message=a | 6: pay 5.. origin=own message=b", "0: pay 0..3 origin=wait message=a | 5: pay 5.. origin=own message=b"},
		"one cause, two errors":    {"4: pay 0..3 version=2 message=a | 6: pay 5.. version=2 message=b", "0: pay 5.. version=2 message=b"},
		"a late return":            {"5: pay 0..3 | 9: pay 9..", "0: pay 0..3 | 9: pay 9.."},
		"one pod, and then all":    {"4: pay 0..3 pod=a | 6: pay 5.. | 8: pay 5..", "0: pay 0..3 pod=a | 5: pay 5.."},
		"the callee is next":       {"3: web 0..3 | 4: pay 2.. caller=web", "0: web 0..3 | 2: pay 2.. caller=web"},
		"a namesake is next":       {"1: api 0.. namespace=shop | 2: api 1.. namespace=bank", "0: api 0.. namespace=shop | 1: api 1.. namespace=bank"},
		"the first has vanished":   {"1: pay 0.. op=a | 4: pay 3.. op=b", "0: pay 0.. op=a | 3: pay 3.. op=b"},
		"a lesser one is next":     {"1: pay 0.. severity=critical | 5: pay 4.. kind=slow", "0: pay 0.. severity=critical | 4: pay 4.. kind=slow"},
		"a new one reaches back":   {"4: pay 0..3 message=a | 5: pay 0.. message=b | 6: pay 0.. | 12: pay 0..9", "0: pay 0..3 message=a | 3: pay 0..9"},
		"a young one reaches back": {"4: pay 0..3 caller=web | 6: web 5.. | 7: web 0..", "0: pay 0..3 caller=web | 5: web 0.."},
		"an old one reaches back":  {"9: web 5..8 | 18: web 0..8", "5: web 5..8"},
	} {
		t.Run(name, func(t *testing.T) {
			s := &state{}
			for round := range strings.SplitSeq(c.rounds, " | ") {
				when, found, _ := strings.Cut(round, ": ")
				var at float64
				if _, err := fmt.Sscan(when, &at); err != nil {
					t.Fatal(err)
				}
				s.see(t, at+0.5, strings.Split(found, ", ")...)
			}
			if got := strings.Join(s.alerted(), " | "); got != c.want {
				t.Errorf("got  %s\nwant %s", got, c.want)
			}
		})
	}
}

// sketchedFault lasts between two minutes. A finding may lack its trait in the first round.
type sketchedFault struct {
	service, trait string
	from, to       int
	isClear        bool // its first finding has the trait
}

// seenAt returns what a round in a minute finds of a fault, if anything.
func (f sketchedFault) seenAt(m int, rng *rand.Rand) []string {
	switch {
	case m < f.from, m > f.to && rng.IntN(2) == 0: // rounds need not repeat what has ended
		return nil
	case m == f.from && rng.IntN(2) == 0 && !f.isClear:
		return []string{fmt.Sprintf("%s %d.. caller=web", f.service, f.from)}
	case m < f.to:
		return []string{fmt.Sprintf("%s %d.. caller=web %s", f.service, f.from, f.trait)}
	}
	return []string{f.final()}
}

func (f sketchedFault) final() string {
	return fmt.Sprintf("%s %d..%d caller=web %s", f.service, f.from, f.to, f.trait)
}

// Faults overlap, share a minute, or follow each other after a pause. Some are returns.
func TestEachFaultHasOneIncident(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	for range 300 {
		key := []string{"op", "message", "pod", "kind"}[rng.IntN(4)]
		var faults []sketchedFault
		var want []string
		var last sketchedFault
		began := 0
		for i := range 3 {
			pause := rng.IntN(9) - 3
			f := sketchedFault{service: modelServices[rng.IntN(2)], trait: key + "=" + "xyz"[i:i+1], from: max(last.to+pause, last.from)}
			if began < last.from && f.from == last.from { // nothing tells which of two vague findings is the return
				f.from++
			}
			f.to = f.from + 2 + rng.IntN(5)
			if i > 0 && pause > 0 && key != "kind" && rng.IntN(3) == 0 {
				f.service = last.service
				f.trait = last.trait
				// A vague finding does not tell which of two twins has returned, and this round resolves the other.
				f.isClear = i == 2 && pause == 5 && faults[0].service == last.service && faults[0].from == last.from
				want = want[:len(want)-1]
			} else {
				began = f.from
			}
			want = append(want, fmt.Sprintf("%d: %s", began, f.final()))
			faults = append(faults, f)
			last = f
		}
		s := &state{}
		var rounds [][]string
		for m := range last.to + 12 {
			var found []string
			for _, i := range rng.Perm(len(faults)) {
				found = append(found, faults[i].seenAt(m, rng)...)
			}
			rounds = append(rounds, found)
			s.see(t, float64(m)+0.9, found...)
		}
		slices.Sort(want)
		if got := slices.Sorted(slices.Values(s.alerted())); !slices.Equal(got, want) || s.open() > 0 {
			t.Fatalf("got  %q\nwant %q\nfrom %q", got, want, rounds)
		}
	}
}

func afterTitle(f *findings.Finding) string { return strings.TrimPrefix(f.Summary, f.Title) }

func TestOldIncidentKeepsItsStartAndCallers(t *testing.T) {
	s := &state{}
	s.see(t, 1, "pay 0.. caller=guess")
	s.see(t, 2, "pay 0.. caller=web caller=cart")
	s.see(t, 66, "pay 0.. caller=web caller=cart")
	s.advance(&observation{found: []*findings.Finding{sketch("pay 4..")}, at: minute(66.5), onDemand: true})
	s.see(t, 67, "pay 5.. caller=cart")
	r := s.Incidents[0]
	_, isRestricted := r.Namespaces["web"]
	want := sketch("pay 0.. caller=cart caller=web")
	if f := r.Finding; len(s.Incidents) != 1 || f.Since != want.Since || *f.Baseline != *want.Baseline || afterTitle(f) != afterTitle(want) || !slices.Equal(f.Suffering, want.Suffering) || !isRestricted {
		text, _ := json.Marshal(s)
		t.Errorf("%s", text)
	}
}

func TestDeletionReachesWhatIsQuotedFromBeforeAFixedStart(t *testing.T) {
	s := &state{}
	s.see(t, 36, "pay 30.. message=a")
	deleted := findings.Period{Start: minute(8), End: minute(18)}
	r := s.Incidents[0]
	if r.mayQuote(deleted) {
		t.Error("it has read nothing of that time yet")
	}
	s.see(t, 37, "pay 8.. message=secret")
	if r.Finding.Message != "secret" || !r.mayQuote(deleted) {
		t.Errorf("%q would stay", r.Finding.Message)
	}
}

func TestUnconfirmedReturnRaisesNoAlert(t *testing.T) {
	for _, first := range []string{"major", "critical"} {
		s := &state{}
		s.see(t, 4.5, "pay 0..3 pod=a")
		s.see(t, 5.5, "pay 5.. severity="+first)
		s.see(t, 6.5, "pay 5.. severity=critical")
		s.see(t, 8.5, "pay 5.. severity=critical")
		var got []string
		for _, r := range s.Incidents {
			got = append(got, r.Labels["severity"])
		}
		if !slices.Equal(got, []string{"major", "critical"}) {
			t.Errorf("%s at first: the alerts are %q", first, got)
		}
	}
}

func TestEachSpellCountsOnce(t *testing.T) {
	s := &state{}
	expect := func(lost float64) {
		t.Helper()
		for _, r := range s.Incidents {
			r.Finding.Harm = &findings.Harm{Lost: 100}
		}
		s.expire(minute(20), 0)
		f := s.withSpells(s.Incidents[0])
		f.Describe(minute(20))
		want := fmt.Sprintf("%s About %g requests failed. Affected callers", afterTitle(sketch("pay 0..")), lost)
		if minuteOf(f.Since) != 0 || f.Harm.Lost != lost || !strings.HasPrefix(afterTitle(f), want) {
			t.Errorf("%g are lost since minute %g: %s", f.Harm.Lost, minuteOf(f.Since), f.Summary)
		}
	}
	s.see(t, 4, "pay 0..3 caller=web")
	s.see(t, 9, "pay 6..8")
	s.see(t, 17, "pay 11..")
	expect(300)
	s.see(t, 18, "pay 6..")
	expect(200)
}

func TestJoinedFindingLeavesEachIncidentItsHarm(t *testing.T) {
	s := &state{}
	s.see(t, 11, "pay 0..10 message=full lost=1000")
	for i, round := range []struct{ found, want float64 }{{1050, 50}, {1100, 100}, {1080, 100}} {
		s.see(t, float64(13+i), fmt.Sprint("pay 0.. message=denied lost=", round.found))
		if len(s.Incidents) != 2 {
			t.Fatalf("round %d has %d incidents", i, len(s.Incidents))
		}
		first := s.Incidents[0].Finding.Harm.Lost
		second := s.Incidents[1].Finding.Harm.Lost
		if first != 1000 || second != round.want {
			t.Errorf("round %d: they have lost %g and %g requests, want 1000 and %g", i, first, second, round.want)
		}
	}
}

func TestOutageThatReturnsMildly(t *testing.T) {
	s := &state{}
	s.see(t, 4, "pay 0..3 severity=critical")
	s.see(t, 9, "pay 6..8 severity=minor", "mail 6..8")
	r := s.Incidents[0]
	for _, o := range s.Incidents {
		o.Until = o.Finding.Until
		o.Labels = nil // its alert is over
	}
	if first := s.removable(minute(600))[0].Finding; first.Service != "mail" {
		t.Errorf("%s is removed first", first.Title)
	}
	r.Finding.Counted = &findings.Counts{}
	s.joinSpells()
	if i := r.listed(); i.Finding.Severity != findings.Critical || i.Finding.Counted == nil || minuteOf(i.Returned) != 6 {
		t.Errorf("it returned at minute %g as %+v", minuteOf(i.Returned), i.Finding)
	}
	if got := latestSeverity(r.Finding); got != findings.Minor {
		t.Errorf("a dismissal would hold up to the severity %s", got)
	}
}

func TestEarlyViewOfAnotherIncidentIsNotListed(t *testing.T) {
	for name, c := range map[string]struct {
		echo, other string
		isKept      bool
	}{
		"its service is blamed":  {"pay 0.. severity=minor kind=slow op=a", "pay 0.. op=b", false},
		"another service is":     {"pay 0.. severity=minor kind=slow op=a", "web 0..", true},
		"it has had an alert":    {"pay 0.. kind=slow op=a", "pay 0.. op=b", true},
		"the other is minor too": {"pay 0.. severity=minor kind=slow op=a", "pay 0.. op=b severity=minor", true},
		"the other began later":  {"pay -9.. severity=minor kind=slow op=a", "pay 0.. op=b", true},
	} {
		t.Run(name, func(t *testing.T) {
			s := &state{}
			s.see(t, 2, c.echo, c.other)
			for at := 3.0; at < 20; at++ {
				s.see(t, at, c.other)
			}
			isKept := s.find(func(r *incident) bool { return r.Finding.Kind == findings.Slow && r.isListed() }) != nil
			if isKept != c.isKept || len(s.Incidents) != 2 {
				t.Errorf("the incident is listed: %t, and %d IDs are left", isKept, len(s.Incidents))
			}
		})
	}
}
