package clewapi

import (
	"cmp"
	"context"
	"math"
	"net/http"
	"strings"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/incidents"
	"github.com/clewtrace/clew/storage"
)

var errNotCounted = &frontend.Error{
	Code: http.StatusNotFound,
	Msg:  "the requests of this incident cannot be counted: the ID is not an incidentId, the incident has expired or is hidden, or its traces are sampled, too many or partly gone",
}

// countHarmed takes the requests that an incident has harmed from the count that its page shows.
func (c *spanCount) countHarmed(ctx context.Context) error {
	harm := cmp.Or(c.params.Get("harm"), "lost")
	if harm != "lost" && harm != "delayed" {
		return frontend.BadParam("harm", "%.40q: want lost or delayed", harm)
	}
	inBackground, err := frontend.BoolParam(c.params, "background")
	if err != nil {
		return err
	}
	incident, err := c.countedIncident(ctx)
	if err != nil {
		return err
	}
	f := incident.Finding
	counts := f.Counted
	if inBackground {
		counts = counts.Background
	}
	count, some := counts.Spans(harm == "delayed")
	if count == nil {
		return errNotCounted
	}
	c.known, c.out.MoreStored = *count, len(some) < *count
	c.out.Start = cmp.Or(incident.Returned, f.Since)
	c.out.End = cmp.Or(f.Until, incident.Seen)
	// A request may have begun before the incident.
	within := storage.TimeRange{Start: math.MaxUint64}
	c.most = len(some)
	for _, s := range some {
		c.add(s)
		within = storage.TimeRange{Start: min(within.Start, s.Start), End: max(within.End, s.Start+1)}
	}
	c.list.within = within
	return nil
}

// countedIncident returns the incident of the request, if it has exact counts.
func (c *spanCount) countedIncident(ctx context.Context) (*incidents.Incident, error) {
	id := strings.ToLower(strings.TrimSpace(c.params.Get("incident")))
	if id == "" {
		return nil, frontend.BadParam("incident", "is empty: give the incidentId of an incident")
	}
	keeper := c.record.keeper()
	if keeper == nil {
		return nil, errNotCounted
	}
	h, err := keeper.List(ctx, c.q, c.tenant, &incidents.Query{ID: id, Count: true, CountedSpans: true, Limit: 1})
	if err != nil {
		return nil, err
	}
	if len(h.Incidents) == 0 || h.Incidents[0].Finding.Counted == nil {
		return nil, errNotCounted
	}
	return &h.Incidents[0], nil
}
