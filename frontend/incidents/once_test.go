package incidents

import (
	"context"
	"slices"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/incidents/findings"
	testspans "github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/tenant"
)

// leg is one service's part of a request.
type leg struct {
	service string
	took    time.Duration
	message string
}

// chains adds 40 requests a minute for an hour. In each, the first service calls the others in turn.
func (s *shop) chains(legs func(at float64, n int) (route string, legs []leg)) {
	const rate = 40
	batch := testspans.New()
	for n := range 60 * rate {
		at := float64(n) / rate
		route, all := legs(at, n)
		root := testspans.Span{Trace: testspans.TraceID(uint64(1 + n)), ID: testspans.ID(1), Service: all[0].service, Name: route,
			Kind: ptrace.SpanKindServer, Start: minute(at), Duration: all[0].took}
		for i, l := range all[1:] {
			call := testspans.Span{Trace: root.Trace, ID: testspans.ID(uint64(2 + 2*i)), Parent: root.ID, Service: root.Service, Name: "GET",
				Kind: ptrace.SpanKindClient, Start: root.Start.Add(root.Duration), Duration: l.took, Status: testspans.ErrorIf(l.message != ""), Message: l.message}
			batch.Join(call)
			call.Parent = call.ID
			call.ID = testspans.ID(uint64(3 + 2*i))
			call.Service = l.service
			call.Kind = ptrace.SpanKindServer
			batch.Join(call)
			root.Duration += l.took
			root.Status = max(root.Status, call.Status)
		}
		batch.Join(root)
	}
	s.add(batch)
}

// work returns a leg that takes two seconds between two minutes.
func work(service string, at, from, to float64) leg {
	if at >= from && at < to {
		return leg{service: service, took: 2 * time.Second}
	}
	return leg{service: service, took: 10 * time.Millisecond}
}

// paged returns the sorted news of the rounds up to a minute.
func (p *pagedShop) paged(last float64) []string {
	for ; p.next <= last; p.next++ {
		p.roundAt(p.next)
	}
	return slices.Sorted(slices.Values(p.news()))
}

// Both faults harm the only route, so they share its condition.
func TestSecondFaultPagesWhileTheFirstLasts(t *testing.T) {
	web := leg{service: "web", took: time.Millisecond}
	for name, legs := range map[string]func(at float64, n int) []leg{
		"it begins before the first page, in the same requests": func(at float64, _ int) []leg {
			return []leg{web, work("cart", at, 30.9, 60), work("pay", at, 32.4, 60)}
		},
		"it begins at once, in other requests": func(at float64, n int) []leg {
			return []leg{web, work([]string{"cart", "pay"}[n%2], at, 30, 60)}
		},
		"it is far smaller": func(at float64, n int) []leg {
			cart := work("cart", at, 0, 0)
			pay := work("pay", at, 0, 0)
			if at >= 30 && n%5 < 2 {
				cart.message = "out of memory"
			}
			if at >= 35 && n%10 == 4 {
				pay.message = "no key"
			}
			return []leg{web, cart, pay}
		},
		"it begins much later": func(at float64, _ int) []leg {
			return []leg{web, work("cart", at, 30, 60), work("pay", at, 36, 60)}
		},
	} {
		t.Run(name, func(t *testing.T) {
			inPagedShop(t, func(t *testing.T, p *pagedShop) {
				p.chains(func(at float64, n int) (string, []leg) { return "POST /graphql", legs(at, n) })
				if got := p.paged(43); !slices.Equal(got, []string{"firing cart", "firing pay"}) {
					t.Errorf("got %q", got)
				}
			})
		})
	}
}

// A slow service makes its requests late for another one, which then fails. The two fire different conditions.
func TestTroublesOfTheSameRequestsPageOnce(t *testing.T) {
	inPagedShop(t, func(t *testing.T, p *pagedShop) {
		p.chains(func(at float64, n int) (string, []leg) {
			pay := work("pay", at, 0, 0)
			if at >= 30 && at < 42 && n%4 == 0 {
				pay.message = "the quote has expired"
			}
			return "POST /buy", []leg{{service: "web", took: time.Millisecond}, work("cart", at, 30, 42), pay}
		})
		first := p.paged(42)
		all := slices.Concat(first, p.paged(58))
		if len(first) != 1 || len(all) != 2 {
			t.Errorf("got %q", all)
		}
	})
}

func TestBetterExplanationChangesTheTextAndPagesNobody(t *testing.T) {
	inPagedShop(t, func(t *testing.T, p *pagedShop) {
		p.send(visits{to: 60, faults: []fault{down("db1", 30, 60)}})
		blameCaller := func(ctx context.Context, q spans.Counter, id tenant.ID, r findings.Request) (*findings.Answer, error) {
			a, err := findings.Find(ctx, q, id, r)
			for _, f := range a.Findings {
				f.Dependency = ""
				f.Incident = "the caller"
			}
			return a, err
		}
		expectBlame := func(last float64, want string, news ...string) {
			t.Helper()
			p.until(last, news...)
			if got := blamed(p.only().Finding); got != want {
				t.Fatalf("at minute %g, the incident blames %s, want %s", last, got, want)
			}
		}
		p.find = blameCaller
		expectBlame(40, "s1", "firing s1")
		p.explainAgain()
		expectBlame(42, "db1")
		p.find = blameCaller
		expectBlame(43, "db1") // one round may be chance
		p.explainAgain()
		expectBlame(46, "db1")
	})
}
