package integration

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/storagetest/effort"
)

// elsewhere lists the documented commands that TestPages does not run, by program or page, with what they
// need. The docs indent such commands; commands in sh blocks are run.
var elsewhere = map[string]string{
	"kubectl": "a cluster of Kubernetes: TestNode has one",
	"helm":    "a cluster of Kubernetes: TestNode has one",
	"docker":  "a container engine: TestImage and TestCompose do without",
	"podman":  "a container engine",
	"sudo":    "a machine that may be changed: TestPackage has one",
	"git":     "the repository on GitHub",
	"make":    "minutes: TestMakeRunOnS3, TestUp and TestImage run the same",
	"claude":  "a language model",
	"java":    "a program in Java: TestJava has some",
	"pip":     "a program in Python: TestPython has some",
	"npm":     "a program for Node",

	"docs/archive.md":       "a trace with that ID: TestArchive has one",
	"docs/buckets.md":       "an empty bucket",
	"docs/delete.md":        "deletion turned on, and traces to lose: TestDeleteCommand and TestRedactCommand have both",
	"docs/import.md":        "another backend's data: TestImportFilesAndJaeger and TestImportIntoRunningBucket have some",
	"docs/cluster.md":       "a cluster, and hosts by name: TestUp has one",
	"docs/inspect.md":       "a store that no process runs on: the tests of cmd/clew inspect some",
	"docs/release-check.md": "two versions of a service: TestCheckCommand has them",
	"docs/frameworks.md":    "a program in Go: TestGo has one",
	"docs/http-api.md":      "a query that takes long",
	"docs/performance.md":   "a million spans and another host",
}

// brought holds the files that readers are assumed to have before they begin.
var brought = map[string]string{
	"tempo.yaml":     "distributor: {receivers: {otlp: {protocols: {grpc: }}}}\ncompactor: {compaction: {block_retention: 720h}}\n",
	"overrides.yaml": "overrides: {acme: {ingestion: {rate_limit_bytes: 1000000}}}\n",
	"traces.json":    `[{"traceId":"5b4c3d2e1f001122","id":"5b4c3d2e1f001122","name":"get /cart","timestamp":` + fmt.Sprint(time.Now().Add(-time.Hour).UnixMicro()) + `,"duration":1500}]`,
}

// page holds the commands that a page tells its readers to type, in sh blocks and indented.
type page struct {
	name     string
	steps    []step
	indented []string // the first line of each
}

type step struct {
	line          int
	script, shows string // shows is the answer that the page has behind it
}

// typed matches the start of an indented paragraph that is a command rather than output.
var typed = regexp.MustCompile(`^(?:[A-Z0-9_]+=\S+ )*(?:build/)?(claude|clew|curl|docker|git|go|helm|java|kubectl|ls|make|npm|pip|podman|sudo|tar) `)

func readPages(t *testing.T) (pages []page) {
	t.Helper()
	for _, pattern := range []string{"README.md", "deploy/README.md", "docs/*.md"} {
		names, err := filepath.Glob("../" + pattern)
		if err != nil || len(names) == 0 {
			t.Fatalf("%s: %v, %v", pattern, names, err)
		}
		for _, name := range names {
			text, err := os.ReadFile(name)
			if err != nil {
				t.Fatal(err)
			}
			pages = append(pages, readPage(strings.TrimPrefix(name, "../"), string(text)))
		}
	}
	return pages
}

func readPage(name, text string) page {
	p := page{name: name}
	lines := append(strings.Split(text, "\n"), "")
	for i := 0; i < len(lines); i++ {
		from := i
		lang, fenced := strings.CutPrefix(lines[i], "```")
		switch {
		case fenced:
			for i++; lines[i] != "```"; i++ {
			}
			if lang == "sh" {
				s := step{line: from + 1, script: strings.Join(lines[from+1:i], "\n")}
				if i+2 < len(lines) && strings.HasPrefix(lines[i+2], "    ") && !typed.MatchString(lines[i+2][4:]+" ") {
					s.shows = lines[i+2]
				}
				p.steps = append(p.steps, s)
			}
		case strings.HasPrefix(lines[i], "    "):
			for ; strings.HasPrefix(lines[i], "    "); i++ {
			}
			if typed.MatchString(lines[from][4:] + " ") {
				p.indented = append(p.indented, lines[from][4:])
			}
		}
	}
	return p
}

// TestPages follows each page as a reader would: from the first line, in a new folder, with an empty Clew.
// The page is wrong if a command fails, or if a response is an error or lacks what the page shows.
func TestPages(t *testing.T) {
	effort.Require(t, effort.Full)
	t.Parallel()
	if _, err := harness.Clew(); err != nil {
		t.Fatal(err)
	}
	unused, run := maps.Clone(elsewhere), 0
	for _, p := range readPages(t) {
		for _, command := range p.indented {
			program := typed.FindStringSubmatch(command + " ")[1]
			if elsewhere[program] == "" && elsewhere[p.name] == "" {
				t.Errorf("%s: nobody runs %s: put it into a block of sh", p.name, command)
			}
			delete(unused, program)
			if elsewhere[program] == "" {
				delete(unused, p.name)
			}
		}
		if run += len(p.steps); len(p.steps) > 0 {
			t.Run(p.name, func(t *testing.T) {
				t.Parallel()
				follow(t, p.steps)
			})
		}
	}
	for what := range unused {
		t.Errorf("no page has a command that is elsewhere because of %s", what)
	}
	if run < 30 {
		t.Errorf("only %d blocks found", run)
	}
}

