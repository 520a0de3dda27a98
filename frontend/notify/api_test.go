package notify

import (
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"
)

func (l *lab) mute(f *frontend, body string) Mute {
	l.Helper()
	m, err := f.Mute(l.Context(), acme, "ann", []byte(body))
	must(l, err)
	return m.(Mute)
}

func (l *lab) wantStatus(f *frontend, part string) {
	l.Helper()
	status, err := f.Status(l.Context(), acme, "")
	if must(l, err); !strings.Contains(asJSON(status), part) {
		l.Errorf("the status is %s, want %s in it", asJSON(status), part)
	}
}

func statusOf(_ any, err error) int {
	if own, ok := errors.AsType[*apiError](err); ok {
		return own.HTTPStatus()
	}
	if err != nil {
		return http.StatusInternalServerError
	}
	return http.StatusOK
}

func TestMute(t *testing.T) {
	inLab(t, func(l *lab) {
		f, before := l.start(), firing("Before", "service", "cart")
		f.offer(before)
		l.want(time.Second, "chat firing Before")
		l.mute(f, `{"for": "1h", "service": " cart "}`)
		short, long, other := firing("Short", "service", "cart"), firing("Long", "server", "cart"), firing("Other", "service", "pay")
		f.offer(before, short, long, other)
		l.want(time.Minute, "chat firing Other")
		l.wantStatus(f, `"name":"chat","type":"webhook","pending":0,"muted":2`)
		state := []Alert{resolved(before), resolved(short), long, other}
		f.offer(state...)
		l.want(time.Minute, "chat resolved Before")
		l.wantDropped(f, droppedMuted, 1)
		f.stop()
		f = l.start()
		f.offer(state...)
		l.want(57 * time.Minute)
		l.want(2*time.Minute, "chat firing Long")
		l.wantStatus(f, `"mutes":[]`)
	})
}

func TestMuteThroughAnotherFrontend(t *testing.T) {
	inLab(t, func(l *lab) {
		owner, other := l.start(), l.start()
		m := l.mute(other, `{"for": "30d"}`)
		owner.offer(firing("A"))
		l.want(time.Hour)
		for _, want := range []int{200, 404} {
			if got := statusOf(other.Unmute(l.Context(), acme, m.ID, "")); got != want {
				l.Errorf("ending the mute: %d, want %d", got, want)
			}
		}
		l.want(pollInterval+time.Second, "chat firing A")
	})
}

// The failed request may have arrived, and would then stay open for ever.
func TestMuteKeepsTheResolutionOfAnAttemptedOpening(t *testing.T) {
	inLab(t, func(l *lab) {
		l.respondWith(always(http.StatusGatewayTimeout))
		f, a := l.start(), firing("A")
		f.offer(a)
		l.want(time.Minute)
		l.wantStatus(f, `"error":"it answered 504 Gateway Timeout"`)
		l.mute(f, `{"for": "1h"}`)
		l.respondWith(nil)
		l.want(5 * time.Minute)
		f.offer(resolved(a))
		l.want(time.Minute, "chat resolved A")
	})
}

func TestReceiverThatSurelyMissedAMutedAlertGetsNoResolution(t *testing.T) {
	for _, status := range []int{connectionRefused, http.StatusNotFound, http.StatusTooManyRequests, http.StatusBadRequest} {
		inLab(t, func(l *lab) {
			l.respondWith(func(a arrival) int { return map[string]int{"pager": status}[a.receiver] })
			f, a := l.start(), firing("A", "severity", "critical")
			f.offer(a)
			l.want(time.Minute, "chat firing A")
			l.mute(f, `{"for": "1h"}`)
			f.stop()
			l.respondWith(nil)
			l.start().offer(resolved(a))
			l.want(2*time.Hour, "chat resolved A")
		})
	}
}

func TestOneAttemptThatMayHaveArrivedIsEnough(t *testing.T) {
	for _, then := range []int{connectionRefused, http.StatusBadRequest} {
		inLab(t, func(l *lab) {
			l.respondWith(always(http.StatusGatewayTimeout))
			f, a := l.start(), firing("A")
			f.offer(a)
			l.want(time.Millisecond)
			l.respondWith(always(then))
			l.want(5 * time.Minute)
			if then == connectionRefused {
				l.mute(f, `{"for": "1h"}`)
			}
			l.respondWith(nil)
			f.offer(resolved(a))
			l.want(2*time.Minute, "chat resolved A")
		})
	}
}

