package incidents

import (
	"context"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
)

// inEnvironments is a lab whose spans are in some environments.
type inEnvironments struct {
	*lab
	n int
}

func (e inEnvironments) Rollups(_ context.Context, _ tenant.ID, r *rollups.Request) (*rollups.Answer, error) {
	a := &rollups.Answer{}
	for i := range e.n {
		key := rollups.Key{Service: "web", Environment: fmt.Sprint(i), Attributes: rollups.JoinAttributes(make([]string, len(r.Attributes))...)}
		point := rollups.Point{Minute: r.From}
		point.Calls = 1
		a.Series = append(a.Series, rollups.Series{Key: key, Points: []rollups.Point{point}})
	}
	return a, nil
}

// The rounds are as frequent as in release 0.3.0, in which each of them read the last week by the hour.
func TestWorkOfTheBackground(t *testing.T) {
	for _, c := range []struct {
		environments int
		notify       bool
		// recent and hourly are the detections in an hour, and those of them that read the last week.
		recent, hourly int
	}{{1, false, 12, 4}, {3, false, 36, 12}, {1, true, 60, 4}, {3, true, 180, 12}} {
		inLab(t, func(t *testing.T, l *lab) {
			l.limits.Notify = c.notify
			k, recent, hourly := l.keeper(), 0, 0
			k.o.Querier = inEnvironments{l, c.environments}
			k.find = func(_ context.Context, _ spans.Counter, _ tenant.ID, r findings.Request) (*findings.Answer, error) {
				l.set(func() {
					recent++
					if !r.SkipHourly {
						hourly++
					}
				})
				return &findings.Answer{}, nil
			}
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			go k.Run(ctx, duty.New(duty.Options{Store: l.store}))
			time.Sleep(20*time.Minute + time.Second/2)
			l.set(func() { recent, hourly = 0, 0 })
			time.Sleep(time.Hour)
			l.set(func() {
				if recent != c.recent || hourly > c.hourly {
					t.Errorf("%+v: %d detections, %d of them of the last week", c, recent, hourly)
				}
			})
		})
	}
}

// Most tenants have no incident, so this is what each active tenant costs. The write stores the coverage.
func TestStoreRequestsOfRoundsWithoutIncidents(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		l.limits.Notify = false
		k, requests := l.keeper(), map[string]int{}
		k.o.Querier = inEnvironments{l, 1}
		k.o.Tombstones = func(context.Context, tenant.ID) ([]Tombstone, error) {
			l.set(func() { requests["Read the manifest"]++ })
			return nil, nil
		}
		l.store.Around = func(op, key string, do func() error) error {
			if name, ok := strings.CutPrefix(key, string(acme)+"/"); ok {
				l.set(func() { requests[op+" "+name]++ })
			}
			return do()
		}
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go k.Run(ctx, duty.New(duty.Options{Store: l.store}))
		time.Sleep(20*time.Minute + time.Second/2)
		l.set(func() { clear(requests) })
		const rounds = 12
		time.Sleep(rounds * l.cfg.HistoryInterval)
		want := map[string]int{"Read the manifest": rounds, "Read state/findings": rounds, "Swap state/findings": rounds}
		l.set(func() {
			if !maps.Equal(requests, want) {
				t.Errorf("the requests are %v, want %v", requests, want)
			}
		})
	})
}

// watched passes each request for rollups and its answer through a function.
type watched struct {
	frontend.Counter
	see func(*rollups.Request, *rollups.Answer) error
}

func (w watched) Rollups(ctx context.Context, id tenant.ID, r *rollups.Request) (*rollups.Answer, error) {
	a, err := w.Counter.Rollups(ctx, id, r)
	if err != nil {
		return nil, err
	}
	return a, w.see(r, a)
}

