package replay

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/ulikunitz/xz"

	"github.com/clewtrace/clew/distributor/otlpjson"
	"github.com/clewtrace/clew/frontend/incidents/findings"
)

// FolderFormat describes what Read reads.
const FolderFormat = `A recording is a folder with these files. Those that end in .jsonl may be compressed as .jsonl.xz.
  spans.jsonl  one OTLP JSON request a line, with "received": its time of arrival in Unix milliseconds
  logs.jsonl   the same for log records; optional
  truth.json   {"faults": [{"name": "lock", "start": 1798813682, "end": 1798813862, "blame": ["db"]}]}
               Times are Unix seconds. "blame" is [] for a harmless event. Optional are "cause", "environment",
               "client": {"OPERATION": {"failed": 3}}, and "fails": the operations whose failures it caused.
               "page" is "must", "never", or by default "may". A fault that must page does so before its end,
               and reaches its "severity": "critical", or by default "major"`

const (
	truthFile = "truth.json"
	// maxLength limits a recording, so that one wrong time does not make a replay run for ever.
	maxLength = 7 * 24 * time.Hour
)

// earliest is after the start of the virtual clock, which cannot go back.
var earliest = time.Date(2001, 1, 1, 0, 0, 0, 0, time.UTC)

// Read reads a recording in FolderFormat.
func Read(folder string) (*Recording, error) {
	faults, err := readTruth(filepath.Join(folder, truthFile))
	if err != nil {
		return nil, err
	}
	spans, err := readPushes(filepath.Join(folder, "spans.jsonl"), false)
	if errors.Is(err, fs.ErrNotExist) || err == nil && len(spans) == 0 {
		return nil, fmt.Errorf("%s has no spans: put one OTLP JSON request a line into spans.jsonl or spans.jsonl.xz", folder)
	}
	if err != nil {
		return nil, err
	}
	logs, err := readPushes(filepath.Join(folder, "logs.jsonl"), true)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	r := Merge(&Recording{Pushes: spans, Faults: faults}, &Recording{Pushes: logs})
	if err := r.checkTimes(); err != nil {
		return nil, fmt.Errorf("%s: %w", folder, err)
	}
	return r, nil
}

func (r *Recording) checkTimes() error {
	period := fmt.Sprintf("from %d to %d in Unix seconds", r.start().Unix(), r.end().Unix())
	if r.end().Sub(r.start()) > maxLength {
		return fmt.Errorf(`the requests arrive %s, which is more than a week: correct "received" in the first or the last of them`, period)
	}
	for _, f := range r.Faults {
		if f.End.Before(r.start()) || f.Start.After(r.end()) {
			return fmt.Errorf("the fault %q lies outside the traffic, which arrives %s: correct its times in %s", f.Name, period, truthFile)
		}
	}
	return nil
}

// recordedFault is an entry of the truth file.
type recordedFault struct {
	Name, Cause, Environment string
	Start, End               float64
	Blame                    []string
	Page                     Demand
	Severity                 findings.Severity
	Client                   map[string]struct{ Failed int }
	// Fails is nil if all failures of its time are its own.
	Fails []string
}

func readTruth(path string) ([]Fault, error) {
	const remedy = `it must list the faults, or be {"faults": []} if there are none`
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("%w: name the folder of a recording; it has this file, and %s", err, remedy)
	}
	var truth struct{ Faults []recordedFault }
	if err := json.Unmarshal(data, &truth); err != nil {
		return nil, fmt.Errorf("%s: %w: %s", path, err, remedy)
	}
	if truth.Faults == nil {
		return nil, fmt.Errorf(`%s has no "faults": %s`, path, remedy)
	}
	var faults []Fault
	for i, f := range truth.Faults {
		if f.Name == "" || f.Blame == nil || f.Start <= 0 || f.End < f.Start {
			return nil, fmt.Errorf(`%s: fault %d needs a "name", a "start" and a later "end" in Unix seconds, and "blame", which is [] if it is harmless`, path, i+1)
		}
		if err := f.checkPage(); err != nil {
			return nil, fmt.Errorf("%s: fault %d: %w", path, i+1, err)
		}
		faults = append(faults, Fault{
			Name: f.Name, Cause: f.Cause, Blame: f.Blame, Environment: f.Environment,
			Start: timeOf(int64(f.Start * 1000)), End: timeOf(int64(f.End * 1000)), Failed: f.failed(),
			Page: cmp.Or(f.Page, May), Severity: f.leastSeverity(),
		})
	}
	return faults, nil
}

