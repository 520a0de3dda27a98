package replay

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/klauspost/compress/s2"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/frontend/incidents"
	"github.com/clewtrace/clew/frontend/notify"
	"github.com/clewtrace/clew/frontend/notify/alertmanager"
	"github.com/clewtrace/clew/frontend/remotewrite"
	"github.com/clewtrace/clew/frontend/ruler"
	"github.com/clewtrace/clew/integration/lab"
	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/internal/engine/call"
	"github.com/clewtrace/clew/internal/engine/promeval"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/recent"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// planted matches every value that the tests of this file plant, also if it is cut or escaped.
var planted = regexp.MustCompile(`(?i)hush|Zq8XvK2|7946.{0,3}0958`)

// secrets has a text of each kind that its form gives away.
var secrets = []string{
	"/v1/rates?api_key=hush&base=hush",
	"postgres://app:hush@db/shop",
	"Authorization: Bearer hush4711",
	`{"token": "hush"}`,
	"/hook/Zq8XvK2mTb7WnR4pLc9YdF3s",
	"SELECT a FROM t WHERE name = 'hush'",
	"Key (name)=(hush) already exists",
	"ann.hush@example.com",
	"+44 20 7946 0958",
}

// plantedCall is the spans and the log record of one request.
type plantedCall struct {
	resource       pcommon.Map
	scope          pcommon.InstrumentationScope
	server, client ptrace.Span
	record         plog.LogRecord
	n              int
}

// planting puts secrets into the requests of one service that fail, so that they look like the cause.
type planting struct {
	service string
	plant   func(c *plantedCall)
	// told is what its page must say.
	told string
}

func attribute(service, key, told string, values ...string) planting {
	return planting{service, func(c *plantedCall) { c.server.Attributes().PutStr(key, values[c.n%len(values)]) }, told}
}

func exceptionIn(attributes pcommon.Map, message string) {
	attributes.PutStr("exception.type", "RateError")
	attributes.PutStr("exception.message", message)
	attributes.PutStr("exception.stacktrace", "RateError: "+message+"\n\tat a.B.c(B.java:1)\nCaused by: java.io.IOException: no reply, "+secrets[0]+"\n\tat a.D.e(D.java:2)")
}

// everywhere plants one secret in every field.
func everywhere(service, secret string) planting {
	return planting{service + " " + secret, func(c *plantedCall) {
		c.scope.SetName(secret)
		c.scope.SetVersion(secret)
		all := []pcommon.Map{c.resource, c.scope.Attributes(), c.record.Attributes()}
		for _, s := range []ptrace.Span{c.server, c.client} {
			s.Status().SetMessage(secret)
			s.TraceState().FromRaw("a=" + secret)
			event := s.Events().AppendEmpty()
			event.SetName(secret)
			thrown := s.Events().AppendEmpty()
			thrown.SetName("exception")
			exceptionIn(thrown.Attributes(), secret)
			link := s.Links().AppendEmpty()
			link.SetTraceID(spans.TraceID(1))
			link.SetSpanID(spans.ID(1))
			link.TraceState().FromRaw("a=" + secret)
			all = append(all, s.Attributes(), event.Attributes(), link.Attributes())
		}
		for _, attributes := range all {
			attributes.PutStr("note", secret)
			attributes.PutStr(secret, "key")
			attributes.PutEmptySlice("notes").AppendEmpty().SetStr(secret)
			attributes.PutEmptyMap("more").PutStr("note", secret)
		}
		c.resource.PutStr("service.version", secret)
		c.record.Body().SetStr(secret)
		c.record.SetEventName(secret)
		c.record.SetSeverityText(secret)
		exceptionIn(c.record.Attributes(), secret)
	}, service}
}

