package loadgen

import (
	"strings"
	"testing"
)

func TestFaultsOfPlacesHitOnlyTheirPods(t *testing.T) {
	for _, fleet := range Fleets {
		for text, want := range map[string]string{
			"node number=5 share=1":     "node-04.eu-central-1",
			"zone number=2 effect=slow": "eu-west-1b",
			"zone number=3 effect=down": "eu-central-1a",
		} {
			cfg := DefaultConfig()
			cfg.Fleet = fleet
			cfg.Spans = 5000
			f, err := ParseFault(text, cfg.Origin)
			if err != nil {
				t.Fatal(err)
			}
			cfg.Faults = []Fault{f}
			g, err := New(cfg)
			if err != nil {
				t.Fatal(err)
			}
			for _, op := range g.top.operations {
				for _, in := range op.injected {
					for _, pod := range in.pods {
						if !strings.Contains(string(g.pods[pod].resource), want) {
							t.Fatalf("%s, %s: it hits the pod %s", fleet, text, g.pods[pod].name)
						}
					}
				}
			}
			for req, ok := g.Next(nil); ok; {
				req, ok = g.Next(req.Body)
			}
			if truth := g.Truth()[0]; truth.Blame() != want || truth.Affected == 0 {
				t.Errorf("%s, %s: the truth is %+v", fleet, text, truth)
			}
		}
	}
}

func TestFaultsOfPlacesAreChecked(t *testing.T) {
	for text, want := range map[string]string{
		"node number=11":    "want 1 to 10",
		"zone number=6":     "want 1 to 5",
		"node effect=lag":   "want effect=errors",
		"node service=cart": "takes no service",
		"slow number=1":     "takes no number",
	} {
		if _, err := ParseFault(text, DefaultConfig().Origin); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}
