package columns

import (
	"fmt"
	"testing"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage"
)

// A run's flags hold only small kinds, and names have a table only while they are few.
func TestColumnsOfOperations(t *testing.T) {
	for _, spans := range []int{50, 2 * maxTabledOps} {
		for _, kinds := range [][]int32{{2}, {0, 3, 5, 6}, {1, 7}, {2, -1, 300}} {
			want := func(i int) (service, name string, kind int32) {
				return fmt.Sprint("service ", i%3), fmt.Sprint("name ", i/2), kinds[i%len(kinds)]
			}
			data := ptrace.NewTraces()
			for i := range spans {
				service, name, kind := want(i)
				r := data.ResourceSpans().AppendEmpty()
				r.Resource().Attributes().PutStr("service.name", service)
				r.Resource().Attributes().PutInt("pod", int64(i%2))
				s := r.ScopeSpans().AppendEmpty().Spans().AppendEmpty()
				s.SetTraceID([16]byte{1, byte(i), byte(i >> 8)})
				s.SetSpanID([8]byte{1})
				s.SetName(name)
				s.SetKind(ptrace.SpanKind(kind))
				s.SetStartTimestamp(pcommon.Timestamp(i))
			}
			raw, err := new(ptrace.ProtoMarshaler).MarshalTraces(data)
			if err != nil {
				t.Fatal(err)
			}
			set := New("test", DefaultOptions())
			if _, err := set.Append(raw, 0); err != nil {
				t.Fatal(err)
			}
			set.Seal()
			batches, err := set.Parts()[0].(*Part).Batches(t.Context())
			if err != nil || len(batches) != 1 || batches[0].Rows() != spans {
				t.Fatalf("%d batches, error %v; want one batch of %d spans", len(batches), err, spans)
			}
			var c [4]storage.Column
			for i, f := range storage.OperationFields {
				if c[i], err = batches[0].Column(t.Context(), f); err != nil {
					t.Fatal(err)
				}
			}
			for row, i := range c[3].Ints() {
				at := func(k int) storage.Value { return c[k].Value(c[k].Number(row)) }
				if service, name, kind := want(int(i)); at(0).Text != service || at(1).Text != name || at(2).Num != uint64(kind) {
					t.Fatalf("span %d of %d: got %q, %q, %d; want %q, %q, %d", i, spans, at(0).Text, at(1).Text, at(2).Num, service, name, kind)
				}
			}
		}
	}
}
