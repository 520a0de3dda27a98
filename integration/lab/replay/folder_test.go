package replay

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ulikunitz/xz"
)

const (
	ids      = `"traceId":"0102030405060708090a0b0c0d0e0f10","spanId":"010203040506070%d"`
	spanLine = `{"received":%d,"resourceSpans":[{"scopeSpans":[{"spans":[{` + ids +
		`,"name":"GET","startTimeUnixNano":"1800000000000000000","endTimeUnixNano":"1800000000100000000"}]}]}]}` + "\n"
	logLine = `{"received":%d,"resourceLogs":[{"scopeLogs":[{"logRecords":[{` + ids +
		`,"timeUnixNano":"1800000000000000000","severityNumber":17,"body":{"stringValue":"no seats"}}]}]}]}`
	tinyTruth = `{"faults": [
		{"name": "lock", "start": 1800000001, "end": 1800000002, "blame": ["db"], "client": {"a": {"failed": 2}, "b": {"failed": 5}}},
		{"name": "quota", "start": 1800000002, "end": 1800000003, "blame": ["api"], "environment": "staging", "page": "must", "severity": "critical",
			"fails": ["a"], "client": {"a": {"failed": 2}, "b": {"failed": 5}}}]}`
)

func compressed(t *testing.T, text string) string {
	var out bytes.Buffer
	w, err := xz.NewWriter(&out)
	if err != nil {
		t.Fatal(err)
	}
	w.Write([]byte(text))
	w.Close()
	return out.String()
}

// tinyFolder writes a recording. changes replaces files, or removes those whose text is empty.
func tinyFolder(t *testing.T, changes map[string]string) string {
	files := map[string]string{
		"truth.json":     tinyTruth,
		"spans.jsonl.xz": compressed(t, fmt.Sprintf(spanLine+"\n"+spanLine, 1800000003000, 1, 1800000001000, 2)),
		"logs.jsonl":     fmt.Sprintf(logLine, 1800000002000, 1),
	}
	maps.Copy(files, changes)
	folder := t.TempDir()
	for name, text := range files {
		if text != "" {
			os.WriteFile(filepath.Join(folder, name), []byte(text), 0o600)
		}
	}
	return folder
}

func TestRead(t *testing.T) {
	r, err := Read(tinyFolder(t, nil))
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, p := range r.Pushes {
		got = append(got, fmt.Sprint(p.Received.Unix()%10, p.Logs))
	}
	for _, f := range r.Faults {
		got = append(got, fmt.Sprintf("%s %v %q %d %v %d %s %q", f.Name, f.Blame, f.Environment, f.Start.Unix()%10, f.End.Sub(f.Start), *f.Failed, f.Page, f.Severity))
	}
	want := []string{"1 false", "2 true", "3 false", `lock [db] "" 1 1s 7 may ""`, `quota [api] "staging" 2 1s 2 must "critical"`}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if report := Run(t, r, Options{}); report.Spans != 2 || report.Records != 1 {
		t.Errorf("want 2 spans and 1 record:\n%v", report)
	}
	if _, err := Read(tinyFolder(t, map[string]string{"logs.jsonl": ""})); err != nil {
		t.Errorf("without log records: %v", err)
	}
}

func TestReadSaysWhatToDo(t *testing.T) {
	span := fmt.Sprintf(spanLine, 1800000001000, 1)
	whole := compressed(t, span)
	for _, c := range []struct{ file, text, want string }{
		{"truth.json", "", "name the folder of a recording"},
		{"truth.json", "[", "it must list the faults"},
		{"truth.json", "{}", `has no "faults"`},
		{"truth.json", `{"faults": [{"name": "a", "start": 1800000001, "end": 1800000002}]}`, `fault 1 needs`},
		{"truth.json", `{"faults": [{"name": "a", "start": 1800000001000, "end": 1800000002000, "blame": []}]}`, "correct its times"},
		{"truth.json", strings.Replace(tinyTruth, `"must"`, `"yes"`, 1), `fault 2: "page" is "yes": want`},
		{"truth.json", strings.Replace(tinyTruth, `"critical"`, `"none"`, 1), `want "major" or "critical"`},
		{"spans.jsonl.xz", "", "put one OTLP JSON request a line into spans.jsonl"},
		{"spans.jsonl", "\n", "has no spans"},
		{"spans.jsonl.xz", span, "compress it again"},
		{"spans.jsonl.xz", whole[:len(whole)/2], "compress it again"},
		{"spans.jsonl", span + span[:40], "spans.jsonl, line 2: want a JSON object"},
		{"spans.jsonl", fmt.Sprintf(spanLine, 1800000001, 1), "in Unix milliseconds"},
		{"spans.jsonl", `{"received":1800000001000,"resourceSpans":7}`, "correct or remove the line"},
		{"spans.jsonl", span + fmt.Sprintf(spanLine, 1900000001000, 2), "more than a week"},
		{"logs.jsonl", span, `logs.jsonl, line 1: want an OTLP request with "resourceLogs"`},
	} {
		_, err := Read(tinyFolder(t, map[string]string{c.file: c.text}))
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s with %q: got %v, want %q", c.file, c.text, err, c.want)
		}
	}
}
