package querygrpc

import (
	"testing"

	"github.com/clewtrace/clew/internal/engine/call"
	"github.com/clewtrace/clew/internal/engine/wire"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/storagetest/wiretest"
)

// TestKept checks the messages and method names between frontends and queriers against the recording
// of the previous release.
func TestKept(t *testing.T) {
	wiretest.Check(t, map[string]any{
		"ask Traces":           call.Lookup{},
		"ask Search":           call.Conditions{},
		"ask Operations":       "",
		"ask Rows":             storage.TimeRange{},
		"ask SearchTraceQL":    traceqlRequest[traceql.SearchRequest]{},
		"ask CountMetrics":     traceqlRequest[call.Count]{},
		"ask TagNames":         traceqlRequest[traceql.TagNamesRequest]{},
		"ask TagValues":        traceqlRequest[traceql.TagValuesRequest]{},
		"answer Traces":        call.List[[]byte]{},
		"answer Search":        call.List[storage.Summary]{},
		"answer Services":      call.List[string]{},
		"answer Operations":    call.List[storage.Operation]{},
		"answer Rows":          int64(0),
		"answer SearchTraceQL": traceql.SearchAnswer{},
		"answer CountMetrics":  wire.MetricsCount{},
		"answer TagNames":      traceql.TagNamesAnswer{},
		"answer TagValues":     traceql.TagValuesAnswer{},
		"failure":              failure{},
	}, ".Part[].g", ".Part[].f", ".Part[].k", ".Horizon") // for peers before 0.6.0
	for _, name := range []string{"Traces", "Search", "Services", "Operations", "Rows", "SearchTraceQL", "TagNames", "TagValues",
		"CountMetrics", "CountWeightedMetrics", "CountDistinctMetrics", "Rollups", "RollupsWithEnvironments", "RollupsWithFacts",
		"CountErrors", "StampTraces", "SampleCalls"} {
		if servedKinds()[name] == nil {
			t.Errorf("frontends of the release before ask %s", name)
		}
	}
	for what, is := range map[string]bool{
		"service":  service == "clew.querier.v1.Querier" && limitedService == "clew.querier.v1.LimitedQuerier",
		"metadata": tenantKey == "clew-tenant" && readerKey == "clew-namespaces-bin",
		"pieces":   kindPart == 0 && kindInterim == 1 && kindLast == 2 && kindFailed == 3,
	} {
		if !is {
			t.Errorf("%s: the release before has others", what)
		}
	}
}
