package alertmanager

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/clewtrace/clew/storage/tenant"
)

// throttled answers every request with 429 and this Retry-After.
type throttled string

func (after throttled) RoundTrip(*http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	w.Header().Set("Retry-After", string(after))
	w.WriteHeader(http.StatusTooManyRequests)
	return w.Result(), nil
}

func TestRetryAfter(t *testing.T) {
	for after, want := range map[throttled]time.Duration{"20": 20 * time.Second, "Sat, 01 Jan 2000 00:00:09 GMT": 9 * time.Second, "86400": maxRetryAfter} {
		synctest.Test(t, func(t *testing.T) {
			c, began := &Client{http: &http.Client{Transport: after}}, time.Now()
			post := func(id tenant.ID) time.Duration {
				_ = c.Post(t.Context(), "http://127.0.0.1", id, make([]Alert, 1))
				return time.Since(began)
			}
			post("acme")
			if other, same := post("umbrella"), post("acme"); other != 0 || same != want {
				t.Errorf("Retry-After %s: the tenant waits %v, and another one %v", after, same, other)
			}
		})
	}
}
