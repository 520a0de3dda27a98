package clewapi

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/servicemap"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	// maxGraphEdges bounds an answer to about a megabyte.
	maxGraphEdges = 4000
	// namespacesWait is the timeout for finding the services' namespaces, which are read from spans.
	namespacesWait = 2 * time.Second
)

// periods is the time that the service graph counts.
type periods struct {
	// Start and End bound the whole minutes, or for a long range the whole hours, that were counted. The
	// preceding period of equal length runs from BeforeStart to Start.
	Start       int64 `json:"start"`
	End         int64 `json:"end"`
	BeforeStart int64 `json:"beforeStart"`
	// Shortened is set if the requested range exceeds the tenant's limit, so only its most recent part is
	// covered.
	Shortened bool `json:"shortened,omitempty"`
}

// graphAnswer has up to maxGraphEdges edges.
type graphAnswer struct {
	answer
	estimate
	periods
	confirmation
	// NamespacesMissing is set if reading some services' namespaces failed or timed out.
	NamespacesMissing bool `json:"namespacesMissing,omitempty"`
	// Failed is the TraceQL condition for the failed spans at the ends of failing edges. It is set only if span:outcome is not
	// enough.
	Failed string `json:"failed,omitempty"`
	*servicemap.Map
}

// graph returns the service graph: all of it, or the nodes within depth hops of a service.
func (a *api) graph(r *http.Request, t tenant.ID) (answerer, error) {
	v, out := r.URL.Query(), &graphAnswer{}
	in, err := a.graphWindows(v, t, &out.periods)
	if err != nil {
		return nil, err
	}
	around, err := frontend.GraphParams(url.Values{"service": v["service"], "depth": v["depth"]}, in.Now.Now)
	if err != nil {
		return nil, err
	}
	centre := ""
	if around.Depth == 1 {
		centre = around.Service
	}
	if err := a.readGraph(r.Context(), t, in, centre, &out.answer); err != nil {
		return nil, err
	}
	out.Map = servicemap.New(in)
	out.Describe(out.reader, a.fe.Derived(t))
	if around.Service != "" {
		out.Around(around.Service, around.Depth)
	}
	team, err := a.teamOf(r.Context(), t, v, &out.answer)
	if err != nil {
		return nil, err
	}
	out.Within(team)
	out.Limit(maxGraphEdges)
	if out.Unconfirmed, err = a.confirm(r, t, in.Now, out.Suspects(), &out.answer); err != nil {
		return nil, err
	}
	operations, err := a.readStages(r.Context(), t, in, rollups.Request{Services: out.WithClientStages(in)}, &out.answer)
	if err != nil {
		return nil, err
	}
	out.SetClientCalls(operations)
	if err := out.setFailed(r.Context(), t); err != nil {
		return nil, err
	}
	out.EstimatedFrom = servicemap.EstimatedFrom(out.Edges, func(e *servicemap.Edge) *servicemap.Figures { return &e.Now })

	ctx, cancel := context.WithTimeout(r.Context(), namespacesWait)
	defer cancel()
	out.NamespacesMissing = out.FindNamespaces(ctx, a.q, t, in.Now.From, in.Now.To) != nil
	return out, nil
}

func (out *graphAnswer) setFailed(ctx context.Context, t tenant.ID) error {
	names := out.NamesOfFailing()
	if len(names) == 0 {
		return nil
	}
	overrules, err := out.reader.Overrules(ctx, t, names...)
	out.reader.AddUnanswered(overrules)
	overrules, _ = overrules.Only(func(service, _ string) bool { return slices.Contains(names, service) })
	if failed := overrules.Outcome(derived.OutcomeFailed); failed != derived.OutcomeCondition(derived.OutcomeFailed) {
		out.Failed = failed
	}
	return out.unlessRefused(err, traffic.LacksOverrules)
}

