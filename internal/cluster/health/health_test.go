package health

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/cluster/ring"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/backend/bucket"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

const all = ring.Distributor | ring.Ingester | ring.Frontend | ring.Querier | ring.Compactor

var (
	small = map[string]ring.Roles{"a": all, "b": all, "c": all}
	split = map[string]ring.Roles{"i1": ring.Ingester, "i2": ring.Ingester, "i3": ring.Ingester, "f1": ring.Frontend, "f2": ring.Frontend,
		"q1": ring.Querier | ring.Compactor, "q2": ring.Querier | ring.Compactor}
)

// lab is a cluster on a virtual clock. Records reach all members at once, and addresses are names.
type lab struct {
	*testing.T
	monitors map[string]*Monitor

	mu        sync.Mutex
	records   map[string]ring.Instance
	noBucket  map[string]bool // requests hang
	noWrites  map[string]bool // its writes are denied
	noCalls   map[string]bool // its connections are broken, but it gossips
	noQueries map[string]bool // only its links between frontends and queriers are broken
	apart     map[string]bool // it neither connects nor gossips
	forgets   bool            // the ring has forgotten the dead
	requests  int
	moves     int // changes of Withdrawn
}

func inLab(t *testing.T, layout map[string]ring.Roles, test func(*lab)) {
	testwait.Bubble(t, func(t *testing.T) {
		l := &lab{T: t, monitors: map[string]*Monitor{}, records: map[string]ring.Instance{}, noBucket: map[string]bool{}, noWrites: map[string]bool{},
			noCalls: map[string]bool{}, noQueries: map[string]bool{}, apart: map[string]bool{}}
		for name, roles := range layout {
			l.records[name] = ring.Instance{Name: name, Address: name, State: ring.Active, Roles: roles}
		}
		for name, roles := range layout {
			l.monitors[name] = New(Options{Name: name, Roles: roles, Replicas: 3, Bucket: Watch(l.bucketOf(name)), Logger: slog.New(slog.DiscardHandler),
				View: func() *ring.View { return l.viewOf(name) }, Tell: func(h ring.Health) { l.tell(name, h) },
				Broken: func(to []string) []string { return l.broken(name, to) }})
		}
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		for _, m := range l.monitors {
			running.Go(func() { m.Run(ctx) })
		}
		defer running.Wait()
		defer stop()
		time.Sleep(10500 * time.Millisecond) // between two checks
		test(l)
	})
}

func (l *lab) change(f func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f()
}

func (l *lab) set(of map[string]bool, to bool, names ...string) {
	l.change(func() {
		for _, name := range names {
			of[name] = to
		}
	})
}

func (l *lab) names() []string { return slices.Sorted(maps.Keys(l.monitors)) }

func (l *lab) bucketOf(name string) *backendtest.Memory {
	return &backendtest.Memory{Around: func(op, _ string, do func() error) error {
		var down, denied bool
		l.change(func() { down, denied = l.noBucket[name], l.noWrites[name]; l.requests++ })
		if denied && slices.Contains([]string{"Put", "Swap", "Create"}, op) {
			return errors.New("denied")
		}
		if down {
			time.Sleep(2 * time.Second)
			return errors.New("no answer")
		}
		return do()
	}}
}

func (l *lab) viewOf(name string) *ring.View {
	l.mu.Lock()
	defer l.mu.Unlock()
	alive := func(i *ring.Instance) bool { return l.apart[i.Name] == l.apart[name] }
	var known []*ring.Instance
	for _, i := range l.records {
		if alive(&i) || !l.forgets {
			known = append(known, &i)
		}
	}
	return ring.NewView(known, alive)
}

func (l *lab) tell(name string, h ring.Health) {
	l.change(func() {
		i := l.records[name]
		if i.Withdrawn != h.Withdrawn {
			l.moves++
		}
		i.Health = h
		l.records[name] = i
	})
}

