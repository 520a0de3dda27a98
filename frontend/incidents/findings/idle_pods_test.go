package findings

import (
	"fmt"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/tenant"
)

// In each case a third of the requests go missing, and one of three pods falls silent. No span lacks its parent.
func TestIdlePodsAndHungOnes(t *testing.T) {
	const from = -10
	toCart := func(pod int, steps ...*step) *step {
		return waitingFor(false, server("cart", 5).inPod("cart", pod), steps...)
	}
	of := func(customer int, s *step) *step { return s.with("customer.id", fmt.Sprint("c", customer)) }
	// scaleIn removes the pod some minutes after the demand has fallen.
	scaleIn := func(after int, steps ...*step) func(m, i int) *step {
		return func(m, i int) *step {
			return pick(m >= from && i/3%3 == 0, nil, toCart(pick(m >= from+after, 1+i%2, i%3), steps...))
		}
	}
	for name, c := range map[string]struct {
		perMinute int
		hangs     bool
		root      func(m, i int) *step
	}{
		"the only customer of an inner pod finishes": {63, false, func(m, i int) *step {
			return pick(m >= from && i%3 == 0, nil, of(pick(i%3 == 0, 0, i), toCart(i%3)))
		}},
		"so does the only operation that it serves": {63, false, func(m, i int) *step {
			return pick(m >= from && i%3 == 0, nil, named(pick(i%3 == 0, "import", "browse"), toCart(i%3)))
		}},
		"so does an unknown client, whose requests begin with a query": {63, false, func(m, i int) *step {
			return pick(m >= from && i%3 == 0, nil, toCart(i%3, query(2)))
		}},
		"an inner pod hangs for the one customer of all pods": {63, true, func(m, i int) *step {
			return pick(m >= from && i%3 == 0, nil, of(0, toCart(i%3)))
		}},
		"an inner pod hangs before the query of its caller": {63, true, func(m, i int) *step {
			return pick(m >= from && i%3 == 0, nil, server("web", 5, client(1, server("cart", 5).inPod("cart", i%3)), query(2)))
		}},
		"a scale-in at once, where requests begin with a query": {63, false, scaleIn(0, query(2))},
		"a scale-in after one minute of busy traffic":           {360, false, scaleIn(1)},
		"a scale-in after two minutes":                          {180, false, scaleIn(2)},
		"a scale-in after four minutes of thin traffic":         {45, false, scaleIn(4)},
		"a pod of the entry hangs for many customers": {63, true, func(m, i int) *step {
			return pick(m >= from && i%3 == 0, nil, of(i/3, waitingFor(false, server("cart", 5))).inPod("web", i%3))
		}},
		"its only customer finishes": {63, false, func(m, i int) *step {
			return pick(m >= from && i%3 == 0, nil, of(pick(i%3 == 0, 0, i), waitingFor(false, server("cart", 5))).inPod("web", i%3))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.isEven = true
			w.run(30, c.perMinute, c.root)
			hangs := false
			for m := from + 2; m <= 0; m++ {
				hangs = hangs || len(hangsIn(t, w, m)) > 0
			}
			if hangs != c.hangs {
				t.Errorf("a hang pages: %t", hangs)
			}
		})
	}
}

// The demand has fallen long ago. One pod has no request at the start of that time, and none in the last minutes.
func TestLullOfAThinPodInALongFallIsNoHang(t *testing.T) {
	const from = -20
	w := newWorld(t)
	w.isEven = true
	w.run(45, 96, func(m, i int) *step {
		isLull := m >= from && m < from+5 || m >= -6
		switch {
		case i < 18:
			return pick(isLull && i%3 == 0, nil, waitingFor(false, server("cart", 5).inPod("cart", i%3)))
		case m >= from && i < 36:
			return nil
		}
		return server("web", 5)
	})
	for _, c := range Judge(t.Context(), w.querier, tenant.Single, Request{Start: now.Add(-time.Hour), End: now}).Conditions {
		if c.Hang != nil {
			t.Errorf("the requests of %s hang", c.Service)
		}
	}
}
