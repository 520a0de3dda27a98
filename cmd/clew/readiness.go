package main

import (
	"fmt"
	"net/http"

	"github.com/clewtrace/clew/internal/cluster/ring"
)

func (o *ops) ready(w http.ResponseWriter, _ *http.Request) {
	text, ok := o.readiness()
	if !ok {
		http.Error(w, text, http.StatusServiceUnavailable)
		return
	}
	fmt.Fprintln(w, text)
}

// readiness returns the text of /ready and whether the process is ready.
func (o *ops) readiness() (text string, ok bool) {
	if o.stopping.Load() {
		return "not ready: this process is stopping", false
	}
	text = "ready"
	if o.ingester != nil && o.ingester.Replaying() {
		// Pushes and queries are served, but results are marked incomplete.
		text += ", reading the log"
	}
	problem, ok := "", true
	if o.cluster != nil {
		problem, ok = o.cluster.ring.Ready()
	}
	if ok && o.distributor != nil {
		if outage := o.distributor.Outage(); outage != nil {
			problem, ok = "no spans can be written: "+outage.Cause.Error(), !outage.TooFewIngesters || !o.roles.OnlyTakeSpans()
		}
	}
	if ok && o.cluster != nil && o.ingester != nil {
		if err := o.ingester.Ready(); err != nil {
			problem, ok = err.Error(), false
		} else if full := o.ingester.Full(); full != nil && o.distributor == nil {
			problem = joinProblems(problem, "this ingester refuses spans: "+full.Detail)
		}
	}
	if ok && o.cluster != nil && o.hasRole(ring.Frontend) && len(o.cluster.queriers()) == 0 {
		if ok = o.hasRole(ring.Ingester | ring.Distributor); !ok {
			problem = "" // write problems are irrelevant to a frontend-only process
		}
		problem = joinProblems(problem, "no querier is available")
	}
	if !ok {
		return "not ready: " + problem, false
	}
	return joinProblems(text, problem), true
}

// joinProblems joins two parts of the text of /ready, either of which may be empty.
func joinProblems(a, b string) string {
	if a == "" || b == "" {
		return a + b
	}
	return a + "; " + b
}
