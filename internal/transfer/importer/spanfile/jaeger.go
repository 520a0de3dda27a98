package spanfile

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"math/big"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jaegertracing/jaeger-idl/model/v1"
	"github.com/jaegertracing/jaeger-idl/proto-gen/api_v2"

	"github.com/clewtrace/clew/distributor/formats"
	"github.com/clewtrace/clew/distributor/lenient"
)

// The JSON that Jaeger's UI loads and downloads. Times are in microseconds.
type (
	jaegerSpan struct {
		TraceID, SpanID, ParentSpanID, OperationName, ProcessID string

		Flags, StartTime, Duration jaegerInt
		References                 []struct{ RefType, TraceID, SpanID string }
		Tags                       []jaegerTag
		Logs                       []struct {
			Timestamp jaegerInt
			Fields    []jaegerTag
		}
		Process *jaegerProcess
	}
	jaegerProcess struct {
		ServiceName string
		Tags        []jaegerTag
	}
	jaegerTag struct {
		Key, Type string
		Value     json.RawMessage
	}
)

// jaegerInt is a signed number that Jaeger writes as an unsigned one, so a negative duration is almost 2^64.
// Grafana's downloads have fractions too, because it keeps times in milliseconds.
type jaegerInt int64

// UnmarshalJSON implements json.Unmarshaler.
func (i *jaegerInt) UnmarshalJSON(raw []byte) error {
	// overshoot is how far above 2^64 floating-point arithmetic may put a number that was just below it.
	const overshoot = 1 << 13
	text := string(bytes.Trim(raw, `"`))
	if n, err := strconv.ParseInt(text, 10, 64); err == nil || text == "null" {
		*i = jaegerInt(n)
		return nil
	}
	n, ok := lenient.Integer(text, 65, lenient.Nearest)
	switch {
	case ok && n.IsInt64():
		*i = jaegerInt(n.Int64())
	case ok && n.IsUint64():
		*i = jaegerInt(n.Uint64())
	case ok && n.Sign() > 0 && n.SetBit(n, 64, 0).Cmp(big.NewInt(overshoot)) <= 0:
		*i = 0
	default:
		return fmt.Errorf("%.40s is not a number of 64 bits", raw)
	}
	return nil
}

// jaegerTrace converts one trace, by way of the request that Jaeger's clients send.
func (r *reader) jaegerTrace(rawSpans, rawProcesses json.RawMessage) {
	var spans []json.RawMessage
	var processes map[string]*jaegerProcess
	rawSpans, err := r.limit(rawSpans)
	if err == nil {
		err = json.Unmarshal(rawSpans, &spans)
	}
	if err == nil && len(rawProcesses) > 0 {
		err = json.Unmarshal(rawProcesses, &processes)
	}
	if err != nil {
		r.problem(fmt.Errorf("a trace in Jaeger's JSON: %w", err))
		return
	}
	batches := map[string]*model.Batch{}
	for n, raw := range spans {
		var s jaegerSpan
		var span *model.Span
		if err = json.Unmarshal(raw, &s); err == nil {
			span, err = s.model()
		}
		key, process := "process "+s.ProcessID, processes[s.ProcessID]
		if process == nil {
			key, process = "span "+strconv.Itoa(n), s.Process
		}
		if err == nil && process == nil {
			err = fmt.Errorf("the trace has no process %.40q", s.ProcessID)
		}
		if err != nil {
			r.problem(fmt.Errorf("span %.40q of trace %.40q in Jaeger's JSON: %w", s.SpanID, s.TraceID, err))
			continue
		}
		if batches[key] == nil {
			batches[key] = &model.Batch{Process: &model.Process{ServiceName: process.ServiceName, Tags: tagsOf(process.Tags)}}
		}
		batches[key].Spans = append(batches[key].Spans, span)
	}
	var all []byte
	for _, key := range slices.Sorted(maps.Keys(batches)) {
		otlp, err := (&api_v2.PostSpansRequest{Batch: *batches[key]}).Marshal()
		if err == nil {
			otlp, err = formats.JaegerProto(otlp, &r.unread)
		}
		if err != nil {
			r.problem(fmt.Errorf("trace %s in Jaeger's JSON: %w", batches[key].Spans[0].TraceID, err))
		}
		all = append(all, otlp...)
	}
	r.emit(all)
}

func (s *jaegerSpan) model() (_ *model.Span, err error) {
	out := &model.Span{OperationName: s.OperationName, Flags: model.Flags(s.Flags), StartTime: time.UnixMicro(int64(s.StartTime)),
		Duration: time.Duration(s.Duration) * time.Microsecond, Tags: tagsOf(s.Tags)}
	if out.TraceID, out.SpanID, err = idsOf(s.TraceID, s.SpanID); err != nil {
		return nil, err
	}
	for _, ref := range s.References {
		if ref.SpanID == "" {
			continue
		}
		var to model.SpanRef
		if to.TraceID, to.SpanID, err = idsOf(cmp.Or(ref.TraceID, s.TraceID), ref.SpanID); err != nil {
			return nil, fmt.Errorf("reference: %w", err)
		}
		if strings.EqualFold(ref.RefType, "FOLLOWS_FROM") {
			to.RefType = model.FollowsFrom
		}
		out.References = append(out.References, to)
	}
	if s.ParentSpanID != "" { // from before references
		parent, err := model.SpanIDFromString(s.ParentSpanID)
		if err != nil {
			return nil, fmt.Errorf("parentSpanID %.40q is not hexadecimal", s.ParentSpanID)
		}
		out.References = model.MaybeAddParentSpanID(out.TraceID, parent, out.References)
	}
	for _, l := range s.Logs {
		out.Logs = append(out.Logs, model.Log{Timestamp: time.UnixMicro(int64(max(l.Timestamp, 0))), Fields: tagsOf(l.Fields)})
	}
	return out, nil
}

func idsOf(traceID, spanID string) (t model.TraceID, s model.SpanID, err error) {
	if t, err = model.TraceIDFromString(traceID); err != nil {
		return t, s, fmt.Errorf("traceID %.40q: want up to 32 hexadecimal digits", traceID)
	}
	if s, err = model.SpanIDFromString(spanID); err != nil {
		return t, s, fmt.Errorf("spanID %.40q: want up to 16 hexadecimal digits", spanID)
	}
	return t, s, nil
}

func tagsOf(tags []jaegerTag) (out []model.KeyValue) {
	for _, t := range tags {
		out = append(out, t.model())
	}
	return out
}

// model converts a tag. Jaeger quotes large integers, so any value may be a string. A value that does not have
// the tag's type stays text.
func (t *jaegerTag) model() model.KeyValue {
	text, kind := string(t.Value), strings.ToLower(t.Type)
	quoted := bytes.HasPrefix(t.Value, []byte(`"`))
	if quoted || text == "null" {
		text = ""
		_ = json.Unmarshal(t.Value, &text) // the decoder has validated it
	}
	is := func(name string) bool { return kind == name || kind == "" && !quoted }
	if v, err := strconv.ParseInt(text, 10, 64); err == nil && is("int64") {
		return model.Int64(t.Key, v)
	}
	if v, err := strconv.ParseFloat(text, 64); err == nil && is("float64") {
		return model.Float64(t.Key, v)
	}
	if v, err := strconv.ParseBool(text); err == nil && is("bool") {
		return model.Bool(t.Key, v)
	}
	if kind == "binary" {
		if v, err := base64.StdEncoding.DecodeString(text); err == nil {
			return model.Binary(t.Key, v)
		}
	}
	return model.String(t.Key, text)
}