func (f *recordedFault) checkPage() error {
	if !slices.Contains([]Demand{"", Must, May, Never}, f.Page) {
		return fmt.Errorf(`"page" is %q: want "must", "may" or "never"`, f.Page)
	}
	if f.Page == Must && rank(f.leastSeverity()) < rank(findings.Major) {
		return fmt.Errorf(`"severity" is %q: want "major" or "critical" for a fault that must page`, f.Severity)
	}
	return nil
}

func (f *recordedFault) leastSeverity() findings.Severity {
	if f.Page != Must {
		return ""
	}
	return cmp.Or(f.Severity, findings.Major)
}

func (f *recordedFault) failed() *int {
	if f.Client == nil {
		return nil
	}
	n := 0
	for operation, seen := range f.Client {
		if f.Fails == nil || slices.Contains(f.Fails, operation) {
			n += seen.Failed
		}
	}
	return &n
}

// readPushes reads a file, or else its compressed form. It returns fs.ErrNotExist if there is neither.
func readPushes(path string, logs bool) ([]Push, error) {
	file, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		file, err = os.Open(path + ".xz")
	}
	if err != nil {
		return nil, err
	}
	defer file.Close()
	unreadable := func(err error) error {
		return fmt.Errorf("read %s: %w: the file is damaged or cut off, so copy or compress it again", file.Name(), err)
	}
	lines := bufio.NewReader(file)
	if strings.HasSuffix(file.Name(), ".xz") {
		text, err := xz.NewReader(lines)
		if err != nil {
			return nil, unreadable(err)
		}
		lines = bufio.NewReader(text)
	}
	var pushes []Push
	for number := 1; ; number++ {
		line, err := lines.ReadString('\n')
		if err != nil && !errors.Is(err, io.EOF) {
			return nil, unreadable(err)
		}
		if strings.TrimSpace(line) != "" {
			push, err := parsePush([]byte(line), logs)
			if err != nil {
				return nil, fmt.Errorf("%s, line %d: %w: correct or remove the line", file.Name(), number, err)
			}
			pushes = append(pushes, push)
		}
		if err != nil {
			return pushes, nil
		}
	}
}

func parsePush(line []byte, logs bool) (Push, error) {
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(line, &fields); err != nil {
		return Push{}, fmt.Errorf("want a JSON object: %w", err)
	}
	var received float64
	if err := json.Unmarshal(fields["received"], &received); err != nil || timeOf(int64(received)).Before(earliest) {
		return Push{}, errors.New(`want "received" with the time of arrival in Unix milliseconds`)
	}
	key := "resourceSpans"
	read := otlpjson.Read
	if logs {
		key = "resourceLogs"
		read = otlpjson.ReadLogs
	}
	if fields[key] == nil {
		return Push{}, fmt.Errorf("want an OTLP request with %q", key)
	}
	// An unknown field such as "received" would send the request to the slow decoder.
	request, err := read(fmt.Appendf(nil, "{%q:%s}", key, fields[key]))
	if err == nil {
		err = request.WhyDropped
	}
	return Push{Received: timeOf(int64(received)), OTLP: request.OTLP, Logs: logs}, err
}

func timeOf(unixMilli int64) time.Time { return time.UnixMilli(unixMilli).UTC() }
