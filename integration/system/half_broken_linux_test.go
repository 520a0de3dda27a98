package system

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// halfBroken are the faults in which one process loses one of its links, and still gossips.
var halfBroken = []fault{
	{name: "a frontend loses the bucket", quorum: true, strike: func(c *witness, _ *rand.Rand, long time.Duration) {
		m := c.evaluator()
		c.outlasts(m, c.toBucket(), long, func() { c.awaitStatus(m, 200, 503, 503) })
	}},
	{name: "a querier loses the bucket", quorum: true, unnoticed: true, strike: func(c *witness, rng *rand.Rand, long time.Duration) {
		c.outlasts(one(rng, c.of("querier")), c.toBucket(), long, nil)
	}},
	{name: "a frontend loses the queriers", quorum: true, strike: func(c *witness, _ *rand.Rand, long time.Duration) {
		m := c.evaluator()
		c.outlasts(m, toPeers, long, func() { c.awaitStatus(m, 503, 503, 503) })
	}},
	{name: "a querier loses the ingesters", quorum: true, strike: func(c *witness, rng *rand.Rand, long time.Duration) {
		c.outlasts(one(rng, c.of("querier")), toPeers, long, nil)
	}},
	{name: "a compactor loses the bucket", quorum: true, strike: func(c *witness, rng *rand.Rand, long time.Duration) {
		m := one(rng, c.of("compactor"))
		c.outlasts(m, c.toBucket(), long, func() {
			testwait.Until(c.t, m.name+" withdraws", func() bool { return m.metric("clew_ingester_ring_withdrawn") == 1 })
		})
	}},
	{name: "an ingester loses the bucket", quorum: true, strike: func(c *witness, rng *rand.Rand, long time.Duration) {
		c.outlasts(one(rng, c.of("ingester")), c.toBucket(), long, nil)
	}},
}

// toPeers matches the calls of a process to all others.
const toPeers = "tcp dport 9096"

// toBucket matches the requests of a process to the bucket.
func (c *fleet) toBucket() string {
	return "tcp dport " + c.bucket.Endpoint[strings.LastIndex(c.bucket.Endpoint, ":")+1:]
}

// outlasts cuts a link of a member until a new problem has paged and clients are served in full again. also, if not nil,
// checks more before the repair. The problem must not page again.
func (w *witness) outlasts(m *member, link string, long time.Duration, also func()) {
	w.t.Helper()
	began, wasWell := time.Now(), w.well
	m.host.drops("", link)
	problem := w.causeProblem()
	testwait.Until(w.t, problem+" pages during the fault", func() bool { return w.pager.openings(problem) > 0 })
	if took := time.Since(began); wasWell && harness.Late(took, time.Minute) {
		testseed.TooSlow(w.t, "%s pages after %v", problem, took)
	}
	w.awaitFullService()
	if also != nil {
		also()
	}
	time.Sleep(long - time.Since(began))
	m.host.heals()
	w.t.Cleanup(func() {
		// A clock that jumps may end an alert, which then fires anew.
		if n := w.pager.openings(problem); n != 1 && w.clocks == 0 {
			w.t.Errorf("%s has opened %d alerts", problem, n)
		}
	})
}

// awaitFullService waits for a second in which all pushes are accepted and all answers are complete.
func (w *witness) awaitFullService() {
	w.t.Helper()
	look := func() account {
		w.mu.Lock()
		defer w.mu.Unlock()
		return w.seen
	}
	testwait.NoError(w.t, "clients are served in full during the fault", func() error {
		a := look()
		time.Sleep(time.Second)
		b := look()
		if b.acked == a.acked || b.whole < a.whole+4 || b.refused+b.partial+b.unheard > a.refused+a.partial+a.unheard {
			return fmt.Errorf("%v", b)
		}
		return nil
	})
}

// evaluator returns the frontend that evaluates the rules.
func (c *fleet) evaluator() (found *member) {
	c.t.Helper()
	c.awaitReady(c.of("frontend")...)
	testwait.Until(c.t, "one frontend evaluates the rules, and the other could", func() bool {
		all := c.of("frontend")
		if slices.ContainsFunc(all, func(m *member) bool { return m.metric("clew_ingester_ring_withdrawn") > 0 }) {
			return false
		}
		if all = slices.DeleteFunc(all, func(m *member) bool { return m.metric(`clew_duty_tenants{duty="rules"}`) == 0 }); len(all) == 1 {
			found = all[0]
		}
		return found != nil
	})
	return found
}

func (m *member) metric(name string) float64 { return m.now.Metric(m.fleet.t, name) }

// awaitStatus waits until /ready has some statuses: without a parameter, for writing and for reading.
func (c *fleet) awaitStatus(m *member, plain, write, read int) {
	c.t.Helper()
	testwait.NoError(c.t, m.name+" tells the truth", func() error { return hasStatus(m.url(""), plain, write, read) })
}

func hasStatus(base string, plain, write, read int) error {
	for query, want := range map[string]int{"": plain, "?for=write": write, "?for=read": read, "?for=more": http.StatusBadRequest} {
		res, err := client.Get(base + "/ready" + query)
		if err != nil {
			return err
		}
		res.Body.Close()
		if res.StatusCode != want {
			return fmt.Errorf("/ready%s: %s, want %d", query, res.Status, want)
		}
	}
	return nil
}
