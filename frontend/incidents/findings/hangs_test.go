package findings

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/incidents/conditions/paging"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// open keeps a span from arriving, as if it had not ended.
func (s *step) open(is bool) *step {
	s.unsent = is
	return s
}

// inPod puts a span and its children into a pod. They must be of one service.
func (s *step) inPod(name string, number int) *step {
	s.resource = map[string]any{"k8s.pod.name": fmt.Sprint(name, "-", number)}
	for _, c := range s.children {
		if c.service == "" {
			c.inPod(name, number)
		}
	}
	return s
}

// waitingFor returns a request to web that has some steps, and then waits for a callee without a timeout.
func waitingFor(hangs bool, callee *step, steps ...*step) *step {
	return server("web", 5, append(steps, client(1, callee.open(hangs)).open(hangs))...).open(hangs)
}

func TestHangsPage(t *testing.T) {
	const from = -6
	checkPaging(t, map[string]pagingCase{
		"an operation, after its query": {pages: "errors web own -6..", says: "100 % of the requests to web (export) hang since", root: func(m, i int) *step {
			return pick(i < 40, server("web", 5, query(2)), named("export", server("web", 5, query(2))).open(m >= from))
		}},
		"its workers are soon all taken": {pages: "errors web own -6..", says: "100 % of the requests to web (export) hang", root: func(m, i int) *step {
			export := named("export", server("web", 5, query(2))).open(m >= from)
			return pick(i < 45, server("web", 5, query(2)), pick(m > from, nil, export))
		}},
		"a whole entry": {pages: "errors web own -6..", says: "100 % of the requests to web", root: func(m, _ int) *step {
			return server("web", 5, query(2)).open(m >= from)
		}},
		"thin routes": {pages: "errors web own -6..", says: "50 % of the requests to web hang", root: func(m, i int) *step {
			return named(fmt.Sprintf("GET /%c%c", 'g'+i/10, 'g'+i%10), server("web", 5, query(2))).open(m >= from && i%2 == 0)
		}},
		"a pod of the entry": {pages: "errors web own -6..", says: `"web-0"`, root: func(m, i int) *step {
			return server("web", 5, query(2)).open(m >= from && i%3 == 0).inPod("web", i%3)
		}},
		"half of the requests in a pod of the entry": {pages: "errors web own -6..", says: `"web-0"`, root: func(m, i int) *step {
			return server("web", 5, query(2)).open(m >= from && i%4 == 0).inPod("web", i%2)
		}},
		"a pod of the entry and its probes, before any step": {pages: "errors web own -6..", says: `"web-0"`, root: func(m, i int) *step {
			return pick(m >= from && i%3 == 0, nil, pick(i < 3, probe("web"), waitingFor(false, server("cart", 5))).inPod("web", i%3))
		}},
		"a pod of the entry whose workers are soon all taken": {pages: "errors web own -6..", says: `"web-0"`, root: func(m, i int) *step {
			hangs := m >= from && i%3 == 0
			return pick(hangs && m > from, nil, server("web", 5, query(2)).open(hangs).inPod("web", i%3))
		}},
		"a route beside a few streams": {pages: "errors web own -6..", says: "(export) hang", root: func(m, i int) *step {
			return pick(i < 5, streamOfWeb(m, i), named("export", server("web", 5, query(2))).open(m >= from))
		}},
		"an inner pod, before any step": {pages: "errors cart own -6..", says: `"cart-0"`, root: func(m, i int) *step {
			return waitingFor(m >= from && i%3 == 0, server("cart", 5).inPod("cart", i%3))
		}},
		"an inner service, after its query": {pages: "errors cart own -6..", says: "The requests hang in cart.", root: func(m, _ int) *step {
			return waitingFor(m >= from, server("cart", 5, query(2)), query(2))
		}},
		"an inner service, before any step": {pages: "errors cart own -6..", says: "cart, which answers nobody", root: func(m, _ int) *step {
			return waitingFor(m >= from, server("cart", 5), query(2))
		}},
		"the first of two providers": {pages: "errors web pay dependency -6..", root: func(m, _ int) *step {
			return server("web", 5, query(2), peer("pay", 20).open(m >= from), peer("mail", 20).open(m >= from)).open(m >= from)
		}},
		"sampled traffic": {pages: "errors web own -6..", says: "About 720 requests", root: func(m, i int) *step {
			const oneInFour = "ot=th:c"
			s := server("web", 5, query(2)).open(m >= from && i%2 == 0)
			s.traceState = oneInFour
			s.children[0].traceState = oneInFour
			return s
		}},
	})
}

