package querier_test

import (
	"errors"
	"testing"

	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/tenant"
)

// TestMetricsLimits asks for more than the configuration allows.
func TestMetricsLimits(t *testing.T) {
	q := querier.New(querier.DefaultConfig(), sets{}, newMemoryBlocks(nil), querier.Options{})
	for _, c := range []struct {
		query string
		hours uint64
		field string
	}{
		{`{ .a = 1 } | rate()`, 24, ""},
		{`{ .a = 1 } | rate()`, 14 * 24, ""},
		{`{ } | rate() by (.a, .b, .c, .d, .e)`, 1, ""},
		{`{ } | rate() by (.a, .b, .c, .d, .e, .f)`, 1, "q"},
	} {
		parsed, err := traceql.Parse(c.query)
		if err != nil {
			t.Fatal(err)
		}
		_, err = q.QueryMetrics(t.Context(), tenant.Single, &traceql.MetricsRequest{Query: parsed, Start: base, End: base + c.hours*3600e9})
		var bad *traceql.RequestError
		if errors.As(err, &bad) != (c.field != "") || bad != nil && bad.Field != c.field {
			t.Errorf("%s over %d h: %v, want an error about %q", c.query, c.hours, err, c.field)
		}
	}
}
