package errorcount

import (
	"os"
	"testing"

	"github.com/clewtrace/clew/engine/errorkind"
)

// FuzzSummary reads any bytes as a summary, with a condition that decodes the facets.
func FuzzSummary(f *testing.F) {
	kept, err := os.ReadFile("../../querier/testdata/own-errors1")
	if err != nil {
		f.Fatal(err)
	}
	for n := len(kept); n >= 0; n -= 13 {
		f.Add(kept[:n])
	}
	r, err := NewReader(&Request{Where: "(" + errorkind.AnyError + `) && kind = client && span.server.port = 5432`})
	if err != nil {
		f.Fatal(err)
	}
	f.Fuzz(func(t *testing.T, summary []byte) {
		b, ok := r.FromSummary(t.Context(), summary, func(_, _ uint32) bool { return false })
		if string(summary) == string(kept) && (!ok || len(b.List().starts) != 1) {
			t.Errorf("the kept summary is read as %+v, %t", b, ok)
		}
		if ok && len(summary) < len(kept) && string(summary) == string(kept[:len(summary)]) {
			t.Errorf("%d of %d bytes are accepted", len(summary), len(kept))
		}
	})
}
