package integration

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/storagetest/effort"
)

// fill writes a file that leaves the given number of bytes free.
func fill(t *testing.T, dir string, leave int64) (file string) {
	t.Helper()
	var st syscall.Statfs_t
	if err := syscall.Statfs(dir, &st); err != nil {
		t.Fatal(err)
	}
	file = filepath.Join(dir, "ballast")
	if err := os.WriteFile(file, make([]byte, int64(st.Bavail)*st.Bsize-leave), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// TestDiskFull fills the disk under load, both completely and down to the free space reserve. Pushes are
// refused with the reason, queries still work, and pushes resume when there is space again.
func TestDiskFull(t *testing.T) {
	effort.Require(t, effort.Full)
	t.Parallel()
	for _, c := range []struct {
		name   string
		keep   int64
		reason string
	}{
		{"to the last byte", 0, "free some space"}, // the write fails, or what is free is too little for it
		{"to the reserve", 4 << 20, "ingester.log.min_free_bytes"},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := harness.Mount(t, "16m")
			data := filepath.Join(dir, "data")
			args := []string{"--set", "ingester.log.min_free_bytes=" + strconv.FormatInt(c.keep, 10), "--set", "ingester.log.segment_bytes=65536"}
			p, tr := harness.Start(t, data, args...), harness.NewTraffic()
			push := func(d time.Duration) (refused string) {
				ctx, cancel := context.WithTimeout(t.Context(), d)
				defer cancel()
				var mu sync.Mutex
				var wg sync.WaitGroup
				for range 2 {
					wg.Go(func() {
						for ctx.Err() == nil {
							if err := tr.Push(ctx, time.Millisecond, p.Send); err != nil {
								mu.Lock()
								refused = cmp.Or(refused, err.Error())
								mu.Unlock()
								time.Sleep(10 * time.Millisecond)
							}
						}
					})
				}
				wg.Wait()
				return refused
			}
			if refused := push(100 * time.Millisecond); refused != "" {
				t.Fatalf("refused with room on the disk: %s", refused)
			}
			ballast := fill(t, dir, c.keep+300<<10)
			refused := ""
			for began := time.Now(); refused == "" && time.Since(began) < time.Minute; {
				refused = push(100 * time.Millisecond)
			}
			if !strings.Contains(refused, c.reason) {
				t.Fatalf("refused with %q; want %q", refused, c.reason)
			}
			t.Log(refused)
			tr.Check(t, p, "full")
			p.Stop(t, syscall.SIGKILL)
			p = harness.Start(t, data, args...)
			p.AwaitReady(t)
			tr.Check(t, p, "started on a full disk")
			if err := os.Remove(ballast); err != nil {
				t.Fatal(err)
			}
			_, before := tr.Pushes()
			for began, after := time.Now(), before; after == before; _, after = tr.Pushes() {
				push(100 * time.Millisecond)
				if time.Since(began) > time.Minute {
					t.Fatal("pushes are refused, though there is room")
				}
			}
			p.Flush(t)
			tr.Check(t, p, "with room, in blocks")
		})
	}
}