func TestNothingPlantedIsSent(t *testing.T) {
	var byForm []planting
	for i, secret := range secrets {
		byForm = append(byForm, everywhere(fmt.Sprint("shop", i), secret))
	}
	t.Run("every field", func(t *testing.T) { checkPlantings(t, byForm) })
	t.Run("one field", func(t *testing.T) {
		checkPlantings(t, []planting{
			attribute("query", "url.query", "url.query q=<hidden>", "q=hush"),
			attribute("header", "http.request.header.authorization", "http.request.header.authorization <hidden>", "hush", "hushed"),
			attribute("key", "Shop.apiKey", "Shop.apiKey <hidden>", "hush"),
			attribute("sql", "db.statement", "SELECT a FROM t WHERE b = ?", "SELECT a FROM t WHERE b = 'hush'"),
			attribute("redis", "db.query.text", "SET greeting <hidden>", "SET greeting hush"),
			attribute("mails", "app.user.email", "those of 3 customers", "a.hush@example.com", "b.hush@example.com", "c.hush@example.com"),
			attribute("users", "app.user.id", "those of 2 customers", "hush1", "hush2"),
			attribute("mail", "enduser.id", "those of 1 customer", "hush@example.com"),
			attribute("phone", "contact.phone_number", "1 customer", "2079460958"),
			attribute("one", "customer.id", "customer.id c-1042", "c-1042"),
			{"long", func(c *plantedCall) { c.server.Status().SetMessage(strings.Repeat("no ", 43) + "ann.hush@example.com") }, "no no <hidden>"},
			{"logged", func(c *plantedCall) { exceptionIn(c.record.Attributes(), "no rate for hush@example.com") }, "no reply, /v1/rates?api_key=<hidden>"},
			{"named", func(c *plantedCall) { c.server.SetName("HSET cart:hush item hush") }, "HSET cart:<hidden> <hidden>"},
		})
	})
}

const (
	calmMinutes    = 20
	failingMinutes = 7
	callsAMinute   = 30
)

func checkPlantings(t *testing.T, plantings []planting) {
	start := time.Date(2040, 3, 2, 9, 0, 0, 0, time.UTC)
	lab.At(t, start, func(t *testing.T) {
		cfg := limits.DefaultConfig()
		cfg.Findings.Notify = true
		p := newProcess(t, cfg, (*Past)(nil).stored(t))
		var got outside
		p.startSending(&got)
		report := &Report{Dropped: map[string]int{}}
		for minute := range calmMinutes + failingMinutes {
			advanceTo(start.Add(time.Duration(minute+1) * time.Minute))
			for _, push := range plantedMinute(plantings, start, minute) {
				p.push(push, report)
			}
		}
		advanceTo(time.Now().Add(time.Minute))
		history, err := p.keeper.List(t.Context(), p.querier, tenant.Single, &incidents.Query{End: time.Now().Add(time.Hour), Limit: 100})
		p.must(err)
		p.stop()

		for to, text := range got.bodies {
			if at := planted.FindStringIndex(text); at != nil {
				t.Errorf("%s has got %q", to, text[max(at[0]-200, 0):min(at[1]+100, len(text))])
			}
		}
		for _, to := range []string{"slack", "pagerduty", "webhook", "alertmanager"} {
			text := strings.NewReplacer(`\u003c`, "<", `\u003e`, ">", `\u0026lt;`, "<", `\u0026gt;`, ">").Replace(got.bodies[to])
			pages := ""
			for line := range strings.Lines(text) {
				if strings.Contains(line, "ClewFinding") {
					pages += line
				}
			}
			for _, one := range plantings {
				if !strings.Contains(pages, one.told) {
					t.Errorf("%s has no page that says %q", to, one.told)
				}
			}
			if !strings.Contains(text, "Failing calls of") {
				t.Errorf("%s has no alert of the rule", to)
			}
		}
		for _, metric := range []string{"traces_spanmetrics_calls_total", "traces_service_graph_request_total", "shop:calls", "trace_id"} {
			if !strings.Contains(got.bodies["metrics"], metric) {
				t.Errorf("remote write has not sent %s", metric)
			}
		}
		for _, in := range history.Incidents {
			f := in.Finding
			words, _ := json.Marshal([]any{f.Title, f.Summary, f.Details, f.Message, f.RootCause, f.Statement, f.Causes})
			if planted.Match(words) {
				t.Errorf("an incident is stored with %s", words)
			}
		}
	})
}

