package jaegerapi

import (
	"slices"

	"go.opentelemetry.io/collector/pdata/pcommon"
	commonpb "go.opentelemetry.io/proto/otlp/common/v1"
	"google.golang.org/protobuf/proto"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// This file has the methods of jaeger.storage.v2 that differ from those of api_v3. With them, Jaeger uses
// Clew as its remote storage. Traces are sent as stored, because Jaeger adjusts them itself.

// storedTraces serves GetTraces. It omits unknown IDs, and ignores time ranges as sendTrace does. It also
// ignores max_spans_per_trace, which the schema makes the caller enforce.
func (c *call) storedTraces() error {
	list, err := c.requestedIDs()
	if err != nil {
		return err
	}
	var r request
	for _, b := range list {
		if len(b) != 16 && len(b) != 8 {
			return frontend.BadParam("trace_id", "has %d bytes: want 16", len(b))
		}
		if id, ok := trace.IDFromBytes(b); ok && !slices.Contains(r.ids, id) { // no trace has the zero ID
			r.ids = append(r.ids, id)
		}
	}
	if len(r.ids) == 0 {
		return nil
	}
	return c.sendStored(r)
}

// findStored serves FindTraces.
func (c *call) findStored() error {
	r, err := c.storageParameters()
	if err != nil {
		return err
	}
	if r.page.size != 0 {
		return errTracesHaveNoPages
	}
	return c.sendStored(r)
}

// sendStored sends the traces that a request names or searches for.
//
// Jaeger does not pass response metadata on to its users. So in an incomplete answer each trace gets a
// warning that Jaeger's UI shows, and an incomplete answer without traces is an error.
func (c *call) sendStored(r request) error {
	whole, on, err := c.found(r)
	if err != nil {
		return err
	}
	if len(whole) == 0 && !on.Complete() {
		return frontend.NotFoundError(&on)
	}
	for i, t := range whole {
		if !on.Complete() {
			if t, err = withWarning(t, frontend.IncompleteMessage(&on)); err != nil {
				return err
			}
		}
		if err := c.sendOTLP(t, true); err != nil {
			return err
		}
		whole[i] = nil // free memory
	}
	return nil
}

// withWarning returns a copy of t whose first span has a warning for Jaeger's UI.
func withWarning(t *trace.Trace, warning string) (*trace.Trace, error) {
	list := &commonpb.ArrayValue{Values: []*commonpb.AnyValue{{Value: &commonpb.AnyValue_StringValue{StringValue: valid(warning)}}}}
	attribute, err := proto.Marshal(&commonpb.KeyValue{Key: warningsAttribute, Value: &commonpb.AnyValue{Value: &commonpb.AnyValue_ArrayValue{ArrayValue: list}}})
	if err != nil {
		return nil, err
	}
	const spanAttributes = 9 // the field number in OTLP
	own := *t
	own.Spans = slices.Clone(t.Spans)
	own.Spans[0].Raw = appendField(slices.Clip(t.Spans[0].Raw), spanAttributes, attribute)
	return &own, nil
}

// storedSummaries serves FindTraceSummaries.
func (c *call) storedSummaries() error {
	r, err := c.storageParameters()
	if err != nil {
		return err
	}
	return c.sendSummaries(r, func(id trace.ID) []byte { return id[:] })
}

// storedIDs serves FindTraceIDs.
func (c *call) storedIDs() error {
	r, err := c.storageParameters()
	if err != nil {
		return err
	}
	found, next, on, err := c.searchPage(c.ctx, c.tenant, r)
	if err != nil {
		return err
	}
	if err := c.sendCompleteness(&on); err != nil {
		return err
	}
	var b []byte
	for i := range found {
		s := &found[i]
		b = appendField(b, 1, appendTimestamp(appendTimestamp(appendField(nil, 1, s.ID[:]), 2, s.Start), 3, s.End))
	}
	return c.sendBytes(appendToken(b, 2, next))
}

// storageParameters parses a search request. Its fields are those of api_v2 up to the search depth, except
// that attributes have types.
func (c *call) storageParameters() (r request, err error) {
	query, _, err := cutField(c.req, 1)
	if err != nil {
		return r, err
	}
	if query == nil {
		return r, frontend.BadParam("query", "is required")
	}
	attributes, rest, err := cutFields(query, 3)
	if err != nil {
		return r, err
	}
	const filterField = 9 // raw_traces in api_v2
	if _, rest, err = cutFields(rest, filterField); err != nil {
		return r, err
	}
	p, r, err := c.parameters(appendField(nil, 1, rest))
	if err != nil {
		return r, err
	}
	for _, b := range attributes {
		tag, err := typedTag(b)
		if err != nil {
			return r, err
		}
		r.query.Tags = append(r.query.Tags, tag)
	}
	err = r.readFilterAndPage(query, filterField, p.SearchDepth)
	return r, err
}

// typedTag parses a KeyValue, which is the same as in OTLP. Values are compared as text, because Jaeger
// sends everything that a user typed into its search form as a string.
func typedTag(b []byte) (storage.Tag, error) {
	var kv commonpb.KeyValue
	if err := proto.Unmarshal(b, &kv); err != nil {
		return storage.Tag{}, frontend.BadParam("attributes", "%s", err)
	}
	v := pcommon.NewValueEmpty()
	ok := true
	if list := kv.Value.GetArrayValue(); list != nil {
		to := v.SetEmptySlice()
		for _, element := range list.Values {
			ok = ok && setScalar(to.AppendEmpty(), element)
		}
	} else {
		ok = setScalar(v, kv.Value)
	}
	if !ok {
		return storage.Tag{}, frontend.BadParam("attributes", "%.100q: want a string, a number, a boolean or a list of those", kv.Key)
	}
	return storage.Tag{Key: kv.Key, Value: v.AsString()}, nil
}

// setScalar copies a string, a number or a boolean. It returns false for other values.
func setScalar(to pcommon.Value, from *commonpb.AnyValue) bool {
	switch v := from.GetValue().(type) {
	case *commonpb.AnyValue_StringValue:
		to.SetStr(v.StringValue)
	case *commonpb.AnyValue_BoolValue:
		to.SetBool(v.BoolValue)
	case *commonpb.AnyValue_IntValue:
		to.SetInt(v.IntValue)
	case *commonpb.AnyValue_DoubleValue:
		to.SetDouble(v.DoubleValue)
	default:
		return false
	}
	return true
}
