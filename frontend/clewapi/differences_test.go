package clewapi

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/differences"
	ft "github.com/clewtrace/clew/frontend/frontendtest"
	"github.com/clewtrace/clew/integration/lab"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/storage/storagetest/spans"
)

var comparedStart = time.Unix(1_700_000_040, 0) // a whole minute

// comparedAPI has 20 minutes of a service with a call a second on six pods. In the last five, two pods have a
// new version, whose calls all fail.
func comparedAPI(t *testing.T) http.Handler {
	batch := spans.New()
	for i := range 1200 {
		pod, version := i%6, "1"
		if i >= 900 && pod < 2 {
			version = `2 "b"`
		}
		s := spans.Span{Trace: [16]byte{1, byte(i >> 8), byte(i)}, ID: [8]byte{1}, Name: "charge", Kind: ptrace.SpanKindServer,
			Service: "pay", Version: version, Resource: spans.Attributes{"k8s.pod.name": fmt.Sprint("pay-", version[:1], pod)},
			Start: comparedStart.Add(time.Duration(i)*time.Second + time.Millisecond), Duration: 5 * time.Millisecond,
			Attributes: spans.Attributes{"request": fmt.Sprint(i), "dice": i % 7, "http.status_code": 200}}
		if version != "1" {
			s.Status, s.Message = ptrace.StatusCodeError, "no key"
			s.Attributes["http.status_code"] = 500
			s.Attributes["odd name"] = true
		}
		batch.Add(s)
	}
	q := lab.QuerierOver(t, querier.DefaultConfig(), lab.SetOf(t, batch, comparedStart))
	return New(frontend.DefaultConfig(), q, frontend.Options{MaxMetricsRange: 24 * time.Hour})
}

func TestDifferences(t *testing.T) {
	h := comparedAPI(t)
	ask := func(params ...string) string {
		v := url.Values{"start": {fmt.Sprint(comparedStart.Unix())}, "end": {fmt.Sprint(comparedStart.Unix() + 1200)}}
		for i := 0; i < len(params); i += 2 {
			v.Set(params[i], params[i+1])
		}
		w := ft.Get(h, "/api/clew/differences?"+v.Encode())
		var d differences.Differences
		if err := json.Unmarshal(w.Body.Bytes(), &d); err != nil || w.Code != 200 || d.Attributes == nil {
			return fmt.Sprint(w.Code, " ", w.Body)
		}
		text := fmt.Sprintf("%d/%d", d.Selected, d.Rest)
		for _, a := range d.Attributes {
			v := a.Values[0]
			if text += fmt.Sprintf("; %s %.2f %.2f", v.Condition, v.Selected, v.Rest); a.Restates {
				text += " restates"
			}
		}
		return text
	}
	for _, c := range []struct{ got, want string }{
		{ask("selection", "{ status = error }"), `100/1100; resource.service.version = "2 \"b\"" 1.00 0.00; span."odd name" = true 1.00 0.00; resource.k8s.pod.name = "pay-20" 0.50 0.00; ` +
			`span.http.status_code = 500 1.00 0.00 restates; status = error 1.00 0.00 restates; statusMessage = "no key" 1.00 0.00 restates.`},
		{ask("selectionStart", fmt.Sprint(comparedStart.Unix()+900), "limit", "1"), `300/900; resource.service.version = "2 \"b\"" 0.33 0.00.`},
		{ask("q", "{ status != error } | order by duration", "selection", "{ .dice = 3 }"), " span.dice = 3 1.00 0.00 restates."},
		{ask("selection", "{ duration > 1s }"), "0/1200."},
		{ask(), "400 {\"error\":\"parameter selection: is missing"},
		{ask("selection", "{ satus = error }"), "parameter selection: column 3"},
		{ask("selection", "{} >> {}"), "one pair of braces"},
		{ask("selection", "{}", "q", "{} | rate()"), "parameter q: want spans"},
		{ask("selection", "{}", "limit", "0"), "from 1 to 1000"},
		{ask("selectionStart", "5", "selectionEnd", "4"), "after selectionStart"},
	} {
		if !strings.Contains(c.got+".", c.want) {
			t.Errorf("got  %s\nwant %s", c.got, c.want)
		}
	}
}

func TestFrequentValues(t *testing.T) {
	h := comparedAPI(t)
	// A span starts at each end of this range, and a search has only the first.
	from := comparedStart.Add(600*time.Second + time.Millisecond)
	to := from.Add(599 * time.Second)
	for params, want := range map[string]string{
		"":                                  `599 100 false; status = unset 499; span.http.status_code = 200 499`,
		"service=pay&minDuration=1ms":       `599 100 false; status = unset 499`,
		`tags={"error":"true"}`:             `100 100 false; resource.k8s.pod.name = "pay-20" 50`,
		"q={ !(span.\"odd name\" = true) }": `499 0 false; resource.k8s.pod.name = "pay-12" 100`,
		"service=nobody":                    `0 0 false.`,
		"start=1600000000":                  `1199 100 true`,
		"q={ } | rate()":                    "400 parameter q: is a metrics query",
	} {
		v, _ := url.ParseQuery(params)
		v.Add("start", from.Format(time.RFC3339Nano))
		v.Add("end", to.Format(time.RFC3339Nano))
		w := ft.Get(h, "/api/clew/frequent-values?"+v.Encode())
		var f struct {
			differences.Frequent
			Sample bool
			Error  string
		}
		if err := json.Unmarshal(w.Body.Bytes(), &f); err != nil {
			t.Fatal(err)
		}
		got := fmt.Sprint(w.Code, " ", f.Error)
		if f.Attributes != nil {
			got = fmt.Sprint(f.Spans, f.Failed, f.Sample)
		}
		for _, a := range f.Attributes {
			got += fmt.Sprint("; ", a.Values[0].Condition, " ", a.Values[0].Spans)
		}
		for part := range strings.SplitSeq(want, "; ") {
			if !strings.Contains(got+".", part) {
				t.Errorf("%s:\n got %s\nwant %s", params, got, part)
			}
		}
	}
}