func TestWhatOnlyLooksLikeAHangPagesNobody(t *testing.T) {
	const from = -6
	checkPaging(t, map[string]pagingCase{
		"demand falls": {root: func(m, i int) *step {
			return pick(m >= from && i%2 == 0, nil, waitingFor(false, server("cart", 5).inPod("cart", i%3), query(2)))
		}},
		"most demand goes, and one pod keeps a little more": {root: func(m, i int) *step {
			return pick(m >= from && i >= 13, nil, waitingFor(false, server("cart", 5).inPod("cart", i%4)))
		}},
		"demand falls, and orphans are usual": {root: func(m, i int) *step {
			return pick(i < 20, server("web", 5, query(2)).open(true), pick(m >= from && i%2 == 0, nil, server("web", 5, query(2))))
		}},
		"a pod is replaced as demand falls": {root: func(m, i int) *step {
			pod := pick(m >= from && i%3 == 0, 3, i%3)
			return pick(m >= from && i >= 42, nil, waitingFor(false, server("cart", 5).inPod("cart", pod)))
		}},
		"demand falls after a burst in one pod": {root: func(m, i int) *step {
			if m == from-3 && i == 0 {
				return job("report", repeated(600, func() *step { return client(0.01, server("cart", 0.1).inPod("cart", 0)) })...)
			}
			return pick(m >= from && i >= 42, nil, waitingFor(false, server("cart", 5).inPod("cart", i%3)))
		}},
		"a pod is removed": {root: func(m, i int) *step {
			return waitingFor(false, server("cart", 5).inPod("cart", i%pick(m >= from, 2, 3)))
		}},
		"the spans of a pod of the entry are lost": {root: func(m, i int) *step {
			return lostAtWeb(m >= from && i%3 == 0, server("cart", 5, query(2))).inPod("web", i%3)
		}},
		"so they are without any callee": {root: func(m, i int) *step {
			return server("web", 5).open(m >= from && i%3 == 0).inPod("web", i%3)
		}},
		"the spans of a node are lost": {root: func(m, i int) *step {
			cart := server("cart", 5).open(m >= from && i/3%3 == 0).inPod("cart", i/3%3)
			return lostAtWeb(m >= from && i%3 == 0, cart).inPod("web", i%3)
		}},
		"single spans are lost": {root: func(m, i int) *step {
			return server("web", 5, query(2).open(m >= from && i%3 == 1), query(2).open(m >= from && i%3 == 2)).open(m >= from && i%3 == 0)
		}},
		"a filter drops a route whose proxy gets answers": {root: func(m, i int) *step {
			route := routed(pick(i < 30, "/books", "/cart"), server("web", 5, query(2))).open(m >= from && i < 30)
			return envoy("edge", 1, route.answering(200)).answering(200)
		}},
		"demand falls, and a callee has streams at work": {root: func(m, i int) *step {
			partner := server("partner", 5, client(1, server("web", 5)))
			return pick(i%3 == 0, streamOfWeb(m, i), pick(m >= -4 && i%3 == 1, nil, partner))
		}},
		"the only client of a pod finishes": {root: func(m, i int) *step {
			return pick(i < 3, probe("web").inPod("web", i), pick(m >= from && i%3 == 0, nil, waitingFor(false, server("cart", 5)).inPod("web", i%3)))
		}},
		"the spans of a pod of the entry are lost with its probes": {root: func(m, i int) *step {
			isLost := m >= from && i%3 == 0
			return pick(i < 3, probe("web").open(isLost), lostAtWeb(isLost, server("cart", 5))).inPod("web", i%3)
		}},
		"the spans of long requests are lost": {root: func(m, i int) *step {
			return pick(i < 40, server("web", 5), pick(m >= -14, nil, exportOfWeb(i, m >= -15)))
		}},
		"requests always take three minutes": {root: func(m, _ int) *step {
			return server("web", 5, query(2), peer("models", 180e3).open(m >= -3)).open(m >= -3)
		}},
	})
}

