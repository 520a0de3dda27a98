package incidents

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/frontend/notify"
	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
)

// TestAlertsFollowIncidents checks these rules while faults come and go, and while Clew is disturbed:
//   - An open incident that is not dismissed, at or above min_severity, has a firing alert of at least its severity.
//   - A resolution without an outcome is a recovery.
//   - A successor fires before its predecessor resolves.
//   - Only a rise or the end of a dismissal pages a receiver again.
func TestAlertsFollowIncidents(t *testing.T) {
	seed := testseed.New(t)
	for run := range effort.Rounds(t, 2, 2, 300) {
		inLab(t, func(_ *testing.T, l *lab) {
			m := newModel(l, rand.New(rand.NewPCG(seed, uint64(run))))
			m.beginAsEarlierRelease()
			m.current = m.start()
			for range 12 {
				m.settle()
				if m.rng.IntN(4) == 0 {
					m.passThroughEarlierRelease()
				}
				for range 15 {
					m.disturb()
					time.Sleep(time.Duration(1+m.rng.IntN(90)) * time.Second)
				}
			}
			m.finish()
		})
	}
}

const modelReceivers = `
receivers:
  - {name: chat, webhook: {url: "http://127.0.0.1:1/chat"}}
  - {name: pager, webhook: {url: "http://127.0.0.1:1/pager"}}
routes:
  - {receivers: [chat], tenants: [%[1]s]}
  - {receivers: [pager], tenants: [%[1]s], severities: [%[2]s]}
`

var (
	modelServices = []string{"pay", "web", "cart"}
	severities    = []findings.Severity{findings.Minor, findings.Major, findings.Critical}
)

// model is a lab with receivers. lab.mu guards the fields after current.
type model struct {
	*lab
	rng        *rand.Rand
	file       string
	current    *modelFrontend
	mutedUntil time.Time

	// slow makes each detection last until its timeout, broken makes it fail, and damaged hides the names of spans.
	// blind makes it leave out the ongoing findings, as after a failed check.
	slow, broken, damaged, blind bool
	// pages has the alerts that fire at each receiver, by their fingerprints.
	pages map[string]map[string]page
	// highest has the last page of each receiver and incident.
	highest map[string]page
	// dismissals counts how often each incident was dismissed.
	dismissals map[string]int
	history    []string
}

type page struct {
	incident   string
	severity   findings.Severity
	dismissals int
}

type modelFrontend struct {
	*Keeper
	stop func()
}

func newModel(l *lab, rng *rand.Rand) *model {
	m := &model{lab: l, rng: rng, file: filepath.Join(l.t.TempDir(), "receivers.yaml"),
		pages: map[string]map[string]page{"chat": {}, "pager": {}}, highest: map[string]page{}, dismissals: map[string]int{}}
	m.route("acme", "critical")
	return m
}

// note adds to the history that a failure prints. The caller holds mu.
func (m *model) note(format string, args ...any) {
	m.history = append(m.history, time.Now().UTC().Format(time.TimeOnly)+" "+fmt.Sprintf(format, args...))
}

// fail is like note.
func (m *model) fail(format string, args ...any) {
	if !m.t.Failed() {
		m.note(format, args...)
		m.t.Error(strings.Join(m.history[max(len(m.history)-60, 0):], "\n"))
	}
}

func (m *model) route(id, pagerSeverities string) {
	next := m.file + ".next"
	if err := errors.Join(os.WriteFile(next, fmt.Appendf(nil, modelReceivers, id, pagerSeverities), 0o600), os.Rename(next, m.file)); err != nil {
		m.t.Fatal(err)
	}
}

