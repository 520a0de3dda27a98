package incidents

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/incidents/conditions"
	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/frontend/notify"
	"github.com/clewtrace/clew/frontend/notify/alertmanager"
	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

// lab is the surroundings of Keepers, in the time of a synctest bubble. The tests of package integration/system
// have real spans, processes and Alertmanager.
type lab struct {
	retentionDelay time.Duration
	frontend.TraceQL
	t     *testing.T
	cfg   Config
	store *backendtest.Memory

	mu         sync.Mutex
	limits     limits.Findings
	found      []findings.Finding
	answer     func(*findings.Answer) error // changes each answer; may be nil
	namespaces map[string][]string          // of the services that have spans
	stones     []Tombstone
	storeDown  bool
	postsFail  bool
	firing     map[string]alertmanager.Alert // in Alertmanager, by labels
	events     []string                      // what Alertmanager would tell a person
	outcomes   map[string]string             // of the alerts that Alertmanager has resolved, by service
	log        strings.Builder
}

const acme = tenant.ID("acme")

func inLab(t *testing.T, test func(*testing.T, *lab)) {
	testwait.Bubble(t, func(t *testing.T) {
		l := &lab{t: t, cfg: DefaultConfig(), store: &backendtest.Memory{}, firing: map[string]alertmanager.Alert{}, outcomes: map[string]string{},
			limits:     limits.Findings{Retention: 14 * 24 * time.Hour, Notify: true, MinSeverity: "major"},
			namespaces: map[string][]string{"pay": {"money"}, "web": {"front"}, "cart": {"front"}, "both": {"front", "money"}, "plain": {""}}}
		if err := l.store.Put(t.Context(), "acme/manifest", nil); err != nil {
			t.Fatal(err)
		}
		l.store.Around = func(_, _ string, do func() error) (err error) {
			if l.set(func() {
				if l.storeDown {
					err = errors.New("the store is down")
				}
			}); err != nil {
				return err
			}
			return do()
		}
		test(t, l)
	})
}

func (l *lab) set(change func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	change()
}

func (l *lab) Write(line []byte) (n int, err error) {
	l.set(func() { n, err = l.log.Write(line) })
	return n, err
}

func (l *lab) keeper() *Keeper {
	k := New(l.cfg, Options{
		Logger: slog.New(slog.NewTextHandler(l, nil)), RetentionDelay: l.retentionDelay,
		Querier: l, Store: l.store, Multitenancy: true, Notifier: l.notifier("am"), ExternalLabels: map[string]string{"cluster": "eu"},
		Link: func(id tenant.ID, incident string) string {
			return "https://clew/" + string(id) + "/findings?id=" + incident
		},
		Limits: func(tenant.ID) (all *limits.Limits) {
			l.set(func() { all = &limits.Limits{Findings: l.limits} })
			return all
		},
		Tombstones: func(context.Context, tenant.ID) (stones []Tombstone, _ error) {
			l.set(func() { stones = slices.Clone(l.stones) })
			return stones, nil
		},
	})
	k.find = func(_ context.Context, _ spans.Counter, _ tenant.ID, r findings.Request) (a *findings.Answer, err error) {
		l.set(func() {
			a = &findings.Answer{}
			for _, f := range l.found {
				// As in package findings, what began more than an hour before the range is the baseline.
				known := slices.ContainsFunc(r.Ongoing, func(o *findings.Finding) bool { return o.Incident == f.Incident })
				if (known || f.Since >= r.Start.Add(-time.Hour).UnixMilli()) && (f.Until == 0 || f.Until > r.Start.UnixMilli()) {
					a.Findings = append(a.Findings, &f)
				}
			}
			if l.answer != nil {
				err = l.answer(a)
			}
		})
		return a, err
	}
	return k
}

// start runs a Keeper that believes that it owns the tenant.
func (l *lab) start() (stop func()) {
	ctx, cancel := context.WithCancel(l.t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { l.keeper().Run(ctx, duty.New(duty.Options{Store: l.store})) })
	stop = func() { cancel(); wg.Wait() }
	l.t.Cleanup(stop)
	return stop
}

func (l *lab) Rollups(_ context.Context, _ tenant.ID, r *rollups.Request) (*rollups.Answer, error) {
	a := &rollups.Answer{}
	l.set(func() {
		for name, in := range l.namespaces {
			if !slices.Equal(r.Attributes, []storage.Field{{Of: storage.OfResource, Key: "k8s.namespace.name"}}) {
				a.Series = append(a.Series, rollups.Series{Service: name, Operation: "GET /" + name})
			} else if slices.Contains(r.Services, name) {
				for _, namespace := range in {
					a.Series = append(a.Series, rollups.Series{Service: name, Attributes: rollups.JoinAttributes(namespace)})
				}
			}
		}
	})
	return a, nil
}

