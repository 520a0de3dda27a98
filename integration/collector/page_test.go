package collector

import (
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/clewtrace/clew/integration/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }

// collectorKey matches what only a Collector's configuration has.
var collectorKey = regexp.MustCompile(`(?m)^(exporters|processors|extensions):|^ +- type: \w+_parser`)

// TestEveryConfigurationIsRun fails if the manual gains a configuration for a Collector that the suite does not run.
func TestEveryConfigurationIsRun(t *testing.T) {
	run := []string{"collector.yaml", "files.yaml", "kubernetes.yaml", "old.yaml", "role.yaml", "sampling.yaml", "token.yaml", "transform.yaml"}
	named := slices.Sorted(maps.Keys(Files(t)))
	examples := strings.Count(read(t, page), "```yaml")
	if !slices.Equal(named, run) || examples != len(run) {
		t.Errorf("the page has %d examples, with the names %v, but the tests run %v", examples, named, run)
	}
	pages, err := filepath.Glob(filepath.Join(filepath.Dir(page), "*.md"))
	if err != nil {
		t.Fatal(err)
	}
	for _, other := range pages {
		for part := range strings.SplitSeq(read(t, other), "```") {
			forJaeger := strings.Contains(part, "jaeger_storage_exporter") // Jaeger 2 has the Collector's format
			if other != page && !forJaeger && collectorKey.MatchString(part) {
				t.Errorf("%s configures a Collector: move that to %s", other, page)
			}
		}
	}
}

// flagsOf returns the arguments that follow the files in the page's command that ends with the given file.
func flagsOf(t *testing.T, file string) []string {
	t.Helper()
	m := regexp.MustCompile(`(?m)^    otelcol-contrib .*--config ` + file + `(.*)$`).FindStringSubmatch(read(t, page))
	if m == nil {
		t.Fatalf("the page has no command with %s", file)
	}
	return strings.Fields(m[1])
}
