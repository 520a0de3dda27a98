package bucket

import (
	"net/http"
	"time"

	"github.com/clewtrace/clew/internal/retryafter"
)

// maxHold is the longest Retry-After that a request waits for.
const maxHold = 30 * time.Second

// holds is shared by all clients of the process, so that the circuit breaker's health checks obey it too.
var holds retryafter.Holds

// AfterHold calls send, which sends r, once the Retry-After of an earlier response to the same request has
// passed. Other requests do not wait, because a provider may throttle a single object.
func AfterHold(r *http.Request, send func() (*http.Response, error)) (*http.Response, error) {
	key := r.Method + " " + r.URL.String()
	if err := holds.Wait(r.Context(), key); err != nil {
		if r.Body != nil {
			r.Body.Close()
		}
		return nil, err
	}
	res, err := send()
	if err != nil {
		return nil, err
	}
	holds.Note(key, res, maxHold)
	res.Header.Del(retryafter.Header) // Azure's SDK would give up on a long one
	return res, nil
}

// Holding is an http.RoundTripper that passes its requests through AfterHold.
type Holding struct{ Next http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (h Holding) RoundTrip(r *http.Request) (*http.Response, error) {
	return AfterHold(r, func() (*http.Response, error) { return h.Next.RoundTrip(r) })
}
