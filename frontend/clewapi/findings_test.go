package clewapi

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	ft "github.com/clewtrace/clew/frontend/frontendtest"
	"github.com/clewtrace/clew/frontend/incidents/findings"
)

func TestFindings(t *testing.T) {
	h := comparedAPI(t)
	ask := func(minutes int64, more string) (found []findings.Finding, body string) {
		w := ft.Get(h, fmt.Sprintf("/api/clew/findings?end=%d%s", comparedStart.Unix()+60*minutes, more))
		var a struct{ Findings []findings.Finding }
		if err := json.Unmarshal(w.Body.Bytes(), &a); err != nil {
			t.Fatal(err)
		}
		return a.Findings, strings.TrimSpace(w.Body.String())
	}
	found, body := ask(20, "")
	if len(found) != 1 || strings.Contains(body, "incomplete") || strings.Contains(body, "until") {
		t.Fatal(body)
	}
	f := found[0]
	want := `33 % of the requests to pay (charge) fail since 22:29 UTC. 33 % of the calls to pay fail. ` +
		`Error rate of pay (charge): 0 % → 33 % on average, in 300 calls. ` +
		`100 % of the failed calls have resource.service.version = "2 \"b\"", and 0 % of the others. The most common error is "no key". About 100 requests failed.`
	if f.Summary != want || len(f.Causes) != 1 || f.Causes[0].Value != `2 "b"` || f.Since != comparedStart.UnixMilli()+900e3 ||
		f.Selection != `{ resource.service.name = "pay" && span:operation = "charge" && kind = server && span:outcome = "failed" }` {
		t.Errorf("%s\n%s", f.Summary, body)
	}
	// The newest calls that failed, and that came before.
	if f.Example == nil || f.Normal == nil || f.Example.TraceID[:6] != "0104ab" || f.Normal.TraceID[:6] != "010383" {
		t.Errorf("examples: %s", body)
	}
	if v := f.Series.Values; len(v) != 60 || v[39] != nil || *v[54] != 0 || *v[55] != 1.0/3 {
		t.Errorf("series: %s", body)
	}
	if quick, body := ask(20, "&causes=false&service=pay"); len(quick) != 1 || quick[0].ID != f.ID || quick[0].Example != nil || !strings.Contains(body, `"causes":[]`) {
		t.Errorf("without causes: %s", body)
	}
	for want, body := range map[string]func() ([]findings.Finding, string){
		`{"findings":[]}`:  func() ([]findings.Finding, string) { return ask(15, "") },
		`"findings":[]`:    func() ([]findings.Finding, string) { return ask(20, "&service=other") },
		"parameter causes": func() ([]findings.Finding, string) { return ask(20, "&causes=perhaps") },
	} {
		if _, got := body(); !strings.Contains(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
