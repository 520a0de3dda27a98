package backend_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/tenant"
)

// slowRanges takes a second for each read of a range.
type slowRanges struct {
	backendtest.Memory
	requests atomic.Int64
}

func (s *slowRanges) ReadRange(ctx context.Context, key string, off, length int64) ([]byte, error) {
	s.requests.Add(1)
	select {
	case <-time.After(time.Second):
	case <-ctx.Done():
	}
	return s.Memory.ReadRange(ctx, key, off, length)
}

func TestSharedReads(t *testing.T) {
	type read struct {
		tenant      tenant.ID
		off, length int64
		patience    time.Duration // 0: no limit
		want        string        // empty: an error
	}
	for name, c := range map[string]struct {
		reads    []read // in the order in which they begin
		requests int64
	}{
		"the same bytes":     {[]read{{"a", 2, 4, 0, "2345"}, {"a", 2, 4, 0, "2345"}}, 1},
		"a part of them":     {[]read{{"a", 2, 6, 0, "234567"}, {"a", 3, 2, 0, "34"}, {"a", 6, 2, 0, "67"}}, 1},
		"more of them":       {[]read{{"a", 2, 4, 0, "2345"}, {"a", 1, 2, 0, "12"}, {"a", 5, 2, 0, "56"}}, 3},
		"another tenant":     {[]read{{"a", 2, 4, 0, "2345"}, {"b", 2, 4, 0, "cdef"}}, 2},
		"the first gives up": {[]read{{"a", 2, 4, time.Millisecond, ""}, {"a", 2, 4, 0, "2345"}, {"a", 2, 4, 0, "2345"}}, 2},
		"another gives up":   {[]read{{"a", 2, 4, 0, "2345"}, {"a", 2, 4, time.Millisecond, ""}, {"a", 2, 4, 0, "2345"}}, 1},
		"the first fails":    {[]read{{"a", 2, 40, 0, ""}, {"a", 2, 4, 0, "2345"}}, 2},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var shared backend.SharedReads
				store, id := new(slowRanges), ulid.ULID{1}
				if err := errors.Join(
					store.Put(t.Context(), backend.BlockPrefix("a", id)+"index", []byte("0123456789")),
					store.Put(t.Context(), backend.BlockPrefix("b", id)+"index", []byte("abcdefghij"))); err != nil {
					t.Fatal(err)
				}
				var queries sync.WaitGroup
				for _, r := range c.reads {
					queries.Go(func() {
						ctx, end := block.WithReadahead(t.Context(), 0)
						defer end()
						if r.patience > 0 {
							var cancel func()
							ctx, cancel = context.WithTimeout(ctx, r.patience)
							defer cancel()
						}
						got, err := shared.BlockObjects(store, r.tenant, id).ReadRange(ctx, "index", r.off, r.length)
						if string(got) != r.want || (err != nil) != (r.want == "") {
							t.Errorf("%+v: read %q, %v", r, got, err)
						}
					})
					synctest.Wait()
				}
				if queries.Wait(); store.requests.Load() != c.requests {
					t.Errorf("%d requests, want %d", store.requests.Load(), c.requests)
				}
			})
		})
	}
}