// streamOfWeb returns a request that goes on for three minutes after its query.
func streamOfWeb(m, i int) *step {
	s := named("stream", server("web", 5, query(2), peer("feed", 1e12).open(true))).open(m >= -3)
	s.timeout = 3*time.Minute - time.Duration(i)*time.Millisecond
	return s
}

// exportOfWeb returns a request that takes about 90 seconds. A few are quick, or the route would count as a stream.
func exportOfWeb(i int, isOpen bool) *step {
	return named("export", server("web", 5, query(2), peer("files", pick(i%10 == 0, 50, 90e3)).open(isOpen))).open(isOpen)
}

// hangsIn returns the services whose requests hang, as the background round of a minute sees it.
func hangsIn(t *testing.T, w *world, m int) (services []string) {
	end := now.Add(time.Duration(m) * time.Minute)
	r := Request{Start: end.Add(-10 * time.Minute), End: end, LastRound: end.Add(-time.Minute)}
	for _, c := range Judge(t.Context(), w.querier, tenant.Single, r).Conditions {
		if c.Hang != nil && c.IsFiring() && c.Excuse == "" {
			services = append(services, c.Service)
		}
	}
	return services
}

func TestHangsPageIfRequestsAreUsuallyLong(t *testing.T) {
	w := newWorld(t)
	w.isEven = true
	w.run(45, 60, func(m, i int) *step { return pick(i < 40, server("web", 5), exportOfWeb(i, m >= -10)) })
	if got := hangsIn(t, w, 0); !slices.Equal(got, []string{"web"}) {
		t.Errorf("hangs in %q", got)
	}
}

// dipOfFleet has 24 services that lose most of their demand. The requests of the last one hang.
func dipOfFleet(t *testing.T) *world {
	const services = 24
	w := newWorld(t)
	w.isEven = true
	return w.run(25, 30*services, func(m, i int) *step {
		isMissing := m >= -6 && i/services%3 > 0
		if i%services == 0 {
			return server("web", 5, query(2)).open(isMissing)
		}
		return pick(isMissing, nil, server(fmt.Sprint("api-", i%services), 5))
	})
}

func TestHangsPageAmongManyFalls(t *testing.T) {
	w := dipOfFleet(t)
	if got := slices.Concat(hangsIn(t, w, -2), hangsIn(t, w, -1), hangsIn(t, w, 0)); !slices.Equal(slices.Compact(got), []string{"web"}) {
		t.Errorf("hangs in %q", got)
	}
}

// withoutPods is a source that cannot count by pod. It fails at once, or else when the time is up.
type withoutPods struct {
	*querier.Querier
	waits bool
}

func (s withoutPods) Rollups(ctx context.Context, id tenant.ID, r *rollups.Request) (*rollups.Answer, error) {
	if len(r.Attributes) == 0 {
		return s.Querier.Rollups(ctx, id, r)
	}
	if s.waits {
		<-ctx.Done()
	}
	return nil, errors.New("too many pods")
}

func TestHangChecksLeaveTimeForTheRest(t *testing.T) {
	w := dipOfFleet(t)
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		a, err := paging.Judge(ctx, withoutPods{w.querier, true}, tenant.Single, paging.Request{From: rollups.Of(now) - 10, To: rollups.Of(now)})
		if err != nil || a.Unread == nil || time.Since(began) > time.Minute/2 {
			t.Errorf("after %s: %v, %+v", time.Since(began), err, a)
		}
	})
}

