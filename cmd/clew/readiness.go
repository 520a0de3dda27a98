package main

import (
	"fmt"
	"net/http"
	"slices"

	"github.com/clewtrace/clew/internal/cluster/health"
	"github.com/clewtrace/clew/internal/cluster/ring"
)

func (o *ops) ready(w http.ResponseWriter, r *http.Request) {
	var hindrance string
	switch purpose := r.URL.Query().Get("for"); purpose {
	case "":
	case "write":
		hindrance = o.whyNoWrites()
	case "read":
		hindrance = o.whyNoReads()
	default:
		http.Error(w, fmt.Sprintf("parameter for: %.80q is not valid: want write or read", purpose), http.StatusBadRequest)
		return
	}
	text, ok := o.readiness()
	if ok && hindrance != "" {
		text, ok = "not ready: "+hindrance, false
	}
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
	links := o.health.Status()
	if links.IsCutOff() {
		return "not ready: this process reaches neither the bucket nor a majority of the ring", false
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
	if ok && links.HasLeft(o.roles) {
		problem = joinProblems(problem, withdrawal(links))
		// Without the bucket, a frontend still answers queries.
		ok = !links.HasLeft(ring.Frontend) || links.Faults&ring.NoQueriers == 0 || o.distributor != nil && o.whyNoWrites() == ""
	}
	if ok && links.IsRefused {
		problem = joinProblems(problem, "the store answers, but cannot be used: see the log")
	}
	if !ok {
		return "not ready: " + problem, false
	}
	return joinProblems(text, problem), true
}

func withdrawal(links health.Status) string {
	return fmt.Sprintf("this process does not reach %s, and leaves its work to others", links.Faults)
}

// whyNoWrites returns why clients should not send spans to this process, or "".
func (o *ops) whyNoWrites() string {
	if o.distributor == nil {
		return o.unlessGateway("this process has no distributor")
	}
	if outage := o.distributor.Outage(); outage != nil && outage.TooFewIngesters {
		return "no spans can be written: " + outage.Cause.Error()
	}
	if o.cluster != nil {
		if _, err := o.cluster.ring.View().Owners(0, o.c.Ring.ReplicationFactor); err != nil {
			return "no spans can be written: " + err.Error()
		}
	}
	return ""
}

// whyNoReads returns why clients should not send queries to this process, or "". A fault that all frontends share is no
// reason as long as they answer, because an incomplete answer is better than none.
func (o *ops) whyNoReads() string {
	if !o.hasRole(ring.Frontend) {
		return o.unlessGateway("this process has no frontend")
	}
	if o.cluster == nil {
		return ""
	}
	links, queriers := o.health.Status(), o.cluster.ring.View().With(ring.Querier)
	switch {
	case len(queriers) == 0:
		return "no querier is available"
	case links.LacksQueriers:
		return "this process does not reach the queriers"
	case links.HasLeft(ring.Frontend):
		return withdrawal(links)
	case links.InMinority && !slices.ContainsFunc(queriers, func(q *ring.Instance) bool { return q.Faults&ring.NoIngesters == 0 }):
		return "this process reaches neither a majority of the ring nor enough ingesters"
	}
	return ""
}

// unlessGateway returns a problem, or "" if the process has a gateway, which passes requests on to other processes.
func (o *ops) unlessGateway(problem string) string {
	if o.hasRole(ring.Gateway) {
		return ""
	}
	return problem
}

// joinProblems joins two parts of the text of /ready, either of which may be empty.
func joinProblems(a, b string) string {
	if a == "" || b == "" {
		return a + b
	}
	return a + "; " + b
}
