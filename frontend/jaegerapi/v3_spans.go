package jaegerapi

import (
	"cmp"
	"net/http"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/jaegerapi/filter"
)

// completeForSpans sets the defaults of a span search: all spans match, and a page has defaultLimit spans.
func (r *request) completeForSpans() {
	r.page.size = cmp.Or(r.page.size, defaultLimit)
	if r.filter == nil {
		r.filter = filter.All()
	}
}

// spansRequest reads the parameters of /api/v3/spans.
func (a *api) spansRequest(r *http.Request) (req request, err error) {
	v, err := a.v3Values(r)
	if err != nil {
		return req, err
	}
	if req, err = v3Request(v, a.cfg, a.now()); err != nil {
		return req, err
	}
	if req.hasConditions() {
		return req, frontend.BadParam("query.filter", "must hold all conditions of a span search: put service, operation, duration and attributes into the filter")
	}
	if name := depthParam(v); v.Get(name) != "" {
		return req, frontend.BadParam(name, "does not apply to spans: use query.pagination.pageSize")
	}
	req.completeForSpans()
	req.order, err = orderFromJSON(v3Param(v, "query.orderBy", "query.order_by"))
	return req, err
}

func (a *api) v3Spans(w http.ResponseWriter, r *http.Request) error {
	req, err := a.spansRequest(r)
	if err != nil {
		return err
	}
	spans, next, c, err := a.findSpans(r.Context(), frontend.TenantOf(r), req)
	if err != nil {
		return err
	}
	e := beginV3(w, &c, "spans")
	e.Object()
	e.Key("resourceSpans")
	e.Array()
	for _, s := range spans {
		e.Raw(resourceSpansJSON(s))
	}
	e.EndArray()
	e.EndObject()
	e.nextPageToken(next)
	e.endV3()
	return nil
}

// spansRequest reads a FindSpansRequest, which is the same in api_v3 and in the storage API.
func (c *call) spansRequest() (r request, err error) {
	query, _, err := cutField(c.req, 1)
	if err != nil {
		return r, err
	}
	// The time range has other field numbers than in a trace search.
	var times []byte
	for _, num := range []protowire.Number{1, 2} {
		t, _, err := cutField(query, num)
		if err != nil {
			return r, err
		}
		if t != nil {
			times = appendField(times, num+3, t)
		}
	}
	p, r, err := c.parameters(appendField(nil, 1, times))
	if err != nil {
		return r, err
	}
	if p.StartTimeMin.IsZero() {
		return r, frontend.BadParam("start_time_min", "is required")
	}
	if err := r.readFilterAndPage(query, 3, 0); err != nil {
		return r, err
	}
	r.completeForSpans()
	terms, _, err := cutFields(query, 5)
	if err != nil {
		return r, err
	}
	r.order, err = orderFromWire(terms)
	return r, err
}

// spans serves FindSpans. It sends no message if no span matches.
func (c *call) spans() error {
	r, err := c.spansRequest()
	if err != nil {
		return err
	}
	spans, next, on, err := c.findSpans(c.ctx, c.tenant, r)
	if err != nil {
		return err
	}
	if err := c.sendCompleteness(&on); err != nil || len(spans) == 0 {
		return err
	}
	var data []byte // concatenated messages TracesData are one message
	for _, s := range spans {
		if len(data) > 0 && len(data)+s.WireSize() > frontend.MaxMessage {
			if err := c.sendBytes(appendField(nil, 1, data)); err != nil {
				return err
			}
			data = data[:0]
		}
		data = append(data, s.Wire()...)
	}
	return c.sendBytes(appendToken(appendField(nil, 1, data), 3, next))
}
