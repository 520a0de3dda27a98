package deletions

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/tenant"
)

// TestEachFieldNullEmptyOrZero replaces each field that says what is deleted, in each kind of request.
func TestEachFieldNullEmptyOrZero(t *testing.T) {
	l := newLab(t)
	for _, valid := range []map[string]any{
		{"all": true},
		{"traceIds": []string{"1"}},
		{"query": "{ .a = 1 }", "start": "now-2h", "end": "now-1h"},
	} {
		for _, field := range []string{"traceIds", "query", "all", "start", "end", "attribute", "dryRun"} {
			for _, slip := range []string{`null`, `""`, `" "`, `0`, `[]`, `[null]`, `[""]`, `{}`} {
				request := maps.Clone(valid)
				request[field] = json.RawMessage(slip)
				if isUnused(valid, field, slip) {
					continue // see TestUnusedFieldsAreAccepted
				}
				body, _ := json.Marshal(request)
				if code, text := l.send("POST", "?wait=0s", string(body)); code != http.StatusBadRequest {
					t.Errorf("%s: %d %s", body, code, text)
				}
			}
		}
	}
	for body, want := range map[string]string{
		`{"all": true, "attribute": null}`:                         `\"attribute\" is null`,
		`{"query": "{ .a = 1 }", "start": null}`:                   `\"start\" is null`,
		`{"all": true, "dryRun": true, "DryRun": false}`:           "given twice",
		`{"all": true, "attribute": "a", "attribute": "b"}`:        "given twice",
		`{"query": "{ .a = 1 }", "end": "now-7"}`:                  "end: ",
		`{"query": "{ .a = 1 }", "end": "now-d"}`:                  "end: ",
		`{"query": "{ .a = 1 }", "end": 2026123005}`:               "ambiguous",
		`{"query": "{ .a = 1 }", "start": "1970-01-21T19:37:00Z"}`: "wrong unit",
		`{"query": "{ .a = 1 }", "start": 3600}`:                   "1970-01-01T01:00:00Z",
		`{"query": "{ .a = 1 }", "start": "1970-01-01"}`:           "the time 0",
		`{"query": "{ .a = 1 && has(\"\") || has(\"ann\") }"}`:     "any empty value",
		"{\"query\": \"{ .user != \\\"Jos\xe9\\\" }\"}":            "UTF-8",
	} {
		if code, text := l.send("POST", "?wait=0s", body); code != http.StatusBadRequest || !strings.Contains(text, want) {
			t.Errorf("%s: %d %s, want %q", body, code, text, want)
		}
	}
	for _, params := range []string{"?wait=30", "?wait=0s&wait=0s", "?attribute=a", "?dryRun"} {
		if code, text := l.send("POST", params, `{"all": true}`); code != http.StatusBadRequest {
			t.Errorf("%s: %d %s", params, code, text)
		}
	}
	l.o.Multitenancy = false
	if code, text := l.send("POST", "?wait=0s", `{"query": "{}", "end": "now"}`); code != http.StatusBadRequest || !strings.Contains(text, "multitenancy is off") {
		t.Errorf("a query for one tenant, without multitenancy: %d %s", code, text)
	}
	if _, err := l.submitRedaction(t.Context(), message(1, "a", 3, string(message(1, "{ .a = 1 }")))); err == nil || !strings.Contains(err.Error(), "multitenancy is off") {
		t.Errorf("the same in Tempo's API: %v", err)
	}
	l.expectEmptyStore()

	l.o.Multitenancy = true
	r, stored := l.submit(`{"Query": "{ .a = 1 }", "all": false, "DRYRUN": true, "reason": null, "user": null, "now": null}`, tenant.Header, "a")
	if !stored.DryRun || stored.Query != "{ .a = 1 }" {
		t.Errorf("harmless nulls and other cases: %+v", stored)
	}
	if code, text := l.send("POST", "/"+r.ID+"/now?now=false", ""); code != http.StatusBadRequest {
		t.Errorf("now: %d %s", code, text)
	}
	if code, text := l.send("POST", "/"+r.ID+"/cancel?by=ann", `{"reason": "wrong query"}`); code != http.StatusOK || !strings.Contains(text, "canceled") {
		t.Errorf("cancel: %d %s", code, text)
	}
}

// unusedFields has, for each way to select some traces, the values that say that another field is not used.
var unusedFields = map[string][][2]string{
	"traceIds": {{"query", `null`}, {"query", `""`}, {"all", `null`}, {"start", `null`}, {"end", `null`}},
	"query":    {{"traceIds", `null`}, {"traceIds", `[]`}, {"all", `null`}},
}

func isUnused(request map[string]any, field, value string) bool {
	for selector, unused := range unusedFields {
		if request[selector] != nil && slices.Contains(unused, [2]string{field, value}) {
			return true
		}
	}
	return false
}

