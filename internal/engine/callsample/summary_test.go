package callsample

import (
	"strings"
	"testing"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/storage/derived/derivedtest"
)

// A summary has each text once, and the calls that are read from it have their own copies.
func TestSummaryIsCharged(t *testing.T) {
	const calls = 2000
	all := NewSummarizer()
	for n := range uint64(calls) {
		c := Call{Start: n, OneIn: 1, Weight: 1, Operation: strings.Repeat("SELECT ", 100)}
		all.keep(all.stratum(c.key()), n, &c)
	}
	summary := all.Summary()
	for budget, fits := range map[setting.Bytes]bool{64 << 20: true, setting.Bytes(10 * len(summary)): false} {
		ctx, leave := memory.New(budget, "budget", nil, nil).Account(derivedtest.Context(t))
		s := New(&Request{End: calls, MaxCalls: calls})
		err := s.AddSummary(ctx, summary, func(_, _ uint32) bool { return false })
		if held := memory.Of(ctx).Held(); (err == nil) != fits || fits && held < s.Bytes()+int64(len(summary)) {
			t.Errorf("with a budget of %d: %v, and %d bytes are charged for a sample of %d", budget, err, held, s.Bytes())
		}
		leave()
	}
}
