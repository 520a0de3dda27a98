package findings

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend/incidents/conditions/paging"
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
		"a pod of the entry, before any step": {pages: "errors web own -6..", says: `"web-0"`, root: func(m, i int) *step {
			return pick(m >= from && i%3 == 0, nil, waitingFor(false, server("cart", 5)).inPod("web", i%3))
		}},
		"a pod of the entry that still answers probes": {pages: "errors web own -6..", says: `"web-0"`, root: func(m, i int) *step {
			return pick(i < 3, probe("web"), server("web", 5).open(m >= from && i%3 == 0)).inPod("web", i%3)
		}},
		"an inner pod, before any step": {pages: "errors cart own -6..", says: `"cart-0"`, root: func(m, i int) *step {
			return waitingFor(m >= from && i%3 == 0, server("cart", 5).inPod("cart", i%3))
		}},
		"an inner service, after its query": {pages: "errors cart own -6..", says: "The errors originate in cart.", root: func(m, _ int) *step {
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
		"requests always take three minutes": {root: func(m, _ int) *step {
			return server("web", 5, query(2), peer("models", 180e3).open(m >= -3)).open(m >= -3)
		}},
	})
}

func lostAtWeb(is bool, callee *step) *step {
	return server("web", 5, client(1, callee).open(is)).open(is)
}

// The hung requests never get their spans, so only the later ones can give the all-clear.
func TestHangLastsUntilItsRequestsFinishAgain(t *testing.T) {
	const from, to = -40, -15
	for name, root := range map[string]func(m, i int) *step{
		"orphans": func(m, i int) *step { return server("web", 5, query(2)).open(between(m, from, to) && i%3 == 0) },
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
		var known []paging.Condition
		for m := from + 3; m <= to+12; m++ {
			end := now.Add(time.Duration(m) * time.Minute)
			j := Judge(t.Context(), w.querier, tenant.Single, Request{Start: end.Add(-10 * time.Minute), End: end, Known: known})
			if len(j.Conditions) == 0 || j.Unread != nil || len(known) > 0 && !j.Conditions[0].IsSame(&known[0]) {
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
