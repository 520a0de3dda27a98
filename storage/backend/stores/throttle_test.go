package stores

import (
	"context"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/backend/s3test"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// patience is longer than the backoff before a second attempt, and than the interval between paced changes.
const patience = 2 * time.Second

// throttle refuses the first request with a Retry-After, and measures when that request comes again.
type throttle struct {
	status int
	asDate bool // by a clock that is an hour slow

	mu      sync.Mutex
	request string
	refused time.Time
	waited  time.Duration
}

func (h *throttle) refuses(w http.ResponseWriter, r *http.Request) bool {
	_, _ = io.Copy(io.Discard, r.Body)
	h.mu.Lock()
	defer h.mu.Unlock()
	request := r.Method + r.URL.String()
	if h.request != "" {
		if request == h.request && h.waited == 0 {
			h.waited = time.Since(h.refused)
		}
		return false
	}
	h.request, h.refused = request, time.Now()
	w.Header().Set("Retry-After", "2")
	if h.asDate {
		now := time.Now().UTC().Add(-time.Hour)
		w.Header().Set("Date", now.Format(http.TimeFormat))
		w.Header().Set("Retry-After", now.Add(patience).Format(http.TimeFormat))
	}
	w.WriteHeader(h.status)
	return true
}

func (h *throttle) expectPatience(t *testing.T) {
	t.Helper()
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.waited < patience {
		t.Errorf("%s came again after %v (0: never), want %v", h.request, h.waited, patience)
	}
}

func TestStoresHonourRetryAfter(t *testing.T) {
	t.Parallel()
	var all sync.WaitGroup // they only wait, so -parallel need not limit them
	defer all.Wait()
	for _, kind := range []string{"s3", "azure", "gcs"} {
		for _, do := range operations {
			for status, asDate := range map[int]bool{http.StatusTooManyRequests: false, http.StatusServiceUnavailable: true} {
				server := &throttle{status: status, asDate: asDate}
				cfg, _ := mock(t, kind, func(w http.ResponseWriter, r *http.Request) {
					switch {
					case server.refuses(w, r):
					case r.URL.Query().Has("blockid"): // Azure's SDK sends two at a time, and stops both if one fails
						w.WriteHeader(http.StatusCreated)
					default:
						w.WriteHeader(http.StatusForbidden)
					}
				})
				b := openMock(t, cfg)
				all.Go(func() {
					_ = do(t, b)
					server.expectPatience(t)
				})
			}
		}
	}
}

func TestStartWithoutDeletes(t *testing.T) {
	proxy := s3test.Start(t).Proxy(t)
	proxy.Hook(func(op, _ string) s3test.Fault {
		if op == "delete" {
			return s3test.Fault{Status: http.StatusForbidden, Code: "AccessDenied"}
		}
		return s3test.Fault{Ahead: time.Minute} // probe objects look old
	})
	s, err := onBucket(t, &proxy.Server).start(t)
	must(t, err)
	addBlock(t, s.Store)

	var log sharedLog
	ctx, stop := context.WithCancel(t.Context())
	var sweeper sync.WaitGroup
	defer sweeper.Wait()
	defer stop()
	sweeper.Go(func() { s.bucket.sweepProbes(ctx, slog.New(slog.NewTextHandler(&log, nil))) })
	testwait.Until(t, "the log has a warning", func() bool {
		return strings.Contains(log.String(), "refuses deletes") && strings.Contains(log.String(), "AccessDenied")
	})
}
