package findings

import (
	"slices"
	"testing"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
	"github.com/clewtrace/clew/storage/rollups"
)

// chainGraph has edge, web and pay, each of which calls the next, and mail, which nobody calls.
func chainGraph() *graph {
	fl := &fleet{line: &timeline{step: 1, steps: 30}, services: map[traffic.Service]*service{}, calls: map[rollups.Node][]call{}}
	for name, caller := range map[string]string{"edge": "", "web": "edge", "pay": "web", "mail": ""} {
		sv := new(service)
		if caller != "" {
			sv.callers = []rollups.Node{{Name: caller}}
			fl.calls[sv.callers[0]] = []call{{to: rollups.Node{Name: name}}}
		}
		fl.services[traffic.Service{Name: name}] = sv
	}
	return newGraph(fl)
}

// trait changes a made-up condition.
type trait func(*linked)

// madeUp returns a condition of a route that goes on since step 20. A change of traffic is a fall by half.
func madeUp(k Kind, name string, traits ...trait) *linked {
	s := &subject{service: traffic.Service{Name: name}, operation: "serve", entry: true}
	e := &linked{traced: untraced(&condition{subject: s, from: 20, to: 30, ongoing: true})}
	switch k {
	case Errors:
		e.test = tally.Failed
		e.during.Calls = 100
		e.during.Bad[tally.Failed] = 100
	case Slow:
	default:
		e.as = k
		e.counted = counted{values: []float64{}, before: 2, now: 1}
	}
	for _, change := range traits {
		change(e)
	}
	return e
}

// delayedBy returns the trait of calls that took a millisecond before.
func delayedBy(seconds float64) trait {
	calls := func(seconds float64) (c tally.Calls) {
		var p rollups.Point
		for range 100 {
			p.Calls++
			p.Durations.Observe(int64(seconds * 1e9))
		}
		c.Record(&p)
		return c
	}
	return func(e *linked) {
		e.usual = calls(0.001)
		e.during = calls(seconds)
		for e.usual.Bad[e.test] > 0 {
			e.test++
		}
	}
}

func TestCauseOfCount(t *testing.T) {
	var (
		rising     trait = func(e *linked) { e.now = 10 }
		ofService  trait = func(e *linked) { e.role = whole }
		ofConsumer trait = func(e *linked) { e.kind = kindConsumer }
		inner      trait = func(e *linked) { e.entry = false }
		earlier    trait = func(e *linked) { e.from = 10 }
		later      trait = func(e *linked) { e.from = 26 }
		toPg       trait = func(e *linked) { e.dependency = rollups.Node{Name: "pg", Kind: rollups.Database} }
		toPay      trait = func(e *linked) { e.dependency = rollups.Node{Name: "pay"} }
		ownFault   trait = func(e *linked) { e.verdict = new(verdict) }
		moreSpans  trait = func(e *linked) { e.sameSpeed = true }
		scheduled  trait = func(e *linked) { e.period = 5 }
		inMessages trait = func(e *linked) { e.sampled = []*span{{kind: kindConsumer}} }
	)
	const none = -1
	for name, c := range map[string]struct {
		count  *linked
		others []*linked
		want   int
	}{
		"a consumer fails, and lags":          {madeUp(Lag, "pay"), []*linked{madeUp(Errors, "pay"), madeUp(Errors, "pay", ofConsumer)}, 1},
		"the work on messages is slow":        {madeUp(Lag, "pay"), []*linked{madeUp(Slow, "pay", delayedBy(1)), madeUp(Slow, "pay", delayedBy(1), inMessages)}, 1},
		"that work is hardly slower":          {madeUp(Lag, "pay"), []*linked{madeUp(Slow, "pay", delayedBy(0.02), inMessages)}, none},
		"failed queries are retried":          {madeUp(Calls, "web", toPg), []*linked{madeUp(Errors, "pay"), madeUp(Errors, "web", toPg)}, 1},
		"failed calls are retried":            {madeUp(Calls, "web", inner), []*linked{madeUp(Errors, "web"), madeUp(Errors, "pay")}, 1},
		"an operation repeats its queries":    {madeUp(Calls, "web", inner), []*linked{madeUp(Calls, "pay", toPg), madeUp(Calls, "web", toPg)}, 1},
		"a caller sends more":                 {madeUp(Traffic, "pay", rising), []*linked{madeUp(Traffic, "mail", rising), madeUp(Traffic, "edge", rising)}, 1},
		"a far caller has long sent more":     {madeUp(Traffic, "pay", rising), []*linked{madeUp(Traffic, "edge", rising, earlier)}, none},
		"a consumer catches up":               {madeUp(Traffic, "pay", rising), []*linked{madeUp(Lag, "pay"), madeUp(Lag, "pay", earlier)}, 1},
		"trouble begins with a surge":         {madeUp(Traffic, "pay", rising), []*linked{madeUp(Errors, "pay", earlier), madeUp(Errors, "pay")}, 1},
		"a surge only brings larger requests": {madeUp(Traffic, "pay", rising), []*linked{madeUp(Slow, "pay", moreSpans)}, none},
		"callers get no answer":               {madeUp(Silent, "pay", ofService), []*linked{madeUp(Silent, "web"), madeUp(Errors, "web", toPay)}, none},
		"a route is silent with its service":  {madeUp(Silent, "pay"), []*linked{madeUp(Silent, "web"), madeUp(Silent, "pay", ofService)}, 1},
		"a lagging consumer takes less":       {madeUp(Traffic, "pay"), []*linked{madeUp(Traffic, "web"), madeUp(Lag, "pay")}, 1},
		"a lagging consumer is stuck":         {madeUp(Silent, "pay"), []*linked{madeUp(Lag, "pay"), madeUp(Slow, "pay", ofConsumer, delayedBy(60))}, 1},
		"a lagging consumer is only slow":     {madeUp(Silent, "pay"), []*linked{madeUp(Lag, "pay"), madeUp(Slow, "pay", ofConsumer, delayedBy(1))}, none},
		"a caller sends less":                 {madeUp(Traffic, "pay"), []*linked{madeUp(Errors, "web"), madeUp(Traffic, "web")}, 1},
		"half the calls explain no silence":   {madeUp(Silent, "pay", ofService), []*linked{madeUp(Traffic, "web")}, none},
		"a caller gives up":                   {madeUp(Silent, "pay", ofService), []*linked{madeUp(Errors, "web"), madeUp(Errors, "web", ownFault)}, 1},
		"callers wait":                        {madeUp(Traffic, "pay"), []*linked{madeUp(Slow, "edge"), madeUp(Slow, "web")}, 1},
		"a job does not wait for callers":     {madeUp(Silent, "pay", scheduled), []*linked{madeUp(Slow, "web")}, none},
		"a cause does not come later":         {madeUp(Traffic, "pay"), []*linked{madeUp(Traffic, "web", later)}, none},
	} {
		got := slices.Index(c.others, chainGraph().causeOfCount(c.count, append(c.others, c.count)))
		if got != c.want {
			t.Errorf("%s: the cause is condition %d, want %d", name, got, c.want)
		}
	}
}