// prelude keeps variables between commands as one shell would, and points the commands at the test's Clew.
// A 4xx or 5xx response is a failure. Loads are sent within a second, and a command that would start
// another Clew only verifies its configuration.
const prelude = `
set -a
[ ! -e "$VARIABLES" ] || . "$VARIABLES"
trap 'export -p >"$VARIABLES"' EXIT
curl() { command curl --fail-with-body "$@"; }
clew() {
  case "${1-}" in
  load) command clew load --quiet --replay --spans 20000 --seed 1 --at "$(date -u +%FT%TZ)" --url "$OTLP" ;;
  verify) command clew "$@" --otlp-url "$OTLP" --url "http://$TEMPO" ;;
  run | -*) command clew "$@" --verify-config ;;
  *) command clew "$@" ;;
  esac
}
`

// follow runs all commands of a page.
func follow(t *testing.T, steps []step) {
	bin, _ := harness.Clew()
	dir, variables := t.TempDir(), filepath.Join(t.TempDir(), "variables")
	p := harness.Start(t, filepath.Join(dir, "clew-data"))
	for name, text := range brought {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	here := strings.NewReplacer(append(examplePorts(t, p), "curl -fsS ", "curl -sS ")...) // -f hides what an answer says
	for _, s := range steps {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		cmd := exec.CommandContext(ctx, "sh", "-e", "-c", prelude+here.Replace(s.script))
		cmd.Dir = dir
		cmd.Env = append(os.Environ(), "PATH="+filepath.Dir(bin)+":"+os.Getenv("PATH"), "OTLP="+p.OTLPGRPC, "TEMPO="+p.Tempo, "VARIABLES="+variables)
		cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // all that it has started ends with it
		cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
		out, err := cmd.CombinedOutput()
		cancel()
		missing := missingIn(string(out), s.shows)
		if len(missing) > 0 || err != nil && s.shows == "" { // a page may show an error
			t.Errorf("line %d: %v, without %q\n%s\n%.2000s", s.line, err, missing, s.script, out)
		}
	}
}

var (
	jsonName = regexp.MustCompile(`"[A-Za-z]+":`)
	word     = regexp.MustCompile(`\b[A-Za-z]{2,}\b`)
)

// missingIn returns what a page shows but a response lacks: field names for JSON, otherwise words. Values
// differ between runs.
func missingIn(answer, shown string) (missing []string) {
	parts := word
	if s := strings.TrimSpace(shown); strings.HasPrefix(s, "{") || strings.HasPrefix(s, "[") {
		parts = jsonName
	}
	for _, part := range parts.FindAllString(shown, -1) {
		if !strings.Contains(answer, part) && !slices.Contains(missing, part) {
			missing = append(missing, part)
		}
	}
	return missing
}

// examplePorts pairs each address in the examples with the address of the test's process.
func examplePorts(t *testing.T, p *harness.Process) (replace []string) {
	t.Helper()
	_, body := harness.Get(t, "http://"+p.Tempo+"/status/doors.json")
	var doors []struct{ Key, Address string }
	if err := json.Unmarshal(body, &doors); err != nil {
		t.Fatalf("%v\n%s", err, body)
	}
	ports := map[string]string{"ports.otlp_http": "4318", "ports.zipkin": "9411", "ports.jaeger": "16686", "ports.tempo": "3200", "ports.sampling_http": "5778"}
	for _, d := range doors {
		if port := ports[d.Key]; port != "" {
			replace = append(replace, "localhost:"+port, d.Address)
		}
	}
	if len(replace) != 2*len(ports) {
		t.Fatalf("the doors are %s", body)
	}
	return replace
}

// TestDocumentedCommands checks that clew parses every clew command in the documentation, whether or not
// TestPages can run it.
func TestDocumentedCommands(t *testing.T) {
	effort.Require(t, effort.Full)
	t.Parallel()
	bin, err := harness.Clew()
	if err != nil {
		t.Fatal(err)
	}
	pages, err := filepath.Glob("../docs/*.md")
	if err != nil {
		t.Fatal(err)
	}
	command := regexp.MustCompile("(?m)(?:^    |^|`|\\| )(?:build/)?clew ((?:-|[a-z]+\\b)(?:'[^'`\n]*'|[^`|>#\n])*)")
	seen := map[string]bool{}
	for _, page := range append(pages, "../deploy/README.md") {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range command.FindAllStringSubmatch(string(text), -1) {
			args := strings.TrimSpace(m[1])
			if seen[args] {
				continue
			}
			seen[args] = true
			t.Logf("%s: %s", page, args)
			out, err := exec.CommandContext(t.Context(), "sh", "-c", bin+" "+args+" --help").CombinedOutput()
			if name, _, _ := strings.Cut(args, " "); err != nil || name[0] != '-' && !strings.Contains(string(out), "clew "+name) {
				t.Errorf("%s: clew %s: %v\n%s", page, args, err, out)
			}
		}
	}
	if len(seen) < 20 {
		t.Errorf("only %d commands found", len(seen))
	}
}
