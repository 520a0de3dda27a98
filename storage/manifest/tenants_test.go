package manifest

import (
	"bytes"
	"slices"
	"testing"

	"github.com/clewtrace/clew/storage/tenant"
)

// TestNames reads the tenant list in its original format, in its current format, and with each bit
// flipped.
func TestNames(t *testing.T) {
	want := []tenant.ID{"acme", "b", "single-tenant"}
	sound := encodeNames(want)
	for _, raw := range []string{`["acme","b","single-tenant"]`, string(sound)} {
		if got, err := decodeNames([]byte(raw)); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: %q, %v", raw, got, err)
		}
	}
	for bit := range 8 * len(sound) {
		bad := bytes.Clone(sound)
		bad[bit/8] ^= 1 << (bit % 8)
		// An extra name only costs a request for a manifest that does not exist.
		if got, err := decodeNames(bad); err == nil && !slices.Equal(got[:min(len(got), len(want))], want) {
			t.Errorf("bit %d: %s is read as %q", bit, bad, got)
		}
	}
}
