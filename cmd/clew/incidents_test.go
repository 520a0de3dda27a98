package main

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend/incidents"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// twoOutages returns a call every two seconds. Most fail from 55 to 48 minutes ago, and again from 25 to 18.
func twoOutages(now time.Time) string {
	var spans []string
	for ago := 80 * time.Minute; ago > -5*time.Minute; ago -= 2 * time.Second {
		status, start := "{}", now.Add(-ago).UnixNano()
		switch m := ago.Minutes(); {
		case m < 25 && m > 18:
			status = fmt.Sprintf(`{"code": 2, "message": %q}`, []string{"Quagga7b", "Quagga7b", "remains"}[len(spans)%3])
		case m < 55 && m > 48:
			status = `{"code": 2, "message": "Okapi3a"}`
		}
		spans = append(spans, fmt.Sprintf(`{"traceId": "%032x", "spanId": "00000000000000a1", "name": "charge", "kind": 2, "status": %s,
			"startTimeUnixNano": "%d", "endTimeUnixNano": "%d"}`, len(spans)+1, status, start, start+20e6))
	}
	return `{"resourceSpans": [{"resource": {"attributes": [{"key": "service.name", "value": {"stringValue": "pay"}}]},
		"scopeSpans": [{"spans": [` + strings.Join(spans, ",") + `]}]}]}`
}

func TestDeletionSparesIncidentsOfOtherTimes(t *testing.T) {
	effort.Require(t, effort.Full)
	c := testConfig(t)
	c.Deletion.Enabled, c.Findings.HistoryInterval = true, time.Second
	runFor(t, c, func(addr map[string]string) {
		api := "http://" + addr["ports.jaeger"] + "/api/clew/"
		post := func(url, body string) string {
			code, answer := send(t, "POST", url, body, "Content-Type", "application/json")
			if code >= 300 {
				t.Fatalf("%s: %d %s", url, code, answer)
			}
			return answer
		}
		past := func() []incidents.Incident {
			_, body := fetch(t, api+"incidents")
			var h incidents.History
			if err := json.Unmarshal([]byte(body), &h); err != nil || len(h.Incidents) != 2 {
				t.Fatalf("%s: %v", body, err)
			}
			return h.Incidents
		}
		rounds := func() int {
			_, metrics := fetch(t, "http://"+addr["ports.tempo"]+"/metrics")
			n, _ := strconv.Atoi(regexp.MustCompile(`findings_evaluations_total{outcome="ok"} (\d+)`).FindStringSubmatch(metrics)[1])
			return n
		}
		post("http://"+addr["ports.otlp_http"]+"/v1/traces", twoOutages(time.Now()))
		first := rounds()
		testwait.Until(t, "a round has seen all spans", func() bool { return rounds() >= first+2 })
		before := past()
		if before[1].Finding.Message != "Okapi3a" || before[0].Finding.Message != "Quagga7b" {
			t.Fatal(before[1].Finding.Summary, before[0].Finding.Summary)
		}

		const query = `"query": "{ statusMessage = \"Quagga7b\" }"`
		if receipt := post(api+"deletions?wait=1m", `{`+query+`, "dryRun": true}`); !strings.Contains(receipt, "lose their details: 1.") {
			t.Error(receipt)
		}
		post(api+"deletions?wait=1m", `{`+query+`}`)
		after := past()
		text, _ := json.Marshal(after)
		if strings.Contains(string(text), "Quagga7b") || after[1].Seen != before[1].Seen || after[1].Finding.Message != "Okapi3a" || after[0].Finding.Message != "remains" {
			t.Errorf("the earlier one was computed at %d, and now they are %s", before[1].Seen, text)
		}
	})
}
