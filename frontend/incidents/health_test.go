package incidents

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

func (l *lab) wantOutcome(service string, want Outcome) {
	l.t.Helper()
	l.set(func() {
		if got, resolved := l.outcomes[service]; !resolved || got != string(want) {
			l.t.Errorf("the alert of %s is resolved: %t, with the outcome %q, want %q", service, resolved, got, want)
		}
	})
}

func (l *lab) wantLogged(text string, times int) {
	l.t.Helper()
	l.set(func() {
		if got := strings.Count(l.log.String(), text); got != times {
			l.t.Errorf("%q is logged %d times, want %d:\n%s", text, got, times, &l.log)
		}
	})
}

// run is like start for a Keeper that the test holds.
func (l *lab) run(k *Keeper) {
	done := make(chan struct{})
	l.t.Cleanup(func() { <-done })
	go func() {
		defer close(done)
		k.Run(l.t.Context(), duty.New(duty.Options{Store: l.store}))
	}()
}

// wantLack checks whether the start page and the list of incidents have a lack of a kind.
func (l *lab) wantLack(ctx context.Context, k *Keeper, kind findings.LackKind, want bool) {
	l.t.Helper()
	page, err := k.Findings(ctx, l, acme, findings.Request{Start: time.Now().Add(-time.Hour), End: time.Now()})
	if err != nil {
		l.t.Fatal(err)
	}
	list, err := k.List(ctx, l, acme, &Query{End: time.Now(), Limit: 1})
	if err != nil {
		l.t.Fatal(err)
	}
	if page.Lacks.Has(kind) != want || list.Lacks.Has(kind) != want {
		l.t.Errorf("want %s to be %t: the page lacks %q, and the list %q", kind, want, page.Lacks, list.Lacks)
	}
}

// crowd returns as many findings as a tenant can have open incidents. The first is the least harmful.
func crowd(severity findings.Severity) (found []findings.Finding) {
	for i := range maxOpen {
		f := outage(fmt.Sprint("preview", i))
		f.Incident = f.Service
		f.Severity = severity
		f.Standing.Score = float64(10 + i)
		found = append(found, f)
	}
	return found
}

func (l *lab) skip(d time.Duration) {
	time.Sleep(d + time.Millisecond)
	synctest.Wait()
	l.set(func() { l.events = nil })
}

func TestWorseIncidentDisplacesLesser(t *testing.T) {
	for _, severity := range []findings.Severity{findings.Major, findings.Critical} {
		inLab(t, func(t *testing.T, l *lab) {
			previews := crowd(findings.Major)
			l.finds(previews[1:]...)
			k := l.keeper()
			l.run(k)
			l.skip(time.Minute)
			l.wantLack(t.Context(), k, findings.LackIncidentLimit, false)
			l.finds(previews...)
			l.after(5*time.Minute, "fired preview0")
			first := l.incidentOf("preview0").ID

			minor := outage("cart")
			minor.Severity = findings.Minor
			pay := outage("pay")
			pay.Severity = severity
			l.finds(slices.Concat(previews, []findings.Finding{minor, pay, ended(outage("web"))})...)
			l.after(10*time.Minute, "fired pay", "resolved preview0")
			l.wantOutcome("preview0", Displaced)
			l.wantLack(t.Context(), k, findings.LackIncidentLimit, true)
			l.wantLogged("a limit on incidents is reached", 1)
			if got := testutil.ToFloat64(k.limited.WithLabelValues(limitOpen)); got != 15 {
				t.Errorf("the metric has %g rounds at the limit", got)
			}
			if all := l.list(t.Context(), Query{}).Incidents; len(all) != maxOpen+2 { // web is stored once it is too late for an alert
				t.Errorf("%d incidents are stored", len(all))
			}

			l.finds(append(slices.Clone(previews), ended(pay))...)
			l.after(2*time.Minute, "fired preview0", "resolved pay")
			l.wantOutcome("pay", "")
			if got := l.incidentOf("preview0"); got.ID != first || got.Until != 0 || got.Outcome != "" {
				t.Errorf("the displaced incident has returned as %+v", got)
			}
		})
	}
}

