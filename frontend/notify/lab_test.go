package notify

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

const acme = tenant.ID("acme")

// twoWebhooks sends every alert to chat, and the critical ones also to pager. The lab's transport takes the requests.
const twoWebhooks = `
receivers:
  - {name: chat, webhook: {url: "http://127.0.0.1:1/chat"}}
  - {name: pager, webhook: {url: "http://127.0.0.1:1/pager"}}
routes:
  - {receivers: [chat], tenants: [acme]}
  - {receivers: [pager], tenants: [acme], severities: [critical]}
`

// lab is processes that share a store and receivers, in the time of a synctest bubble.
type lab struct {
	*testing.T
	file      string
	reload    time.Duration
	store     *backendtest.Memory
	storeDown atomic.Bool

	mu sync.Mutex
	// respond returns the status for a request, or 0 to accept it. It may be nil.
	respond  func(arrival) int
	requests int
	accepted []string
}

// arrival is a request to a webhook.
type arrival struct {
	receiver                        string
	Status                          string
	CommonLabels, CommonAnnotations map[string]string
	Alerts                          []struct {
		Annotations map[string]string
		Fingerprint string
	}
}

func arrivalOf(r *http.Request) (a arrival) {
	json.NewDecoder(r.Body).Decode(&a)
	a.receiver = strings.TrimPrefix(r.URL.Path, "/")
	return a
}

func answer(status int) *http.Response {
	return &http.Response{StatusCode: status, Header: http.Header{}, Body: io.NopCloser(strings.NewReader(""))}
}

func inLab(t *testing.T, test func(*lab)) {
	testwait.Bubble(t, func(t *testing.T) {
		l := &lab{T: t, reload: 10 * time.Second, file: filepath.Join(t.TempDir(), "receivers.yaml"), store: &backendtest.Memory{}}
		l.store.Around = func(_, _ string, do func() error) error {
			if l.storeDown.Load() {
				return errors.New("the store is down")
			}
			return do()
		}
		l.write(twoWebhooks)
		test(l)
	})
}

func (l *lab) write(text string) { must(l, os.WriteFile(l.file, []byte(text), 0o600)) }

// connectionRefused is a result of lab.respond.
const connectionRefused = -1

func (l *lab) RoundTrip(r *http.Request) (*http.Response, error) {
	a := arrivalOf(r)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.requests++
	if l.respond != nil {
		switch status := l.respond(a); status {
		case 0:
		case connectionRefused:
			return nil, syscall.ECONNREFUSED
		default:
			return answer(status), nil
		}
	}
	l.accepted = append(l.accepted, strings.TrimSpace(a.receiver+" "+a.Status+" "+a.CommonLabels["alertname"]+" "+a.CommonAnnotations["outcome"]))
	return answer(http.StatusOK), nil
}

func (l *lab) respondWith(respond func(arrival) int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.respond = respond
}

// want lets time pass, and checks what the receivers have accepted since the last call.
func (l *lab) want(after time.Duration, want ...string) {
	l.Helper()
	time.Sleep(after)
	synctest.Wait() // a retry may be due at this very instant
	l.mu.Lock()
	defer l.mu.Unlock()
	if got := strings.Join(l.accepted, ", "); got != strings.Join(want, ", ") {
		l.Errorf("the receivers have had %q, want %q", got, want)
	}
	l.accepted = nil
}

func (l *lab) wantRequests(want int) {
	l.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.requests != want {
		l.Errorf("%d requests, want %d", l.requests, want)
	}
}

// frontend is a process that owns acme.
type frontend struct {
	*Feed
	cancel func()
	ended  sync.WaitGroup
}

func (f *frontend) stop() {
	f.cancel()
	f.ended.Wait()
}

func (f *frontend) offer(alerts ...Alert) { f.Offer(Offer{Alerts: alerts}) }

func (l *lab) start() *frontend { return l.startWith(l.store, l) }

func (l *lab) startWith(store backend.Store, transport http.RoundTripper) *frontend {
	n, err := New(Options{File: l.file, Reload: l.reload, Store: store, Transport: transport, Multitenancy: true, DataDir: l.TempDir(),
		UIOf: func(id tenant.ID) string { return "https://clew/" + string(id) }})
	must(l, err)
	ctx, cancel := context.WithCancel(l.Context())
	f := &frontend{Feed: n.Feed(acme, Source{Name: "alerts", Logger: slog.New(slog.DiscardHandler)}), cancel: cancel}
	f.ended.Go(func() { n.Run(ctx) })
	f.ended.Go(func() { f.Run(ctx) })
	l.Cleanup(f.stop)
	return f
}

// stored returns the JSON of the outbox.
func (l *lab) stored() string {
	o, err := read(l.Context(), l.store, acme)
	must(l, err)
	return asJSON(o)
}

func asJSON(v any) string {
	text, _ := json.Marshal(v)
	return string(text)
}

// firing returns an alert with more labels, given as names and values.
func firing(name string, more ...string) Alert {
	a := Alert{ID: name + time.Now().String(), Labels: map[string]string{"alertname": name}, StartsAt: time.Now()}
	for i := 0; i < len(more); i += 2 {
		a.Labels[more[i]] = more[i+1]
	}
	return a
}

func resolved(a Alert) Alert {
	a.EndsAt = time.Now()
	return a
}