func (l *lab) QueryMetrics(context.Context, tenant.ID, *traceql.MetricsRequest) (*traceql.MetricsAnswer, error) {
	return &traceql.MetricsAnswer{}, nil
}

func (l *lab) notifier(alertmanagers ...string) *notify.Notifier {
	n, _ := notify.New(notify.Options{Alertmanagers: alertmanagers, Poster: l, Multitenancy: true})
	return n
}

func (l *lab) Post(_ context.Context, _ string, id tenant.ID, alerts []alertmanager.Alert) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.postsFail {
		return errors.New("Alertmanager is down")
	}
	l.expireAlerts()
	for _, a := range alerts {
		if id != acme || a.EndsAt.Before(a.StartsAt) {
			l.t.Errorf("%s: %+v", id, a)
		}
		key := fmt.Sprint(a.Labels)
		if _, was := l.firing[key]; was || a.EndsAt.After(time.Now()) {
			if l.firing[key] = a; !was {
				l.events = append(l.events, "fired "+subjectOf(a.Labels))
			}
		}
	}
	l.expireAlerts()
	return nil
}

func subjectOf(labels map[string]string) string {
	if labels["kind"] == "stalled" {
		return "stall"
	}
	return labels["service"]
}

func (l *lab) expireAlerts() {
	for _, key := range slices.Sorted(maps.Keys(l.firing)) {
		if a := l.firing[key]; !a.EndsAt.After(time.Now()) {
			delete(l.firing, key)
			l.events = append(l.events, "resolved "+subjectOf(a.Labels))
			l.outcomes[subjectOf(a.Labels)] = a.Annotations["outcome"]
		}
	}
}

// after lets time pass, and checks what a person was told meanwhile.
func (l *lab) after(d time.Duration, want ...string) {
	l.t.Helper()
	time.Sleep(d + time.Millisecond)
	synctest.Wait()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.expireAlerts(); !slices.Equal(l.events, want) {
		l.t.Errorf("at %s: got %q, want %q", time.Now().UTC().Format(time.TimeOnly), l.events, want)
	}
	l.events = nil
}

// outage returns an ongoing finding that began a minute ago.
func outage(service string, suffering ...string) findings.Finding {
	return findings.Finding{ID: "errors " + service, Incident: "at " + service[:1], Severity: findings.Major, Kind: findings.Errors, Service: service, Operation: "GET /" + service,
		Since: time.Now().Add(-time.Minute).UnixMilli(), Title: service + " fails", Summary: service + " fails for hunter2.", Message: "bad password hunter2", Suffering: suffering,
		Minor:  []conditions.Minor{{Service: service, Operation: "GET /" + service}, {Service: service, Peer: "hunter2", IsSymptom: true}},
		Causes: []findings.Cause{{Value: "hunter2"}}, Example: &findings.Example{TraceID: "hunter2"}, Now: 0.5, Series: findings.Series{Values: []*float64{nil, new(1.0 / 3)}}}
}

func (l *lab) finds(found ...findings.Finding) { l.set(func() { l.found = found }) }

func ended(f findings.Finding) findings.Finding {
	f.Until = time.Now().UnixMilli()
	return f
}

func (l *lab) list(ctx context.Context, q Query) *History {
	l.t.Helper()
	if q.End.IsZero() {
		q.End = time.Now()
	}
	if q.Limit == 0 {
		q.Limit = 1000
	}
	h, err := l.keeper().List(ctx, l, acme, &q)
	if err != nil {
		l.t.Fatal(err)
	}
	return h
}

func titles(h *History) (all []string) {
	for _, i := range h.Incidents {
		all = append(all, strings.TrimSpace(i.Finding.Title+" "+string(i.Reduced)))
	}
	return all
}

func (l *lab) stored() string {
	data, _, err := duty.NewState(l.store, acme, dutyName).Load(l.t.Context(), version)
	if err != nil {
		l.t.Fatal(err)
	}
	return string(data)
}

