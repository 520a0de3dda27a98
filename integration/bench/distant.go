package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/clewtrace/clew/storage/backend/s3"
)

// distance is the latency added to every request to the bucket. It is about Amazon S3's time to first
// byte.
const distance = 30 * time.Millisecond

// distantBucket is a proxy in front of an S3 server. It delays every response by distance, however many
// requests are in flight.
type distantBucket struct {
	endpoint string
	server   *http.Server

	mu   sync.Mutex
	seen []exchange // since the last reset
}

// exchange records a request, from its start to the last byte of its response.
type exchange struct {
	began, ended time.Time
	what         string
}

func newDistantBucket(endpoint string) (*distantBucket, error) {
	to, err := url.Parse(endpoint)
	if err != nil {
		return nil, err
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, fmt.Errorf("start the bucket's proxy: %w", err)
	}
	b := &distantBucket{endpoint: "http://" + l.Addr().String()}
	forward := &httputil.ReverseProxy{
		// Keep the Host header, because the signature covers it.
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme, r.Out.URL.Host, r.Out.Host = to.Scheme, to.Host, r.In.Host
		},
		Transport: &http.Transport{DisableCompression: true, MaxIdleConnsPerHost: 1000},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, _ error) { // the client or the server has disconnected
			w.WriteHeader(http.StatusBadGateway)
		},
	}
	b.server = &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		x := exchange{began: time.Now(), what: strings.Join([]string{s3.Operation(r), r.URL.Path, r.Header.Get("Range")}, "\t")}
		select {
		case <-time.After(distance):
			forward.ServeHTTP(w, r)
		case <-r.Context().Done():
		}
		x.ended = time.Now()
		b.mu.Lock()
		defer b.mu.Unlock()
		b.seen = append(b.seen, x)
	})}
	go func() { _ = b.server.Serve(l) }() // it ends with Close
	return b, nil
}

// reset returns the requests since the last call, sorted by their end.
func (b *distantBucket) reset() []exchange {
	b.mu.Lock()
	defer b.mu.Unlock()
	seen := b.seen
	b.seen = nil
	slices.SortFunc(seen, func(x, y exchange) int { return x.ended.Compare(y.ended) })
	return seen
}

// rounds returns the length of the longest chain of sequential requests, in which each began after the
// previous one ended. However fast the machine is, they take at least that many times distance.
func rounds(seen []exchange) (n int) {
	var last time.Time
	for _, x := range seen {
		if x.began.After(last) {
			n, last = n+1, x.ended
		}
	}
	return n
}

// writeExchanges writes each request with its start and end in ms.
func writeExchanges(file string, seen []exchange) error {
	if len(seen) == 0 {
		return nil
	}
	first := slices.MinFunc(seen, func(x, y exchange) int { return x.began.Compare(y.began) }).began
	var text strings.Builder
	for _, x := range seen {
		fmt.Fprintf(&text, "%.1f\t%.1f\t%s\n", float64(x.began.Sub(first).Microseconds())/1000, float64(x.ended.Sub(first).Microseconds())/1000, x.what)
	}
	return os.WriteFile(file, []byte(text.String()), 0o644)
}

func (b *distantBucket) close() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	if err := b.server.Shutdown(ctx); errors.Is(err, context.DeadlineExceeded) {
		_ = b.server.Close() // cut the remaining connections
	}
}
