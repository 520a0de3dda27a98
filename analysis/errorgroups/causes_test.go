package errorgroups

import (
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/storagetest/spans"
)

func TestEchoBehindAParentThatNeverArrives(t *testing.T) {
	l := newLab(t)
	l.request(1, 0, in("web", server, "a", in("web", client, "b").to("cart-abc123-uc.a.run.app")))
	l.Next.Join(spans.Span{Trace: spans.TraceID(1), ID: spans.ID(100), Parent: spans.ID(99), Service: "cart", Kind: server, Name: "work",
		Start: l.start.Add(time.Millisecond), Duration: 400 * time.Millisecond, Status: ptrace.StatusCodeError, Message: "no cart"})
	l.Push("a", false)
	const want = "a<no cart@cart 1, b<no cart@cart 1"
	if got := echoes(l.find(t.Context(), withEchoes)); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestCallOfAnotherPathIsNoRetry(t *testing.T) {
	l := newLab(t)
	l.request(1, 0, in("web", server, "a", in("web", client, "down").with("url.full", "http://bank/charge"), in("web", client, "").with("url.full", "http://bank/undo")))
	l.Push("a", false)
	const want = "a<down@web 1"
	if got := echoes(l.find(t.Context(), withEchoes)); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