func (m *model) start() *modelFrontend {
	n, err := notify.New(notify.Options{Alertmanagers: []string{"am"}, Poster: m, File: m.file, Reload: 10 * time.Second, Store: m.store,
		Transport: m, Multitenancy: true, UIOf: func(tenant.ID) string { return "https://clew" }})
	if err != nil {
		m.t.Fatal(err)
	}
	k := m.keeper()
	k.o.Notifier = n
	k.o.Querier = m
	find := k.find
	k.find = func(ctx context.Context, q spans.Counter, id tenant.ID, r findings.Request) (*findings.Answer, error) {
		a, _ := find(ctx, q, id, r)
		m.mu.Lock()
		slow := m.slow
		broken := m.broken
		a.Completeness = m.completeness()
		if m.blind {
			a.Findings = slices.DeleteFunc(a.Findings, func(f *findings.Finding) bool { return f.Until == 0 })
			a.Lacks.Add(findings.NewLack(findings.LackNotExamined, "they were not measured"))
		}
		m.mu.Unlock()
		if broken {
			return nil, errors.New("no querier")
		}
		if slow {
			<-ctx.Done()
			for _, f := range a.Findings {
				f.Example = nil
			}
		}
		return a, nil
	}
	ctx, cancel := context.WithCancel(m.t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { n.Run(ctx) })
	wg.Go(func() { k.Run(ctx, duty.New(duty.Options{Store: m.store})) })
	f := &modelFrontend{Keeper: k, stop: func() {
		cancel()
		wg.Wait()
	}}
	m.t.Cleanup(f.stop)
	return f
}

// completeness is that of every answer. The caller holds mu.
func (m *model) completeness() (c storage.Completeness) {
	if m.damaged {
		c.Failed = []storage.FailedSource{{Name: "block"}}
	}
	return c
}

func (m *model) Rollups(ctx context.Context, id tenant.ID, r *rollups.Request) (*rollups.Answer, error) {
	a, err := m.lab.Rollups(ctx, id, r)
	m.set(func() { a.Completeness = m.completeness() })
	if !a.Completeness.Complete() {
		a.Series = nil
	}
	return a, err
}

// beginAsEarlierRelease stores the three ways in which release 0.4.0 leaves an open incident without its alert.
func (m *model) beginAsEarlierRelease() {
	s := &state{}
	now := time.Now().UnixMilli()
	for _, service := range modelServices {
		f := outage(service)
		r := s.begin(&f, &observation{at: time.Now()})
		r.AlertSince = 0
		r.Labels = r.labels()
		r.Notified = now
		switch m.rng.IntN(3) {
		case 0:
			f.Severity = findings.Critical
			r.Finding.Severity = f.Severity
		case 1:
			r.Labels = nil // after a deletion
		default:
			r.AlertEnd = now // after a round without a route
			r.Labels = nil
		}
		m.found = append(m.found, f)
	}
	m.save(s)
}

// passThroughEarlierRelease drops the fields that release 0.4.0 does not know, as a rolling upgrade may.
func (m *model) passThroughEarlierRelease() {
	m.current.stop()
	s := m.state()
	s.Finished = 0
	for _, r := range s.Incidents {
		r.Earlier = nil
		r.AlertSince = 0
		r.FoundSince = 0
		r.Outcome = ""
	}
	m.save(s)
	m.current = m.start()
}

func (m *model) save(s *state) {
	data, _ := json.Marshal(s)
	object := duty.NewState(m.store, acme, dutyName)
	_, _, err := object.Load(m.t.Context(), version)
	if err = errors.Join(err, object.Save(m.t.Context(), version, data)); err != nil {
		m.t.Fatal(err)
	}
}

func (m *model) state() *state {
	s, err := load(m.t.Context(), duty.NewState(m.store, acme, dutyName))
	if err != nil {
		m.t.Fatal(err)
	}
	return s
}

