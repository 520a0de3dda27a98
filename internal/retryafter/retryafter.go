// Package retryafter honours the HTTP header Retry-After in Clew's clients.
package retryafter

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"
)

// Header is the name of the header.
const Header = "Retry-After"

// inSeconds allows a fraction, which some rate limiters send although RFC 9110 has none.
var inSeconds = regexp.MustCompile(`^\d+(\.\d+)?$`)

// Delay returns how long the headers of a response ask the client to wait, up to longest. It returns 0 if they
// have no valid request. A date counts from the response's own Date, so the two clocks need not agree.
func Delay(h http.Header, longest time.Duration) time.Duration {
	value := strings.TrimSpace(h.Get(Header))
	if inSeconds.MatchString(value) {
		seconds, _ := strconv.ParseFloat(value, 64) // too many digits give infinity
		return time.Duration(min(seconds, longest.Seconds()) * float64(time.Second))
	}
	at, err := http.ParseTime(value)
	if err != nil {
		return 0
	}
	now, err := http.ParseTime(h.Get("Date"))
	if err != nil {
		now = time.Now()
	}
	return min(max(at.Sub(now), 0), longest)
}

// maxHolds limits the memory of Holds. Further requests are retried after their client's usual backoff.
const maxHolds = 4096

// Holds remembers which requests must not be repeated yet, so that it does not matter which layer repeats one.
// The caller chooses the key that identifies a request. The zero value is ready for concurrent use.
type Holds struct {
	mu    sync.Mutex
	until map[string]time.Time
	swept time.Time
}

// Note holds the requests with a key for as long as an error response asks, up to longest.
func (h *Holds) Note(key string, res *http.Response, longest time.Duration) {
	if res.StatusCode < http.StatusBadRequest {
		return
	}
	delay := Delay(res.Header, longest)
	if delay == 0 {
		return
	}
	now := time.Now()
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.until == nil {
		h.until = map[string]time.Time{}
	}
	if now.Sub(h.swept).Abs() >= time.Second {
		maps.DeleteFunc(h.until, func(_ string, until time.Time) bool { return !until.After(now) })
		h.swept = now
	}
	before, known := h.until[key]
	until := now.Add(delay)
	if until.After(before) && (known || len(h.until) < maxHolds) {
		h.until[key] = until
	}
}

// Wait returns when a request may be sent. If ctx's deadline is before that, it returns a *HeldError at once.
func (h *Holds) Wait(ctx context.Context, key string) error {
	h.mu.Lock()
	until := h.until[key]
	h.mu.Unlock()
	left := time.Until(until)
	if left <= 0 {
		return nil
	}
	if deadline, ok := ctx.Deadline(); ok && deadline.Before(until) {
		return &HeldError{left}
	}
	select {
	case <-time.After(left):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// HeldError reports a request that was not sent.
type HeldError struct {
	// Left is the time until it may be sent.
	Left time.Duration
}

func (e *HeldError) Error() string {
	return fmt.Sprintf("the server has asked to wait for another %s (%s)", e.Left.Round(time.Millisecond), Header)
}