func TestOneAlertForOneIncident(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		stop := l.start()
		l.after(10 * time.Minute)
		if l.stored() != "" {
			t.Error("a tenant without findings has a state")
		}
		web := outage("web")
		l.finds(web)
		l.after(time.Minute, "fired web")

		// The blame moves to the callee, the start shifts, and the kind changes.
		pay := outage("pay", "web")
		l.finds(pay)
		l.after(2 * time.Minute)
		pay.ID = "silent"
		pay.Kind = findings.Silent
		pay.Since -= 120e3
		pay.Title = "pay is down"
		l.finds(pay)
		l.after(2 * time.Minute)
		id := l.list(t.Context(), Query{}).Incidents[0].ID
		for _, a := range l.firing {
			link := "https://clew/acme/findings?id=" + id
			labels := map[string]string{"alertname": "ClewFinding", "incident": id, "service": "web", "kind": "errors", "severity": "major", "namespace": "front", "tenant": "acme", "cluster": "eu"}
			annotations := map[string]string{"summary": "pay is down", "link": link, "severity": "major"}
			three := l.list(t.Context(), Query{}).Incidents[0].Finding.Lines
			three.Cause = strings.Replace(three.Cause, "password hunter2", "password <hidden>", 1) // this test's detector does not mask
			maps.Copy(annotations, map[string]string{"impact": three.Impact, "cause": three.Cause, "evidence": three.Evidence})
			annotations["description"] = "Impact: " + three.Impact + "\nCause: " + three.Cause + "\nEvidence: " + three.Evidence
			if !maps.Equal(a.Labels, labels) || !maps.Equal(a.Annotations, annotations) || a.GeneratorURL != link || a.StartsAt.UnixMilli() != web.Since {
				t.Errorf("%+v", a)
			}
		}

		l.delete(Tombstone{}) // the alert keeps the names of web
		l.after(2 * time.Minute)

		// A higher severity needs a successor, which Alertmanager gets a round ahead. A fall and a second rise need none.
		pay.Severity = findings.Critical
		l.finds(pay)
		l.after(time.Minute, "fired pay")
		l.after(time.Minute, "resolved web")
		for _, severity := range []findings.Severity{findings.Minor, findings.Critical} {
			pay.Severity = severity
			l.finds(pay)
			l.after(2 * time.Minute)
		}

		// It is missing for a moment, and Clew is down for ten minutes.
		l.finds()
		l.after(3 * time.Minute)
		l.finds(pay)
		l.after(time.Minute)
		stop()
		l.after(10 * time.Minute)
		stop = l.start()
		l.after(5 * time.Hour)

		l.finds(ended(pay))
		end := time.Now()
		l.after(3 * time.Minute)
		stop()
		l.start()
		l.after(4*time.Minute, "resolved pay")
		l.after(3 * time.Hour)
		if h := l.list(t.Context(), Query{}); len(h.Incidents) != 1 || h.Incidents[0].Until != end.UnixMilli() || h.Incidents[0].Notified == 0 || h.Incidents[0].Finding.Title != "pay is down" {
			t.Errorf("%+v", h)
		}

		l.finds(outage("pay"))
		l.after(time.Minute, "fired pay")
	})
}

func TestTwoOwnersSendOneAlert(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		pay := outage("pay")
		l.finds(pay)
		l.start()
		l.start()
		l.after(20*time.Minute, "fired pay")
		l.finds(ended(pay))
		l.after(time.Hour, "resolved pay")
		if got := titles(l.list(t.Context(), Query{})); len(got) != 1 {
			t.Error(got)
		}
	})
}

func TestFailuresResolveNothing(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		l.start()
		l.after(time.Minute)
		l.set(func() { l.storeDown = true })
		pay := outage("pay")
		l.finds(pay)
		l.after(5*time.Minute, "fired stall") // no incident is sent before it is saved
		l.set(func() { l.storeDown, l.postsFail = false, true })
		l.after(5 * time.Minute)
		l.set(func() { l.postsFail = false })
		l.after(15*time.Second, "fired pay", "resolved stall")
		l.set(func() { l.storeDown = true })
		l.after(30*time.Minute, "fired stall")
		l.set(func() {
			l.storeDown, l.answer = false, func(*findings.Answer) error { return errors.New("no querier") }
		})
		l.after(2 * time.Hour)

		silent := outage("cart")
		silent.Kind = findings.Silent
		l.finds(silent)
		l.set(func() {
			l.answer = func(a *findings.Answer) error {
				a.Completeness.Failed = []storage.FailedSource{{Name: "ingester-1"}}
				return nil
			}
		})
		l.after(50*time.Minute, "resolved stall")
		l.finds()
		l.set(func() { l.answer = nil })
		l.after(time.Minute, "resolved pay")
	})
}

