package loadgen

import (
	"math"
	"regexp"
	"testing"

	"google.golang.org/protobuf/proto"
)

// TestIDsInNames compares traffic with and without IDs in names. Only names and http.route may differ.
func TestIDsInNames(t *testing.T) {
	kinds := []struct {
		placeholder string
		pattern     *regexp.Regexp
	}{
		{"<literal>", regexp.MustCompile(`'[^']*'`)},
		{"<uuid>", regexp.MustCompile(`\b[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}\b`)},
		{"<hash>", regexp.MustCompile(`\b[0-9a-f]{32}\b`)},
		{"<number>", regexp.MustCompile(`\b[0-9]{3,}\b`)},
	}
	cfg := DefaultConfig()
	cfg.Spans = 10_000
	plain := generate(t, cfg)
	for _, c := range []struct{ share, withoutRoute float64 }{{1, 0}, {1, 1}, {0.3, 0.5}} {
		cfg.IDsInNames, cfg.IDsWithoutRoute = c.share, c.withoutRoute
		got := generate(t, cfg)
		if len(got.spans) != len(plain.spans) {
			t.Fatalf("%v: %d spans, %d with plain names", c, len(got.spans), len(plain.spans))
		}
		names, shapes, found := map[string]bool{}, map[string]bool{}, map[string]bool{}
		servers, lost := 0.0, 0.0
		for id, s := range got.spans {
			want := proto.CloneOf(plain.spans[id].Span)
			if w := got.watched[id]; w.Name != s.Name || w.Operation != want.Name {
				t.Fatalf("%v: %q for %q is watched as %+v", c, s.Name, want.Name, w)
			}
			if s.Name != want.Name {
				if names[s.Name] {
					t.Fatalf("%v: two spans are named %q", c, s.Name)
				}
				names[s.Name] = true
				shape := s.Name
				for _, k := range kinds {
					if k.pattern.MatchString(shape) {
						found[k.placeholder], shape = true, k.pattern.ReplaceAllString(shape, k.placeholder)
					}
				}
				shapes[shape] = true
				s.Name = want.Name
				if take(&want.Attributes, "http.route") != nil {
					servers++
					if take(&s.Attributes, "http.route") == nil {
						lost++
					}
				}
			}
			if !proto.Equal(s.Span, want) {
				t.Fatalf("%v:\n got %v\nwant %v", c, s.Span, want)
			}
		}
		near := func(got, want float64) bool { return math.Abs(got-want) <= 0.3*want*(1-want) }
		if share := float64(len(names)) / float64(len(got.spans)); !near(share, c.share) || !near(lost/servers, c.withoutRoute) || got.Stats().IDsInNames != int64(len(names)) {
			t.Errorf("%v: renamed %d of %d spans and counted %d; %v of %v lost their route", c, len(names), len(got.spans), got.Stats().IDsInNames, lost, servers)
		}
		if len(found) != len(kinds) || len(shapes) > len(got.top.operations) {
			t.Errorf("%v: found %v; without them, %d names remain for %d operations", c, found, len(shapes), len(got.top.operations))
		}
	}
}
