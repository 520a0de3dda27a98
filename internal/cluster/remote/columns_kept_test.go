package remote

import (
	"fmt"
	"reflect"
	"slices"
	"testing"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"
	"google.golang.org/protobuf/proto"

	"github.com/clewtrace/clew/internal/cluster/remote/remotepb"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/storagetest/wiretest"
)

// TestKeptColumns decodes columns from a file that the previous release wrote, by their field numbers at the
// time. Each must equal the column that has that number now.
func TestKeptColumns(t *testing.T) {
	b := keptBatch(t)
	kept := wiretest.Recorded(t, func(lines map[string][]byte) {
		for of := storage.OfStart; of <= storage.OfLinkSpan; of++ {
			f := storage.Field{Of: of}
			switch of {
			case storage.OfSpan, storage.OfResource, storage.OfScope, storage.OfEvent, storage.OfLink:
				f.Key = "k"
			}
			c, err := b.Column(t.Context(), f)
			if err != nil {
				t.Fatal(err)
			}
			if lines[fmt.Sprintf("%d %s", of, f.Key)], err = proto.Marshal(fromColumn(f, c, nil, 0, b.Rows(), false)); err != nil {
				t.Fatal(err)
			}
		}
	})
	seen := map[string]int{}
	for name, old := range kept {
		var of uint32
		var key string
		if _, err := fmt.Sscanf(name, "%d %s", &of, &key); err != nil && key != "" {
			t.Fatal(err)
		}
		fields, err := toFields([]*remotepb.Field{{Of: of, Key: []byte(key)}})
		if err != nil {
			t.Errorf("field %s: %v", name, err)
			continue
		}
		var m remotepb.Column
		if err := proto.Unmarshal(old, &m); err != nil {
			t.Fatal(err)
		}
		c, _, err := toColumn(&m, columnChunk{}, b.Rows())
		if err != nil {
			t.Errorf("field %s: %v", name, err)
			continue
		}
		now, err := b.Column(t.Context(), fields[0])
		if err != nil {
			t.Fatal(err)
		}
		got, want := byRow(c, b.Rows()), withEmptyMaps(byRow(now, b.Rows()))
		if !reflect.DeepEqual(got, want) {
			t.Errorf("field %s was %v, and is %v", name, got, want)
		}
		seen[fmt.Sprint(got)]++
	}
	if len(seen) != int(storage.OfLinkSpan)+1 {
		t.Errorf("%d different columns: a field could take the place of another unseen", len(seen))
	}
}

// withEmptyMaps returns values as 0.6.0 sends them.
func withEmptyMaps(values []storage.Value) []storage.Value {
	out := slices.Clone(values)
	for i := range out {
		out[i].List = withEmptyMaps(out[i].List)
		if out[i].Type == storage.Map {
			out[i].List = nil
		}
	}
	return out
}

// TestMapValuesTravelOnRequest has a map in a list. 0.6.0 does not ask for its values, and would refuse them.
func TestMapValuesTravelOnRequest(t *testing.T) {
	b, f := keptBatch(t), storage.Field{Of: storage.OfSpan, Key: "k"}
	own, err := b.Column(t.Context(), f)
	if err != nil {
		t.Fatal(err)
	}
	for _, asked := range []bool{true, false} {
		c, _, err := toColumn(fromColumn(f, own, nil, 0, b.Rows(), asked), columnChunk{}, b.Rows())
		if err != nil {
			t.Fatal(err)
		}
		if v := storage.ValueAt(c, 0); (storage.NewSought("b").In(&v) != nil) != asked {
			t.Errorf("asked for: %t, received %+v", asked, v)
		}
	}
}

func byRow(c storage.Column, rows int) []storage.Value {
	out := make([]storage.Value, rows)
	for row := range out {
		if n := c.Number(row); n >= 0 {
			out[row] = c.Value(n)
		}
	}
	return out
}

// keptBatch has two spans, and a value of its own in every field; attributes have all types.
func keptBatch(t *testing.T) storage.Batch {
	t.Helper()
	all := ptrace.NewTraces()
	r := all.ResourceSpans().AppendEmpty()
	r.Resource().Attributes().PutStr("service.name", "shop")
	r.Resource().Attributes().PutInt("k", 1<<40)
	scope := r.ScopeSpans().AppendEmpty()
	scope.Scope().SetName("lib")
	scope.Scope().SetVersion("v7")
	scope.Scope().Attributes().PutDouble("k", 1.25)
	for i := range byte(2) {
		s := scope.Spans().AppendEmpty()
		s.SetTraceID(pcommon.TraceID{15: 1})
		s.SetSpanID(pcommon.SpanID{7: i + 1})
		s.SetParentSpanID(pcommon.SpanID{7: i})
		s.SetName([]string{"pay", "charge"}[i])
		s.SetKind(ptrace.SpanKindServer + ptrace.SpanKind(i))
		s.SetStartTimestamp(1_700_000_000_000_000_000 + pcommon.Timestamp(i)*1000)
		s.SetEndTimestamp(1_700_000_000_000_005_000)
		s.Status().SetCode(ptrace.StatusCode(i + 1))
		s.Status().SetMessage("broken")
		list := s.Attributes().PutEmptySlice("k")
		list.AppendEmpty().SetBool(true)
		list.AppendEmpty().SetEmptyBytes().FromRaw([]byte{1, 2, i})
		list.AppendEmpty().SetEmptyMap().PutStr("a", "b")
		list.AppendEmpty()
		e := s.Events().AppendEmpty()
		e.SetName("retry")
		e.SetTimestamp(s.StartTimestamp() + 77)
		e.Attributes().PutStr("k", "of event")
		l := s.Links().AppendEmpty()
		l.SetTraceID(pcommon.TraceID{15: 9})
		l.SetSpanID(pcommon.SpanID{7: 9})
		l.Attributes().PutStr("k", "of link")
	}
	wire, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(all)
	if err != nil {
		t.Fatal(err)
	}
	set := columns.New("kept", columns.DefaultOptions())
	if _, err := set.Append(wire, 1_700_000_000_000_000_000); err != nil {
		t.Fatal(err)
	}
	for _, p := range set.Parts() {
		batches, err := p.(storage.Scanner).Batches(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if len(batches) == 1 && batches[0].Rows() == 2 {
			return batches[0]
		}
	}
	t.Fatal("no batch of two spans")
	return nil
}