func TestWhatIsSentAndWhatIsOnlyKept(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		minor, long := outage("cart"), outage("web")
		minor.Severity = findings.Minor
		long.Since, long.Until = long.Since-40*60e3, long.Since-30*60e3
		l.finds(minor, long, ended(outage("pay")))
		l.start()
		l.after(time.Minute, "fired pay") // it began and ended between two computations
		l.after(10*time.Minute, "resolved pay")
		minor.Severity = findings.Major
		l.finds(minor, long)
		l.after(time.Minute, "fired cart")
		l.set(func() { l.limits.Notify = false })
		l.after(time.Minute, "resolved cart")
		l.wantOutcome("cart", Withdrawn)
		l.wantOutcome("pay", "")
		l.finds(outage("both"))
		l.after(time.Hour)
		if h := l.list(t.Context(), Query{}); len(h.Incidents) != 4 || h.Notify || h.Incidents[0].Until != 0 || h.Incidents[3].Until != long.Until {
			t.Errorf("%q: %+v", titles(h), h)
		}
		l.set(func() { l.limits.Retention = 0 })
		l.after(10 * time.Minute)
		if got := l.stored(); strings.Contains(got, "fails") {
			t.Errorf("without a retention, the store has %s", got)
		}
	})
}

func TestRetentionAndBounds(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		l.cfg.MaxBytes, l.limits.Notify, l.limits.Retention = 64<<10, false, 10*time.Hour
		l.cfg.Interval, l.cfg.HistoryInterval = 5*time.Minute, 10*time.Minute
		l.start()
		began := time.Now()
		for i := range 12 {
			f := outage("pay", "web")
			f.Title = fmt.Sprint(i)
			f.Summary = strings.Repeat("x", 9_500)
			if i == 10 {
				f.Message = strings.Repeat("y", 1<<20)
			}
			l.finds(f)
			l.after(10 * time.Minute)
			l.finds(ended(f))
			l.after(30 * time.Minute)
		}
		h := l.list(t.Context(), Query{})
		if got := titles(h); !slices.Equal(got, []string{"11", "Failed calls in pay size", "9", "8", "7", "6", "5"}) || len(l.stored()) > 64<<10 || !strings.Contains(h.Incomplete, "findings.max_bytes") {
			t.Errorf("%q in %d bytes: %s", got, len(l.stored()), h.Incomplete)
		}
		for want, q := range map[string]Query{
			"[8 7] 0": {Start: began.Add(7 * 40 * time.Minute), End: began.Add(8*40*time.Minute + time.Minute), Service: "web"},
			"[11] 6":  {Limit: 1}, "[9] 0": {ID: h.Incidents[2].ID, Start: time.Now()}, "[] 0": {Service: "cart"},
		} {
			if h := l.list(t.Context(), q); fmt.Sprint(titles(h), h.More) != want {
				t.Errorf("%+v: got %q and %d more, want %s", q, titles(h), h.More, want)
			}
		}
		l.after(9 * time.Hour)
		if got := titles(l.list(t.Context(), Query{})); !slices.Equal(got, []string{"11"}) {
			t.Errorf("near the end of the retention: %q", got)
		}
		l.after(2 * time.Hour)
		if got := l.stored(); strings.Contains(got, "pay") {
			t.Errorf("after the retention, the store has %d bytes", len(got))
		}
	})
}

func (l *lab) delete(stone Tombstone, gone ...string) {
	l.set(func() {
		stone.Seq, stone.ID = uint64(len(l.stones)+1), ulid.MustNew(ulid.Now(), nil)
		l.stones = append(l.stones, stone)
		for _, service := range gone {
			delete(l.namespaces, service)
		}
	})
}

