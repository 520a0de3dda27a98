package integration

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/ulikunitz/xz"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/dialect"
)

const programsFolder = "testdata/programs"

// tolerated is a true figure, followed by those that the spans of a program allow too.
type tolerated []int

func (n *tolerated) UnmarshalJSON(text []byte) error {
	if text[0] != '[' {
		text = slices.Concat([]byte("["), text, []byte("]"))
	}
	return json.Unmarshal(text, (*[]int)(n))
}

type serviceTruth struct {
	Requests, Failed, Refused tolerated
	Operations                map[string]operationTruth
}

// beyondSpans has what Clew cannot tell from the spans of a service. The manual lists these limits.
var beyondSpans = map[string]struct{ failed, refused int }{
	// Koa records its default of 404 for a request whose client has left.
	"fastify-koa/pricing": {refused: 3},
	// Dramatiq marks every run as successful.
	"dramatiq/worker": {failed: -7},
	// The handler answers 500 to a client that has left.
	"gin-grpc/trips": {failed: 2},
	// In gqlgen's spans, bad input looks like any other error.
	"gqlgen/shop": {failed: 9, refused: -9},
	// Strawberry marks no span for a document that it rejects.
	"strawberry/shop": {refused: -10},
}

// TestRealPrograms sends the recordings of real programs, and compares each service with what the driver has counted.
func TestRealPrograms(t *testing.T) {
	t.Parallel()
	truths, err := filepath.Glob(filepath.Join(programsFolder, "*", "truth.json"))
	if err != nil || len(truths) == 0 {
		t.Fatalf("no recordings: %v", err)
	}
	reference, err := os.ReadFile("../docs/analyses.md")
	if err != nil {
		t.Fatal(err)
	}
	p := harness.Start(t, t.TempDir(), "--set", "multitenancy=true", "--set", "frontend.mcp=true")
	end := time.Now().Truncate(time.Minute)
	for _, file := range truths {
		folder := filepath.Dir(file)
		sendRecording(t, filepath.Join(folder, "spans.jsonl.xz"), "http://"+p.OTLPHTTP+"/v1/traces", end)
		sendRecording(t, filepath.Join(folder, "zipkin.jsonl.xz"), "http://"+p.Address(t, "Zipkin spans, query API")+"/api/v2/spans", end)
	}
	for _, place := range []string{"live", "blocks"} {
		for _, file := range truths {
			program := filepath.Base(filepath.Dir(file))
			t.Run(place+"/"+program, func(t *testing.T) {
				checkProgram(t, p, file, end)
				programPages{t, p, program, end}.check()
				programPages{t, p, program, end}.checkCalls(file)
				programPages{t, p, program, end}.checkQueues(file)
				programPages{t, p, program, end}.checkIstioPage(string(reference))
			})
		}
		p.Flush(t)
	}
}

// Dramatiq marks every run as successful. With the roles that its notice advises, the failures are those of the driver.
// Only the actor for mails has a span of its own in the recording.
func TestRolesShowTheFailuresThatALibraryHides(t *testing.T) {
	t.Parallel()
	const roles = "['worker | deliver => request', 'worker | dramatiq.worker.WorkerThread => repeat']"
	p := harness.Start(t, t.TempDir(), "--set", "multitenancy=true", "--set", "limits.metrics.roles="+roles)
	end := time.Now().Truncate(time.Minute)
	sendRecording(t, filepath.Join(programsFolder, "dramatiq", "spans.jsonl.xz"), "http://"+p.OTLPHTTP+"/v1/traces", end)
	got := askProgram[struct {
		Services []struct{ Now struct{ Calls, Errors int } }
	}](programPages{t, p, "dramatiq", end}, "services", "service", "worker").Services
	if len(got) != 1 || got[0].Now.Calls != 52 || got[0].Now.Errors != 7 {
		t.Errorf("the worker has %+v, want the 52 runs of mails, and their 7 failures", got)
	}
}

