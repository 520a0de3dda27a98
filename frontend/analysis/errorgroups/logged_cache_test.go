package errorgroups

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/engine/call"
	"github.com/clewtrace/clew/internal/engine/errorkind"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/storagetest/recordtest"
	"github.com/clewtrace/clew/storage/trace"
)

// ofUser returns an exception that is of a kind of its own, because a name is no number or ID.
func ofUser(n int) errorkind.Exception {
	name := []byte("gggggggg")
	for i := range name {
		name[i] += byte(n % 20)
		n /= 20
	}
	message := "no cart for user " + string(name)
	return errorkind.Exception{Type: "E", Message: message, Stack: "E: " + message + strings.Repeat("\n\tat shop.Cart.load(Cart.java:7)", 10)}
}

// outageOfUsers pushes n failed requests, in which each of three spans logs the exception of another user.
func (l *fixture) outageOfUsers(n int) {
	var records []recordtest.Record
	for i := range 3 * n {
		s := l.span(uint64(1+i/3), time.Duration(i)*time.Millisecond, "cart", "", "get")
		fail(s, "")
		e := ofUser(i)
		records = append(records, logged(s, e.Type, e.Message, e.Stack))
	}
	l.log(true, records...)
	l.Push("a", true)
}

func TestTheLargestRangeFitsIntoTheCache(t *testing.T) {
	const traces = 100 // of one page
	j := &joiner{classifier: new(errorkind.Classifier).Worker()}
	p := packer{traits: map[traits]*traits{}}
	var bytes int64
	for n := range traces {
		members := make([]member, defaultBounds.joinedSpans/defaultBounds.joinedTraces)
		for i := range members {
			members[i] = member{changed: true, span: &span{Exceptions: []errorkind.Exception{ofUser(7919 * (n*len(members) + i))}}}
		}
		joined := j.changesOf(members, func(*span) bool { return true })
		packed := p.pack(joined)
		bytes += entryBytes + packed.bytes
		for i, s := range (unpacker{}).unpack(trace.ID{}, packed).spans {
			if want := joined.spans[i].classes[0]; *s.classes[0] != *want {
				t.Fatalf("unpacked %+v, want %+v", s.classes[0], want)
			}
		}
	}
	if all := bytes / traces * int64(defaultBounds.joinedTraces); all > CacheBytes*tracesPercent/100 {
		t.Errorf("the traces of one range take %d bytes", all)
	}
}

func TestRefreshReadsOnlyWhatDoesNotFit(t *testing.T) {
	const traces = 1000
	l := newLab(t)
	l.outageOfUsers(traces)
	other := cache.Kind[int64]{Name: "other", Size: func(n int64) int64 { return n }}
	for _, c := range []struct{ budget, mostRead int }{{1 << 20, 0}, {1 << 19, traces / 2}} {
		joined := cache.New(int64(c.budget), nil)
		other.Put(joined, cache.Key{Tenant: "b"}, int64(c.budget/5))
		request := func(f *finder) {
			f.Cache = joined
			f.messages = 5
		}
		l.measure(request)
		a, w := l.measure(request)
		if w.returned/2 > c.mostRead {
			t.Errorf("with %d bytes, a refresh reads %d traces", c.budget, w.returned/2)
		}
		l.sameAnswer("a refresh", a, request)
		if _, kept := other.Get(joined, cache.Key{Tenant: "b"}); !kept {
			t.Errorf("with %d bytes, the entry of another tenant is evicted", c.budget)
		}
	}
}

// TestEachTryGetsFurther has a querier that runs out of time in any search for more than some traces.
func TestEachTryGetsFurther(t *testing.T) {
	l := newLab(t)
	l.outage(2500, 0, time.Hour, true)
	joined := cache.New(4<<20, nil)
	ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
	defer cancel()
	try := func(most int) *Answer {
		slow := call.RunnerFunc(func(ctx context.Context, c call.Call) (any, error) {
			answer, err := call.To(l.Querier).Run(ctx, c)
			if found, ok := answer.(*traceql.SearchAnswer); ok && err == nil && len(found.Traces) > most {
				return nil, context.DeadlineExceeded
			}
			return answer, err
		})
		return l.find(ctx, func(f *finder) {
			f.q = call.Methods{Runner: slow}
			f.Cache = joined
			f.Before = 0
		})
	}
	if cut := fmt.Sprint(try(10).Cut); !strings.Contains(cut, "of 0 traces") || !strings.Contains(cut, "Raise that timeout") {
		t.Errorf("without progress: %s", cut)
	}
	if cut := fmt.Sprint(try(1200).Cut); !strings.Contains(cut, "of 1\u2009000 traces") || !strings.Contains(cut, "Try again") {
		t.Errorf("the first try: %s", cut)
	}
	if a := try(1200); len(a.Cut) > 0 || summary(a.Groups) != "E|no order <*>|Price.java 2500" {
		t.Errorf("the second try: %s, %q", summary(a.Groups), a.Cut)
	}
}

func TestRecordWithOnlyAStack(t *testing.T) {
	l := newLab(t)
	const stack = "java.io.IOException: disk gone\n\tat shop.Cart.load(Cart.java:7)"
	for _, at := range []time.Duration{-time.Hour, time.Minute} {
		s := l.span(0, at, "cart", "", "get")
		fail(s, "")
		l.log(false, logged(s, "", "", stack))
	}
	l.Push("a", false)
	a := l.find(t.Context(), nil)
	if got := summary(a.Groups); got != "java.io.IOException|disk gone|Cart.java 1" || a.Groups[0].State == New {
		t.Errorf("%s: %+v", got, a.Groups[0])
	}
}
