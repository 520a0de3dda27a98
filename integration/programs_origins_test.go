package integration

import (
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/clewtrace/clew/integration/harness"
)

// firstDetails matches the ID of the first span that the terminal describes.
var firstDetails = regexp.MustCompile(`(?m)^  span ([0-9a-f]{16})$`)

// These programs repeat each failure on a span that has done no work, or time a call out. Lists, the trace page and the
// terminal must agree on another span.
func TestOneOriginForAllReaders(t *testing.T) {
	t.Parallel()
	p := harness.Start(t, t.TempDir(), "--set", "multitenancy=true")
	bin, err := harness.Clew()
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"fastapi", "spring-boot3-micrometer-otlp", "agent-webflux-grpc", "envoy-sidecars-and-sdk"} {
		program := sendProgram(t, p, name)
		var list struct {
			Traces []struct {
				TraceID string
				Outcome struct {
					Failed bool
					Origin struct{ SpanID, Service, Name, Message string }
				}
			}
		}
		program.get("search?outcomes=true&limit=1000", &list)
		seen := map[string]bool{}
		for _, listed := range list.Traces {
			origin := listed.Outcome.Origin
			if !listed.Outcome.Failed {
				continue
			}
			if strings.HasSuffix(origin.Name, "http send") || strings.HasPrefix(origin.Name, "security filterchain") || origin.Name == "secured request" {
				t.Errorf("%s: %s only reports the failure of trace %s", name, origin.Name, listed.TraceID)
			}
			var page struct{ Origin string }
			program.get("outcomes?trace="+listed.TraceID, &page)
			if page.Origin != origin.SpanID {
				t.Errorf("%s: trace %s opens on %s, but the list has %+v", name, listed.TraceID, page.Origin, origin)
			}
			if seen[origin.Name] {
				continue
			}
			seen[origin.Name] = true
			printed, err := exec.CommandContext(t.Context(), bin, "trace", listed.TraceID, "--url", "http://"+p.Jaeger, "--tenant", name).CombinedOutput()
			if first := firstDetails.FindSubmatch(printed); err != nil || first == nil || string(first[1]) != origin.SpanID {
				t.Errorf("%s: the list has %+v, but the terminal prints (%v)\n%s", name, origin, err, printed)
			}
		}
		if len(seen) == 0 {
			t.Errorf("%s has no failed request", name)
		}
	}
}
