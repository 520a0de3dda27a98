package jaegerapi

import (
	"github.com/jaegertracing/jaeger-idl/proto-gen/api_v2"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/jaegerapi/filter"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// The v3 messages have no generated Go code. Most are wire-compatible with those of v2, and the others are
// encoded here by field number.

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

// cutField returns the last length-delimited field with the number want, and the message without that
// field.
func cutField(b []byte, want protowire.Number) (field, rest []byte, err error) {
	for len(b) > 0 {
		num, typ, n := protowire.ConsumeField(b)
		if n < 0 {
			return nil, nil, frontend.BadParam("message", "%s", protowire.ParseError(n))
		}
		if num == want && typ == protowire.BytesType {
			_, _, tag := protowire.ConsumeTag(b)
			field, _ = protowire.ConsumeBytes(b[tag:])
		} else {
			rest = append(rest, b[:n]...)
		}
		b = b[n:]
	}
	return field, rest, nil
}

// parametersV3 parses a search request. page is the requested page size, or 0 without pagination.
func (c *call) parametersV3() (r request, page int, err error) {
	p, r, err := c.parameters()
	if err != nil {
		return r, 0, err
	}
	if p.StartTimeMin.IsZero() {
		return r, 0, frontend.BadParam("start_time_min", "is required")
	}
	text, rest, err := cutField(p.XXX_unrecognized, 10)
	if err != nil {
		return r, 0, err
	}
	if text != nil {
		f, err := filter.FromWire(text)
		if err != nil {
			return r, 0, frontend.BadParam("filter", "%s", err)
		}
		if err := r.filterBy("filter", f); err != nil {
			return r, 0, err
		}
	}
	pagination, _, err := cutField(rest, 11)
	if err != nil || pagination == nil {
		return r, 0, err
	}
	token, rest, err := cutField(pagination, 2)
	if err != nil {
		return r, 0, err
	}
	if len(token) > 0 {
		return r, 0, frontend.BadParam("page_token", "was not issued by this server, which returns only one page")
	}
	if num, typ, n := protowire.ConsumeTag(rest); num == 1 && typ == protowire.VarintType {
		size, _ := protowire.ConsumeVarint(rest[n:])
		page = int(min(size, uint64(c.cfg.MaxResults)))
	}
	if page == 0 || p.SearchDepth != 0 {
		return r, 0, frontend.BadParam("pagination", "requires page_size, and cannot be combined with search_depth")
	}
	return r, page, nil
}

func (c *call) tracesV3() error {
	r, page, err := c.parametersV3()
	if err != nil {
		return err
	}
	if page != 0 {
		return frontend.BadParam("pagination", "is for summaries; traces have search_depth")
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
	r, page, err := c.parametersV3()
	if err != nil {
		return err
	}
	if page != 0 {
		r.limit = page
	}
	found, on, err := c.search(c.ctx, c.tenant, r)
	if err != nil {
		return err
	}
	if err := c.sendCompleteness(&on); err != nil {
		return err
	}
	var b []byte
	for i := range found {
		s := summaryV3(&found[i])
		if len(b) > 0 && len(b)+len(s) > frontend.MaxMessage {
			if err := c.sendBytes(b); err != nil {
				return err
			}
			b = nil
		}
		b = protowire.AppendBytes(protowire.AppendTag(b, 1, protowire.BytesType), s)
	}
	return c.sendBytes(b)
}

// summaryV3 encodes a TraceSummary.
func summaryV3(s *storage.Summary) (b []byte) {
	text := func(num protowire.Number, v string) {
		b = protowire.AppendString(protowire.AppendTag(b, num, protowire.BytesType), valid(v))
	}
	text(1, s.ID.String())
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

// appendCounts appends counts as consecutive fields, starting at the number first.
func appendCounts(b []byte, first protowire.Number, counts ...int) []byte {
	for i, n := range counts {
		b = protowire.AppendVarint(protowire.AppendTag(b, first+protowire.Number(i), protowire.VarintType), uint64(n))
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