// plantedMinute returns the traffic of a minute. In the last ones every second request fails.
func plantedMinute(plantings []planting, start time.Time, minute int) []Push {
	traces := ptrace.NewTraces()
	logs := plog.NewLogs()
	for i, one := range plantings {
		// What is in the name of a service is in the names of its operations and its peer too.
		_, secret, _ := strings.Cut(one.service, " ")
		for n := range callsAMinute {
			id := uint64((minute*len(plantings)+i)*callsAMinute + n + 2)
			at := start.Add(time.Duration(minute)*time.Minute + time.Duration(n)*time.Minute/callsAMinute)
			fails := minute >= calmMinutes && n%2 == 0
			batch := spans.From(traces)
			s := spans.Span{Trace: spans.TraceID(id), ID: spans.ID(1), Service: one.service, Name: strings.TrimSpace("order " + secret), Kind: ptrace.SpanKindServer,
				Start: at, Duration: 20 * time.Millisecond, Status: spans.ErrorIf(fails)}
			c := plantedCall{n: n / 2, server: batch.Add(s)}
			s.ID = spans.ID(2)
			s.Parent = spans.ID(1)
			s.Kind = ptrace.SpanKindClient
			s.Duration /= 2
			s.Status = spans.ErrorIf(fails && secret != "")
			s.Attributes = spans.Attributes{"peer.service": "partner of " + one.service}
			c.client = batch.Join(s)
			if !fails {
				continue
			}
			last := traces.ResourceSpans().At(traces.ResourceSpans().Len() - 1)
			c.resource = last.Resource().Attributes()
			c.scope = last.ScopeSpans().At(0).Scope()
			ofLogs := logs.ResourceLogs().AppendEmpty()
			c.record = ofLogs.ScopeLogs().AppendEmpty().LogRecords().AppendEmpty()
			c.record.SetTraceID(s.Trace)
			c.record.SetSpanID(s.Parent)
			c.record.SetTimestamp(c.server.EndTimestamp())
			c.record.SetSeverityNumber(plog.SeverityNumberError)
			one.plant(&c)
			last.Resource().CopyTo(ofLogs.Resource())
		}
	}
	pushes := []Push{{OTLP: spans.From(traces).OTLP()}}
	if logs.LogRecordCount() > 0 {
		otlp, _ := new(plog.ProtoMarshaler).MarshalLogs(logs)
		pushes = append(pushes, Push{OTLP: otlp, Logs: true})
	}
	return pushes
}

// outside records what leaves Clew, by the first label of its host. Each request is a line.
type outside struct {
	mu     sync.Mutex
	bodies map[string]string
}

func (o *outside) add(to string, body []byte) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.bodies == nil {
		o.bodies = map[string]string{}
	}
	o.bodies[to] += string(body) + "\n"
}

func (o *outside) RoundTrip(r *http.Request) (*http.Response, error) {
	defer r.Body.Close()
	body, err := io.ReadAll(r.Body)
	if err == nil && r.Header.Get("Content-Encoding") == "snappy" {
		body, err = s2.Decode(nil, body)
	}
	o.add(strings.TrimSuffix(r.URL.Host, ".invalid"), body)
	return &http.Response{StatusCode: http.StatusOK, Header: http.Header{}, Body: io.NopCloser(bytes.NewReader(nil))}, err
}

func (o *outside) Post(_ context.Context, _ string, _ tenant.ID, alerts []alertmanager.Alert) error {
	for _, a := range alerts {
		body, err := json.Marshal(a)
		if err != nil {
			return err
		}
		o.add("alertmanager", body)
	}
	return nil
}