// graphWindows returns the two periods that the service graph counts for the time range of a request, and describes
// them in out.
func (a *api) graphWindows(v url.Values, t tenant.ID, out *periods) (*servicemap.Rollups, error) {
	w, cut, err := a.window(v, t, a.fe.MaxRollupRange(t))
	if err != nil {
		return nil, err
	}
	*out = periods{w.From.Time().UnixMilli(), w.To.Time().UnixMilli(), w.Before().From.Time().UnixMilli(), cut}
	return &servicemap.Rollups{Now: w, Before: w.Before()}, nil
}

// readGraph reads the rollups for the windows of in, and sets the reader of out. If centre is the name of a service, it
// may leave out the edges that neither that service nor its neighbours have.
func (a *api) readGraph(ctx context.Context, t tenant.ID, in *servicemap.Rollups, centre string, out *answer) error {
	reader := a.readRoles(t, in.Now, out)
	in.First = in.Before.From
	middle := in.First + rollups.Minute(uint32(in.Before.Points()/2)*in.Before.Step)
	read := func(kinds ...rollups.Request) error {
		var requests []*rollups.Request
		for _, r := range kinds {
			for _, w := range []servicemap.Window{in.Now, {From: in.First, To: middle}, {From: middle, To: in.Now.From}} {
				if w.From != w.To {
					r.From, r.To, r.Step = w.From, w.To, uint32(w.To-w.From)
					requests = append(requests, traffic.Request(r))
				}
			}
		}
		answers, err := reader.Together(ctx, t, requests)
		if err != nil {
			return err
		}
		in.Edges = nil
		for i, got := range answers {
			out.addCompleteness(&got.Completeness)
			if requests[i].Subject == rollups.Edges {
				in.Edges = append(in.Edges, got.Series...)
			} else {
				in.Services = append(in.Services, got.Series...)
			}
		}
		return nil
	}
	services, edges := a.graphRequests(t)
	kinds := []rollups.Request{services, edges}
	if centre != "" { // the services tell which edges are needed
		if err := read(services); err != nil {
			return err
		}
		if in.IsSmallPart(centre) {
			edges.Services = []string{centre}
			if err := read(edges); err != nil {
				return err
			}
			edges.Services = in.NamesAround(centre)
		}
		kinds = []rollups.Request{edges}
	}
	if err := read(kinds...); err != nil {
		return err
	}
	in.Edges = slices.DeleteFunc(in.Edges, isProbe)
	var opening servicemap.Presence
	for i := range in.Services {
		if p := &in.Services[i].Points[0]; p.Minute == in.First {
			opening.Add(p)
		}
	}
	if opening.IsSure() {
		return nil
	}
	// The tenant has only begun to send spans.
	first, err := a.firstTraffic(ctx, t, in.Now.WithBefore(), in.Now.To, out)
	if first < in.Now.To {
		in.First = first
	}
	in.DropSliver()
	return err
}

// graphRequests returns the requests for the series of servicemap.Rollups, without their times.
func (a *api) graphRequests(t tenant.ID) (services, edges rollups.Request) {
	services = rollups.Request{By: traffic.ByReason, Percentiles: true}
	edges = services
	services.By |= traffic.ByService | traffic.ByStages
	edges.Subject = rollups.Edges
	edges.By |= rollups.ByClient | rollups.ByServer | rollups.ByConnection | rollups.ByNamespace
	return services, edges
}

func isProbe(s rollups.Series) bool { return s.Role == derived.RoleProbe }

// readStages returns the operations of r.Services with their stages, in the current period and in the previous one.
// It needs readGraph.
func (a *api) readStages(ctx context.Context, t tenant.ID, in *servicemap.Rollups, r rollups.Request, out *answer) (series [2][]rollups.Series, err error) {
	r.By = traffic.ByOperation | traffic.ByStages
	for i, w := range []servicemap.Window{in.Now, in.Before} {
		if len(r.Services) == 0 || w.From == w.To {
			continue
		}
		if series[i], err = readTotals(ctx, out.reader, t, w, r, out); err != nil {
			return series, err
		}
	}
	return series, nil
}