func lostAtWeb(is bool, callee *step) *step {
	return server("web", 5, client(1, callee).open(is)).open(is)
}

// The hung requests never get their spans, so only the later ones can give the all-clear.
func TestHangLastsUntilItsRequestsFinishAgain(t *testing.T) {
	const from, to = -40, -15
	const unread = "orphans, and pods that cannot be read"
	orphans := func(m, i int) *step { return server("web", 5, query(2)).open(between(m, from, to) && i%3 == 0) }
	for name, root := range map[string]func(m, i int) *step{
		"orphans": orphans,
		unread:    orphans,
		"a pod whose workers are soon all taken": func(m, i int) *step {
			hangs := between(m, from, to) && i%3 == 0
			return pick(hangs && m > from, nil, server("web", 5, query(2)).open(hangs).inPod("web", i%3))
		},
		"orphans, and less demand afterwards": func(m, i int) *step {
			return pick(m >= to && i%3 == 0, nil, server("web", 5, query(2)).open(between(m, from, to) && i%3 == 0))
		},
		"a silent pod, which is then removed": func(m, i int) *step {
			return waitingFor(between(m, from, to) && i%3 == 0, server("cart", 5).inPod("cart", pick(m < to, i%3, 1+i%2)))
		},
	} {
		w := newWorld(t)
		w.isEven = true
		w.run(80, 60, root)
		source := pick[spans.Counter](name == unread, withoutPods{Querier: w.querier}, w.querier)
		var known []paging.Condition
		for m := from + 3; m <= to+12; m++ {
			end := now.Add(time.Duration(m) * time.Minute)
			j := Judge(t.Context(), source, tenant.Single, Request{Start: end.Add(-10 * time.Minute), End: end, Known: known})
			if len(j.Conditions) == 0 || j.Unread != nil && name != unread || len(known) > 0 && !j.Conditions[0].IsSame(&known[0]) {
				t.Fatalf("%s: minute %d has %+v, %v", name, m, j.Conditions, j.Unread)
			}
			if m <= to && (!j.Conditions[0].IsFiring() || j.Conditions[0].Hang == nil) {
				t.Errorf("%s: minute %d has no hang", name, m)
			}
			known = nil
			for _, c := range j.Conditions {
				known = append(known, *c)
			}
		}
		if slices.ContainsFunc(known, func(c paging.Condition) bool { return c.IsOpen() }) {
			t.Errorf("%s: no all-clear: %+v", name, known)
		}
	}
}

// The proxy names no routes, and its clients give up after ten seconds.
func TestProviderThatHangsEveryCheckoutIsCritical(t *testing.T) {
	for name, ends := range map[string]bool{"the checkouts never end": false, "they end after half a minute": true} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.isEven = true
			found := w.run(45, 60, func(m, i int) *step {
				if i%4 > 0 {
					return envoy("edge", 1, routed("/books", server("web", 5, query(2))).answering(200)).answering(200)
				}
				hangs := m >= -6
				pay := peer("pay", pick(hangs, 30e3, 50)).open(hangs && !ends)
				edge := envoy("edge", 1, routed("/checkout", server("web", 5, query(2), pay)).answering(200).open(hangs && !ends))
				if hangs {
					edge.timeout = 10 * time.Second
					edge.children[0].timeout = 10 * time.Second
				}
				return edge.answering(pick(hangs, 499, 200))
			}).find(true)
			expectPages(t, found, pick(ends, "slow", "errors")+" web pay dependency -6..")
			if f := found[0]; f.Severity != Critical || !strings.Contains(f.Title, "/checkout) hang") {
				t.Errorf("%s: %s", f.Severity, f.Title)
			}
		})
	}
}