const (
	allReceivers = `
receivers:
  - {name: slack, slack: {url: "https://slack.invalid/"}}
  - {name: pagerduty, pagerduty: {url: "https://pagerduty.invalid/", routing_key: "00000000000000000000000000000000"}}
  - {name: webhook, webhook: {url: "https://webhook.invalid/"}}
routes:
  - {receivers: [slack, pagerduty, webhook]}
`
	// unaskingRules ask for no label, and so get all.
	unaskingRules = `
groups:
  - name: shop
    interval: 2m
    rules:
      - alert: Failing
        expr: rate(traces_spanmetrics_calls_total{status_code="STATUS_CODE_ERROR"}[5m]) > 0
        annotations:
          summary: 'Failing calls of {{ $labels.service }}: {{ $labels.span_name | urlquery }}'
          description: '{{ range query "traces_service_graph_request_total" }}{{ .Labels.server | toUpper }} {{ end }}'
      - record: shop:calls
        expr: rate(traces_spanmetrics_calls_total[5m])
`
	oneTarget = `targets: [{name: main, endpoint: "https://metrics.invalid/", version: 1}]`
)

// startSending is like start, with every kind of receiver, rules and remote write.
func (p *process) startSending(to *outside) {
	t := p.t
	file := func(text string) string {
		path := filepath.Join(t.TempDir(), "file.yaml")
		p.must(os.WriteFile(path, []byte(text), 0o600))
		return path
	}
	in := p.ingester
	store := in.Blocks.Store()
	queries := querier.DefaultConfig()
	p.querier = frontend.InEnvironment(call.To(querier.New(queries, recent.Alone(in.Identity(), in), in.Blocks, querier.Options{Limits: p.limits})))
	duties := duty.New(duty.Options{Store: store, Logger: p.logger})

	rules := ruler.DefaultConfig()
	rules.Path = file(unaskingRules)
	notifier, err := notify.New(notify.Options{Alertmanagers: []string{"https://alertmanager.invalid"}, Poster: to,
		File: file(allReceivers), Reload: receiversReload, Transport: to, Store: store, UIOf: rules.UIOf, Logger: p.logger})
	p.must(err)
	p.keeper = incidents.New(incidents.DefaultConfig(), incidents.Options{
		Querier: p.querier, Store: store, Limits: p.limits.Of, Notifier: notifier, Logger: p.logger,
		QueryOffset: rules.QueryOffset, MaxMetricsRange: queries.BackgroundRange(),
		Traffic:    func(id tenant.ID) traffic.Rules { return traffic.RulesOf(p.limits, id) },
		Link:       func(id tenant.ID, incident string) string { return rules.UIOf(id) + "/incident/" + incident },
		Tombstones: func(context.Context, tenant.ID) ([]incidents.Tombstone, error) { return nil, nil },
	})
	targets := remotewrite.DefaultConfig()
	targets.File = file(oneTarget)
	writer, err := remotewrite.New(targets, remotewrite.Options{Source: p.querier, Duties: duties, Limits: p.limits.Of, Transport: to, Logger: p.logger})
	p.must(err)
	r, err := ruler.New(rules, ruler.Options{Querier: p.querier, PromQL: promeval.DefaultConfig(), Limits: p.limits, Store: store,
		Record: writer.Record, Notifier: notifier, Logger: p.logger})
	p.must(err)

	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { p.distributor.Run(ctx) })
	wg.Go(func() { notifier.Run(ctx) })
	wg.Go(func() { p.keeper.Run(ctx, duties) })
	wg.Go(func() { writer.Run(ctx) })
	wg.Go(func() { r.Run(ctx, duties) })
	p.stop = func() {
		cancel()
		wg.Wait()
	}
	t.Cleanup(p.stop)
}
