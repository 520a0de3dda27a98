package ingestertest

import (
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/tenant"
)

// AddBlock writes spans straight into a block, with row groups of a size that an ingester would not choose.
func AddBlock(t testing.TB, to *blocklist.List, id tenant.ID, spans ptrace.Traces, rowGroupRows int) {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	request, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(spans)
	must(err)
	set := columns.New("test", columns.DefaultOptions())
	_, err = set.Append(request, uint64(time.Now().UnixNano()))
	must(err)
	set.Seal()
	version, err := to.BeginBlock(t.Context(), id)
	must(err)
	m, err := to.Build(t.Context(), to.Store(), set, block.WriteOptions{Tenant: id, RowGroupRows: rowGroupRows})
	must(err)
	_, err = to.Add(t.Context(), m, version)
	must(err)
}
