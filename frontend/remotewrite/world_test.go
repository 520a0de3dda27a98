package remotewrite

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/exp/api/remote"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/promnames"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

const (
	v1, v2 = remote.WriteV1MessageType, remote.WriteV2MessageType
	calls  = `"` + promnames.MetricCalls + `"`
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// world is spans, a store, a receiver, and processes between them.
type world struct {
	*testing.T
	source
	to           *receiver // nil: the network
	store        backendtest.Memory
	cfg          Config
	multitenancy bool
	hearsAll     func() bool // of duty.Options
	readManifest func(context.Context, tenant.ID) error
	limits       atomic.Pointer[limits.Limits]

	logMu sync.Mutex
	log   strings.Builder
}

// newWorld has one target, with some more keys.
func newWorld(t *testing.T, keys string, versions ...remote.WriteMessageType) *world {
	w := &world{T: t, cfg: DefaultConfig(), to: newReceiver(t, versions...)}
	w.cfg.File = filepath.Join(t.TempDir(), "targets.yaml")
	w.limits.Store(&limits.Limits{})
	w.configure("{name: main, endpoint: 'http://receiver.example/write', " + keys + "}")
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(w.logged())
		}
	})
	return w
}

func (w *world) configure(targets string) {
	must(w, os.WriteFile(w.cfg.File+".new", []byte("targets: ["+targets+"]"), 0o600))
	must(w, os.Rename(w.cfg.File+".new", w.cfg.File))
}

func (w *world) Write(b []byte) (int, error) {
	w.logMu.Lock()
	defer w.logMu.Unlock()
	return w.log.Write(b)
}

func (w *world) logged() string {
	w.logMu.Lock()
	defer w.logMu.Unlock()
	return w.log.String()
}

type process struct {
	*Writer
	reg  *prometheus.Registry
	kill func() // it does nothing more
}

// start starts a process that owns all tenants. around is that of its store.
func (w *world) start(around func(p *process, op string, do func() error) error) *process {
	ctx, cancel := context.WithCancel(w.Context())
	p, ended := &process{reg: prometheus.NewRegistry(), kill: cancel}, make(chan struct{})
	store := w.store.Client(nil)
	if around != nil {
		store.Around = func(op, _ string, do func() error) error { return around(p, op, do) }
	}
	log := slog.New(slog.NewTextHandler(w, nil))
	o := Options{Source: &w.source, Duties: duty.New(duty.Options{Store: store, HearsAll: w.hearsAll, Logger: log}), Limits: func(tenant.ID) *limits.Limits { return w.limits.Load() }, Multitenancy: w.multitenancy, Logger: log, Registerer: p.reg, reread: time.Minute + time.Millisecond}
	o.ReadManifest = w.readManifest
	if w.to != nil {
		o.Transport = w.to
	}
	var err error
	p.Writer, err = New(w.cfg, o)
	must(w, err)
	go func() { defer close(ended); p.Run(ctx) }()
	w.Cleanup(func() { <-ended })
	return p
}

func (p *process) record(id tenant.ID, labels map[string]string, at time.Time, value float64) {
	p.Record(context.Background(), id, duty.Recorded{Time: at, Samples: []duty.Sample{{Labels: labels, Value: value}}})
}

// metric is the sum of one of the process.
func (p *process) metric(name string) (sum float64) {
	all, _ := p.reg.Gather()
	for _, f := range all {
		for _, m := range f.Metric {
			if f.GetName() == "clew_remote_write_"+name {
				sum += m.GetCounter().GetValue() + m.GetGauge().GetValue()
			}
		}
	}
	return sum
}

// randomCall is one of some operations, or of two edges.
func randomCall(rng *rand.Rand, names int, start time.Time) *call {
	c := span(fmt.Sprint("op", rng.IntN(names)), start)
	c.duration, c.route = time.Duration(math.Exp2(rng.Float64()*40)), []string{"", "/a"}[rng.IntN(2)]
	if rng.IntN(8) == 0 {
		c.duration = 1 << (17 + rng.IntN(22)) // on a bound
	}
	if rng.IntN(4) == 0 {
		c.subject, c.failed = rollups.Edges, rng.IntN(3) == 0
		c.key = []rollups.Key{
			{Client: rollups.Node{Name: "web"}, Server: rollups.Node{Name: "shop"}},
			{Client: rollups.Node{Name: "shop"}, Server: rollups.Node{Name: "db", Kind: rollups.Database}, Connection: rollups.ToDatabase},
		}[rng.IntN(2)]
	}
	return c
}