// disturb changes one thing.
func (m *model) disturb() {
	service := modelServices[m.rng.IntN(len(modelServices))]
	say := func(format string, args ...any) { m.set(func() { m.note(format, args...) }) }
	switch n := m.rng.IntN(21); n {
	case 0, 1:
		say("a deletion")
		m.delete(Tombstone{})
		_, _, keeperErr := m.current.Purge(m.t.Context(), acme, &deletion.Record{})
		_, _, notifierErr := m.current.o.Notifier.Purge(m.t.Context(), acme, &deletion.Record{})
		if err := errors.Join(keeperErr, notifierErr); err != nil {
			m.t.Fatal(err)
		}
	case 2, 3:
		m.reviewAny()
	case 4:
		body := fmt.Sprintf([]string{`{"for": "%dm", "severity": "critical"}`, `{"for": "%dm", "service": "pay"}`}[m.rng.IntN(2)], 1+m.rng.IntN(5))
		say("mute %s", body)
		if mute, err := m.current.o.Notifier.Mute(m.t.Context(), acme, "ann", []byte(body)); err == nil {
			m.mutedUntil = later(m.mutedUntil, time.UnixMilli(mute.(notify.Mute).Until))
		}
	case 5:
		say("a restart")
		m.current.stop()
		time.Sleep(time.Duration(m.rng.IntN(200)) * time.Second)
		m.current = m.start()
	case 6:
		say("another frontend")
		next := m.start()
		time.Sleep(time.Duration(m.rng.IntN(8)) * time.Second)
		m.current.stop()
		m.current = next
	case 7, 8:
		id := []string{"acme", "other"}[m.rng.IntN(2)]
		pager := []string{"critical", "critical, major"}[m.rng.IntN(2)]
		say("routes for %s, and the pager gets %s", id, pager)
		m.route(id, pager)
	case 9, 10, 11, 12:
		m.set(func() {
			flag := []*bool{&m.slow, &m.broken, &m.damaged, &m.blind}[n-9]
			*flag = !*flag
			m.note("slow %t, broken %t, damaged %t, blind %t", m.slow, m.broken, m.damaged, m.blind)
		})
	default:
		m.set(func() { m.changeFault(service) })
	}
}

// changeFault begins or ends the fault of a service, or changes its severity. The caller holds mu.
func (m *model) changeFault(service string) {
	m.found = slices.Clone(m.found)
	severity := severities[m.rng.IntN(len(severities))]
	i := slices.IndexFunc(m.found, func(f findings.Finding) bool { return f.Service == service })
	switch f := &m.found[i]; {
	case f.Until != 0 && time.Since(time.UnixMilli(f.Until)) < 30*time.Minute:
	case f.Until != 0:
		*f = outage(service)
		f.Severity = severity
		m.note("%s begins as %s", service, severity)
	case m.rng.IntN(6) == 0:
		*f = ended(*f)
		m.note("%s recovers", service)
	default:
		f.Severity = severity
		m.note("%s is %s", service, severity)
	}
}

func (m *model) reviewAny() {
	open := slices.DeleteFunc(m.state().Incidents, func(r *incident) bool { return !r.isOpen() })
	if len(open) == 0 {
		return
	}
	r := open[m.rng.IntN(len(open))]
	status := []Status{Dismissed, Acknowledged, ""}[m.rng.IntN(3)]
	m.set(func() {
		m.note("%s is marked %q", r.ID, status)
		if status == Dismissed || r.Dismissed {
			m.dismissals[r.ID]++
		}
	})
	m.review(m.t.Context(), acme, r.ID, status)
}

// settle lets detection and delivery work, though slowly or on damaged blocks, and then checks the rule.
func (m *model) settle() {
	m.route("acme", "critical")
	m.set(func() {
		m.broken = false
		m.blind = false
	})
	time.Sleep(max(time.Until(m.mutedUntil), 0) + 3*time.Minute)
	synctest.Wait()
	s := m.state()
	all, _ := readReviews(m.t.Context(), m.store, acme)
	m.set(func() {
		for _, f := range m.found {
			r := s.find(func(r *incident) bool { return r.isOpen() && r.Key == f.Incident })
			if f.Until == 0 && (r == nil || rankOf(r.Finding.Severity) < rankOf(f.Severity)) {
				m.fail("the fault of %s has the incident %+v", f.Service, r)
			}
		}
		for _, r := range s.Incidents {
			review := all.of(r.Finding)
			severity := r.Finding.Severity
			if !r.isOpen() || severity == findings.Minor || review != nil && review.Status == Dismissed {
				continue
			}
			if !m.fires("chat", r.ID, severity) || severity == findings.Critical && !m.fires("pager", r.ID, severity) {
				m.fail("%s is %s, and the receivers have %v", r.ID, severity, m.pages)
			}
			if !m.firesInAlertmanager(r.ID, severity) {
				m.fail("%s is %s, and Alertmanager has %v", r.ID, severity, m.firing)
			}
			if r.Reduced == "" && r.Labels["service"] != r.Finding.Service {
				m.fail("%s has the labels %v", r.ID, r.Labels)
			}
		}
	})
}