func (l *lab) broken(name string, to []string) []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(to), func(other string) bool {
		isQuery := l.records[name].Roles&ring.Frontend != 0 && l.records[other].Roles&ring.Querier != 0
		isCut := l.noCalls[name] || l.noCalls[other] || isQuery && (l.noQueries[name] || l.noQueries[other])
		return other == name || !isCut
	})
}

// wantOwners lets time pass, and checks who gets the work of a role.
func (l *lab) wantOwners(after time.Duration, role ring.Roles, want string) {
	l.Helper()
	time.Sleep(after)
	v, owners := l.viewOf(l.names()[len(l.monitors)-1]), map[string]bool{}
	for n := range 100 {
		owners[v.First(role, fmt.Sprint(n))] = true
	}
	if got := strings.Join(slices.Sorted(maps.Keys(owners)), " "); got != want {
		l.Errorf("the work of the %s goes to %s, want %s", role, got, want)
	}
}

func (l *lab) wantMoves(want int) {
	l.Helper()
	l.change(func() {
		if l.moves != want {
			l.Errorf("members have withdrawn or returned %d times, want %d", l.moves, want)
		}
	})
}

// those returns the names of the members that match.
func (l *lab) those(matches func(*Monitor) bool) string {
	return strings.Join(slices.DeleteFunc(l.names(), func(name string) bool { return !matches(l.monitors[name]) }), " ")
}

func isCutOff(m *Monitor) bool { return m.Status().IsCutOff() }

func speaks(m *Monitor) bool {
	_, speaks := m.Outage()
	return speaks
}

func TestIdleHostWithoutTheBucketLeavesEveryRoleWithinAMinute(t *testing.T) {
	inLab(t, small, func(l *lab) {
		l.set(l.noBucket, true, "a")
		time.Sleep(time.Minute)
		for _, role := range []ring.Roles{ring.Frontend, ring.Querier, ring.Compactor, ring.Ingester} {
			l.wantOwners(0, role, "b c")
		}
		if got := l.those(isCutOff) + l.those(speaks); got != "" {
			l.Errorf("%s is cut off, or tells of an outage", got)
		}
		l.set(l.noBucket, false, "a")
		l.wantOwners(25*time.Second, ring.Frontend, "b c")
		l.wantOwners(45*time.Second, ring.Frontend, "a b c")
	})
}

func TestFailedRequestIsFollowedUp(t *testing.T) {
	inLab(t, split, func(l *lab) {
		l.set(l.noBucket, true, "f1")
		if _, _, err := l.monitors["f1"].o.Bucket.Read(l.Context(), "any", ""); err == nil {
			l.Fatal("the request succeeds")
		}
		l.wantOwners(22*time.Second, ring.Frontend, "f2")
	})
}

// Its probes fail, as they do if they wait for a connection.
func TestBusyProcessKeepsTheBucket(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		b := Watch(&backendtest.Memory{Around: func(_, key string, do func() error) error {
			if key != backend.ClaimKey {
				return do()
			}
			time.Sleep(probeTimeout)
			return context.DeadlineExceeded
		}})
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { b.run(ctx, false, func() bool { return true }) })
		defer running.Wait()
		defer stop()
		for range 20 {
			time.Sleep(3500 * time.Millisecond)
			_, _, _ = b.Read(ctx, "absent", "")
			if b.isDown() {
				t.Fatal("the bucket counts as down, although it answers")
			}
		}
		time.Sleep(30 * time.Second)
		if !b.isDown() {
			t.Error("the bucket counts as up, although it answers nothing")
		}
	})
}