// traffic has calls arrive for some minutes, a few of them hours late.
func (w *world) traffic(rng *rand.Rand, names, minutes int, began time.Time) {
	for range 3 * minutes {
		late := []time.Duration{time.Second, time.Minute, 10 * time.Minute, time.Since(began) + 1}[rng.IntN(4)]
		w.add(randomCall(rng, names, time.Now().Add(-time.Duration(rng.Int64N(int64(late))))))
		time.Sleep(20 * time.Second)
	}
}

// truth returns the value of every series for the calls that start before a time, worked out one by one.
func (w *world) truth(before time.Time, routes bool) map[string]float64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	out := map[string]float64{}
	for _, c := range w.calls {
		if !c.start.Before(before) {
			continue
		}
		own := []string{"service", c.key.Service, "span_name", c.key.Name, "span_kind", "SPAN_KIND_SERVER", "status_code", "STATUS_CODE_UNSET"}
		if routes {
			own = append(own, "http_route", c.route)
		}
		if c.subject == rollups.Edges {
			own = []string{"client", c.key.Client.Name, "server", c.key.Server.Name, "connection_type", string(c.key.Connection)}
		}
		add := func(name, le string, v float64) {
			if w.limits.Load().Metrics.Weighted {
				v *= max(c.weight, 1)
			}
			out[labels.FromStrings(append([]string{"__name__", name, "le", le}, own...)...).WithoutEmpty().String()] += v
		}
		one := map[bool]float64{true: 1}
		observe := func(name string, d time.Duration) {
			for e := 18; e <= 37; e++ {
				add(name+"_bucket", strconv.FormatFloat(float64(int64(1)<<e)/1e9, 'f', -1, 64), one[d <= 1<<e])
			}
			add(name+"_bucket", "+Inf", 1)
			add(name+"_count", "", 1)
			add(name+"_sum", "", d.Seconds())
		}
		if c.subject == rollups.Operations {
			add("traces_spanmetrics_calls_total", "", 1)
			observe("traces_spanmetrics_latency", c.duration)
			continue
		}
		add("traces_service_graph_request_total", "", 1)
		add("traces_service_graph_request_failed_total", "", one[c.failed])
		observe("traces_service_graph_request_server_seconds", c.duration)
		observe("traces_service_graph_request_client_seconds", 2*c.duration)
	}
	return out
}

func near(a, b float64) bool { return math.Abs(a-b) <= 1e-9*max(1, a) }

// exact holds the last sample minus the first of every series to the truth.
func (w *world) exact(routes bool) {
	w.Helper()
	want, got := w.truth(time.Now(), routes), w.to.find()
	if len(got) != len(want) || len(got) == 0 {
		w.Fatalf("%d series, want %d", len(got), len(want))
	}
	for _, s := range got {
		if n, ok := want[s.labels.String()]; !ok || !near(n, w.to.increaseOf(&s)) {
			w.Fatalf("%s has grown by %v, want %v: %v", s.labels, w.to.increaseOf(&s), n, s.points)
		}
	}
}

// spans is how many there are.
func (w *world) spans() (n float64) {
	for name, v := range w.truth(time.Now(), false) {
		if strings.Contains(name, calls) {
			n += v
		}
	}
	return n
}

func (w *world) wantIncrease(want float64, texts ...string) {
	w.Helper()
	if got := w.to.increase(texts...); got != want {
		w.Fatalf("%s: %v have grown by %v, want %v", time.Now().Format(time.TimeOnly), texts, got, want)
	}
}

func (w *world) wantLogged(times int, text string) {
	w.Helper()
	if n := strings.Count(w.logged(), text); n != times {
		w.Errorf("%q is logged %d times, want %d", text, n, times)
	}
}
