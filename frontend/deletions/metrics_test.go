package deletions

import (
	"errors"
	"testing"

	"github.com/prometheus/client_golang/prometheus/testutil"
)

func TestRequestMetrics(t *testing.T) {
	l := newLab(t)
	l.submit(`{"all": true}`)
	l.submit(`{"all": true, "dryRun": true}`)
	l.submit(`{"traceIds": ["1"], "dryRun": true}`)
	for _, bad := range []string{`{}`, `{"query": "{"}`, `no JSON`} {
		l.send("POST", "?wait=0s", bad)
	}
	l.store = l.store.Client(func(string, string, func() error) error { return errors.New("the store is down") })
	l.send("POST", "?wait=0s", `{"all": true}`)
	for outcome, want := range map[string]float64{"accepted": 1, "dry_run": 2, "refused": 3, "failed": 1} {
		if got := testutil.ToFloat64(l.requests.WithLabelValues(outcome)); got != want {
			t.Errorf("%v requests are counted as %s, want %v", got, outcome, want)
		}
	}
}
