package jaegerapi

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/clewtrace/clew/frontend"
	ft "github.com/clewtrace/clew/frontend/frontendtest"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// idsV3 is the member traceIds of a request. Its hint is after all spans.
func idsV3(ids ...trace.ID) string {
	var list []string
	for _, id := range ids {
		list = append(list, `{"traceId":"`+id.String()+`","startTimeHint":"2030-01-01T00:00:00Z"}`)
	}
	return `"traceIds":[` + strings.Join(list, ",") + `]`
}

// joined describes the consecutive chunks of one trace.
type joined struct {
	id             trace.ID
	spans, spanIDs int // spanIDs counts the distinct ones
	truncated      bool
}

// joinChunks reads a stream of GetTraces, and checks its rules.
func joinChunks(t *testing.T, messages []proto.Message) (out []joined) {
	t.Helper()
	get := func(m protoreflect.Message, name protoName) protoreflect.Value {
		if unknown := m.GetUnknown(); len(unknown) > 0 {
			t.Errorf("fields that are not in the schema: %x", unknown)
		}
		return m.Get(m.Descriptor().Fields().ByName(name))
	}
	var seen map[trace.SpanID]bool
	for _, m := range messages {
		list := get(m.ProtoReflect(), "chunks").List()
		if list.Len() == 0 {
			t.Error("a message has no chunks")
		}
		for i := range list.Len() {
			chunk := list.Get(i).Message()
			part := chunks(t, []proto.Message{get(chunk, "spans").Message().Interface()})[0]
			if id := get(chunk, "trace_id").Bytes(); !bytes.Equal(id, part.ID[:]) {
				t.Errorf("a chunk of %x has spans of %s", id, part.ID)
			}
			if len(out) == 0 || out[len(out)-1].id != part.ID {
				out, seen = append(out, joined{id: part.ID}), map[trace.SpanID]bool{}
			}
			last := &out[len(out)-1]
			if last.truncated {
				t.Errorf("%s goes on after a truncated chunk", part.ID)
			}
			for i := range part.Spans {
				seen[part.Spans[i].ID] = true
			}
			*last = joined{part.ID, last.spans + len(part.Spans), len(seen), get(chunk, "truncated").Bool()}
		}
	}
	return out
}

func TestGetTracesV3(t *testing.T) {
	c := &caller{serveGRPC(t, labOf(t, largeTrace(), trace.Decode(ft.Zipkin())), frontend.Options{}), schema(t, ServiceV3)}
	large, shared, unknown := trace.ID{7}, ft.ZipkinID, trace.ID{9} // two of the four spans of shared have one ID
	for request, want := range map[string][]joined{
		idsV3(large, unknown, shared, trace.ID{}):        {{large, 12, 12, false}, {shared, 4, 4, false}},
		`"traceIds":[{"traceId":"5b4c3d2e1f001122"}]`:    {{shared, 4, 4, false}},
		idsV3(shared) + `,"rawTraces":true`:              {{shared, 4, 3, false}},
		idsV3(large, shared) + `,"maxSpansPerTrace":11`:  {{large, 11, 11, true}, {shared, 4, 4, false}},
		idsV3(shared, large) + `,"maxSpansPerTrace":4`:   {{shared, 4, 4, false}, {large, 4, 4, true}},
		idsV3(shared) + `,"maxSpansPerTrace":3`:          {{shared, 3, 3, true}},
		idsV3(shared) + `,"maxSpansPerTrace":4294967295`: {{shared, 4, 4, false}},

		idsV3(shared) + `,"maxSpansPerTrace":1,"rawTraces":true`: {{shared, 1, 1, true}},
	} {
		messages, err := c.ask(t, "GetTraces", "{"+request+"}")
		if got := joinChunks(t, messages); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: %v, %v, want %v", request, got, err, want)
		}
	}
}

func TestGetTracesV3Fails(t *testing.T) {
	unknown := make([]trace.ID, 501)
	for i := range unknown {
		copy(unknown[i][:], fmt.Sprint(i))
	}
	for _, q := range []struct {
		request   string
		replaying bool
		code      codes.Code
		message   string
	}{
		{"", false, codes.InvalidArgument, "trace_ids"},
		{`"traceIds":[{}]`, false, codes.InvalidArgument, "trace_id"},
		{`"traceIds":[{"traceId":"5b4c3d2e1f001122"},{"traceId":"nonsense, and long"}]`, false, codes.InvalidArgument, "trace_id"},
		{`"traceIds":[{"traceId":"a"},{"traceId":"0A"}]`, false, codes.InvalidArgument, "more than once"},
		{idsV3(unknown...), false, codes.InvalidArgument, "at most 500 are accepted (frontend.max_trace_ids)"},
		{idsV3(unknown[:500]...), false, codes.NotFound, "not found"},
		{idsV3(unknown[0]), true, codes.Internal, "incomplete answer"}, // it may exist
	} {
		held := &ft.Querier{Stored: []*trace.Trace{ft.Zipkin()}, Completeness: storage.Completeness{Replaying: q.replaying}}
		c := &caller{serveGRPC(t, both{held, &ft.TraceQL{}}, frontend.Options{}), schema(t, ServiceV3)}
		messages, err := c.ask(t, "GetTraces", "{"+q.request+"}")
		if len(messages) > 0 || status.Code(err) != q.code || !strings.Contains(err.Error(), q.message) {
			t.Errorf("%.100s: %d messages, %v, want %s with %q", q.request, len(messages), err, q.code, q.message)
		}
	}
}