func TestDeletion(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		pay, cart := outage("pay", "web"), outage("cart")
		pay.Since--
		l.finds(pay, cart)
		stop := l.start()
		l.after(time.Minute, "fired pay", "fired cart")
		stop()

		l.mark("pay", Acknowledged)
		for kind, want := range map[deletion.Kind]string{deletion.ByIDs: "lose their details: 2.", deletion.All: "be deleted: 2. Reviews of incidents that would be deleted: 1."} {
			notes, err := PreviewDeletion(t.Context(), l.store, l, &deletion.Record{Tenant: acme, Kind: kind})
			if err != nil || !strings.HasSuffix(strings.Join(notes, " "), want) {
				t.Errorf("the preview of the kind %s: %q, %v", kind, notes, err)
			}
		}
		l.finds()
		l.delete(Tombstone{}, "cart")
		h := l.list(t.Context(), Query{})
		answer, _ := json.Marshal(h)
		if got := titles(h); !slices.Equal(got, []string{"Failed calls deletion", "Failed calls in pay deletion"}) || h.Incidents[1].Finding.Operation != "GET /pay" ||
			strings.Contains(string(answer), "hunter2") || strings.Contains(string(answer), "cart") {
			t.Errorf("at once: %s", answer)
		}
		if !strings.Contains(l.stored(), "hunter2") {
			t.Fatal("the test has no secret to remove")
		}
		if done, _, err := l.keeper().Purge(t.Context(), acme, &deletion.Record{}); !done || err != nil {
			t.Fatal(done, err)
		}
		if got := l.stored(); strings.Contains(got, "hunter2") || strings.Contains(got, "cart") || strings.Contains(got, "web") {
			t.Errorf("after the purge: %s", got)
		}

		// What remains of the incident keeps its alert. Findings that queriers compute before they know of a
		// deletion are not stored.
		clean := findings.Finding{Incident: pay.Incident, Service: "pay", Since: pay.Since, Severity: findings.Major, Title: "pay still fails"}
		l.finds(pay)
		l.start()
		time.Sleep(settleTime - time.Second)
		l.finds(clean)
		l.after(2*time.Second, "fired ") // the alert of cart, without its name
		if got := l.stored(); strings.Contains(got, "hunter2") || !strings.Contains(got, "pay still fails") {
			t.Errorf("after the next computation: %s", got)
		}
		l.after(validity, "resolved ", "resolved cart")

		l.finds()
		l.delete(Tombstone{WholeTenant: true})
		if got := titles(l.list(t.Context(), Query{})); got != nil {
			t.Errorf("after the deletion of the tenant: %q", got)
		}
		l.after(time.Minute+settleTime, "resolved pay")
		if got := l.stored(); strings.Contains(got, "pay") {
			t.Errorf("after the deletion of the tenant: %s", got)
		}
	})
}

func TestNamespaceRestrictions(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		l.limits.Notify = false
		var found []findings.Finding
		for i, f := range []findings.Finding{outage("pay", "web"), outage("cart", "web"), outage("both"), outage("plain"), outage("gone")} {
			f.Since, f.Incident = f.Since-int64(i), f.Service
			found = append(found, f)
		}
		l.finds(found...)
		l.start()
		l.after(10 * time.Minute)
		for namespaces, want := range map[string][]string{
			"front,money": {"pay fails", "cart fails", "both fails"},
			"money":       {"Failed calls in pay namespaces"},
			"front":       {"cart fails"},
			"":            nil,
		} {
			ctx := redact.NewContext(t.Context(), redact.Parse(namespaces))
			h := l.list(ctx, Query{})
			if got := titles(h); !slices.Equal(got, want) {
				t.Errorf("%q: got %q, want %q", namespaces, got, want)
			}
			if answer, _ := json.Marshal(h); namespaces == "money" && (strings.Contains(string(answer), "hunter2") || strings.Contains(string(answer), "web") || len(l.list(ctx, Query{Service: "web"}).Incidents) > 0) {
				t.Errorf("%q: %s", namespaces, answer)
			}
			if more := l.list(ctx, Query{Limit: 1}).More; more != max(len(want)-1, 0) {
				t.Errorf("%q: %d more", namespaces, more)
			}
		}
		other, err := l.keeper().List(t.Context(), l, "other", &Query{End: time.Now(), Limit: 10})
		both, _ := l.keeper().List(t.Context(), l, "acme|other", &Query{End: time.Now(), Limit: 10})
		if err != nil || len(other.Incidents) > 0 || len(both.Incidents) != 5 || both.Incidents[0].Tenant != acme {
			t.Errorf("%v: another tenant has %+v, and both have %+v", err, other, both)
		}
	})
}

func TestStoredVersion1(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		const stored = `{"incidents":[{"id":"a1","since":946684000000,"opened":946684100000,"seen":946684700000,"notified":946684100000,"key":"at p",
			"finding":{"kind":"errors","severity":"major","service":"pay","title":"pay fails"},"namespaces":{"pay":["money"]},"lasted":946684700000,
			"labels":{"alertname":"ClewFinding","incident":"a1","service":"pay"}}]}`
		if err := duty.NewState(l.store, acme, dutyName).Save(t.Context(), 1, []byte(stored)); err != nil {
			t.Fatal(err)
		}
		l.start()
		l.after(time.Second, "fired pay")
		l.after(6*time.Minute, "resolved pay")

		if err := l.store.Put(t.Context(), "acme/state/findings", []byte("damaged hunter2")); err != nil {
			t.Fatal(err)
		}
		l.finds(outage("web"))
		l.after(time.Minute, "fired web")
	})
}
