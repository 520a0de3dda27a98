package backend_test

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/backend/local"
)

func claim(t *testing.T, s backend.Store, cluster string) error {
	_, err := backend.Claim(t.Context(), s, backend.NewIdentity(cluster))
	return err
}

func TestClaim(t *testing.T) {
	s, err := local.Open(vfs.NewMemory(), "store")
	if err != nil {
		t.Fatal(err)
	}
	var won atomic.Int64
	var wg sync.WaitGroup
	for i := range 16 {
		wg.Go(func() {
			switch err := claim(t, s, fmt.Sprintf("c%d", i%4)); {
			case err == nil:
				won.Add(1)
			case !errors.Is(err, backend.ErrClaimed):
				t.Error(err)
			}
		})
	}
	wg.Wait()
	if won.Load() != 4 {
		t.Errorf("%d claims of 4 clusters that came 4 times each succeeded, want 4", won.Load())
	}
	err = claim(t, s, "other")
	if !errors.Is(err, backend.ErrClaimed) {
		t.Fatalf("claimed by two: %v", err)
	}
	for _, say := range []string{"folder store", `"other"`, `"c`, "data directory", "storage.cluster_id"} {
		if !strings.Contains(err.Error(), say) {
			t.Errorf("the error does not name %s: %v", say, err)
		}
	}
	for _, bad := range []string{"", "{", `{"cluster":"other","format":2}`, `{"cluster":"other","format":3}`} {
		if err := s.Put(t.Context(), backend.ClaimKey, []byte(bad)); err != nil {
			t.Fatal(err)
		}
		if err := claim(t, s, "other"); err == nil || !strings.Contains(err.Error(), backend.ClaimKey) {
			t.Errorf("%q: %v", bad, err)
		}
	}
}

// TestDamagedClaim flips each bit of the identity object. The store must never appear unowned or owned by
// another cluster, and the error must name the damaged object.
func TestDamagedClaim(t *testing.T) {
	s := &backendtest.Memory{}
	if err := claim(t, s, "production"); err != nil {
		t.Fatal(err)
	}
	sound, _, err := s.Read(t.Context(), backend.ClaimKey, "")
	if err != nil {
		t.Fatal(err)
	}
	for bit := range 8 * len(sound) {
		bad := bytes.Clone(sound)
		bad[bit/8] ^= 1 << (bit % 8)
		if err := s.Put(t.Context(), backend.ClaimKey, bad); err != nil {
			t.Fatal(err)
		}
		cluster, err := backend.Cluster(t.Context(), s)
		if err == nil || !strings.Contains(err.Error(), backend.ClaimKey) {
			t.Errorf("bit %d: %q is cluster %q's, %v", bit, bad, cluster, err)
		}
		for _, who := range []string{"production", "qroduction", ""} {
			if err := claim(t, s, who); err == nil || errors.Is(err, backend.ErrClaimed) || !strings.Contains(err.Error(), backend.ClaimKey) {
				t.Errorf("bit %d: %q as cluster %q: %v", bit, bad, who, err)
			}
		}
	}
	// As versions wrote it that knew no checksum.
	if err := s.Put(t.Context(), backend.ClaimKey, []byte(`{"cluster":"old","format":1,"created":"2026-01-02T03:04:05Z"}`+"\n")); err != nil {
		t.Fatal(err)
	}
	if cluster, err := backend.Cluster(t.Context(), s); err != nil || cluster != "old" {
		t.Errorf("one without a checksum: %q, %v", cluster, err)
	}
}
