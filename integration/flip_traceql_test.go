package integration

import (
	"encoding/json"
	"net/http"
	"net/url"

	"github.com/clewtrace/clew/integration/harness"
)

// askTraceQL finds and counts everything with TraceQL. Missing spans must be reported, and must belong to
// block bad.
func (d *damaged) askTraceQL(a *asker, judge func(where string, k int, seen map[string]int, said string), noted func(said, text string), wrong func(string, ...any), bad int) {
	d.t.Helper()
	ask := func(path, q string, to any) (said string, ok bool) {
		code, said, body := a.get(path+"&completeness=true&q="+url.QueryEscape(q), "")
		noted(said, string(body))
		err := json.Unmarshal(body, to)
		if code != http.StatusOK && said == "" || code == http.StatusOK && err != nil {
			wrong("%s: status %d, %v: %.300s", q, code, err, body)
		}
		return said, code == http.StatusOK
	}
	var found struct {
		Traces []struct {
			TraceID  string
			SpanSets []struct{ Spans []struct{ SpanID string } }
		}
	}
	said, _ := ask("/api/search?limit=1500&spss=100", harness.Everything, &found)
	traces := map[string]map[string]int{}
	for _, tr := range found.Traces {
		if traces[tr.TraceID] != nil {
			wrong("TraceQL: trace %s appears twice", tr.TraceID)
		}
		traces[tr.TraceID] = map[string]int{}
		for _, set := range tr.SpanSets {
			for _, s := range set.Spans {
				traces[tr.TraceID][s.SpanID]++
			}
		}
	}
	total := 0
	for k := range d.Acked {
		judge("TraceQL", k, traces[d.ID(k).String()], said)
		total += harness.Count(d.Owed(k))
	}

	var sum struct{ Series []struct{ Value float64 } }
	said, ok := ask("/api/metrics/query?since=1h", harness.Everything+" | count_over_time()", &sum)
	if !ok {
		return
	}
	counted := 0
	for _, s := range sum.Series {
		counted += int(s.Value)
	}
	most := 0 // that may be missing
	if said != "" && bad >= 0 {
		most = perBlock * harness.SpansPerPush
	}
	if said != "" && bad == all {
		most *= blocksOfDamaged
	}
	if counted > total || counted < total-most {
		wrong("%d spans are counted of %d; the answer says %q", counted, total, said)
	}
}
