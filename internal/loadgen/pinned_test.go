package loadgen

import (
	"crypto/sha256"
	"fmt"
	"runtime"
	"testing"
	"time"
)

// variants are configurations that reach every part of the generator that depends on time or on batching.
func variants() map[string]Config {
	plain := DefaultConfig()
	plain.Spans = 20_000

	paced := plain
	paced.Spans, paced.Traces, paced.SpansPerSecond, paced.BatchTimeout, paced.LateTraces = 0, 1000, 300, time.Second, 0.2

	fleet := plain
	fleet.SpansPerSecond, fleet.SpansPerRequest, fleet.BatchTimeout = 0.25, 40, 10*time.Minute
	fleet.Daily, fleet.LateTraces, fleet.PausedTraces, fleet.Retried, fleet.Sequel = true, 0.2, 0.1, 0.1, 3
	fleet.Faults = []Fault{
		{Kind: Errors, Service: "catalog", Version: "9.0.0", Share: 0.3, From: plain.Origin.Add(5 * time.Hour)},
		{Kind: Slow, Service: "pricing", Pod: 3, Factor: 4},
	}
	return map[string]Config{"plain": plain, "paced": paced, "fleet": fleet}
}

// TestPinnedBytes keeps measurements comparable between releases: a new option must not change the
// traffic of those who do not use it.
func TestPinnedBytes(t *testing.T) {
	if runtime.GOARCH != "amd64" {
		t.Skip("other architectures round floating-point expressions differently")
	}
	want := map[string]string{
		"plain": "4feb5bcb71db28123e4fea48",
		"paced": "3ffb1e0b4b0f7c2d3b77d113",
		"fleet": "88602fc0d30120ff25dff363",
	}
	for name, cfg := range variants() {
		h := sha256.New()
		each(t, cfg, func(r Request) { h.Write(fmt.Appendf(nil, "%d %d %s", r.Clock, r.Spans, r.Body)) })
		if got := fmt.Sprintf("%x", h.Sum(nil)[:12]); got != want[name] {
			t.Errorf("%s: the requests have the hash %s, want %s", name, got, want[name])
		}
	}
}