// fires reports whether a receiver has a firing alert for an incident, of at least a severity. The caller holds mu.
func (m *model) fires(receiver, incident string, least findings.Severity) bool {
	for _, p := range m.pages[receiver] {
		if p.incident == incident && rankOf(p.severity) >= rankOf(least) {
			return true
		}
	}
	return false
}

func (m *model) firesInAlertmanager(incident string, least findings.Severity) bool {
	m.expireAlerts()
	for _, a := range m.firing {
		if a.Labels["incident"] == incident && rankOf(findings.Severity(a.Labels["severity"])) >= rankOf(least) {
			return true
		}
	}
	return false
}

// finish ends all faults, after which no alert may fire.
func (m *model) finish() {
	m.settle()
	m.set(func() {
		m.slow = false
		m.damaged = false
		m.found = slices.Clone(m.found)
		for i := range m.found {
			if m.found[i].Until == 0 {
				m.found[i] = ended(m.found[i])
			}
		}
	})
	time.Sleep(10 * time.Minute)
	m.set(func() {
		if len(m.pages["chat"])+len(m.pages["pager"]) > 0 {
			m.fail("in the end, the receivers have %v", m.pages)
		}
	})
}

// RoundTrip is both webhooks.
func (m *model) RoundTrip(r *http.Request) (*http.Response, error) {
	var body struct {
		Alerts []struct {
			Status, Fingerprint string
			Labels, Annotations map[string]string
		}
	}
	if err := json.NewDecoder(r.Body).Decode(&body); err != nil {
		return nil, err
	}
	a := body.Alerts[0]
	receiver := strings.TrimPrefix(r.URL.Path, "/")
	s := m.state()
	m.set(func() {
		m.note("%s: %s %v %s", receiver, a.Status, a.Labels, a.Annotations["outcome"])
		if a.Status == "firing" {
			m.open(receiver, a.Fingerprint, a.Labels)
			return
		}
		p := m.pages[receiver][a.Fingerprint]
		delete(m.pages[receiver], a.Fingerprint)
		m.checkResolution(receiver, p, s.find(func(r *incident) bool { return r.ID == p.incident }), Outcome(a.Annotations["outcome"]))
	})
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(""))}, nil
}

func (m *model) open(receiver, fingerprint string, labels map[string]string) {
	p := page{incident: labels["incident"], severity: findings.Severity(labels["severity"])}
	p.dismissals = m.dismissals[p.incident]
	last, known := m.highest[receiver+p.incident]
	if known && p.incident != "" && p.dismissals == 0 && rankOf(p.severity) <= rankOf(last.severity) {
		m.fail("%s is paged again", receiver)
	}
	m.highest[receiver+p.incident] = p
	m.pages[receiver][fingerprint] = p
}

func (m *model) checkResolution(receiver string, p page, r *incident, outcome Outcome) {
	if r == nil { // its opening was muted, or has lost its details
		return
	}
	goesOn := slices.ContainsFunc(m.found, func(f findings.Finding) bool {
		return f.Until == 0 && f.Since == r.Finding.Since && f.Incident == r.Key
	})
	switch {
	case !goesOn:
	case outcome == "":
		m.fail("%s hears of a recovery, and the fault goes on", receiver)
	case m.dismissals[r.ID] == 0 && !m.fires(receiver, r.ID, p.severity):
		m.fail("%s has no firing alert left", receiver)
	}
}
