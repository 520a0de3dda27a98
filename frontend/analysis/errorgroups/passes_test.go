package errorgroups

import (
	"context"
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/internal/engine/call"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/rollups"
)

// probesOfCanary selects the SERVER spans that fixture.request gives to the service canary.
func probesOfCanary() Probes {
	s := rollups.Series{Points: make([]rollups.Point, 1),
		Key: rollups.Key{Service: "canary", Operation: "work", Kind: int32(server), Role: derived.RoleProbe}}
	s.Points[0].Errors = 1
	return OfFailedProbes(traffic.NewReader(nil, traffic.Rules{}, 0, 0), []rollups.Series{s})
}

// TestProbesNeedNoSecondPass has probes and requests with the same error, a duplicate block, and a thinned one.
func TestProbesNeedNoSecondPass(t *testing.T) {
	l := newLab(t)
	for _, first := range []uint64{1, 11, 11} {
		l.spans = first
		for i, service := range []string{"web", "canary", "web", "canary", "canary"} {
			l.request(first+uint64(i), time.Duration(i)*20*time.Minute, in(service, server, "down"))
		}
		l.AddBlock("a", 2)
	}
	blocks := &changedManifest{l.Blocks, func(s *manifest.State) {
		thinned := *s.Blocks[0]
		thinned.Thinning = &block.Thinning{Share: block.WholeShare / 4, Weight: 4}
		s.Blocks = append([]*manifest.Entry{&thinned}, s.Blocks[1:]...)
	}}
	probes := probesOfCanary()
	both := func(apart Probes) (answers string, scanned int64) {
		q := &countingSpans{Querier: querier.New(querier.DefaultConfig(), l.Live, blocks, querier.Options{})}
		l.via = q
		for _, not := range []string{"!", ""} {
			q.scanned = 0
			a := l.find(t.Context(), func(f *finder) {
				f.Part = not + probes.Condition
				f.Where = `name != "other"`
				f.Apart = apart
			})
			text, _ := json.Marshal(a)
			answers += string(text)
		}
		return answers, q.scanned
	}
	want, alone := both(Probes{})
	got, announced := both(probes)
	if got != want || alone == 0 || announced != 0 {
		t.Errorf("probes scan %d spans, and %d if announced; got\n%s\nwant\n%s", alone, announced, got, want)
	}
}

// TestNamedProbesNeedNoClasses checks that a probe has no vote in the group of a request with the same error.
func TestNamedProbesNeedNoClasses(t *testing.T) {
	l := newLab(t)
	l.request(1, 0, in("canary", server, "down", in("canary", client, "no pong")))
	l.request(2, 0, in("web", server, "down"))
	l.Push("a", true)
	probes := probesOfCanary()
	a := l.find(t.Context(), func(f *finder) {
		f.Echoes = true
		f.Part = "!" + probes.Condition
		f.Apart = probes
	})
	if a.Spans != 2 || a.Untraced != 0 || echoes(a) != "" || probes.needsClasses() {
		t.Errorf("%d spans, echoes %q, classes: %t", a.Spans, echoes(a), probes.needsClasses())
	}
}

// TestLookbackScansNoBlockTwice also checks that it leaves out the oldest block once it has found all groups.
func TestLookbackScansNoBlockTwice(t *testing.T) {
	l := newLab(t)
	fail(l.span(0, -23*time.Hour, "web", "", "get"), "down")
	l.Push("a", true)
	fail(l.span(0, -9*time.Hour, "web", "", "get"), "down")
	fail(l.span(0, time.Minute, "web", "", "get"), "down")
	l.Push("a", true)
	q := &countingSpans{Querier: l.via}
	l.via = q
	g := l.find(t.Context(), nil).Groups[0]
	if got := fmt.Sprint(q.scanned, l.start.Sub(time.UnixMilli(g.LastBefore))); got != "2 9h0m0s" {
		t.Errorf("scanned spans, and time since the error before: %s", got)
	}
}

func TestManySmallGroupsTakeOneSearch(t *testing.T) {
	l := newLab(t)
	for i := range 100 {
		l.request(uint64(1+i), 0, in("web", server, fmt.Sprintf("%c %c", 'a'+i/10, 'a'+i%10)))
	}
	l.Push("a", true)
	searches := 0
	l.via = call.Methods{Runner: call.RunnerFunc(func(ctx context.Context, c call.Call) (any, error) {
		if c.Kind == call.SearchTraceQL && !c.Tenant.IsLogs() {
			searches++
		}
		return call.To(l.Querier).Run(ctx, c)
	})}
	a := l.find(t.Context(), func(f *finder) {
		f.Echoes = true
		f.Before = 0
		f.traced = 40
	})
	if len(a.Groups) != 100 || a.Untraced != 0 || searches != 1 {
		t.Errorf("%d searches leave %d of %d groups untraced", searches, a.Untraced, len(a.Groups))
	}
}
