package stores

import (
	"errors"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/s3test"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// TestBreakerOnRealBucket has an object that stalls in its body, and then a bucket that is slower
// than the breaker's timeout. Neither takes the bucket out of use.
func TestBreakerOnRealBucket(t *testing.T) {
	proxy := s3test.Start(t).Proxy(t)
	p := onBucket(t, &proxy.Server)
	p.S3.StallTimeout, p.S3.ResponseTimeout = time.Hour, time.Hour
	p.Breaker.Timeout, p.Breaker.CheckInterval = 300*time.Millisecond, 50*time.Millisecond
	s, err := p.start(t)
	must(t, err)
	const good, bad = "acme/blocks/a/index", "acme/blocks/b/index"
	for _, key := range []string{good, bad} {
		testwait.NoError(t, "an object is written", func() error { return s.Store.Put(t.Context(), key, make([]byte, 1000)) })
	}
	read := func(key string) error { _, err := s.Store.ReadRange(t.Context(), key, 0, 1000); return err }

	proxy.Hook(func(_, key string) s3test.Fault { return s3test.Fault{Stall: key == bad} })
	if err := read(bad); !errors.Is(err, backend.ErrUnavailable) {
		t.Fatalf("an object that stalls: %v", err)
	}
	testwait.NoError(t, "the other object is read", func() error { return read(good) })

	proxy.Hook(func(string, string) s3test.Fault { return s3test.Fault{Delay: 2 * p.Breaker.Timeout} })
	testwait.NoError(t, "a slow bucket is read", func() error { return errors.Join(read(good), read(bad), read(good)) })
}
