package clewapi

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/affected"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/frontend/incidents"
	"github.com/clewtrace/clew/internal/figure"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	// The longest list takes about 15 MB.
	defaultCustomers, maxCustomers = 1000, 100_000
	// customersPatience is frontend.Reach.Patience. It is high, because the list is all that its user waits for.
	customersPatience = 0.6
)

// customersAnswer lists the customers of a service, an operation, an SLO or an incident.
type customersAnswer struct {
	affected.List
	// Start and End are the time that was counted.
	Start int64 `json:"start"`
	End   int64 `json:"end"`
	// Shortened is set if the time exceeds a limit or costs too much, so only its most recent part is covered.
	Shortened bool `json:"shortened,omitempty"`
	// Count has the number of an incident's customers in words. It may be higher than that of the incident, if that is
	// a lower bound, and than that of the list, if spans have expired.
	Count string `json:"count,omitempty"`
	answer
}

// customerList is the state of a request for customers.
type customerList struct {
	*api
	tenant     tenant.ID
	params     url.Values
	limit      int
	order      affected.Order
	start, end time.Time
}

// Objectives finds an SLO that the user in the context may see. It returns nil if there is none of that name.
type Objectives func(ctx context.Context, t tenant.ID, name string) (*affected.Objective, error)

var (
	errNoIncident  = &frontend.Error{Code: http.StatusNotFound, Msg: "no such incident: the ID is not an incidentId, or the incident has expired, was deleted, or is in a namespace that you may not see"}
	errNoObjective = &frontend.Error{Code: http.StatusNotFound, Msg: "no such SLO: it was renamed or deleted, or you may not see it"}
)

func (a *api) customers(r *http.Request, t tenant.ID) (_ answerer, err error) {
	ctx, v := r.Context(), r.URL.Query()
	c := &customerList{api: a, tenant: t, params: v, order: affected.Order(cmp.Or(wordParam(v, "sort"), "requests"))}
	if c.limit, err = numberParam(v, "limit", defaultCustomers, maxCustomers); err != nil {
		return nil, err
	}
	if !slices.Contains([]affected.Order{affected.ByRequests, affected.ByFailures, affected.ByP95}, c.order) {
		return nil, frontend.BadParam("sort", "%.40q: want requests, failures or p95", c.order)
	}
	incident, slo := wordParam(v, "incident"), v.Get("slo")
	switch named := slices.DeleteFunc([]string{v.Get("service"), slo, incident}, isEmpty); {
	case len(named) != 1:
		return nil, frontend.BadParam("service", "give either a service, the name of an SLO as slo, or the incidentId of an incident as incident")
	case incident != "":
		return c.ofIncident(ctx, incident)
	case slo != "":
		return c.ofObjective(ctx, slo)
	}
	if c.start, c.end, err = a.timeRange(v); err != nil {
		return nil, err
	}
	return c.farthest(ctx, c.ofService)
}

// farthest answers for as much of the time as the budgets allow. fill gets an answer that has the time to read.
func (c *customerList) farthest(ctx context.Context, fill func(context.Context, *customersAnswer) error) (*customersAnswer, error) {
	reach := c.fe.Reach(c.q, c.tenant, c.start, c.end)
	reach.Patience = customersPatience
	return frontend.Farthest(ctx, reach, func(ctx context.Context, most time.Duration) (*customersAnswer, *storage.Completeness, error) {
		out := &customersAnswer{Start: c.start.UnixMilli(), End: c.end.UnixMilli()}
		if most > 0 && c.end.Sub(c.start) > most {
			out.Start, out.Shortened = c.end.Add(-most).UnixMilli(), true
		}
		if err := fill(ctx, out); err != nil {
			return nil, nil, err
		}
		out.sayWhatIsCut()
		return out, &out.completeness, nil
	})
}

func (out *customersAnswer) sayWhatIsCut() {
	if out.Omitted > 0 {
		out.addTruncation(fmt.Sprintf("only %s of %s customers are listed", figure.Count(len(out.Customers)), figure.Count(len(out.Customers)+out.Omitted)))
	}
	if out.Truncated {
		out.addTruncation("there are too many customers to count them all in time, so any may be missing: choose a shorter time range")
	}
	if out.Shortened {
		out.AtLeast = true
		out.addTruncation("only the requests from " + time.UnixMilli(out.Start).UTC().Format(time.RFC3339) + " on are counted, because more would exceed a limit or take too long")
	}
}

func (c *customerList) reader(out *customersAnswer) affected.Reader {
	return affected.Reader{Source: c.q, Tenant: c.tenant, Start: time.UnixMilli(out.Start), End: time.UnixMilli(out.End), OnRead: out.addCompleteness}
}

// ofIncident reads the names from the spans that the user may see. Nothing stores them.
func (c *customerList) ofIncident(ctx context.Context, id string) (answerer, error) {
	if c.tenant.Many() {
		return nil, frontend.BadParam("incident", "needs tenant, because the request has several")
	}
	withQueries, err := frontend.BoolParam(c.params, "queries")
	if err != nil {
		return nil, err
	}
	keeper := c.record.keeper()
	if keeper == nil {
		return nil, errNoIncident
	}
	ctx = frontend.AllEnvironments(ctx) // the query of an incident names its own
	h, err := keeper.List(ctx, c.q, c.tenant, &incidents.Query{ID: id, Limit: 1})
	if err != nil {
		return nil, err
	}
	if len(h.Incidents) == 0 {
		return nil, errNoIncident
	}
	f := h.Incidents[0].Finding
	c.start, c.end = time.UnixMilli(f.Since), time.UnixMilli(cmp.Or(f.Until, h.Incidents[0].Seen))
	return c.farthest(ctx, func(ctx context.Context, out *customersAnswer) (err error) {
		if f.Affected == nil || !slices.Contains(c.fe.Customers(c.tenant), f.Affected.Attribute) {
			out.Customers = []affected.Customer{}
			return nil
		}
		out.List, err = c.reader(out).Hit(ctx, f.Affected, c.limit)
		if withQueries || c.params.Get("queries") == "" {
			out.AddQueries()
		}
		out.AtLeast = out.AtLeast || out.Shortened
		out.Count = f.Affected.Recounted(&out.List).Among(f.AffectedRequests()).Who()
		return err
	})
}

