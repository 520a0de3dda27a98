package block_test

import (
	"errors"
	"slices"
	"testing"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/block/blocktest"
	"github.com/clewtrace/clew/storage/block/formattest"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/trace"
)

// linkEndsOf returns the link ends of a block of format 3, which earlier releases read. The block has one
// trace, whose n spans start in the order of their IDs.
func linkEndsOf(t *testing.T, n int, change func(i int, s ptrace.Span)) (list []storage.LinkEnd, ok bool) {
	td := ptrace.NewTraces()
	rs := td.ResourceSpans().AppendEmpty()
	rs.Resource().Attributes().PutStr("service.name", "shop")
	spans := rs.ScopeSpans().AppendEmpty().Spans()
	for i := range n {
		s := spans.AppendEmpty()
		s.SetTraceID(pcommon.TraceID{1})
		s.SetSpanID(pcommon.SpanID{byte(i + 1), byte((i + 1) >> 8)})
		s.SetStartTimestamp(pcommon.Timestamp(blocktest.RandomArrival + uint64(i)))
		s.SetEndTimestamp(s.StartTimestamp() + 5)
		change(i, s)
	}
	raw, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(td)
	set := columns.New("ends", columns.DefaultOptions())
	if _, appended := set.Append(raw, blocktest.RandomArrival); errors.Join(err, appended) != nil {
		t.Fatal(err, appended)
	}
	opts := formattest.TestOptions()
	opts.RowGroupRows = n
	opts.Format = 3
	objects, m := formattest.WriteSet(t, set, opts)
	b, err := block.Open(t.Context(), objects, m, nil)
	if err != nil {
		t.Fatal(err)
	}
	sections, err := b.Sections(t.Context(), 1<<index.SectionLinkEnds)
	if err != nil {
		t.Fatal(err)
	}
	ends := index.OpenLinkEnds(sections[index.SectionLinkEnds], 1)
	if !ends.Listed(0) {
		return nil, false
	}
	return ends.Of(0, uint32(n))
}

func TestLinkEnds(t *testing.T) {
	const producer, consumer, at = ptrace.SpanKindProducer, ptrace.SpanKindConsumer, blocktest.RandomArrival
	got, _ := linkEndsOf(t, 7, func(i int, s ptrace.Span) {
		s.SetKind([]ptrace.SpanKind{producer, consumer, producer, 0, consumer, ptrace.SpanKindServer, producer}[i])
		s.Attributes().PutStr("messaging.system", "kafka")
		switch i {
		case 0:
			s.Attributes().PutStr("messaging.destination.name", "orders")
			s.Status().SetCode(ptrace.StatusCodeError)
		case 3:
			s.SetSpanID(pcommon.SpanID{3}) // as the producer before it
		case 4, 5:
			s.SetParentSpanID(pcommon.SpanID{99})
			s.Links().AppendEmpty().SetTraceID(pcommon.TraceID{2})
		case 6:
			s.SetEndTimestamp(0)
		}
	})
	want := []storage.LinkEnd{
		{Row: 0, Kind: 4, Failed: true, Start: at, Duration: 5, Service: "shop", Queue: "orders", ID: trace.SpanID{1}},
		{Row: 2, Kind: 4, Start: at + 2, Duration: 5, Service: "shop", Queue: "kafka"},
		{Row: 4, Kind: 5, Start: at + 4, Duration: 5, Service: "shop", Queue: "kafka", Parent: trace.SpanID{99}},
		{Row: 5, Kind: 2, Start: at + 5, Duration: 5, Service: "shop", Parent: trace.SpanID{99}},
		{Row: 6, Kind: 4, Start: at + 6, Service: "shop", Queue: "kafka", ID: trace.SpanID{7}},
	}
	if !slices.Equal(got, want) {
		t.Errorf("got  %+v\nwant %+v", got, want)
	}
}

// A row group lists more than 256 link ends only if they are at most a sixteenth of its rows.
func TestTooManyLinkEnds(t *testing.T) {
	for _, c := range []struct {
		rows, producers int
		listed          bool
	}{{300, 0, true}, {300, 256, true}, {300, 257, false}, {8000, 500, true}, {8000, 501, false}} {
		list, ok := linkEndsOf(t, c.rows, func(i int, s ptrace.Span) {
			if i < c.producers {
				s.SetKind(ptrace.SpanKindProducer)
			}
		})
		if ok != c.listed || ok && len(list) != c.producers {
			t.Errorf("%+v: %d are listed: %t", c, len(list), ok)
		}
	}
}

func TestDamagedLinkEnds(t *testing.T) {
	var e index.LinkEndEncoder
	e.Add([]storage.LinkEnd{{Row: 1, Service: "a", ID: trace.SpanID{1}}, {Row: 4, Queue: "b", Parent: trace.SpanID{2}}})
	section := e.Finish()
	if _, ok := index.OpenLinkEnds(section, 1).Of(0, 5); !ok {
		t.Error("a sound list is refused")
	}
	if _, ok := index.OpenLinkEnds(section, 1).Of(0, 4); ok {
		t.Error("a row behind the last one is taken")
	}
	if index.OpenLinkEnds(section, 2) != nil || index.OpenLinkEnds(section[:len(section)-1], 1) != nil {
		t.Error("a section is taken that lacks a row group, or a byte")
	}
}
