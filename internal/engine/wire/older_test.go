package wire

import (
	"context"
	"errors"
	"testing"

	"github.com/clewtrace/clew/storage"
)

// refusing is a batch in a process that cannot parse a query.
type refusing struct{ storage.Batch }

func (refusing) Evaluate(context.Context, []byte, ...storage.Batch) ([]byte, error) {
	return nil, errors.New("invalid query in a pushdown request")
}

// Incident detection uses such queries by itself, also while ingesters are not upgraded yet.
func TestCallerEvaluatesRecentSyntaxForAnOlderProcess(t *testing.T) {
	for query, fails := range map[string]bool{`{ .a + "=" = "x=" }`: false, `{ } | count_distinct_over_time(.a)`: false, `{ .a + 1 = 2 }`: true} {
		_, done, err := Call(t.Context(), refusing{}, func() *Request { return &Request{Query: query} })
		if done != fails || (err != nil) != fails {
			t.Errorf("%s: done is %t, with the error %v", query, done, err)
		}
	}
}