func TestRequestsOfARoundDoNotGrowWithEnvironments(t *testing.T) {
	requests := map[int]int{}
	for _, environments := range []int{1, 2, 5} {
		inShop(t, 1, func(t *testing.T, s *shop) {
			for n := range environments {
				s.send(visits{from: 0, to: 21, environment: "stage-"[:n+1]})
			}
			s.roundAt(20)
			s.o.Querier = watched{s.o.Querier, func(*rollups.Request, *rollups.Answer) error {
				requests[environments]++
				return nil
			}}
			s.detections = 0
			s.roundAt(21)
			if s.detections != environments || requests[environments] != requests[1] {
				t.Errorf("%d detections; requests by the number of environments: %v", s.detections, requests)
			}
		})
	}
}

func TestAgesOfEnvironmentsAreReadOnceAnHour(t *testing.T) {
	inShop(t, 1, func(t *testing.T, s *shop) {
		s.sendTowns(in(production).between(-120, 110).at(2), in(always("try")).between(8, 25).at(2))
		var reads []float64
		s.o.Querier = watched{s.o.Querier, func(r *rollups.Request, _ *rollups.Answer) error {
			if r.To-r.From >= 2*youngHours*60 && len(r.Services) == 0 {
				reads = append(reads, math.Floor(time.Since(opening).Minutes()))
			}
			return nil
		}}
		for m := 98.0; m <= 106; m++ {
			if m == 101 {
				s.stones = []Tombstone{{Seq: 1}}
			}
			s.roundAt(m)
		}
		if want := []float64{98, 101, 104}; !slices.Equal(reads, want) { // an hour ends at minute 103
			t.Errorf("they were read at the minutes %v, want %v", reads, want)
		}
	})
}

// Whatever becomes of a request for all environments, each has the findings that it has alone.
func TestEnvironmentsTogetherAndAlone(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 1))
	inShop(t, rng.Uint64(), func(t *testing.T, s *shop) {
		names := []string{"dev", "production", "staging"}
		for _, name := range names {
			s.send(visits{from: 0, to: 25, environment: name, faults: randomFaults(rng, 1, 18, 2, 10, 10)})
		}
		detect := func(ctx context.Context, q frontend.Counter) map[string][]string {
			d := &detector{q: q, find: findings.Find, judge: findings.Judge, id: tenant.Single}
			a, err := d.detect(ctx, findings.Request{Start: minute(0), End: minute(25), Causes: true})
			if err != nil || len(a.Lacks) > 0 {
				t.Fatal(err, a)
			}
			summaries := map[string][]string{}
			for _, f := range a.Findings {
				summaries[f.Environment] = append(summaries[f.Environment], f.Summary)
			}
			return summaries
		}
		want := map[string][]string{}
		for _, name := range names {
			want[name] = detect(frontend.WithEnvironment(t.Context(), name), s.o.Querier)[name]
		}
		for what, spoil := range map[string]func(*rollups.Request, *rollups.Answer) error{
			"answered": func(*rollups.Request, *rollups.Answer) error { return nil },
			"refused": func(r *rollups.Request, _ *rollups.Answer) error {
				if r.By&rollups.ByEnvironment == 0 {
					return nil
				}
				return r.CheckSize(maxTogetherBytes + 1)
			},
			"folded": func(r *rollups.Request, a *rollups.Answer) error {
				for i := 0; r.MaxBytes > 0 && r.By&rollups.ByEnvironment != 0 && i < len(a.Series); i++ {
					a.Series[i].Operation = rollups.OtherOperations
				}
				return nil
			},
		} {
			got := detect(t.Context(), watched{s.o.Querier, spoil})
			if len(got) != len(names) || !reflect.DeepEqual(got, want) {
				t.Errorf("%s:\ngot  %q\nwant %q", what, got, want)
			}
		}
	})
}

