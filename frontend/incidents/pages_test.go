package incidents

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/rollups"
	testspans "github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/tenant"
)

// steady adds some calls a minute of a service between two minutes. Those from failsFrom on fail.
func (s *shop) steady(service string, resource testspans.Attributes, perMinute, from, to, failsFrom float64) {
	batch := testspans.New()
	for n := int(from * perMinute); n < int(to*perMinute); n++ {
		at := float64(n) / perMinute
		batch.Join(testspans.Span{Trace: testspans.TraceID(uint64(len(service))<<32 + uint64(1+n)), ID: testspans.ID(1), Service: service, Name: "GET /",
			Kind: ptrace.SpanKindServer, Resource: resource, Start: minute(at), Status: testspans.ErrorIf(at >= failsFrom)})
	}
	s.add(batch)
}

// firing returns the labels of the only alert that fires.
func (s *shop) firing() map[string]string {
	s.t.Helper()
	var all []map[string]string
	for _, r := range s.stored().Incidents {
		if r.isFiring() {
			all = append(all, r.Labels)
		}
	}
	if len(all) != 1 {
		s.t.Fatalf("at minute %g, these alerts fire: %v", time.Since(opening).Minutes(), all)
	}
	return all[0]
}

func TestOutageIsCriticalAtAnySecond(t *testing.T) {
	rises := 0
	for second := 0.0; second < 60; second += 5 {
		inShop(t, 1, func(t *testing.T, s *shop) {
			s.limits.MinSeverity = "minor"
			s.steady("checkout", nil, 60, 0, 31, 30+second/60)
			s.roundAt(31)
			for m := 32.0; m <= 33; m++ {
				s.steady("checkout", nil, 60, m-1, m, 0)
				s.roundAt(m)
			}
			if labels := s.firing(); labels["severity"] != "critical" {
				t.Errorf("an outage from second %g has the alert %v", second, labels)
			}
			rises += len(s.stored().Incidents[0].Earlier)
		})
	}
	if rises == 0 {
		t.Error("no outage began as a lesser incident")
	}
}

func TestDeadServiceKeepsItsAlertAfterADeletion(t *testing.T) {
	inShop(t, 1, func(t *testing.T, s *shop) {
		const never = 1e9
		s.steady("billing", testspans.Attributes{"k8s.namespace.name": "finance", "deployment.environment.name": "back-office"}, 6, 0, 40, never)
		s.steady("web", testspans.Attributes{"k8s.namespace.name": "shop"}, 6, 0, 200, never)
		for m := 50.0; m < 190; m += 10 {
			s.roundAt(m)
		}
		s.roundAt(190)
		before := s.stored().Incidents[0].alertID()
		s.stones = []Tombstone{{Seq: 1, ID: ulid.Make()}}
		s.roundAt(191)
		labels := s.firing()
		if labels["service"] != "billing" || labels["namespace"] != "finance" || labels["environment"] != "back-office" || s.stored().Incidents[0].alertID() != before {
			t.Errorf("the alert has become %v", labels)
		}
	})
}

// hanging is a querier whose comparisons of attributes last until their timeout.
type hanging struct{ spans.Counter }

func (hanging) QueryMetrics(ctx context.Context, _ tenant.ID, _ *traceql.MetricsRequest) (*traceql.MetricsAnswer, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestTimeoutOfCausesKeepsTheFindings(t *testing.T) {
	inShop(t, 1, func(t *testing.T, s *shop) {
		for _, environment := range []string{"production", "staging"} {
			s.send(visits{to: 45, environment: environment, faults: []fault{{place: "s1", from: 30, to: 60, failing: 1, message: "a"}}})
		}
		s.find = func(ctx context.Context, q spans.Counter, id tenant.ID, r findings.Request) (*findings.Answer, error) {
			return findings.Find(ctx, hanging{q}, id, r)
		}
		s.roundAt(40)
		stored := s.stored()
		if len(stored.Incidents) != 2 || !stored.Incidents[0].isFiring() || !stored.Incidents[1].isFiring() {
			t.Errorf("%+v", stored.Incidents)
		}
		if lacks := stored.Examined.lacksIn(findings.Period{Start: minute(39), End: minute(40)}); !lacks.Has(findings.LackDetails) {
			t.Errorf("the record lacks %q", lacks)
		}
	})
}

// failingIn is a querier that cannot read one environment.
type failingIn struct {
	spans.Counter
	environment string
	hangs       bool
}

func (f failingIn) Rollups(ctx context.Context, id tenant.ID, r *rollups.Request) (*rollups.Answer, error) {
	if name, _ := frontend.EnvironmentOf(ctx); name != f.environment {
		return f.Counter.Rollups(ctx, id, r)
	}
	if f.hangs {
		<-ctx.Done()
	}
	return nil, errors.New("secret")
}

func TestFailureOfOneEnvironmentKeepsTheOthers(t *testing.T) {
	for _, broken := range []failingIn{{environment: "staging"}, {environment: "staging", hangs: true}, {environment: "production", hangs: true}} {
		inShop(t, 1, func(t *testing.T, s *shop) {
			for _, environment := range []string{"production", "staging"} {
				tr := visits{to: 55, environment: environment, faults: []fault{{place: "s1", from: 38, to: 60, failing: 1, message: "new"}}}
				if environment == broken.environment {
					tr.faults = []fault{{place: "s2", from: 30, to: 60, failing: 1, message: "old"}}
				}
				s.send(tr)
			}
			s.started = opening
			s.roundAt(35)
			s.find = func(ctx context.Context, q spans.Counter, id tenant.ID, r findings.Request) (*findings.Answer, error) {
				broken.Counter = q
				return findings.Find(ctx, broken, id, r)
			}
			s.judge = func(ctx context.Context, q spans.Counter, id tenant.ID, r findings.Request) *findings.Judgement {
				broken.Counter = q
				return findings.Judge(ctx, broken, id, r)
			}
			for _, m := range []float64{42, 50} {
				time.Sleep(time.Until(minute(m)))
				if err := s.worker.round(t.Context(), s.limits); err == nil {
					t.Error("the round counts as finished")
				}
			}
			if got := s.stored().Incidents; len(got) != 2 || !got[0].isFiring() || !got[1].isFiring() || got[1].Finding.Message != "new" {
				t.Errorf("with %+v: %+v", broken, got)
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			page, err := s.Findings(ctx, s.o.Querier, tenant.Single, findings.Request{Start: opening, End: time.Now()})
			if err != nil || len(page.Findings) != 2 || !page.Lacks.Has(findings.LackEnvironmentFailed) || !page.Lacks.Has(findings.LackStalled) {
				t.Errorf("with %+v, the page has %+v: %v", broken, page, err)
			}
		})
	}
}
