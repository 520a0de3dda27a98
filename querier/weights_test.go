package querier_test

import (
	"go.opentelemetry.io/collector/pdata/ptrace"
)

const extrapolate = " with (extrapolate=true)"

// withSampling gives most of the spans that a fleet will push a sampling threshold.
func withSampling(f *fleet) {
	states := []string{"ot=th:c", "ot=th:c", "", "a=b,ot=th:e666", "ot=th:4;rv:0123456789abcd", "ot=th:x", "ot=th:fff"}
	for n, b := range f.spans {
		td, err := (&ptrace.ProtoUnmarshaler{}).UnmarshalTraces(b)
		if err != nil {
			f.t.Fatal(err)
		}
		td.ResourceSpans().At(0).ScopeSpans().At(0).Spans().At(0).TraceState().FromRaw(states[n%len(states)])
		if f.spans[n], err = (&ptrace.ProtoMarshaler{}).MarshalTraces(td); err != nil {
			f.t.Fatal(err)
		}
	}
}