func TestMemberWithoutItsPeersWithdraws(t *testing.T) {
	for _, tc := range []struct {
		layout             map[string]ring.Roles
		cut                []string
		frontends, readers string
	}{
		{split, []string{"f1"}, "f2", "q1 q2"},
		{split, []string{"q1"}, "f1 f2", "q2"},
		{split, []string{"i1"}, "f1 f2", "q1 q2"},       // answers are complete without one zone
		{split, []string{"q1", "q2"}, "f1 f2", "q1 q2"}, // nobody could do better
		{small, []string{"a"}, "b c", "b c"},            // its frontend reaches only its own querier
	} {
		inLab(t, tc.layout, func(l *lab) {
			l.set(l.noCalls, true, tc.cut...)
			l.wantOwners(20*time.Second, ring.Frontend, tc.frontends)
			l.wantOwners(0, ring.Querier, tc.readers)
			l.wantOwners(0, ring.Compactor, tc.readers)
		})
	}
}

func TestFlappingLinkMovesWorkOnce(t *testing.T) {
	inLab(t, split, func(l *lab) {
		for range 12 {
			l.set(l.noCalls, true, "f1")
			time.Sleep(10 * time.Second)
			l.set(l.noCalls, false, "f1")
			time.Sleep(15 * time.Second)
		}
		l.wantOwners(0, ring.Frontend, "f2")
		l.wantMoves(1)
	})
}

// Only one member has work, and notices the outage by itself.
func TestOutageMovesNothing(t *testing.T) {
	for _, layout := range []map[string]ring.Roles{small, split} {
		inLab(t, layout, func(l *lab) {
			first := l.viewOf("").With(ring.Frontend)[0].Name
			for range 3 {
				l.set(l.noBucket, true, l.names()...)
				_, _ = l.monitors[first].o.Bucket.Folders(l.Context(), "")
				time.Sleep(time.Minute)
				if out, speakers := l.those(isCutOff), l.those(speaks); out != "" || speakers != first {
					l.Errorf("%q are cut off, and %q tell of the outage", out, speakers)
				}
				l.set(l.noBucket, false, l.names()...)
				time.Sleep(10 * time.Second)
			}
			l.wantMoves(0)
		})
	}
}

func TestFaultOfAMajorityMovesNothing(t *testing.T) {
	inLab(t, small, func(l *lab) {
		l.set(l.noBucket, true, "b", "c")
		l.wantOwners(5*time.Minute, ring.Frontend, "a b c")
		l.wantMoves(0)
		if got := l.those(speaks); got != "b" {
			l.Errorf("%q tell of the outage", got)
		}
	})
}

// The member could not load the state of the work.
func TestNobodyReturnsDuringAnOutage(t *testing.T) {
	inLab(t, split, func(l *lab) {
		l.set(l.noBucket, true, "f1")
		l.wantOwners(2*time.Minute, ring.Frontend, "f2")
		l.set(l.noBucket, true, l.names()...)
		l.wantOwners(5*time.Minute, ring.Frontend, "f2")
		l.wantMoves(1)
	})
}

// Readiness would otherwise take out the only frontend that can answer.
func TestLastMemberOfARoleHasNotLeftIt(t *testing.T) {
	inLab(t, split, func(l *lab) {
		hasLeft := func(m *Monitor) bool { return m.Status().HasLeft(ring.Frontend) }
		l.set(l.noBucket, true, "f1")
		time.Sleep(2 * time.Minute)
		if got := l.those(hasLeft); got != "f1" {
			l.Errorf("%q have left, want f1", got)
		}
		l.set(l.apart, true, "f2")
		l.wantOwners(5*time.Second, ring.Frontend, "f1")
		if got := l.those(hasLeft); got != "" {
			l.Errorf("%s has left, although no other frontend is there", got)
		}
	})
}

func TestOutageTakesNoWithdrawnMemberOut(t *testing.T) {
	inLab(t, small, func(l *lab) {
		want := func(names string) {
			l.Helper()
			time.Sleep(2 * time.Minute)
			if got := l.those(func(m *Monitor) bool { return m.Status().HasLeft(all) }); got != names {
				l.Errorf("%q have left, want %q", got, names)
			}
		}
		l.set(l.noBucket, true, "a")
		want("a")
		l.set(l.noBucket, true, "b", "c")
		want("")
		l.set(l.noBucket, false, "b", "c")
		want("a")
		l.wantMoves(1)
	})
}