// A client's streams last ten minutes, and are its only requests.
func TestWorkIsJudgedWhenItEnds(t *testing.T) {
	stream := func(m, i, ends int, fails bool) *step {
		s := peer("feed", 1e12).failing(fails, "reset")
		s.service = "app"
		s.timeout = time.Duration(ends-m)*time.Minute - time.Duration(i)*time.Second
		return s.open(ends >= 0)
	}
	cutAt := func(minute func(i int) int) func(m, i int) *step {
		return func(m, i int) *step {
			isCut := m < minute(i) && m+10 >= minute(i)
			return pick(i%4 == 0, stream(m, pick(isCut, i, 0), pick(isCut, minute(i), m+10), isCut), server("web", 5))
		}
	}
	t.Run("a restart cuts them", func(t *testing.T) {
		w := newWorld(t)
		w.isEven = true
		for _, f := range w.run(45, 60, cutAt(func(int) int { return -12 })).find(true) {
			if f.Kind == Errors || f.Severity != Minor {
				t.Error(f.Severity, f.Summary)
			}
		}
	})
	checkPaging(t, map[string]pagingCase{
		"a rollout cuts pod by pod": {root: cutAt(func(i int) int { return -14 + i%3 })},
		"a restart cuts streams of 20 minutes": {root: func(m, i int) *step {
			isCut := between(m, -22, -2)
			return pick(i%4 == 0, stream(m, pick(isCut, i, 0), pick(isCut, -2, m+20), isCut), server("web", 5))
		}},
		"three runs of a long job fail": {pages: "errors report own -26..", root: func(m, i int) *step {
			run := job("report", query(20e3)).failing(m >= -26, "bug")
			return pick(i == 0 && m%12 == -2, run, server("web", 5))
		}},
		"they keep breaking": {pages: "errors app feed dependency -15..", root: func(m, i int) *step {
			return pick(i%4 == 0, stream(m, 0, m+pick(m >= -15, 1, 10), m >= -15), server("web", 5))
		}},
		"quick requests hang until a restart": {pages: "errors web own -12..-6", root: func(m, i int) *step {
			hangs := between(m, -12, -6)
			s := server("web", pick(hangs, 1e12, 5)).failing(hangs, "killed")
			s.timeout = pick(hangs, time.Duration(-6-m)*time.Minute-time.Duration(i)*time.Second, 0)
			return s
		}},
	})
}

// Nobody has followed these spans, as after an import.
func TestEveryHangOfARangeIsFound(t *testing.T) {
	for name, c := range map[string]struct {
		hangs    []int // the first of six minutes
		dataEnds int
		want     string
	}{
		"hours ago":                      {[]int{-180}, 0, "errors web own -180..-174"},
		"as the newest judgement begins": {[]int{-136, -130, -124, -118}, 0, "errors web own -136..-112"},
		"after a clearer one":            {[]int{-131, -125, -30}, 0, "errors web own -131..-119; errors web own -30..-24"},
		"twice":                          {[]int{-70, -30}, 0, "errors web own -70..-64; errors web own -30..-24"},
		"before the data ends":           {[]int{-70}, -50, "errors web own -70..-64"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.isEven = true
			w.run(240, 20, func(m, _ int) *step {
				hangs := slices.ContainsFunc(c.hangs, func(from int) bool { return between(m, from, from+6) })
				return pick(m < c.dataEnds, server("web", 5, query(2)).open(hangs), nil)
			})
			found := slices.DeleteFunc(findIn(t, w.querier, 210*time.Minute).Findings, func(f *Finding) bool { return f.Until == 0 })
			slices.SortFunc(found, func(a, b *Finding) int { return int(a.Since - b.Since) })
			isOther := func(f *Finding) bool { return !f.Hung || f.Severity != Critical }
			if got := outline(found); got != c.want || slices.ContainsFunc(found, isOther) {
				t.Errorf("got %q, want the critical hangs %q", got, c.want)
			}
		})
	}
}