func TestDismissedIncidentYieldsFirst(t *testing.T) {
	inLab(t, func(_ *testing.T, l *lab) {
		previews := crowd(findings.Major)
		previews[50].Severity = findings.Critical
		l.finds(previews...)
		l.start()
		l.skip(time.Minute)
		l.mark("preview50", Dismissed)
		l.after(time.Minute, "resolved preview50")
		l.finds(append(previews, outage("pay"))...)
		l.after(5*time.Minute, "fired pay")
	})
}

func TestLimitsOfOneRoundAreReported(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		outage := outage("pay")
		outage.Severity = findings.Critical
		l.finds(append(crowd(findings.Major)[:findings.MaxFindings], outage)...)
		l.answer = func(a *findings.Answer) error {
			a.Cut()
			return nil
		}
		k := l.keeper()
		l.run(k)
		l.skip(30 * time.Second)
		if got := titles(l.list(t.Context(), Query{})); len(got) != findings.MaxFindings || !slices.Contains(got, "pay fails") {
			t.Errorf("the critical finding is not among %q", got)
		}
		l.wantLogged("more problems than one round follows", 1)
		if got := testutil.ToFloat64(k.limited.WithLabelValues(limitFindings)); got != 1 {
			t.Errorf("the metric has %g rounds at the limit", got)
		}
	})
}

func TestLimitOnBytesRemovesTheLeastSevere(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		l.cfg.MaxBytes = 64 << 10
		l.cfg.HistoryInterval = 30 * time.Minute
		l.limits.Notify = false
		k := l.keeper()
		k.o.Notifier = l.notifier()
		l.run(k)
		for i := range 9 {
			f := outage("pay")
			f.Title = fmt.Sprint(i)
			f.Summary = strings.Repeat("x", 9_700)
			f.Severity = findings.Minor
			if i == 0 {
				f.Severity = findings.Critical
			}
			l.finds(f)
			l.after(time.Hour)
			l.finds(ended(f))
			l.after(12 * time.Hour)
		}
		if got := titles(l.list(t.Context(), Query{})); !slices.Equal(got, []string{"8", "7", "6", "5", "4", "0"}) {
			t.Errorf("the record has %q", got)
		}
		if h := l.list(t.Context(), Query{Limit: 3}); !slices.Equal(titles(h), []string{"8", "7", "0"}) || h.More != 3 {
			t.Errorf("a short list has %q and %d more", titles(h), h.More)
		}
		l.wantLack(t.Context(), k, findings.LackIncidentLimit, false)
		l.wantLogged("findings.max_bytes", 3)
		if got := testutil.ToFloat64(k.limited.WithLabelValues(limitBytes)); got != 3 {
			t.Errorf("the metric has %g rounds at the limit", got)
		}
	})
}

func TestNewMinorIncidentIsRemovedBeforeOldOutage(t *testing.T) {
	now := time.Now()
	endedAgo := func(ago time.Duration, severity findings.Severity) *incident {
		return &incident{ID: string(severity), Until: now.Add(-ago).UnixMilli(), Finding: &findings.Finding{Severity: severity}}
	}
	critical := endedAgo(2*keptWhole, findings.Critical)
	major := endedAgo(2*time.Hour, findings.Major)
	minor := endedAgo(time.Hour, findings.Minor)
	s := &state{Incidents: []*incident{critical, major, minor}}
	if !slices.Equal(s.removable(now), []*incident{minor, critical, major}) {
		t.Error("want the minor incident removed first, and the new major one last")
	}
}

