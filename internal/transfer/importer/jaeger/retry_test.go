package jaeger

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/time/rate"
)

// busyOnce answers its first request with 503 and a Retry-After.
type busyOnce struct{ retryAfter string }

func (b *busyOnce) RoundTrip(*http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	if b.retryAfter != "" {
		w.Header().Set("Retry-After", b.retryAfter)
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	b.retryAfter = ""
	_, err := w.WriteString("{}")
	return w.Result(), err
}

func TestRetryAfter(t *testing.T) {
	for after, want := range map[string]time.Duration{"20": 20 * time.Second, "Sat, 01 Jan 2000 00:00:09 GMT": 9 * time.Second, "86400": maxPause} {
		synctest.Test(t, func(t *testing.T) {
			s := &Source{o: Options{URL: &url.URL{Scheme: "http", Host: "127.0.0.1"}, Client: &http.Client{Transport: &busyOnce{after}}}, limiter: rate.NewLimiter(rate.Inf, 1)}
			began := time.Now()
			if _, err := s.get(t.Context(), "/api/services", nil); err != nil || time.Since(began) != want {
				t.Errorf("Retry-After %s: %v after %v", after, err, time.Since(began))
			}
		})
	}
}
