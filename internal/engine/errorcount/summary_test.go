package errorcount

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/clewtrace/clew/internal/engine/errorkind"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/storage/derived/derivedtest"
)

// A summary has each text once, and the errors that are read from it have their own copies.
func TestSummaryIsCharged(t *testing.T) {
	s, err := NewSummarizer(nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	for n := range uint32(2000) {
		kind := s.number(&errorkind.Class{ID: fmt.Sprint(n)})
		s.add(summaryCell{kind: kind}, &example{stack: strings.Repeat("at shop.Cart.add\n", 200)}, n, 0)
	}
	summary := s.Summary()
	r, err := NewReader(&Request{Where: errorkind.AnyError()})
	if err != nil {
		t.Fatal(err)
	}
	for budget, fits := range map[setting.Bytes]bool{64 << 20: true, setting.Bytes(10 * len(summary)): false} {
		ctx, leave := memory.New(budget, "budget", nil, nil).Account(derivedtest.Context(t))
		b, ok := r.FromSummary(ctx, summary, func(_, _ uint32) bool { return false })
		if held := memory.Of(ctx).Held(); ok != fits || ok && held < b.Bytes() {
			t.Errorf("with a budget of %d: read %t, and %d bytes are charged for %d stored ones", budget, ok, held, len(summary))
		}
		leave()
	}
}

// FuzzSummary reads any bytes as a summary, with a condition that decodes the facets.
func FuzzSummary(f *testing.F) {
	kept, err := os.ReadFile("../../../querier/testdata/own-errors2")
	if err != nil {
		f.Fatal(err)
	}
	for n := len(kept); n >= 0; n -= 13 {
		f.Add(kept[:n])
	}
	r, err := NewReader(&Request{Where: "(" + errorkind.AnyError() + `) && kind = client && span.server.port = 5432`})
	if err != nil {
		f.Fatal(err)
	}
	f.Fuzz(func(t *testing.T, summary []byte) {
		b, ok := r.FromSummary(derivedtest.Context(t), summary, func(_, _ uint32) bool { return false })
		if string(summary) == string(kept) && (!ok || len(b.List().starts) != 1) {
			t.Errorf("the kept summary is read as %+v, %t", b, ok)
		}
		if ok && len(summary) < len(kept) && string(summary) == string(kept[:len(summary)]) {
			t.Errorf("%d of %d bytes are accepted", len(summary), len(kept))
		}
	})
}
