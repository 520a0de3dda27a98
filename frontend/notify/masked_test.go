package notify

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend/notify/receivers"
)

// bodies is a transport that keeps what is sent.
type bodies chan string

func (b bodies) RoundTrip(r *http.Request) (*http.Response, error) {
	body, err := io.ReadAll(r.Body)
	b <- string(body)
	return answer(http.StatusOK), err
}

// TestStoredEntryIsMasked sends an entry as release 0.6.0 stores it, before its source has made an offer.
func TestStoredEntryIsMasked(t *testing.T) {
	inLab(t, func(l *lab) {
		const link = "https://clew/acme/search?operation=mail+hush%40example.com&service=shop"
		n, err := New(Options{Store: l.store})
		must(l, err)
		must(l, n.update(l.Context(), acme, func(o *outbox) error {
			o.Entries = []*entry{{Key: "k", Source: "alerts", Fingerprint: "f00d", Start: 1, To: map[string]*delivery{"chat": {}}, Details: &receivers.Details{
				Labels: map[string]string{"span_name": "mail hush@example.com"}, Link: link,
				Annotations: map[string]string{"traces": link, "cause": "All failed calls have app.api_key hush. The error is “GET /a?b=hush failed”."},
			}}}
			return nil
		}))
		sent := make(bodies, 1)
		l.startWith(l.store, sent)
		got := <-sent
		for _, want := range []string{`"fingerprint":"f00d"`, `"traces":"https://clew/acme/search?service=shop"`, "have app.api_key", "failed”"} {
			if strings.Contains(got, "hush") || !strings.Contains(got, want) {
				t.Fatalf("want %s and no secret in %s", want, got)
			}
		}
	})
}

func TestRoutesAndMutesSeeNamesUnmasked(t *testing.T) {
	inLab(t, func(l *lab) {
		l.write(strings.Replace(twoWebhooks, "severities: [critical]", "services: [ann@example.com]", 1))
		f := l.start()
		_, err := f.Mute(l.Context(), acme, "", []byte(`{"for": "1h", "service": "bob@example.com"}`))
		must(l, err)
		l.respondWith(func(a arrival) int {
			if a.CommonLabels["service"] != "<hidden>" || a.CommonLabels["owner"] != "team@example.com" {
				t.Errorf("the labels are %v", a.CommonLabels)
			}
			return 0
		})
		alertOf := func(name string) Alert {
			a := firing(name, "service", name+"@example.com", "owner", "team@example.com")
			a.Verbatim.Labels = []string{"owner"}
			return a
		}
		f.offer(alertOf("ann"), alertOf("bob"), alertOf("cy"))
		time.Sleep(time.Minute)
		l.wantRequests(3) // ann twice, and cy
	})
}
