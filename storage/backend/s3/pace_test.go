package s3_test

import (
	"bytes"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/s3test"
)

// TestOneWriteASecond uses a server that accepts one change per second per key and answers others with 429,
// as Cloudflare R2 and Google document.
func TestOneWriteASecond(t *testing.T) {
	p := s3test.Start(t).Proxy(t)
	var mu sync.Mutex
	var probed atomic.Bool
	last, refused := map[string]time.Time{}, 0
	p.Hook(func(op, key string) s3test.Fault {
		if op == "delete" && probed.Load() { // its keys are in the body
			key = "manifest"
		} else if op != "put" {
			return s3test.Fault{}
		}
		mu.Lock()
		defer mu.Unlock()
		if now := time.Now(); now.Sub(last[key]) >= time.Second {
			last[key] = now
			return s3test.Fault{}
		}
		refused++
		return s3test.Fault{Status: 429, Code: "TooManyRequests"}
	})
	s := open(t, p.Config(), "")
	if err := s.Probe(t.Context()); err != nil {
		t.Fatal(err)
	}
	probed.Store(true)
	mu.Lock()
	if refused == 0 {
		t.Error("the probe never wrote too soon: this test shows nothing")
	}
	refused = 0
	mu.Unlock()
	var tag backend.Tag
	var err error
	for n := range 3 {
		if tag, err = s.Swap(t.Context(), "manifest", fmt.Append(nil, n), tag); err != nil {
			t.Fatal(err)
		}
	}
	if got, _, err := s.Read(t.Context(), "manifest", ""); err != nil || !bytes.Equal(got, []byte("2")) {
		t.Errorf("%q, %v", got, err)
	}
	if err := errors.Join(s.Delete(t.Context(), "manifest"), s.Put(t.Context(), "manifest", nil)); err != nil {
		t.Error(err)
	}
	mu.Lock()
	defer mu.Unlock()
	if refused > 0 {
		t.Errorf("%d changes came too soon although the server had said so", refused)
	}
}
