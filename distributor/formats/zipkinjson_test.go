package formats

import (
	"testing"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/tenant/reasons"
)

// TestZipkinVersionOfEachSpan checks that a field of API v1 costs no span of v2 its service, kind or tags.
func TestZipkinVersionOfEachSpan(t *testing.T) {
	const (
		ofV2 = `"name":"get","timestamp":1700000000000000,"kind":"SERVER","localEndpoint":{"serviceName":"shop"},"tags":{"cart":"7"}`
		ofV1 = `"name":"pay","timestamp":1700000000000000,"binaryAnnotations":[{"key":"card","value":"visa","endpoint":{"serviceName":"bank"}}]`
	)
	wantV2 := func(what string, s one) {
		t.Helper()
		if s.resource["service.name"] != "shop" || s.Kind() != ptrace.SpanKindServer || s.tag("cart") != "7" {
			t.Errorf("%s: resource %v, kind %v, tags %v", what, s.resource, s.Kind(), s.Attributes().AsRaw())
		}
	}
	for stray, reason := range map[string]string{
		`"binaryAnnotations":[]`: "",
		`"annotations":[{"timestamp":1700000000000000,"value":"a","endpoint":null}]`:                         "",
		`"binaryAnnotations":[{"key":"k","value":"v"}]`:                                                      reasons.UnknownField,
		`"binaryAnnotations":[{"key":"k"}],"annotations":[{"timestamp":1700000000000000,"value":"started"}]`: reasons.UnknownField,
	} {
		wantV2(stray, readOne(t, ZipkinJSON, zipkinWith(ofV2+","+stray), reason))
	}

	mixed := readAll(t, ZipkinJSON, []byte(`[
		{"traceId":"0000000000000001","id":"0000000000000001",`+ofV2+`}, null,
		{"traceId":"0000000000000001","id":"0000000000000002",`+ofV1+`}]`))
	if len(mixed) != 2 {
		t.Fatalf("%d spans of a list with both versions, want 2", len(mixed))
	}
	wantV2("beside a span of v1", mixed[0])
	if s := mixed[1]; s.resource["service.name"] != "bank" || s.tag("card") != "visa" {
		t.Errorf("the span of v1: resource %v, tags %v", s.resource, s.Attributes().AsRaw())
	}
}
