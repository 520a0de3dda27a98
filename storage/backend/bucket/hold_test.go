package bucket

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"
	"uuid"
)

// busyOnce answers its first request with 503 and a Retry-After.
type busyOnce struct {
	retryAfter string
	requests   int
}

func (b *busyOnce) RoundTrip(*http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	if b.requests++; b.requests == 1 {
		w.Header().Set("Retry-After", b.retryAfter)
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	return w.Result(), nil
}

func get(client *http.Client, url string) error {
	res, err := client.Get(url)
	if err != nil {
		return err
	}
	res.Body.Close()
	if k := KindOfStatus(res.StatusCode); k != nil {
		return WithKind(errors.New(res.Status), k)
	}
	return nil
}

func newTestClient(t *testing.T, cfg Config) *Client {
	c, err := NewClient(cfg, KindOf, nil)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestRetryAfterIsBounded(t *testing.T) {
	for _, c := range []struct {
		retryAfter    string
		timeout, want time.Duration
	}{
		{"20", 0, 20 * time.Second},
		{"20", time.Second, 20 * time.Second},
		{"86400", 0, maxHold},
		{"Sat, 01 Jan 2000 00:00:09 GMT", 0, 9 * time.Second},
		{"soon", 0, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			server, began, url := &busyOnce{retryAfter: c.retryAfter}, time.Now(), "http://127.0.0.1/"+uuid.New().String()
			client := &http.Client{Transport: Holding{server}, Timeout: c.timeout}
			err := newTestClient(t, DefaultConfig()).Try(t.Context(), func() error { return get(client, url) })
			if took := time.Since(began); err != nil || server.requests != 2 || took < c.want || took > c.want+time.Second {
				t.Errorf("%+v: %v after %d requests and %v", c, err, server.requests, took)
			}
		})
	}
}

func TestHoldIsForOneRequestOfAllClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, began, url := &busyOnce{retryAfter: "20"}, time.Now(), "http://127.0.0.1/"+uuid.New().String()
		_ = get(&http.Client{Transport: Holding{server}}, url)
		other := &http.Client{Transport: Holding{server}}
		if err := get(other, url+"/other"); err != nil || time.Since(began) != 0 {
			t.Errorf("another object: %v after %v", err, time.Since(began))
		}
		if err := get(other, url); err != nil || time.Since(began) != 20*time.Second {
			t.Errorf("the same object: %v after %v", err, time.Since(began))
		}
	})
}

func TestLastingErrors(t *testing.T) {
	failure := WithKind(io.EOF, &Kind{Temporary: true, Lasts: 70 * time.Second})
	for want, cfg := range map[time.Duration]Config{70 * time.Second: DefaultConfig(), 0: DefaultConfig().ForHealthChecks()} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			err := newTestClient(t, cfg).Try(context.Background(), func() error { return failure })
			if took := time.Since(began); err == nil || took < want || took > want+maxPause {
				t.Errorf("%v after %v, want %v", err, took, want)
			}
		})
	}
}
