package main

import (
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"

	"github.com/clewtrace/clew/cmd/internal/config"
	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/tempoapi"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// notOfSpans are the parts of answers that are no function of what is stored: when they were
// given. Everything else that a reader gets is compared.
var notOfSpans = regexp.MustCompile(`(?i)\bdate:\[[^]]*\]`)

// TestHidden runs two processes whose spans differ only in data that is hidden from a user restricted to
// the namespace bank. That user must get byte-identical responses from both, including headers, wherever
// the spans are: in memory, replayed from the WAL, in blocks whose boundaries differ because of larger
// values, and after compaction.
func TestHidden(t *testing.T) { inBothModes(t, testHidden) }

func testHidden(t *testing.T, newConfig func(*testing.T) *config.Config) {
	const portions = 24
	at := time.Now().Add(-10 * time.Minute).Truncate(time.Second)
	spans := twoTellings(t, testseed.New(t), at, 30, portions)
	var configs [2]*config.Config
	for i := range configs {
		c := newConfig(t)
		c.SelfTracing.Enabled, c.Compactor.Interval = false, time.Second
		c.Limits.Ingest.MaxTraceBytes = 400 // some are larger, and are marked
		c.Limits.Metrics.Attributes = []string{"span.http.route", "resource.k8s.pod.name"}
		configs[i] = c
	}
	both := func(fn func(p *pair)) {
		runFor(t, configs[0], func(a map[string]string) {
			runFor(t, configs[1], func(b map[string]string) { fn(openPair(t, a, b)) })
		})
	}
	push := func(p *pair, way, n int) {
		pushWithRecords(t, p.base[way], "writer-b", spans.portions[way][n])
	}
	flush := func(p *pair, way int) {
		if code, answer := send(t, "POST", "http://"+p.addr[way]["ports.tempo"]+"/flush", ""); code != 200 {
			t.Fatalf("flush: %d %s", code, answer)
		}
	}
	both(func(p *pair) {
		for way := range configs {
			for n := range portions / 4 {
				push(p, way, n)
			}
		}
		p.compare(t, "in memory", at, &spans)
		p.tell(t, at, &spans)
	})
	both(func(p *pair) {
		p.compare(t, "read from the log", at, &spans)
		for way := range configs {
			flush(p, way)
			for n := portions / 4; n < portions; n++ {
				if push(p, way, n); n < portions-3 && n%(way+1) == 0 {
					flush(p, way)
				}
			}
		}
		p.compare(t, "in blocks and in memory", at, &spans)
		for way := range configs {
			flush(p, way)
		}
		testwait.Until(t, "merges", func() bool {
			_, metrics := fetch(t, "http://"+p.addr[0]["ports.tempo"]+"/metrics")
			return !strings.Contains(metrics, "clew_compactor_merges_total 0\n")
		})
		p.compare(t, "merged", at, &spans)
		if p.large == 0 {
			t.Error("no answer has a large trace")
		}
	})
}

// forms are those that answers have in Tempo's API. Each path is asked for another one each
// time.
var forms = []string{"application/json", "application/protobuf", "application/vnd.grafana.llm"}

// pair is two processes that are asked the same.
type pair struct {
	round int // of questions
	large int // answers with a trace that is marked as large
	addr  [2]map[string]string
	base  [2]string // of the tenant
	conn  [2]*grpc.ClientConn
}

func openPair(t *testing.T, a, b map[string]string) *pair {
	t.Helper()
	p := &pair{addr: [2]map[string]string{a, b}}
	for i, addr := range p.addr {
		p.base[i] = "http://" + addr["ports.gateway"] + "/api/traces/v1/b"
		conn, err := grpc.NewClient(addr["ports.gateway"], grpc.WithTransportCredentials(insecure.NewCredentials()))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		p.conn[i] = conn
	}
	return p
}

// each asks everything as somebody, and calls yield with what both answer.
func (p *pair) each(t *testing.T, who string, at time.Time, spans *told, yield func(question, a, b string)) {
	t.Helper()
	nth := p.round
	ask := func(question string, one func(i int) string) {
		if nth++; !effort.AtLeast(t, effort.Full) && nth%4 != 0 { // each in one of the four places of the spans
			return
		}
		yield(question, notOfSpans.ReplaceAllString(one(0), ""), notOfSpans.ReplaceAllString(one(1), ""))
	}
	requests := hiddenRequests(at, spans)
	for _, route := range slices.Sorted(maps.Keys(requests)) {
		if strings.Contains(route, " POST ") {
			continue
		}
		for n, path := range requests[route] {
			accept := forms[(n+p.round)%len(forms)]
			ask(accept+" "+path, func(i int) string {
				code, answer := odd(t, http.MethodGet, p.base[i]+path, who, http.Header{"Accept": {accept}, "Accept-Encoding": {"identity"}})
				return fmt.Sprint(code, answer)
			})
		}
	}
	post := func(path, body string) func(i int) string {
		return func(i int) string {
			code, answer := send(t, "POST", p.base[i]+path, body, "Authorization", "Bearer "+who, "Content-Type", "application/json", "Accept", "application/json, text/event-stream")
			return fmt.Sprint(code, answer)
		}
	}
	ask("transform", post("/api/transform", `{"resourceSpans":[]}`))
	models := hiddenModels(at, spans)
	for _, tool := range toolNames(post("/tempo/api/mcp", `{"jsonrpc":"2.0","id":1,"method":"tools/list"}`)(0)) {
		if len(models[tool]) == 0 {
			t.Errorf("no call of the tool %s: add some to hiddenModels", tool)
		}
	}
	for _, tool := range slices.Sorted(maps.Keys(models)) {
		for i, arguments := range models[tool] {
			ask(tool+arguments, post("/tempo/api/mcp", modelCall(i, tool, arguments)))
		}
	}
	calls := hiddenCalls(at, spans)
	for _, method := range slices.Sorted(maps.Keys(calls)) {
		for _, msg := range calls[method] {
			ask(fmt.Sprintf("%s %q", method, msg), func(i int) string {
				all := streamedParts(t, p.conn[i], "/"+method, []byte(msg), metadata.Pairs("x-scope-orgid", "b", "authorization", "Bearer "+who))
				if strings.HasPrefix(method, tempoapi.StreamingService) { // the last one has all; those before depend on when they were sent
					all = all[max(0, len(all)-2):]
				}
				return strings.Join(all, "")
			})
		}
	}
}

// closedToGuests matches the questions that namespace-restricted users are refused.
var closedToGuests = regexp.MustCompile(`/api/clew/(usage|archive|rules/export)\?|/ArchiveTrace `)

// compare asks as a reader of the namespace bank.
func (p *pair) compare(t *testing.T, where string, at time.Time, spans *told) {
	t.Helper()
	p.round++
	asked, refused := 0, 0
	p.each(t, "guest-b", at, spans, func(question, a, b string) {
		asked++
		if strings.HasPrefix(a, "403") || strings.HasPrefix(a, "401") || strings.Contains(a, "Unauthenticated") || strings.Contains(a, "PermissionDenied") {
			if !closedToGuests.MatchString(question) {
				refused++
			}
		}
		if strings.Contains(a, frontend.LargeTraceHeader) {
			p.large++
		}
		if a != b {
			n := 0
			for n < min(len(a), len(b)) && a[n] == b[n] {
				n++
			}
			from := max(0, n-150)
			t.Errorf("%s, %s: the answer depends on what is hidden:\n%.300q\n%.300q", where, question, a[from:], b[from:])
		}
	})
	t.Logf("%s: %d answers compared", where, asked)
	if refused > 0 {
		t.Errorf("%s: %d questions were refused", where, refused)
	}
}

// tell asks as a reader of all: many answers differ, else compare could not fail.
func (p *pair) tell(t *testing.T, at time.Time, spans *told) {
	t.Helper()
	asked, differ := 0, 0
	p.each(t, "reader-b", at, spans, func(_, a, b string) {
		if asked++; a != b {
			differ++
		}
	})
	if differ < asked/4 {
		t.Errorf("%d of %d answers for readers of all differ: the spans are too much alike", differ, asked)
	}
}