func TestMuteConditions(t *testing.T) {
	a := firing("ErrorBudgetBurningFast", "objective", "checkout", "service", "shop", "severity", "critical", "environment", "prod")
	for body, want := range map[string]bool{
		`"name": "checkout"`: true, `"name": "ErrorBudgetBurningFast"`: true, `"name": "shop"`: false, `"severity": "Critical"`: true,
		`"service": "shop", "environment": "prod"`: true, `"service": "shop", "environment": "test"`: false, `"severity": "major"`: false,
		`"name": "ErrorBudget*"`: true, `"name": "check*"`: true, `"name": "shop*"`: false, `"service": "Sh*", "environment": "*od"`: true, `"environment": "test*"`: false,
	} {
		m, err := parseMute([]byte(`{"for": "1h", `+body+`}`), "")
		must(t, err)
		if m.Matches(a.details()) != want {
			t.Errorf("%s: want %v", body, want)
		}
	}
}

func TestMuteOfEverything(t *testing.T) {
	m, err := parseMute([]byte(`{"for": "1h", "name": "*", "service": "*", "environment": "*", "severity": "*"}`), "")
	must(t, err)
	if a := firing("A"); !m.Matches(a.details()) {
		t.Error("the mute leaves out an alert without a service")
	}
}

func TestMuteWarnsOfAnUnusualCondition(t *testing.T) {
	for body, want := range map[string]bool{
		`"severity": ""`: false, `"severity": "Critical"`: false, `"severity": "Critcal"`: true, `"environment": "prod*"`: false,
		`"environment": "prod, test"`: true, `"service": "cart.*"`: true, `"name": "Slow|Down"`: true, `"name": "Slow, or down?"`: false,
		`"service": "shop/api"`: true, `"service": "api", "serviceNamespace": "shop"`: false,
	} {
		m, err := parseMute([]byte(`{"for": "1h", `+body+`}`), "")
		if must(t, err); (m.Warning != "") != want {
			t.Errorf("%s: the warning is %q", body, m.Warning)
		}
	}
}

func TestInvalidMutes(t *testing.T) {
	inLab(t, func(l *lab) {
		f := l.start()
		for _, body := range []string{``, `{}`, `{"for": 5}`, `{"for": "-1h"}`, `{"for": "31d"}`, `{"for": "1h", "services": "a"}`, `{"for": "1h", "service": null}`,
			`{"for": "1h", "serviceNamespace": "a\nb"}`,
			`{"for": "1h", "comment": "` + strings.Repeat("x", 501) + `"}`} {
			if got := statusOf(f.Mute(l.Context(), acme, "", []byte(body))); got != http.StatusBadRequest {
				l.Errorf("%.50s: %d", body, got)
			}
		}
		for range maxMutes {
			l.mute(f, `{"for": "1h"}`)
		}
		if got := statusOf(f.Mute(l.Context(), acme, "", []byte(`{"for": "1h"}`))); got != http.StatusConflict {
			l.Errorf("one mute too many: %d", got)
		}
		time.Sleep(2 * time.Hour)
		l.mute(f, `{"for": "1h"}`)
	})
}

func TestTestButton(t *testing.T) {
	inLab(t, func(l *lab) {
		f := l.start()
		l.mute(f, `{"for": "1h", "name": "ClewTest"}`)
		press := func(receiver string, want int) {
			l.Helper()
			if got := statusOf(f.Test(l.Context(), acme, "ann", []byte(`{"receiver": "`+receiver+`"}`))); got != want {
				l.Errorf("%s: %d, want %d", receiver, got, want)
			}
		}
		press("pager", http.StatusOK)
		press("pager", http.StatusTooManyRequests)
		press("http://127.0.0.1:1/chat", http.StatusNotFound)
		l.want(testInterval, "pager firing ClewTest", "pager resolved ClewTest")
		l.respondWith(always(http.StatusForbidden))
		press("chat", http.StatusBadGateway)
		// A failed test delays no alert.
		l.respondWith(nil)
		f.offer(firing("A"))
		l.want(time.Second, "chat firing A")
	})
}

func TestTestWithALostReplyIsResolved(t *testing.T) {
	for _, lost := range []string{"firing", "resolved"} {
		inLab(t, func(l *lab) {
			f, began := l.start(), time.Now()
			l.respondWith(func(a arrival) int {
				if (a.Status == lost || a.Status == "resolved") && time.Since(began) < 20*time.Second {
					return http.StatusGatewayTimeout
				}
				return 0
			})
			if got := statusOf(f.Test(l.Context(), acme, "ann", []byte(`{"receiver": "pager"}`))); got != http.StatusBadGateway {
				l.Errorf("%s: %d", lost, got)
			}
			if lost == "resolved" {
				l.want(0, "pager firing ClewTest")
			}
			l.want(testRetries, "pager resolved ClewTest")
		})
	}
}

func TestProcessWithoutRoutesKnowsWhatWasSent(t *testing.T) {
	inLab(t, func(l *lab) {
		a := firing("A")
		l.start().offer(a)
		l.want(time.Minute, "chat firing A")
		other, err := New(Options{Store: l.store, Multitenancy: true})
		must(l, err)
		got := other.Deliveries(l.Context(), acme).Of("alerts", &a).Sent
		if asJSON(got) != `["chat"]` {
			l.Errorf("it says that %q have had the alert", got)
		}
	})
}
