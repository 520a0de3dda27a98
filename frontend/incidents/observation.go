package incidents

import (
	"maps"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend/incidents/conditions/paging"
	"github.com/clewtrace/clew/frontend/incidents/findings"
)

// observation is the result of one detection, and the input of the state machine.
type observation struct {
	at    time.Time
	found []*findings.Finding // most harmful first
	// hold is findings.resolve_after.
	hold time.Duration
	// onDemand is set if a reader has made it, whose copy of the state is never stored.
	onDemand bool
	// conditions has the present form of all that were judged. isUnjudged is set if some were not.
	conditions []paging.Condition
	isUnjudged bool
	// namespaces is as in incident, for all services that the findings name.
	namespaces map[string][]string
	// partial is set if some spans could not be read, and cut if a limit or a failed check may have left findings out.
	partial, cut bool
	// hasSpans is set if the tenant has any in the last hours.
	hasSpans bool
	// failed has the environments whose detection has not finished, and why.
	failed map[string]error
	// limits names the limits that have left findings out.
	limits []string
	// examined is empty if the observation is partial, or an environment has failed.
	examined coverage
	// All time from start on was examined, and also in steps of an hour if hourly is set.
	start  time.Time
	hourly bool
	// late are the periods that were examined again because spans had arrived in them, and recomputed the incidents
	// that were because of a deletion.
	late       []findings.Period
	recomputed []*incident
}

// now returns at in Unix milliseconds.
func (o *observation) now() int64 { return o.at.UnixMilli() }

// mayNotHaveRead reports whether the calls that a finding misses may be among the unread spans. Package conditions
// has checked that for one that fires.
func (o *observation) mayNotHaveRead(f *findings.Finding) bool {
	fires := slices.ContainsFunc(f.Conditions, func(c paging.Condition) bool { return c.IsFiring() })
	return o.partial && missesCalls(f) && !fires
}

// namespacesOf returns those of a service of a finding and of its sidecars. A sidecar's spans may lack a namespace if
// its name has one of the service. Any other may be another team's, and adds "", which no restricted user sees.
func (o *observation) namespacesOf(service string, f *findings.Finding, earlier []string) []string {
	own := o.namespaces[service]
	if own == nil { // it may have been silent for hours
		own = earlier
	}
	all := own
	for _, name := range sidecarsOf(f.Sidecars, service) {
		in := slices.Clone(o.namespaces[name])
		switch claimed := meshNamespace(name); {
		case slices.Contains(own, claimed):
			in = slices.DeleteFunc(in, func(namespace string) bool { return namespace == "" })
		case (own != nil || o.namespaces != nil) && !slices.Contains(in, claimed):
			in = append(in, "")
		}
		all = union(all, in)
	}
	return all
}

// services returns the services that some findings name, and their sidecars, in order.
func services(found []*findings.Finding) (all []string) {
	for _, f := range found {
		all = slices.AppendSeq(slices.Concat(all, servicesOf(f), f.Affected.Named()), maps.Keys(f.Sidecars))
	}
	slices.Sort(all)
	return slices.Compact(all)
}
