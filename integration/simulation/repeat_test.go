//go:build soak

package simulation

import (
	"bytes"
	"testing"

	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// TestRepeat lives one history twice, and compares all that processes logged, did to their
// disks and asked of the store, with the time of each, up to the first garbage collection.
func TestRepeat(t *testing.T) {
	seed := testseed.New(t)
	var first *outcome
	for range 2 {
		o, err := again(t, seed)
		if err != nil {
			t.Fatal(err)
		}
		if o.Why != "" {
			t.Fatalf("%s=%d: %s\nA shorter way to it:\n%s", envSeed, seed, o.Why, o.Short)
		}
		o.Events, _, _ = bytes.Cut(o.Events, []byte(collecting))
		if first == nil {
			first = o
			continue
		}
		a, b := bytes.Split(first.Events, []byte("\n")), bytes.Split(o.Events, []byte("\n"))
		for n := range min(len(a), len(b)) {
			if !bytes.Equal(a[n], b[n]) {
				t.Fatalf("%s=%d: event %d of %d is\n%s\nand then\n%s", envSeed, seed, n, len(a), a[n], b[n])
			}
		}
		if len(a) != len(b) {
			t.Fatalf("%s=%d: %d events, and then %d", envSeed, seed, len(a), len(b))
		}
		t.Logf("%s=%d: %d events, twice the same", envSeed, seed, len(a))
	}
}
