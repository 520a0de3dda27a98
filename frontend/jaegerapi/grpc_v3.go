package jaegerapi

import (
	"slices"

	"github.com/jaegertracing/jaeger-idl/proto-gen/api_v2"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/jaegerapi/filter"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// traceV3 is like traceV2, but the trace ID is a string.
func (c *call) traceV3() error {
	text, rest, err := cutField(c.req, 1)
	if err != nil {
		return err
	}
	id, err := traceID("trace_id", string(text))
	if err != nil {
		return err
	}
	var m api_v2.GetTraceRequest
	c.req = rest
	if err := c.unmarshal(&m); err != nil {
		return err
	}
	return c.sendTrace(id, m.RawTraces, c.sendOTLP)
}

// tracesByIDV3 serves GetTraces. It ignores the time hints as sendTrace does. Clew has no limit of its own
// on the spans of a trace, so it accepts any max_spans_per_trace.
func (c *call) tracesByIDV3() error {
	list, err := c.requestedIDs()
	if err != nil {
		return err
	}
	if len(list) == 0 {
		return frontend.BadParam("trace_ids", "is required")
	}
	var r request
	for _, text := range list {
		id, err := traceID("trace_id", string(text))
		if err != nil {
			return err
		}
		if slices.Contains(r.ids, id) {
			return frontend.BadParam("trace_ids", "has %s more than once", id)
		}
		r.ids = append(r.ids, id)
	}
	whole, on, err := c.found(r)
	if err == nil && len(whole) == 0 {
		return frontend.NotFoundError(&on)
	}
	raw, maxSpans := varintField(c.req, 2) != 0, varintField(c.req, 3)
	for i := 0; i < len(whole) && err == nil; i++ {
		err = c.sendChunks(whole[i], raw, maxSpans)
		whole[i] = nil // free memory
	}
	return err
}

// sendChunks sends a trace as GetTracesResponses of one chunk each. Unless maxSpans is 0, it leaves out
// the spans after the first maxSpans.
func (c *call) sendChunks(t *trace.Trace, raw bool, maxSpans uint64) error {
	if !raw {
		t = t.Unshare() // of the whole trace, so that span IDs do not depend on maxSpans
	}
	truncated := maxSpans != 0 && uint64(len(t.Spans)) > maxSpans
	if truncated {
		keep := make([]bool, len(t.Spans))
		for i := range maxSpans {
			keep[i] = true
		}
		t = t.Only(keep)
	}
	var chunk []byte // held back, because only the last may be marked as truncated
	send := func() error { return c.sendBytes(appendField(nil, 1, chunk)) }
	err := t.EachPart(frontend.MaxMessage, func(spans []byte) (err error) {
		if chunk != nil {
			err = send()
		}
		chunk = appendField(appendField(nil, 1, t.ID[:]), 2, spans)
		return err
	})
	if err != nil {
		return err
	}
	if truncated {
		chunk = appendCounts(chunk, 3, 1)
	}
	return send()
}

// parametersV3 parses a search request. Unlike api_v2, it requires a start time.
func (c *call) parametersV3() (request, error) {
	p, r, err := c.parameters(c.req)
	if err != nil {
		return r, err
	}
	if p.StartTimeMin.IsZero() {
		return r, frontend.BadParam("start_time_min", "is required")
	}
	err = r.readFilterAndPage(p.XXX_unrecognized, 10, p.SearchDepth)
	return r, err
}

// readFilterAndPage reads the filter and the pagination of a query. In all messages, the pagination is the
// field after the filter.
func (r *request) readFilterAndPage(query []byte, filterField protowire.Number, searchDepth int32) error {
	b, _, err := cutField(query, filterField)
	if err != nil {
		return err
	}
	if b != nil {
		f, err := filter.FromWire(b)
		if err != nil {
			return frontend.BadParam("filter", "%s", err)
		}
		if err := r.filterBy("filter", f); err != nil {
			return err
		}
	}
	pagination, _, err := cutField(query, filterField+1)
	if err != nil || pagination == nil {
		return err
	}
	token, _, err := cutField(pagination, 2)
	if err != nil {
		return err
	}
	r.page = page{int(min(varintField(pagination, 1), maxPageSize)), string(token)}
	if r.page.size == 0 || searchDepth != 0 {
		return frontend.BadParam("pagination", "requires page_size, and cannot be combined with search_depth")
	}
	return nil
}

// appendToken appends the field next_page_token unless it is empty.
func appendToken(b []byte, num protowire.Number, token string) []byte {
	if token == "" {
		return b
	}
	return appendField(b, num, []byte(token))
}

var errTracesHaveNoPages = frontend.BadParam("pagination", "is for summaries; traces have search_depth")

func (c *call) tracesV3() error {
	r, err := c.parametersV3()
	if err != nil {
		return err
	}
	if r.page.size != 0 {
		return errTracesHaveNoPages
	}
	return c.sendFound(r, c.sendOTLP)
}

// sendOTLP sends a trace as TracesData, split into several messages if it is large.
func (c *call) sendOTLP(t *trace.Trace, raw bool) error {
	if !raw {
		t = t.Unshare()
	}
	return t.EachPart(frontend.MaxMessage, c.sendBytes)
}

func (c *call) summariesV3() error {
	r, err := c.parametersV3()
	if err != nil {
		return err
	}
	return c.sendSummaries(r, func(id trace.ID) []byte { return []byte(id.String()) })
}

// sendSummaries serves FindTraceSummaries. The APIs differ only in how they encode trace IDs.
func (c *call) sendSummaries(r request, encodeID func(trace.ID) []byte) error {
	found, next, on, err := c.searchPage(c.ctx, c.tenant, r)
	if err != nil {
		return err
	}
	if err := c.sendCompleteness(&on); err != nil {
		return err
	}
	var b []byte
	for i := range found {
		s := encodeSummary(&found[i], encodeID(found[i].ID))
		if len(b) > 0 && len(b)+len(s) > frontend.MaxMessage {
			if err := c.sendBytes(b); err != nil {
				return err
			}
			b = nil
		}
		b = protowire.AppendBytes(protowire.AppendTag(b, 1, protowire.BytesType), s)
	}
	return c.sendBytes(appendToken(b, 2, next))
}

// encodeSummary encodes a TraceSummary.
func encodeSummary(s *storage.Summary, id []byte) []byte {
	b := appendField(nil, 1, id)
	text := func(num protowire.Number, v string) {
		b = protowire.AppendString(protowire.AppendTag(b, num, protowire.BytesType), valid(v))
	}
	if s.HasRoot {
		text(2, s.RootService)
		text(3, s.RootName)
	}
	b = protowire.AppendFixed64(protowire.AppendTag(b, 4, protowire.Fixed64Type), s.Start)
	b = protowire.AppendFixed64(protowire.AppendTag(b, 5, protowire.Fixed64Type), s.End)
	b = appendCounts(b, 6, s.Spans, s.Errors, s.Orphans)
	for _, svc := range s.Services {
		own := protowire.AppendString(protowire.AppendTag(nil, 1, protowire.BytesType), valid(svc.Name))
		own = appendCounts(own, 2, svc.Spans, svc.Errors)
		b = protowire.AppendBytes(protowire.AppendTag(b, 9, protowire.BytesType), own)
	}
	return b
}

func (c *call) operationsV3() error {
	list, on, err := c.operations()
	if err != nil {
		return err
	}
	if err := c.sendCompleteness(&on); err != nil {
		return err
	}
	var b []byte
	for _, o := range list {
		own, err := (&api_v2.Operation{Name: valid(o.name), SpanKind: o.kind}).Marshal()
		if err != nil {
			return err
		}
		b = protowire.AppendBytes(protowire.AppendTag(b, 1, protowire.BytesType), own)
	}
	return c.sendBytes(b)
}
