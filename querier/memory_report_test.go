package querier_test

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/tenant"
)

func TestRetriedSearchDoesNotWarn(t *testing.T) {
	var logged strings.Builder
	cfg := querier.DefaultConfig()
	cfg.MaxMemoryBytes = 4 << 10
	q := querier.New(cfg, sets{}, chainOfBlocks(t, 1, 200), querier.Options{Logger: slog.New(slog.NewTextHandler(&logged, nil))})
	for _, retries := range []bool{true, false} {
		_, err := q.SearchTraceQL(t.Context(), tenant.Single, &traceql.SearchRequest{Query: parse(t, "{ }"), Limit: 200, RetriesSmaller: retries})
		warned := strings.Contains(logged.String(), "query exceeded a limit")
		if !traceql.IsMemoryError(err) || warned == retries {
			t.Errorf("RetriesSmaller %v: %v; the log has %q", retries, err, logged.String())
		}
	}
}
