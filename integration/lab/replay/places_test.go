package replay

import (
	"slices"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/loadgen"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// TestBadPlaceIsOneIncident follows the faults of a node and of a zone from their spans to the receivers.
func TestBadPlaceIsOneIncident(t *testing.T) {
	for _, kind := range placeFaults {
		traffic := NewTraffic(testseed.New(t), 16*time.Minute)
		fault := traffic.RandomFaults(1, 10*time.Minute, 6*time.Minute, 0, kind)[0]
		fault.Effect = loadgen.Errors
		report := traffic.Run(t, fault)
		result := report.Faults[0]
		in := result.Incident()
		isRepeat := func(a *Alert) bool { return a.first().Since.After(fault.From.Add(-aftermath)) }
		pagesOnce := len(report.LostPages) == 0 && !slices.ContainsFunc(report.Needless, isRepeat)
		if in == nil || in.Blame() != result.Blame[0] || !pagesOnce {
			t.Errorf("want one incident that blames the %s, and no other page:\n%v", kind, report)
		}
	}
}
