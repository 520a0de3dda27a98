package blocktest

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"testing"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/trace"
)

// WithoutMapValues returns an index object as releases up to 0.6.0 write it.
func WithoutMapValues(t testing.TB, data []byte) []byte {
	t.Helper()
	h, err := index.ParseHeader(data)
	if err != nil {
		t.Fatal(err)
	}
	var list []index.Packed
	for _, s := range h.Sections {
		if s.ID != index.SectionMapValues {
			list = append(list, index.Packed{ID: s.ID, Codec: s.Codec, Raw: s.RawLength, Stored: data[s.Offset:][:s.Length], Required: index.RemovedSections.Has(s.ID)})
		}
	}
	return index.Append(nil, list)
}

// AssembledEarlier returns a sealed Set with some requests, and the order in which releases up to 0.6.0 wrote it: with a
// row for each differing copy of a span, and without the parents that only links name. Set the block's Assembly to 0.
func AssembledEarlier(t testing.TB, now uint64, requests ...[]byte) (*columns.Set, *columns.Order) {
	t.Helper()
	td, err := new(ptrace.ProtoUnmarshaler).UnmarshalTraces(slices.Concat(requests...))
	if err != nil {
		t.Fatal(err)
	}
	// The Set must recognize neither while it orders its rows.
	const disguised = "child_xx"
	realIDs := giveCopiesOtherIDs(td)
	set := columns.New("earlier", columns.DefaultOptions())
	if _, err := set.Append(bytes.ReplaceAll(encode(td), []byte(trace.ChildOf), []byte(disguised)), now); err != nil {
		t.Fatal(err)
	}
	set.Seal()
	order := set.Order()
	for _, r := range order.Rows {
		row := set.Row(r)
		if id, ok := realIDs[row.SpanID]; ok {
			row.SpanID = id
		}
		extra := set.ExtraOf(row)
		copy(extra, bytes.ReplaceAll(extra, []byte(disguised), []byte(trace.ChildOf)))
	}
	return set, order
}

// giveCopiesOtherIDs changes the IDs of the spans that differ from an earlier one with their ID, kind and start. It returns
// the real IDs.
func giveCopiesOtherIDs(td ptrace.Traces) map[trace.SpanID]trace.SpanID {
	realIDs, idOf, seen := map[trace.SpanID]trace.SpanID{}, map[string]trace.SpanID{}, map[string]bool{}
	for _, rs := range td.ResourceSpans().All() {
		for _, ss := range rs.ScopeSpans().All() {
			for _, s := range ss.Spans().All() {
				alone := ptrace.NewTraces()
				resource := alone.ResourceSpans().AppendEmpty()
				scope := resource.ScopeSpans().AppendEmpty()
				rs.Resource().CopyTo(resource.Resource())
				ss.Scope().CopyTo(scope.Scope())
				s.CopyTo(scope.Spans().AppendEmpty())
				service, _ := rs.Resource().Attributes().AsRaw()["service.name"].(string)
				content, key := string(encode(alone)), fmt.Sprint(s.TraceID(), s.SpanID(), s.Kind(), uint64(s.StartTimestamp()), service)
				if _, known := idOf[content]; !known {
					if idOf[content] = trace.SpanID(s.SpanID()); seen[key] {
						other := trace.SpanID(binary.BigEndian.AppendUint32([]byte("copy"), uint32(len(realIDs))))
						idOf[content], realIDs[other] = other, trace.SpanID(s.SpanID())
					}
				}
				seen[key] = true
				s.SetSpanID(pcommon.SpanID(idOf[content]))
			}
		}
	}
	return realIDs
}

func encode(td ptrace.Traces) []byte {
	b, _ := new(ptrace.ProtoMarshaler).MarshalTraces(td) // it writes to memory
	return b
}
