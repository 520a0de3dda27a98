package docs

import (
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// releasedLinks are the places that the errors, help texts, OpenAPI documents and deployment files of releases 0.1.0
// to 0.6.0 name. Installed copies cannot be changed, so never remove an entry.
var releasedLinks = []string{
	"alerts.md", "analyses.md", "analyses.md#from-a-count-to-its-traces", "archive.md", "breakdown.md", "chart.md",
	"cluster.md", "configuration.md", "connect.md", "delete.md", "dependencies.md", "environments.md", "findings.md",
	"gateway.md", "http-api.md", "import.md", "incidents.md", "install.md", "instrumentation.md", "kubernetes.md",
	"language-models.md", "limits.md", "logs.md", "notifications.md", "operate.md#a-damaged-segment-of-the-log",
	"prometheus.md", "query.md#search-by-value", "release-check.md", "release-check.md#flagger", "remote-write.md",
	"requests.md", "retention.md", "rules.md", "runbooks.md", "scaling.md", "sql.md", "storage.md", "traceql.md",
	"traces.md", "traces.md#link-to-logs-metrics-and-code", "usage.md",
	"incidents.md#who-is-affected", "requests.md#outcomes", "traces.md#browse-by-value", "upgrade.md",
}

// releasedRunbooks are the anchors in runbooks.md that the alerts of those releases link to.
var releasedRunbooks = []string{
	"clewabsent", "clewalertsnotsent", "clewanswersincomplete", "clewblocksdamaged", "clewblocksnotbuilt",
	"clewblocksnotstored", "clewbug", "clewclockjumped", "clewclockoff", "clewcompactionbehind", "clewcopiesdropped",
	"clewdeletionoverdue", "clewdetectionstalled", "clewdiskfullwithinaday", "clewdisklimitunreachable",
	"clewdisknearlyfull", "clewgatewayfilesstale", "clewincidentsnotstored", "clewingesterdead",
	"clewlogdamaged", "clewlognearlyfull", "clewmemorynearlyfull",
	"clewnotificationsnotdelivered", "clewnowrites", "clewqueriesfailing", "clewqueriesslow", "clewremotewritebehind",
	"clewremotewriterefused", "clewrestarts", "clewretentionrulesnotapplied", "clewretentionrulespending",
	"clewretentionshortened", "clewrolemissing", "clewrulesfailing", "clewsettingdoubtful", "clewsizelimitignored",
	"clewspansdiscarded", "clewstorefailing", "clewstoreunavailable", "clewwritesfailing", "clewwritesrefused",
	"clewwritesslow",
}

// placesOfManual returns the paths of the pages, and of their sections as PATH#ANCHOR.
func placesOfManual(t *testing.T) map[string]bool {
	t.Helper()
	found := map[string]bool{}
	for _, p := range pages(t) {
		found[p.name] = true
		for anchor := range p.anchors() {
			found[p.name+"#"+anchor] = true
		}
	}
	return found
}

// TestReleasedLinks follows the links that released versions show to their users.
func TestReleasedLinks(t *testing.T) {
	links := slices.Clone(releasedLinks)
	for _, anchor := range releasedRunbooks {
		links = append(links, "runbooks.md#"+anchor)
	}
	exists := placesOfManual(t)
	for _, link := range links {
		if !exists["docs/"+link] {
			t.Errorf("a release links to docs/%s, which is gone", link)
		}
	}
}

var (
	sourceTypes = []string{"", ".go", ".proto", ".ts", ".tsx", ".mjs", ".sh", ".yaml", ".yml", ".json", ".tpl", ".txt", ".service"}
	// manualPath matches a relative path or a URL of this repository, but no path in another project.
	manualPath = regexp.MustCompile(`(?:^|[^\w/.-]|\.\./|clewtrace/clew/blob/main/)(docs/[\w/-]+\.md(?:#[\w-]+)?)`)
)

// TestLinksInSource follows the paths into the manual that the code, the chart and the scripts name.
func TestLinksInSource(t *testing.T) {
	exists, seen := placesOfManual(t), 0
	for _, name := range files(t, "") {
		if !slices.Contains(sourceTypes, path.Ext(name)) {
			continue
		}
		for i, text := range strings.Split(read(t, name), "\n") {
			if !strings.Contains(text, "docs/") {
				continue // much faster than the regular expression
			}
			for _, m := range manualPath.FindAllStringSubmatch(text, -1) {
				seen++
				if !exists[m[1]] {
					t.Errorf("%s:%d: there is no %s", name, i+1, m[1])
				}
			}
		}
	}
	if seen < 100 {
		t.Errorf("only %d paths found", seen)
	}
}

// releaseCommits are abbreviated to the shortest form that git prints.
var releaseCommits = []string{"f494173", "bf2859b", "1f598f6", "5d311de", "03fa242", "4d53d9b"}

// TestReleasesHaveNumbers checks that users meet the commits of the releases only on the page on upgrading.
func TestReleasesHaveNumbers(t *testing.T) {
	const upgrade = "docs/upgrade.md"
	for _, p := range pages(t) {
		forUsers := p.inManual() || p.name == "README.md" || p.name == changelog
		if !forUsers || p.name == upgrade {
			continue
		}
		for _, l := range p.lines {
			for _, commit := range releaseCommits {
				if strings.Contains(l.text, commit) {
					t.Errorf("%s:%d: commit %s: name the release by its version", p.name, l.no, commit)
				}
			}
		}
	}
	text := read(t, upgrade)
	for _, commit := range releaseCommits {
		if !strings.Contains(text, commit) {
			t.Errorf("%s does not say which release is commit %s", upgrade, commit)
		}
	}
}

// olderRelease matches the releases before the previous one.
var olderRelease = regexp.MustCompile(`\b0\.[1-5]\.0\b`)

// TestOlderReleasesHaveOnePage checks that users read about these releases only when they upgrade from one.
func TestOlderReleasesHaveOnePage(t *testing.T) {
	exempt := []string{
		"docs/older-releases.md",
		"docs/upgrade.md",       // tells the releases apart
		"docs/configuration.md", // generated from the keys
		"docs/ingest.md",        // has the generated table of reasons
	}
	for _, p := range pagesOf(t, "Start", "Use", "Run", "Reference") {
		if slices.Contains(exempt, p.name) {
			continue
		}
		for _, l := range p.lines {
			if release := olderRelease.FindString(l.text); release != "" {
				t.Errorf("%s:%d: move what concerns %s to %s", p.name, l.no, release, changelog)
			}
		}
	}
}
