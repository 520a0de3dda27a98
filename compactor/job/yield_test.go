package job

import (
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// TestPace reads with and without more urgent work in the process.
func TestPace(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		for _, busy := range []bool{true, false} {
			store := &backendtest.Memory{}
			if err := store.Put(t.Context(), "k", []byte("v")); err != nil {
				t.Fatal(err)
			}
			p := &yieldingStore{Store: store, busy: func() bool { return busy }, resumed: time.Now()}
			worked, began := time.Duration(0), time.Now()
			for range 1000 {
				time.Sleep(time.Millisecond)
				worked += time.Millisecond
				if b, err := p.ReadRange(t.Context(), "k", 0, 1); err != nil || string(b) != "v" {
					t.Fatalf("%q, %v", b, err)
				}
			}
			if took := time.Since(began); busy && took != 4*worked || !busy && took != worked {
				t.Errorf("busy: %v: %v of work took %v", busy, worked, took)
			}
		}
	})
}