func TestStalledDetectionIsReported(t *testing.T) {
	for name, stall := range map[string]func(context.Context) error{
		"errors": func(context.Context) error { return errors.New("no querier") },
		"timeouts": func(ctx context.Context) error {
			<-ctx.Done()
			return nil
		},
		"one round that hangs": func(context.Context) error {
			time.Sleep(9 * time.Minute)
			return nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			inLab(t, func(t *testing.T, l *lab) {
				owner := l.keeper()
				reader := l.keeper()
				stalls := findings.Period{Start: time.Now().Add(90 * time.Second), End: time.Now().Add(10 * time.Minute)}
				owner.find = func(ctx context.Context, q spans.Counter, id tenant.ID, r findings.Request) (*findings.Answer, error) {
					a, _ := reader.find(ctx, q, id, r)
					if time.Now().After(stalls.Start) && time.Now().Before(stalls.End) {
						return a, stall(ctx)
					}
					return a, nil
				}
				check := func(want bool) {
					t.Helper()
					l.wantLack(t.Context(), reader, findings.LackStalled, want)
					l.wantLack(redact.NewContext(t.Context(), redact.Parse("money")), reader, findings.LackStalled, want)
					if got := testutil.ToFloat64(owner.stalled.WithLabelValues("on")); (got == 1) != want || got > 1 {
						t.Errorf("the metric is %g", got)
					}
				}
				l.finds(outage("pay"))
				l.run(owner)
				l.after(3*time.Minute, "fired pay")
				check(false)
				var fired, resolved []string
				if name != "timeouts" { // only the explanations take too long
					fired = []string{"fired stall"}
					resolved = []string{"resolved stall"}
				}
				l.after(90*time.Second, fired...)
				check(true)
				l.after(5 * time.Minute)
				check(true)
				l.wantLogged("detection has stalled", 1)
				l.wantLogged("detection has resumed", 0)
				l.after(3*time.Minute, resolved...)
				check(false)
				l.wantLogged("detection has resumed", 1)
			})
		})
	}
}

func TestOwnerReportsAStallThatItCannotStore(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		l.store.Around = func(operation, _ string, do func() error) error {
			if operation == "Swap" {
				return errors.New("the store is read-only")
			}
			return do()
		}
		l.finds(outage("pay"))
		k := l.keeper()
		l.run(k)
		l.after(4*time.Minute, "fired stall")
		l.wantLack(t.Context(), k, findings.LackStalled, true)
	})
}

func TestNewProcessReportsAnOlderStall(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		l.finds(outage("pay"))
		stop := l.start()
		l.after(time.Minute, "fired pay")
		stop()
		l.after(10 * time.Minute)
		k := l.keeper()
		k.find = func(ctx context.Context, _ spans.Counter, _ tenant.ID, _ findings.Request) (*findings.Answer, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		l.run(k)
		l.after(5 * time.Second)
		l.wantLack(t.Context(), l.keeper(), findings.LackStalled, true)
		if got := testutil.ToFloat64(k.stalled.WithLabelValues("on")); got != 1 {
			t.Errorf("the metric is %g", got)
		}
	})
}

func TestAlertsThatEndWithoutARecoverySaySo(t *testing.T) {
	damage := func(a *findings.Answer) error {
		a.Completeness.Failed = []storage.FailedSource{{Name: "block"}}
		return nil
	}
	failCheck := func(a *findings.Answer) error {
		a.Lacks.Add(findings.NewLack(findings.LackCheckFailed, "status codes were not checked"))
		return nil
	}
	for name, c := range map[string]struct {
		end  func(*lab)
		want Outcome
	}{
		"the spans show no problem":  {func(*lab) {}, ""},
		"it has become the baseline": {func(l *lab) { l.after(24 * time.Hour) }, Expired},
		"its spans are unreadable":   {func(l *lab) { l.set(func() { l.answer = damage }) }, Expired},
		"its check fails":            {func(l *lab) { l.set(func() { l.answer = failCheck }) }, Expired},
		"its spans are deleted":      {func(l *lab) { l.delete(Tombstone{}) }, Withdrawn},
		"its tenant is deleted":      {func(l *lab) { l.delete(Tombstone{WholeTenant: true}) }, Withdrawn},
		"nothing is kept or sent": {func(l *lab) {
			l.set(func() {
				l.limits.Notify = false
				l.limits.Retention = 0
			})
		}, Withdrawn},
	} {
		t.Run(name, func(t *testing.T) {
			inLab(t, func(_ *testing.T, l *lab) {
				l.cfg.Interval = 5 * time.Minute
				l.finds(outage("web"))
				l.start()
				l.after(6*time.Minute, "fired web")
				c.end(l)
				l.finds()
				l.after(80*time.Minute, "resolved web")
				l.wantOutcome("web", c.want)
			})
		})
	}
	inLab(t, func(_ *testing.T, l *lab) {
		silence := outage("cart")
		silence.Kind = findings.Silent
		l.finds(outage("web"), silence)
		l.start()
		l.after(10*time.Minute, "fired web", "fired cart")
		l.finds(outage("pay", "web"))
		l.after(10*time.Minute, "fired pay", "resolved web", "resolved cart")
		l.wantOutcome("web", Merged)
		l.wantOutcome("cart", Expired)
	})
}