func TestIncidentOutsideTheRecordIsDetectedOnce(t *testing.T) {
	inShop(t, 1, func(t *testing.T, s *shop) {
		sent := visits{from: 0, to: 45, faults: []fault{{place: "s1", from: 15, to: 22, failing: 1, message: "marker"}}}
		s.send(sent)
		time.Sleep(time.Until(minute(40)))
		id := s.page()[0].IncidentID
		expect := func(when string, incidents, detections int) {
			t.Helper()
			s.detections = 0
			found := s.history(Query{ID: id})
			if len(found) != incidents || s.detections != detections {
				t.Errorf("%s: %d incidents from %d detections", when, len(found), s.detections)
			}
		}
		s.empty()
		expect("before its spans have arrived", 0, 1)
		s.send(sent)
		expect("at first", 1, 1)
		time.Sleep(countedFor - time.Second)
		expect("on a refresh", 1, 0)
		s.empty()
		s.stones = []Tombstone{{Seq: 1}}
		expect("after a deletion", 0, 1)
	})
}

// An incident that has ended is described at once, and again when its final form is due, but not in between.
func TestEndedIncidentIsNotExaminedInEveryRound(t *testing.T) {
	withSeed(t, func(t *testing.T, s *shop, rng *rand.Rand) {
		of := randomFaults(rng, 1, 25, 10, 5, 8)[0]
		s.send(visits{to: 70, faults: []fault{of}})
		var described []int // how many whole minutes after the end
		for m := 20.0; m < 65; m++ {
			s.roundAt(m)
			if m > of.to && s.stored().find(func(r *incident) bool { return minuteOf(r.Seen) == m }) != nil {
				described = append(described, int(m-of.to))
			}
			if m > of.to+3 && s.cardOf(s.page(), of).Until == 0 {
				t.Errorf("at minute %g, %+v has not ended", m, of)
			}
		}
		if slices.ContainsFunc(described, func(m int) bool { return m >= 5 && m < 9 }) || slices.Max(described) < 9 {
			t.Errorf("it was described %v minutes after its end", described)
		}
		if final := slices.DeleteFunc(slices.Clone(described), func(m int) bool { return m < 9 }); len(final) > 1 {
			t.Errorf("it got its final form %v minutes after its end", final)
		}
		recorded, fresh := s.cardOf(s.page(), of), s.cardOf(s.ask(nil, opening, time.Now()), of)
		if recorded.Summary != fresh.Summary || len(recorded.Series.Values) != len(fresh.Series.Values) {
			t.Errorf("the record has %s\nand the spans give %s", recorded.Summary, fresh.Summary)
		}
	})
}

// Only an incident that the history has can wait. Spans that are too few to make their hour a gap may show a new one.
func TestIncidentThatAppearsAfterItsEndNotifies(t *testing.T) {
	inShop(t, 1, func(t *testing.T, s *shop) {
		s.limits.MinSeverity = "minor"
		s.send(visits{to: 50})
		for m := 30.0; m <= 35; m++ {
			s.roundAt(m)
		}
		s.empty()
		s.send(visits{to: 50, faults: []fault{{place: "s1", from: 31, to: 34, failing: 1, message: "late"}}})
		s.roundAt(36)
		if past := s.history(Query{}); len(past) != 1 || past[0].Notified == 0 {
			t.Errorf("%+v", past)
		}
	})
}

// The worse incident has the place of the mild one, which must end although the place has an ongoing finding.
func TestWorseningThatAppearsLateEndsTheMildIncident(t *testing.T) {
	inShop(t, 1, func(t *testing.T, s *shop) {
		mild := fault{place: "s1", from: 30, to: 60, ms: 120}
		s.send(visits{to: 50, faults: []fault{mild}})
		for m := 35.0; m <= 41; m++ {
			s.roundAt(m)
		}
		s.empty()
		s.send(visits{to: 50, faults: []fault{mild, {place: "s1", from: 40, to: 60, ms: 2000}}})
		s.roundAt(42)
		s.roundAt(43)
		s.expect(s.page(), "s1 30..40; s1 40..")
	})
}
