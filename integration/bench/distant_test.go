package main

import (
	"io"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"
)

// TestRounds checks that sequential requests count as rounds and concurrent requests do not.
func TestRounds(t *testing.T) {
	at := func(ms int) time.Time { return time.Unix(0, int64(ms)*1e6) }
	for _, c := range []struct {
		seen []exchange // in the order of their ends
		want int
	}{
		{nil, 0},
		{[]exchange{{began: at(0), ended: at(30)}, {began: at(1), ended: at(31)}}, 1},
		{[]exchange{{began: at(0), ended: at(30)}, {began: at(1), ended: at(31)}, {began: at(32), ended: at(62)}, {began: at(31), ended: at(70)}, {began: at(63), ended: at(93)}}, 3},
	} {
		if got := rounds(c.seen); got != c.want {
			t.Errorf("%d rounds among %d requests: want %d", got, len(c.seen), c.want)
		}
	}
}

// TestDistantBucket checks that concurrent requests are delayed concurrently.
func TestDistantBucket(t *testing.T) {
	behind := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { _, _ = io.WriteString(w, r.Host+r.URL.Path) }))
	defer behind.Close()
	b, err := newDistantBucket(behind.URL)
	if err != nil {
		t.Fatal(err)
	}
	defer b.close()
	const requests = 50
	var wg sync.WaitGroup
	for range requests {
		wg.Go(func() {
			res, err := http.Get(b.endpoint + "/bucket/key")
			if err != nil {
				t.Error(err)
				return
			}
			defer res.Body.Close()
			if got, _ := io.ReadAll(res.Body); "http://"+string(got) != b.endpoint+"/bucket/key" {
				t.Errorf("behind it came %q: want the host as it was signed", got)
			}
		})
	}
	wg.Wait()
	seen := b.reset()
	if n := rounds(seen); len(seen) != requests || n > requests/2 {
		t.Errorf("%d requests in %d rounds: want %d side by side", len(seen), n, requests)
	}
	for _, x := range seen {
		if x.ended.Sub(x.began) < distance {
			t.Errorf("an answer after %v", x.ended.Sub(x.began))
		}
	}
}