// ofService counts the same requests in the same time as the service's page.
func (c *customerList) ofService(ctx context.Context, out *customersAnswer) error {
	v := maps.Clone(c.params)
	if !v.Has("dependency") && wordParam(v, "role") == "" {
		v.Set("role", string(derived.RoleRequest))
	}
	s, err := c.subjectIn(ctx, v, out)
	if err != nil {
		return err
	}
	out.Start, out.End = s.window.From.Time().UnixMilli(), s.window.To.Time().UnixMilli()
	requests, err := s.calls(v)
	if err != nil {
		return err
	}
	failed := s.service.Failed()
	if s.dependency.Name != "" {
		failed = s.service.CallOutcome(derived.OutcomeFailed)
	}
	return c.list(ctx, requests, failed, out)
}

// subjectIn is subjectOf for the time of an answer. The subject knows the roles and outcomes of its service.
func (c *customerList) subjectIn(ctx context.Context, v url.Values, out *customersAnswer) (subject, error) {
	v.Set("start", time.UnixMilli(out.Start).UTC().Format(time.RFC3339Nano))
	v.Set("end", time.UnixMilli(out.End).UTC().Format(time.RFC3339Nano))
	return c.subjectOf(ctx, c.tenant, v, true, &out.answer)
}

// ofObjective counts the calls that an SLO counts, by default in its window. Its bad calls are the failures.
func (c *customerList) ofObjective(ctx context.Context, name string) (answerer, error) {
	if c.objectives == nil {
		return nil, errNoObjective
	}
	ctx = frontend.AllEnvironments(ctx)
	o, err := c.objectives(ctx, c.tenant, name)
	if err != nil {
		return nil, err
	}
	if o == nil {
		return nil, errNoObjective
	}
	c.start, c.end = o.Start, o.End
	if c.params.Get("start") != "" || c.params.Get("end") != "" {
		if c.start, c.end, err = c.timeRange(c.params); err != nil {
			return nil, err
		}
	}
	if ctx, err = frontend.SelectEnvironment(ctx, url.Values{frontend.EnvironmentParam: {o.Environment}}); err != nil {
		return nil, err
	}
	if !o.Requests {
		return c.farthest(ctx, func(ctx context.Context, out *customersAnswer) error {
			return c.list(ctx, filterOf(traffic.And(traffic.OfService(o.Service), o.Condition)), o.Bad("status = error"), out)
		})
	}
	v := url.Values{"service": {o.Service}, "role": {string(derived.RoleRequest)}}
	return c.farthest(ctx, func(ctx context.Context, out *customersAnswer) error {
		s, err := c.subjectIn(ctx, v, out)
		if err != nil {
			return err
		}
		return c.list(c.fe.WithSidecars(ctx, c.q, c.tenant, v, c.now()), s.query(o.Condition), o.Bad(s.service.Failed()), out)
	})
}

// list gives an answer the customers of the spans that a query selects. failed is a condition.
func (c *customerList) list(ctx context.Context, requests, failed string, out *customersAnswer) (err error) {
	q := affected.Question{Requests: requests, Failed: pipelineOf(requests, filterOf(failed)), Order: c.order, Limit: c.limit}
	q.Attribute = strings.TrimPrefix(strings.TrimSpace(c.params.Get("attribute")), "span.")
	if q.Candidates, err = c.candidates(ctx, out); err != nil {
		return err
	}
	if len(q.Candidates) == 0 && q.Attribute == "" {
		return frontend.BadParam("attribute", "is required, because limits.findings.customer_attributes is empty: give the span attribute that names customers")
	}
	out.List, err = c.reader(out).List(ctx, q)
	restrictQuery(ctx, &out.Query)
	restrictQuery(ctx, &out.FailedQuery)
	return err
}

// candidates returns the attributes that name customers, without those that the blocks of the time do not list. Each
// that is left costs another pass over the selected spans.
func (c *customerList) candidates(ctx context.Context, out *customersAnswer) ([]string, error) {
	all := c.fe.Customers(c.tenant)
	if len(all) < 2 {
		return all, nil
	}
	request := &traceql.TagNamesRequest{Scope: traceql.ScopeSpan, Start: uint64(max(out.Start*1e6, 1)), End: uint64(out.End * 1e6)}
	found, err := c.q.TagNames(frontend.AllEnvironments(ctx), c.tenant, request)
	if err != nil || !found.Complete() || found.Truncated != "" || len(found.Scopes) == 0 {
		return all, ctx.Err() // the scan reports what is wrong
	}
	present := slices.DeleteFunc(slices.Clone(all), func(key string) bool { return !slices.Contains(found.Scopes[0].Names, key) })
	if len(present) == 0 { // the spans that name the customers may have started earlier
		return all, nil
	}
	return present, nil
}
