package replay

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/loadgen"
	"github.com/clewtrace/clew/internal/loadgen/harmless"
	"github.com/clewtrace/clew/internal/loadgen/logs"
)

// maxSpans limits generated traffic to about 3 GB of memory.
const maxSpans = 5_000_000

// Traffic is generated traffic, which begins at Origin.
type Traffic struct {
	loadgen.Config
	Length time.Duration
	// Logs adds the log records of the spans.
	Logs bool
	// Changes are applied with the seed of the traffic. See Recording.With.
	Changes []harmless.Change
}

// NewTraffic returns the calm traffic of a small shop, with about two requests a second. It begins on the hour.
func NewTraffic(seed uint64, length time.Duration) Traffic {
	cfg := loadgen.DefaultConfig()
	cfg.Seed = seed
	cfg.Fleet = loadgen.SmallShop
	cfg.Origin = time.Date(2026, 3, 2, 12, 0, 0, 0, time.UTC)
	cfg.SpansPerSecond = 40
	cfg.BatchTimeout = 5 * time.Second // as in the SDKs
	cfg.Regions = true                 // a fault would turn them on, and so change the pods
	return Traffic{Config: cfg, Length: length}
}

// RandomFaults returns n faults in a row, which follow from the seed. The first begins in the minute after calm has
// passed. Each lasts for length, and the next begins after a pause. They are of the given kinds, or else slow or
// failing calls. A fault of a rare operation may do too little harm for a message.
func (tr Traffic) RandomFaults(n int, calm, length, pause time.Duration, kinds ...loadgen.FaultKind) []loadgen.Fault {
	if len(kinds) == 0 {
		kinds = []loadgen.FaultKind{loadgen.Slow, loadgen.Errors}
	}
	rng := rand.New(rand.NewPCG(tr.Seed, 0))
	from := tr.Origin.Add(calm + time.Duration(rng.IntN(60))*time.Second)
	var faults []loadgen.Fault
	for range n {
		f := loadgen.RandomFault(tr.Fleet, kinds[rng.IntN(len(kinds))], rng)
		f.From = from
		f.Until = from.Add(length)
		faults = append(faults, f)
		from = f.Until.Add(pause)
	}
	return faults
}

// Run replays the traffic with more faults, and with the default options.
func (tr Traffic) Run(t *testing.T, faults ...loadgen.Fault) *Report {
	t.Helper()
	r, err := tr.Record(faults...)
	if err != nil {
		t.Fatal(err)
	}
	return Run(t, r, Options{})
}

// Record generates the traffic with more faults. The faults of the recording are in the same order, after those
// of the Config.
func (tr Traffic) Record(faults ...loadgen.Fault) (*Recording, error) {
	if spans := tr.SpansPerSecond * tr.Length.Seconds(); spans > maxSpans {
		return nil, fmt.Errorf("the traffic has %.0f spans, and at most %d fit in memory: lower its rate or its length", spans, maxSpans)
	}
	tr.Faults = slices.Concat(tr.Faults, faults)
	g, err := loadgen.New(tr.Config)
	if err != nil {
		return nil, err
	}
	r := &Recording{}
	for {
		request, ok := g.Next(nil)
		received := time.Unix(0, request.Clock).UTC()
		if !ok || received.After(tr.end()) {
			break
		}
		r.Pushes = append(r.Pushes, Push{Received: received, OTLP: request.Body})
		if !tr.Logs {
			continue
		}
		body, records, err := logs.Of(request.Body)
		if err != nil {
			return nil, err
		}
		if records > 0 {
			r.Pushes = append(r.Pushes, Push{Received: received, OTLP: body, Logs: true})
		}
	}
	if len(r.Pushes) == 0 {
		return nil, fmt.Errorf("no request is sent in %v: raise the rate or the length of the traffic", tr.Length)
	}
	for i, truth := range g.Truth() {
		r.Faults = append(r.Faults, tr.describe(&tr.Faults[i], &truth))
	}
	if err := r.demand(); err != nil {
		return nil, err
	}
	return Merge(r).With(tr.Seed, tr.Changes...)
}

// demand sets whether each fault must page, and how severely. One that overlaps another need not: their failures mix.
func (r *Recording) demand() error {
	if len(r.Faults) == 0 {
		return nil
	}
	outcomes, err := outcomesIn(r.Pushes)
	if err != nil {
		return err
	}
	for i := range r.Faults {
		f := &r.Faults[i]
		overlaps := func(o Fault) bool { return o.isHarmful() && o.Start.Before(f.End) && f.Start.Before(o.End) }
		if slices.ContainsFunc(slices.Concat(r.Faults[:i], r.Faults[i+1:]), overlaps) {
			f.Page = May
			continue
		}
		f.demand(outcomes)
	}
	return nil
}

func (tr Traffic) end() time.Time { return tr.Origin.Add(tr.Length) }

// describe says what an injected fault was. A release and a surge are harmless, and so is a fault that met no call.
func (tr Traffic) describe(f *loadgen.Fault, truth *loadgen.Truth) Fault {
	words := strings.Fields(strings.Join([]string{string(f.Kind), truth.Place, string(f.Effect), truth.Service, f.Operation, truth.Dependency}, " "))
	described := Fault{
		Name:        strings.Join(words, " "),
		Cause:       fmt.Sprintf("It affected %d calls, messages or runs", truth.Affected),
		Blame:       []string{},
		Environment: cmp.Or(tr.Environment, "production"),
		Start:       cmp.Or(f.From, tr.Origin),
		End:         cmp.Or(f.Until, tr.end()),
	}
	isSurge := f.Kind == loadgen.Traffic && f.Factor > 1
	if f.Kind != loadgen.Deploy && !isSurge && truth.Affected > 0 {
		described.Blame = []string{truth.Blame()}
	}
	return described
}
