package replay

import (
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/loadgen"
	"github.com/clewtrace/clew/internal/loadgen/harmless"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

func TestFaultsFollowChanges(t *testing.T) {
	traffic := NewTraffic(testseed.New(t), 10*time.Minute)
	traffic.SpansPerSecond = 5
	traffic.Changes = []harmless.Change{harmless.Shift, harmless.RenamedEnvironment}
	outage := func(from, until time.Duration) loadgen.Fault {
		return loadgen.Fault{Kind: loadgen.Down, Service: "catalog", From: traffic.Origin.Add(from * time.Minute), Until: traffic.Origin.Add(until * time.Minute)}
	}
	faults := []loadgen.Fault{outage(1, 2), outage(3, 8), outage(8, 9)}
	r, err := traffic.Record(faults...)
	if err != nil {
		t.Fatal(err)
	}
	for i, want := range []string{"production", "", "production-eu"} {
		got := r.Faults[i]
		shift := got.Start.Sub(faults[i].From)
		if got.Environment != want || shift < time.Second || shift >= time.Minute || got.End.Sub(faults[i].Until) != shift {
			t.Errorf("want fault %d some seconds later and in %q, got %+v", i, want, got)
		}
	}
}

func TestChangedTrafficIsAccepted(t *testing.T) {
	traffic := NewTraffic(testseed.New(t), 3*time.Minute)
	traffic.SpansPerSecond = 10
	traffic.Logs = true
	plain := traffic.Run(t)
	traffic.Changes = harmless.Changes
	changed := traffic.Run(t)
	if changed.Spans <= plain.Spans || len(changed.Dropped) > 0 || len(changed.Warnings) > 0 {
		t.Errorf("want more than %d spans, and all of them kept:\n%v", plain.Spans, changed)
	}
}
