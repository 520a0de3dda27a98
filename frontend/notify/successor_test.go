package notify

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
)

// worsen returns a major alert as it ends in favour of a critical one, and that one.
func worsen(mild Alert) []Alert {
	worse := firing("worse", "severity", "critical")
	mild = resolved(mild)
	mild.Successor = worse.ID
	return []Alert{mild, worse}
}

func TestSuccessorFiresFirst(t *testing.T) {
	inLab(t, func(l *lab) {
		f := l.start()
		mild := firing("mild", "severity", "major")
		f.offer(mild)
		l.want(time.Second, "chat firing mild")
		l.respondWith(func(a arrival) int {
			if a.receiver == "chat" && a.Status == "firing" {
				return http.StatusInternalServerError
			}
			return 0
		})
		f.offer(worsen(mild)...)
		l.want(5*time.Minute, "pager firing worse")
		f.stop()
		l.respondWith(nil)
		l.start()
		l.want(time.Minute, "chat firing worse", "chat resolved mild")
	})
}

func TestSuccessorFiresFirstAtAnotherReceiver(t *testing.T) {
	inLab(t, func(l *lab) {
		l.write(strings.Replace(twoWebhooks, "[chat],", "[chat], severities: [major],", 1))
		f := l.start()
		mild := firing("mild", "severity", "major")
		f.offer(mild)
		l.want(time.Second, "chat firing mild")
		f.offer(worsen(mild)...)
		l.want(time.Second, "pager firing worse", "chat resolved mild")
	})
}

func TestSuccessorWithoutARouteKeepsTheReceivers(t *testing.T) {
	inLab(t, func(l *lab) {
		l.write(strings.Replace(twoWebhooks, "[chat],", "[chat], services: [pay],", 1))
		f := l.start()
		mild := firing("mild", "service", "pay")
		f.offer(mild)
		l.want(time.Second, "chat firing mild")
		both := worsen(mild)
		both[1].Labels["severity"] = "major"
		f.offer(both...)
		l.want(time.Second, "chat firing worse", "chat resolved mild")
	})
}

func TestMutedSuccessorKeepsItsPredecessorFiring(t *testing.T) {
	inLab(t, func(l *lab) {
		f := l.start()
		mild := firing("mild", "severity", "major")
		f.offer(mild)
		l.want(time.Second, "chat firing mild")
		_, err := f.Mute(l.Context(), acme, "ann", []byte(`{"for": "1h"}`))
		must(l, err)
		both := worsen(mild)
		f.offer(both...)
		l.want(10 * time.Minute)
		if pending := testutil.ToFloat64(f.m.pending); pending != 0 {
			l.Errorf("%g messages count as overdue", pending)
		}
		f.offer(both[0], resolved(both[1]))
		l.want(time.Hour, "chat resolved mild")
	})
}

// The receiver knows only the first of three alerts, and must learn how the last has ended.
func TestPredecessorTellsTheEndOfMutedSuccessors(t *testing.T) {
	inLab(t, func(l *lab) {
		f := l.start()
		chain := []Alert{incident("severity", "minor"), incident("severity", "major"), incident("severity", "critical")}
		chain[1].ID, chain[2].ID = "major", "critical"
		f.offer(chain[0])
		l.want(time.Second, "chat firing ClewFinding")
		l.mute(f, `{"for": "1h"}`)
		for i := range 2 {
			chain[i] = resolved(chain[i])
			chain[i].Successor, chain[i].Annotations = chain[i+1].ID, map[string]string{"outcome": "worsened", "summary": "It goes on"}
			f.offer(chain[:i+2]...)
			l.want(time.Minute)
		}
		l.respondWith(always(http.StatusServiceUnavailable))
		chain[2] = resolved(chain[2])
		chain[2].Annotations = map[string]string{"summary": "It is over"}
		f.offer(chain...)
		l.want(time.Minute)
		f.offer()
		l.want(2 * rememberFor)
		f.stop()
		l.respondWith(func(got arrival) int {
			if got.CommonLabels["severity"] != "minor" || got.CommonAnnotations["summary"] != "It is over" {
				l.Errorf("the resolution is %+v", got)
			}
			return 0
		})
		l.start().offer()
		l.want(time.Minute, "chat resolved ClewFinding")
		if strings.Contains(l.stored(), "entries") {
			l.Errorf("the outbox is %s", l.stored())
		}
	})
}