func TestUnusedFieldsAreAccepted(t *testing.T) {
	l := newLab(t)
	for _, c := range []struct {
		selector, value string
		want            deletion.Kind
	}{{"traceIds", `["1"]`, deletion.ByIDs}, {"query", `"{ .a = 1 }"`, deletion.ByQuery}} {
		for _, unused := range unusedFields[c.selector] {
			body := fmt.Sprintf(`{%q: %s, %q: %s}`, unused[0], unused[1], c.selector, c.value)
			if _, stored := l.submit(body, tenant.Header, "a"); stored.Kind != c.want {
				t.Errorf("%s: %+v", body, stored)
			}
		}
	}
}

func TestEndInMinutesThatMayBeMonths(t *testing.T) {
	const both = "minutes (now-6m0s) or months (now-183d)"
	for _, c := range []struct{ start, end, says string }{
		{"", "now-6m", both}, {"", " Now-6m ", both}, {"", "now-6M", both}, {"now-365d", "now-6m", both},
		{"now-180d", "now-6m", ""}, {"now-12m", "now-6m", ""}, {"now-6m", "", ""},
		{"", "now-6m0s", ""}, {"", "now-183d", ""}, {"", "now-30m", ""}, {"", "now-47m", ""}, {"", "now-1h6m", ""},
	} {
		_, _, err := (&Request{Start: Time(c.start), End: Time(c.end)}).timeRange(time.Now())
		if (err != nil) != (c.says != "") || !strings.Contains(fmt.Sprint(err), c.says) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestAmbiguousTimesNameBothReadings(t *testing.T) {
	now := time.Date(2026, 12, 30, 9, 0, 0, 0, time.UTC)
	for text, readings := range map[string][2]string{
		"2026":                {"2026-01-01T00:00:00Z", "1970-01-01T00:33:46Z"},
		"202612":              {"2026-12-01T00:00:00Z", "1970-01-03"},
		"20261230":            {"2026-12-30T00:00:00Z", "1970-08-23"},
		"20261230.0730":       {"2026-12-30T00:00:00Z", "1970-08-23"},
		"2026123005":          {"2026-12-30T05:00:00Z", "2034-03-16"},
		"202612300730":        {"2026-12-30T07:30:00Z", "1976-06-03"},
		"20261230073015":      {"2026-12-30T07:30:15Z", "after the year 2262"},
		"20261230073015123":   {"2026-12-30T07:30:15Z", "after the year 2262"},
		"now-3M":              {"minutes (now-3m0s)", "months (now-92d)"},
		"2026-12-30 07:30:00": {"2026-12-30T07:30:00Z", "local time"},
		"01/02/2026":          {"2026-02-01", "2026-01-02"},
	} {
		if _, err := ParseBound(text, now); err == nil || !strings.Contains(err.Error(), readings[0]) || !strings.Contains(err.Error(), readings[1]) {
			t.Errorf("%s: %v, want %q", text, err, readings)
		}
	}
	// Dates in other orders or with a mistake, and numbers with a digit more or less.
	for _, text := range []string{"0", "0.0", "1", "2612300730", "3012202605", "1230202605", "2026123024", "2026123007301", "179862120", "17986212000", "179862120000"} {
		if got, err := ParseBound(text, now); err == nil {
			t.Errorf("%s is read as %s", text, timeText(got))
		}
	}
	for at := now.AddDate(-9, 0, 0); at.Before(now.AddDate(0, 11, 0)); at = at.Add(100003 * time.Second) {
		for _, n := range []int64{at.Unix(), at.UnixMilli(), at.UnixMicro(), at.UnixNano()} {
			if got, err := ParseBound(fmt.Sprint(n), now); err != nil || int64(got) != at.UnixNano() {
				t.Fatalf("%d: %d, %v", n, got, err)
			}
		}
	}
}

func TestRedactionOfTempoIsReadStrictly(t *testing.T) {
	at, query := time.Date(2026, 1, 2, 0, 0, 0, 0, time.UTC), string(message(1, "{ .a = 1 }"))
	for _, field := range []int{fieldStart, fieldEnd} {
		for _, n := range []int64{at.Unix(), at.UnixMilli(), at.UnixMicro()} {
			_, _, err := decodeRedaction(message(fieldSelector, query, field, int(n)))
			if err == nil || !strings.Contains(err.Error(), "1970-01-") || !strings.Contains(err.Error(), "2026-01-02T00:00:00Z") {
				t.Errorf("field %d is %d: %v", field, n, err)
			}
		}
	}
	for _, beginning := range []int{1, int(time.Second)} {
		q, _, err := decodeRedaction(message(fieldSelector, query, fieldStart, beginning, fieldEnd, int(at.UnixNano())))
		if err != nil {
			t.Fatal(err)
		}
		if r, _, err := q.check(at); err != nil || r.Start != 0 || r.End != uint64(at.UnixNano())+1 {
			t.Errorf("from %d: %+v, %v", beginning, r, err)
		}
	}
	for name, request := range map[string][]byte{
		"two modes":     message(fieldSelector, query, fieldMode, modeDryRun, fieldMode, 0),
		"two selectors": message(fieldSelector, query, fieldSelector, query),
		"two queries":   message(fieldSelector, query+query),
		"an empty ID":   message(fieldTraceIDs, ""),
	} {
		if _, _, err := decodeRedaction(request); err == nil {
			t.Errorf("%s: accepted", name)
		}
	}
}
