package promapi_test

import (
	"encoding/json"
	"fmt"
	"net/url"
	"strconv"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/frontendtest"
	"github.com/clewtrace/clew/frontend/promapi"
	"github.com/clewtrace/clew/integration/lab"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/tenant"
)

func TestFailedConnectionsAreFailedCalls(t *testing.T) {
	l := lab.New(t)
	outage := time.Now().Add(-time.Hour).Truncate(time.Minute)
	var last uint64
	// add adds n traces in a minute of the outage, in which each span is the parent of the next.
	add := func(minute, n int, failed bool, attributes spans.Attributes, names ...string) {
		for range n {
			s := spans.Span{Trace: spans.TraceID(last + 1), Service: "shop", Kind: ptrace.SpanKindClient, Attributes: attributes,
				Start: outage.Add(time.Duration(minute)*time.Minute + time.Second), Duration: time.Millisecond, Status: spans.ErrorIf(failed)}
			for _, name := range names {
				last++
				s.Parent, s.ID, s.Name = s.ID, spans.ID(last), name
				l.Next.Add(s)
			}
		}
	}
	ledger := spans.Attributes{"db.system.name": "postgresql", "server.address": "ledger"}
	unnamed := spans.Attributes{"db.system.name": "postgresql"}
	add(-120, 5, false, ledger, "SELECT")
	add(-120, 5, false, unnamed, "pg-pool.connect")
	add(0, 7, true, ledger, "pg-pool.connect", "pg.connect")
	l.Push(tenant.Single, true)
	add(1, 3, true, ledger, "SELECT", "pg.connect")
	add(2, 20, true, ledger, "SELECT")
	add(2, 9, true, ledger, "sql.rows")
	// Only the earlier spans tell whose pool this is.
	add(3, 4, true, unnamed, "pg-pool.connect")
	add(3, 2, true, spans.Attributes{"server.address": "bank.example"}, "tcp.connect")
	l.Push(tenant.Single, false)

	api := promapi.New(frontend.DefaultConfig(), l.Querier, frontend.Options{}, promapi.Options{})
	const failed, all = "traces_service_graph_request_failed_total", "traces_service_graph_request_total"
	for _, c := range []struct {
		minute int
		query  string
		want   float64
	}{
		{1, `increase(` + failed + `{client="shop", server="ledger", connection_type="database"}[1m])`, 7},
		{1, `sum(rate(` + failed + `[1m])) / sum(rate(` + all + `[1m]))`, 1},
		{2, `increase(` + failed + `{server="ledger"}[1m])`, 3},
		{3, `increase(` + failed + `{server="ledger"}[1m])`, 20},
		{4, `increase(` + failed + `{server="ledger"}[1m])`, 4},
		{4, `sum(increase(` + failed + `[4m]))`, 34},
		{4, `sum(increase(` + failed + `{client="shop"}[3d]))`, 34},
		{4, `sum(` + all + `)`, 39},
		{4, `sum(traces_service_graph_request_client_seconds_count)`, 28},
		{4, `sum(` + failed + `{server="other"}) or vector(0)`, 0},
	} {
		v := url.Values{"query": {c.query}, "time": {fmt.Sprint(outage.Unix() + int64(60*c.minute))}}
		w := frontendtest.Get(api, promapi.Prefix+"/api/v1/query?"+v.Encode())
		var got struct {
			Data struct{ Result []struct{ Value [2]any } }
		}
		err := json.Unmarshal(w.Body.Bytes(), &got)
		if err != nil || len(got.Data.Result) != 1 || got.Data.Result[0].Value[1] != strconv.FormatFloat(c.want, 'f', -1, 64) {
			t.Errorf("%s in minute %d: want %v, got %s", c.query, c.minute, c.want, w.Body)
		}
	}
}
