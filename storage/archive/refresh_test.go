package archive_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/clewtrace/clew/storage/archive"
	at "github.com/clewtrace/clew/storage/archive/archivetest"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/trace"
)

// TestChangeDuringPrefetch archives a trace while the response with the previous index is on its way.
func TestChangeDuringPrefetch(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		f := at.New(t)
		var delayed atomic.Bool
		s := archive.New(f.Store.Client(func(_, key string, do func() error) error {
			err := do()
			if strings.HasSuffix(key, "/archive/index") && !delayed.Swap(true) {
				time.Sleep(time.Second)
			}
			return err
		}), archive.DefaultConfig(), f.Manifest)
		s.Prefetch(at.Tenant)
		if synctest.Wait(); !delayed.Load() {
			t.Fatal("the index is not being read")
		}
		time.Sleep(time.Millisecond)
		at.Must(s.Add(t.Context(), at.Tenant, at.ID(1), archive.Note{}, func(context.Context) (*trace.Trace, error) {
			return trace.Assemble(at.OTLP(at.Span{Trace: 1, N: 1, Service: "shop", Name: "work", Start: time.Now()}))
		}))
		if has, err := s.Has(t.Context(), at.Tenant, []trace.ID{at.ID(1)}, true); err != nil || !has[0] {
			t.Errorf("the archive has the trace: %v, %v", has, err)
		}
	})
}
