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

func TestRefusedConnectionIsOneOrigin(t *testing.T) {
	for _, host := range []string{"127.0.0.1", "10.0.0.7"} {
		l := newLab(t)
		message := "connect ECONNREFUSED " + host + ":34030"
		l.request(1, 0, in("web", server, "a", in("web", internal, message), in("web", client, message).to(host+":34030").lasting(time.Millisecond)))
		l.Push("a", false)
		origins := 0
		for _, g := range l.find(t.Context(), withEchoes).Groups {
			if g.EchoOf == nil {
				origins++
			}
		}
		if origins != 1 {
			t.Errorf("%s: %d origins", host, origins)
		}
	}
}

func TestRootCauseThatOnlyTheLogHas(t *testing.T) {
	const stack = "CheckoutError: coupon unreadable\n    at parseCoupon (/app/shop.js:6:62)"
	l := newLab(t)
	s := l.span(0, time.Minute, "shop", "", "get")
	fail(s, "")
	throw(s, "CheckoutError", "coupon unreadable", stack)
	record := logged(s, "CheckoutError", "coupon unreadable: bad JSON", stack+"\ncaused by: SyntaxError: bad JSON\n    at parseCoupon (/app/shop.js:6:33)")
	l.Push("a", false)
	l.log(false, record)
	groups := l.find(t.Context(), nil).Groups
	if len(groups) != 1 || groups[0].Count != 1 || groups[0].Cause.Type != "SyntaxError" || l.found(groups[0]) != 1 {
		t.Errorf("got %s", summary(groups))
	}
}