func TestRefusalIsNoOutage(t *testing.T) {
	for kind, want := range map[*bucket.Kind]bool{bucket.Denied: true, bucket.Connection: false} {
		testwait.Bubble(t, func(t *testing.T) {
			store := &backendtest.Memory{Around: func(string, string, func() error) error { return bucket.WithKind(errors.New("no"), kind) }}
			m := New(Options{Roles: all, Bucket: Watch(store)})
			ctx, stop := context.WithTimeout(t.Context(), time.Minute)
			defer stop()
			m.Run(ctx)
			if s := m.Status(); s.Faults != ring.NoBucket || s.IsRefused != want {
				t.Errorf("after errors of the kind %s, the status is %+v", kind.Name, s)
			}
		})
	}
}

func TestRecoveringMemberStandsIn(t *testing.T) {
	inLab(t, split, func(l *lab) {
		l.set(l.noCalls, true, "f1")
		l.wantOwners(time.Minute, ring.Frontend, "f2")
		l.set(l.noCalls, false, "f1")
		l.set(l.noCalls, true, "f2")
		l.wantOwners(20*time.Second, ring.Frontend, "f1")
	})
}

func TestNobodyWithdrawsBesideAnOlderRelease(t *testing.T) {
	inLab(t, split, func(l *lab) {
		l.change(func() { l.records["old"] = ring.Instance{Name: "old", State: ring.Active, Roles: ring.Frontend} })
		l.set(l.noBucket, true, "f1")
		l.wantOwners(5*time.Minute, ring.Frontend, "f1 f2 old")
		l.change(func() { delete(l.records, "old") })
		l.wantOwners(20*time.Second, ring.Frontend, "f2")
	})
}

func TestCutOffHost(t *testing.T) {
	inLab(t, small, func(l *lab) {
		want := func(after time.Duration, names string) {
			l.Helper()
			time.Sleep(after)
			if out, speakers := l.those(isCutOff), l.those(speaks); out != names || speakers != "" {
				l.Errorf("%q are cut off, want %q; %q tell of an outage", out, names, speakers)
			}
		}
		l.set(l.apart, true, "a")
		want(time.Minute, "")
		l.set(l.noBucket, true, "a")
		want(10*time.Second, "a")
		l.change(func() { l.forgets = true })
		want(5*time.Minute, "a")
		l.set(l.noBucket, false, "a")
		want(5*time.Second, "")
	})
}

func TestProbesOnlyFillSilence(t *testing.T) {
	inLab(t, small, func(l *lab) {
		for range 10 {
			for _, m := range l.monitors {
				_, _, _ = m.o.Bucket.Read(l.Context(), "absent", "")
			}
			time.Sleep(30 * time.Second)
		}
		l.change(func() {
			if l.requests != 30 {
				l.Errorf("busy members have sent %d probes", l.requests-30)
			}
			l.requests = 0
		})
		time.Sleep(10 * time.Minute)
		l.change(func() {
			if l.requests > 3*15 {
				l.Errorf("three idle members have sent %d probes in ten minutes", l.requests)
			}
		})
	})
}

func TestFaultyQueriersAreBetterThanNone(t *testing.T) {
	for _, tc := range []struct {
		cut  []string
		want string
	}{{[]string{"q1"}, ""}, {[]string{"q1", "q2"}, "f1 f2"}, {[]string{"f1"}, "f1"}} {
		inLab(t, split, func(l *lab) {
			// q1 stays the only sound querier, because it still reaches the ingesters.
			l.set(l.noBucket, true, "q2")
			l.set(l.noQueries, true, tc.cut...)
			time.Sleep(2 * time.Minute)
			if got := l.those(func(m *Monitor) bool { return m.Status().LacksQueriers }); got != tc.want {
				l.Errorf("with %v cut, %q lack queriers, want %q", tc.cut, got, tc.want)
			}
		})
	}
}
