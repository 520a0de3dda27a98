package formats

import (
	"fmt"
	"regexp"
	"slices"
	"testing"

	"go.opentelemetry.io/collector/pdata/plog"

	"github.com/clewtrace/clew/distributor/lenient"
	"github.com/clewtrace/clew/storage/tenant/reasons"
)

func TestLatePartsBecomeRecords(t *testing.T) {
	const dated = `{"traceId":"1","id":"1","name":"root","timestamp":100,"duration":900}`
	shortID := regexp.MustCompile(`d":"(.)"`) // API v1 wants all digits
	for name, c := range map[string]struct {
		sent           string
		spans, records []string
	}{
		"late tags": {
			sent:    `{"traceId":"1","id":"1","localEndpoint":{"serviceName":"a"},"tags":{"b":"1","error":"no stock","a":"2"}}`,
			records: []string{`a 01 0 Error "Late part of a Zipkin span" map[a:2 b:1 error:no stock]`},
		},
		"late tags in v1": {
			sent:    `{"traceId":"1","id":"1","binaryAnnotations":[{"key":"b","value":"1","endpoint":{"serviceName":"a"}}]}`,
			records: []string{`a 01 0 Unspecified "Late part of a Zipkin span" map[b:1]`},
		},
		"late annotation": {
			sent: `{"traceId":"1","id":"1","localEndpoint":{"serviceName":"a"},"tags":{"b":"1"},"annotations":[{"timestamp":7,"value":"brave.flush"}]}`,
			records: []string{`a 01 7000 Unspecified "Late part of a Zipkin span" map[b:1]`,
				`a 01 7000 Unspecified "brave.flush" map[]`},
		},
		"beside its span": {
			sent:  dated + `,{"traceId":"1","id":"1","name":"root"}`,
			spans: []string{"root 100000 100000", "root 100000 1000000"},
		},
		"annotated": {
			sent:  `{"traceId":"1","id":"1","name":"get","duration":7,"annotations":[{"timestamp":9,"value":"b"},{"timestamp":8,"value":"a"}]}`,
			spans: []string{"get 8000 15000"},
		},
	} {
		var report lenient.Report
		var spans, records []string
		req := shortID.ReplaceAllString("["+c.sent+"]", `d":"000000000000000$1"`)
		others, late, err := TakeLateParts(must(ZipkinJSON([]byte(req), &report)), &report)
		if err != nil {
			t.Fatal(err)
		}
		for _, s := range spansOf(t, others) {
			spans = append(spans, fmt.Sprintf("%s %d %d", s.Name(), s.StartTimestamp(), s.EndTimestamp()))
		}
		for _, source := range must(new(plog.ProtoUnmarshaler).UnmarshalLogs(late.Records)).ResourceLogs().All() {
			for _, r := range source.ScopeLogs().At(0).LogRecords().All() {
				records = append(records, fmt.Sprintf("%v %s %d %s %q %v", source.Resource().Attributes().AsRaw()["service.name"],
					r.SpanID().String()[14:], r.Timestamp(), r.SeverityNumber(), r.Body().Str(), r.Attributes().AsRaw()))
			}
		}
		slices.Sort(spans)
		if !slices.Equal(spans, c.spans) || !slices.Equal(records, c.records) {
			t.Errorf("%s: spans %q and records %q, want %q and %q", name, spans, records, c.spans, c.records)
		}
		if got, want := report.Counts[reasons.NoTimestamp], min(len(c.records), 1); got != want {
			t.Errorf("%s: %d spans are reported, want %d", name, got, want)
		}
	}
}
