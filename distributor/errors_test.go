package distributor

import (
	"net/http/httptest"
	"testing"

	"google.golang.org/grpc/codes"

	"github.com/clewtrace/clew/internal/cluster/portion"
)

// TestKeptReasons checks that refusal reasons from other releases keep their meaning. A departing ingester
// does not count as overloaded, and clients are told to retry.
func TestKeptReasons(t *testing.T) {
	for reason, want := range map[string]int{
		"starting": 503, "stopping": 503, "leaving": 503, "owners": 503,
		"live_bytes": 429, "tenant_log_bytes": 429, "of a newer release": 429,
	} {
		r := &portion.Refusal{Reason: reason}
		w := httptest.NewRecorder()
		if got := writeError(w, typeJSON, r); got != want || w.Code != want || toStatus(r).Code() != codes.Unavailable {
			t.Errorf("%s: %d and %v, want %d and Unavailable", reason, got, toStatus(r).Code(), want)
		}
	}
}