func checkProgram(t *testing.T, p *harness.Process, truthFile string, end time.Time) {
	program := filepath.Base(filepath.Dir(truthFile))
	var truth struct {
		Program  string
		Services map[string]serviceTruth
	}
	text, err := os.ReadFile(truthFile)
	if err := errors.Join(err, json.Unmarshal(text, &truth)); err != nil || truth.Program == "" {
		t.Fatalf("%s lacks the versions that made it: %v", truthFile, err)
	}
	type figures struct{ Calls, Errors, Refused int }
	var answer struct {
		Services []struct {
			Name string
			Now  figures
		}
	}
	address := fmt.Sprintf("http://%s/api/clew/services?start=%d&end=%d", p.Jaeger, end.Add(-time.Hour).UnixMicro(), end.UnixMicro())
	_, body := harness.Get(t, address, "X-Scope-OrgID", program)
	if err := json.Unmarshal(body, &answer); err != nil {
		t.Fatalf("%v: %s", err, body)
	}
	counted := map[string]figures{}
	for _, s := range answer.Services {
		counted[s.Name] = s.Now
		if _, exists := truth.Services[s.Name]; !exists {
			t.Errorf("the program has no service %s", s.Name)
		}
	}
	for name, want := range truth.Services {
		got := counted[name]
		miss := beyondSpans[program+"/"+name]
		if !slices.Contains(want.Requests, got.Calls) || !slices.Contains(want.Failed, got.Errors-miss.failed) {
			t.Errorf("%s has %d requests and %d failures, want %v and %v", name, got.Calls, got.Errors, want.Requests, want.Failed)
		}
		if want.Refused != nil && !slices.Contains(want.Refused, got.Refused-miss.refused) {
			t.Errorf("%s has %d refusals, want %v", name, got.Refused, want.Refused)
		}
		programPages{t, p, program, end}.checkOperations(name, want.Operations)
	}
}

// recordedTime has the seconds and the rest of a time: nanoseconds in OTLP, and microseconds in Zipkin.
var recordedTime = regexp.MustCompile(`((?:UnixNano|"timestamp)": ?"?)(\d{10})(\d+)`)

// dueTime has the text before the time at which a job is due, and that time up to its seconds.
var dueTime = regexp.MustCompile(`("repeat:\w+:|"scheduled_at","value":\{"stringValue":")(\d{10}|[\dT:-]{19})`)

const dueLayout = "2006-01-02T15:04:05"

// sendRecording sends the lines of a file, if it exists, to the tenant that is named like its folder. The spans are moved
// by whole minutes, so that they end shortly before a time.
func sendRecording(t *testing.T, file, address string, end time.Time) {
	t.Helper()
	packed, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	reader, err := xz.NewReader(bytes.NewReader(packed))
	if err != nil {
		t.Fatal(err)
	}
	text, err := io.ReadAll(reader)
	if err != nil {
		t.Fatal(err)
	}
	for line := range bytes.Lines(movedTo(text, end.Add(-2*time.Minute))) {
		req, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, address, bytes.NewReader(line))
		req.Header.Set("Content-Type", "application/json")
		req.Header.Set("X-Scope-OrgID", filepath.Base(filepath.Dir(file)))
		res, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		said, _ := io.ReadAll(res.Body)
		res.Body.Close()
		if res.StatusCode >= http.StatusMultipleChoices {
			t.Fatalf("%s: %s: %s", file, res.Status, said)
		}
	}
}

func movedTo(text []byte, end time.Time) []byte {
	matches := recordedTime.FindAllSubmatchIndex(text, -1)
	secondsAt := func(m []int) int64 {
		seconds, _ := strconv.ParseInt(string(text[m[4]:m[5]]), 10, 64)
		return seconds
	}
	var last int64
	for _, m := range matches {
		last = max(last, secondsAt(m))
	}
	shift := (end.Unix() - last) / 60 * 60
	for _, m := range matches {
		copy(text[m[4]:m[5]], strconv.FormatInt(secondsAt(m)+shift, 10))
	}
	return dueTime.ReplaceAllFunc(text, func(found []byte) []byte {
		parts := dueTime.FindSubmatch(found)
		if date, err := time.Parse(dueLayout, string(parts[2])); err == nil {
			return date.Add(time.Duration(shift)*time.Second).AppendFormat(slices.Clone(parts[1]), dueLayout)
		}
		seconds, _ := strconv.ParseInt(string(parts[2]), 10, 64)
		return strconv.AppendInt(slices.Clone(parts[1]), seconds+shift, 10)
	})
}

func TestEveryDialectIsShown(t *testing.T) {
	for _, d := range dialect.All {
		_, err := os.Stat(filepath.Join(programsFolder, d.Shown, "truth.json"))
		if err != nil && !strings.HasPrefix(d.Shown, "https://") {
			t.Errorf("%q is shown by %q, which is neither a recording nor a public source", d.Library, d.Shown)
		}
	}
}
