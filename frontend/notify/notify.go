// Package notify takes the alerts of rules, objectives and findings to people. Frontends run it.
//
//	ruler, incidents ─► Feed ─┬► all alerts, again and again ─► each Alertmanager                   (resend.go)
//	                          └► outbox in the store ─► each change, once ─► Slack, PagerDuty, webhook (deliver.go)
//
// A source offers its whole set of alerts whenever it has saved its state, and need not know what was sent.
// Alertmanager finds the changes itself. For the other receivers the outbox does, so that whichever process owns
// the tenant next continues with the same queue. docs/notifications.md describes the behaviour.
//
// While the store is down, the receivers get only a notice of that, which Alertmanagers get too (outage.go).
//
// Both paths mask all that a source has not marked as receivers.Verbatim.
package notify

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"reflect"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/clewtrace/clew/frontend/notify/alertmanager"
	"github.com/clewtrace/clew/frontend/notify/receivers"
	"github.com/clewtrace/clew/internal/reload"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/storeclock"
	"github.com/clewtrace/clew/storage/tenant"
)

// Poster is an *alertmanager.Client.
type Poster interface {
	Post(ctx context.Context, url string, id tenant.ID, alerts []alertmanager.Alert) error
}

// Options are the settings and dependencies of a Notifier. With the zero Options it sends nothing.
type Options struct {
	// Alertmanagers lists the URLs that Poster is called with.
	Alertmanagers []string
	Poster        Poster

	// File is the receivers file, which is read again after each Reload. It needs a Store and UIOf.
	File   string
	Reload time.Duration
	Store  backend.Store
	// StoreProblem, if not nil, returns why this process cannot use Store yet. Users see the error.
	StoreProblem func() error
	// Clock is the clock of Store. If it is nil, the Notifier has its own.
	Clock *storeclock.Clock
	// Transport reaches the receivers. nil means http.DefaultTransport.
	Transport http.RoundTripper
	// UIOf returns the URL of a tenant's UI, without a trailing slash.
	UIOf func(tenant.ID) string

	Multitenancy bool
	// TenantNames maps tenant IDs to their names in the gateway.
	TenantNames map[string]string
	// ExternalLabels are added to the notice of an outage. Sources add them to their own alerts.
	ExternalLabels map[string]string
	// DataDir is where WatchStore records a notice that it has yet to resolve.
	DataDir string

	Logger     *slog.Logger          // may be nil
	Registerer prometheus.Registerer // may be nil
}

// Notifier is safe for concurrent use.
type Notifier struct {
	o    Options
	m    metrics
	file atomic.Pointer[file]
	// lastOutage is when the store was last down for long enough that the receivers are told. It may be nil.
	lastOutage atomic.Pointer[time.Time]

	mu    sync.Mutex
	feeds map[*Feed]bool // that are running
}

// file is one version of the receivers file.
type file struct {
	*receivers.File
	// gates has the gate of each receiver. A new version starts without pauses, because it may remedy their cause.
	gates map[string]*gate
	// tests has the gate for the tests of each receiver.
	tests map[string]*gate
	// replaced is closed when another version replaces this one.
	replaced chan struct{}
}

// New reads the receivers file, and returns all errors in it.
func New(o Options) (*Notifier, error) {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Clock == nil {
		o.Clock = storeclock.New(o.Store, storeclock.Options{})
	}
	n := &Notifier{o: o, m: newMetrics(o.Registerer), feeds: map[*Feed]bool{}}
	n.file.Store(&file{File: &receivers.File{}, replaced: make(chan struct{})})
	return n, n.readFile()
}

func (n *Notifier) readFile() error {
	if n.o.File == "" {
		return nil
	}
	read, err := receivers.Read(n.o.File, n.o.Multitenancy)
	if err != nil {
		return fmt.Errorf("ruler.receivers_file: %w", err)
	}
	if reflect.DeepEqual(read, n.file.Load().File) {
		return nil
	}
	next := &file{File: read, gates: map[string]*gate{}, tests: map[string]*gate{}, replaced: make(chan struct{})}
	for _, r := range read.Receivers {
		next.gates[r.Name] = &gate{interval: r.Interval()}
		next.tests[r.Name] = &gate{interval: testInterval}
		for _, result := range []string{resultOK, resultFailed, resultRefused} {
			n.m.requests.WithLabelValues(r.Name, result)
		}
	}
	close(n.file.Swap(next).replaced)
	n.o.Logger.Info("receivers read", "receivers", len(read.Receivers), "routes", len(read.Routes))
	for _, warning := range read.Warnings() {
		n.o.Logger.Warn("a route may not get the alerts that were meant", "warning", warning)
	}
	return nil
}

// Run follows the receivers file until ctx ends.
func (n *Notifier) Run(ctx context.Context) {
	if n.o.File == "" {
		return
	}
	watcher := reload.Watcher{
		Interval: n.o.Reload,
		Load:     n.readFile,
		Failed: func(err error) {
			n.o.Logger.Error("the receivers file is invalid; keeping the previous receivers", "err", err)
		},
		Recovered: func() { n.o.Logger.Info("the receivers file is valid again") },
		Stale:     n.m.stale,
	}
	watcher.Run(ctx)
}

// Configured reports whether there is an Alertmanager or a receivers file. The answer never changes.
func (n *Notifier) Configured() bool { return len(n.o.Alertmanagers) > 0 || n.o.File != "" }

// Notifies reports whether any alert of a tenant can reach somebody.
func (n *Notifier) Notifies(id tenant.ID) bool {
	return len(n.o.Alertmanagers) > 0 || len(n.routesOf(n.file.Load(), id)) > 0
}

func (n *Notifier) routesOf(f *file, id tenant.ID) receivers.Routes {
	return f.RoutesOf(id, n.o.TenantNames)
}

// send posts a message once, and counts the result.
func (n *Notifier) send(ctx context.Context, f *file, receiver string, m *receivers.Message) *receivers.Failure {
	failure := f.Receiver(receiver).Send(ctx, n.o.Transport, m)
	result := resultOK
	if failure != nil {
		result = resultFailed
	}
	if failure != nil && failure.Refused {
		result = resultRefused
	}
	n.m.requests.WithLabelValues(receiver, result).Inc()
	return failure
}

// gate spaces the messages of all tenants to one receiver.
type gate struct {
	interval time.Duration

	mu   sync.Mutex
	next time.Time
}

// pass returns 0 if a message may be sent now, and otherwise how long to wait before asking again.
func (g *gate) pass() time.Duration {
	g.mu.Lock()
	defer g.mu.Unlock()
	left := time.Until(g.next)
	if left > 0 {
		return left
	}
	g.next = time.Now().Add(g.interval)
	return 0
}

// hold closes the gate for some time.
func (g *gate) hold(pause time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if pause > time.Until(g.next) {
		g.next = time.Now().Add(pause)
	}
}
