package forward

import (
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/tenant"
)

// The date is by a clock that is a day fast, so it would exceed maxElapsedTime by this machine's.
func TestRetryAfter(t *testing.T) {
	b := &backend{}
	var refused atomic.Pointer[time.Time]
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if now := time.Now(); refused.CompareAndSwap(nil, &now) {
			there := now.UTC().Add(24 * time.Hour)
			w.Header().Set("Date", there.Format(http.TimeFormat))
			w.Header().Set("Retry-After", there.Add(2*time.Second).Format(http.TimeFormat))
			w.WriteHeader(http.StatusTooManyRequests)
			return
		}
		if waited := time.Since(*refused.Load()); waited < 2*time.Second {
			t.Errorf("the retry came after %v", waited)
		}
		b.ServeHTTP(w, r)
	}))
	defer server.Close()
	newForwarder(t, Options{}, Target{Name: "http", Endpoint: server.URL + "/v1/traces", Tenants: []tenant.ID{"acme"}}).Forward("acme", spanNamed(t, "a"), 1)
	b.wait(t, "a  ")
}
