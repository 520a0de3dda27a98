package requests

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"unicode"

	"github.com/spf13/cobra"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/frontendtest"
	"github.com/clewtrace/clew/frontend/pasted"
	"github.com/clewtrace/clew/frontend/tempoapi"
	"github.com/clewtrace/clew/internal/cluster/rpc/porttest"
	"github.com/clewtrace/clew/storage"
)

// execute runs a command, and returns its standard output.
func execute(t *testing.T, cmd *cobra.Command, args ...string) (string, error) {
	t.Helper()
	var out, notes strings.Builder
	cmd.SetArgs(args)
	cmd.SetIn(strings.NewReader("{ from = stdin"))
	cmd.SetOut(&out)
	cmd.SetErr(&notes)
	cmd.SilenceUsage, cmd.SilenceErrors = true, true
	err := cmd.ExecuteContext(t.Context())
	if strings.ContainsFunc(out.String()+notes.String(), func(r rune) bool { return r != '\n' && !unicode.IsGraphic(r) }) {
		t.Errorf("%q prints a control character: %q", args, out.String()+notes.String())
	}
	return out.String(), err
}

func serve(t *testing.T, h http.Handler) string {
	s := httptest.NewServer(h)
	t.Cleanup(s.Close)
	return s.URL
}

func TestLanguage(t *testing.T) {
	for text, want := range map[string]string{
		`{}`:                                  "search",
		`{ name = "GET" }`:                    "search",
		"\ufeff// errors\n{ status = error }": "search",
		`2 * ({ } | rate())`:                  "metrics",
		`calls_total{a=~"x|y"}`:               "promql",
		`{__name__="calls_total"}`:            "promql",
		`(a + b) / 2`:                         "promql",
		`1`:                                   "promql",
		`{ statu = "x" }`:                     "TraceQL: column 3: unknown field \"statu\": did you mean \"status\"? Attributes begin with a dot: `.statu`\n  { statu = \"x\" }\n    ^\nif this is PromQL, add --language promql",
		"{ .a = \"注\" &&\n\t.b = \"注\" ) }":   "\n   .b = \"注\" ) }\n             ^",
		"sum(\n  rate(x[5q]))":                "PromQL: line 2, column 10: ",
		`status = error`:                      "  status = error\n         ^\nTraceQL has its conditions in braces",
		"{ " + strings.Repeat(".a = 1 && ", 30) + "} | count() > 1": "&& } | count() > 1\n" + strings.Repeat(" ", 48) + "^",
		"4bf92f3577b34da6a3ce929d0e0e4736":                          "use clew trace 4bf92f35",
		" ":                                                         "give a query",
	} {
		q, err := parseQuery(text, "")
		got := "search"
		switch {
		case err != nil:
			got = "error: " + err.Error()
		case q.promQL != nil:
			got = "promql"
		case q.traceQL.Metrics != nil:
			got = "metrics"
		}
		if got != want && (!strings.Contains(want, " ") || !strings.Contains(got, want)) {
			t.Errorf("%s: got\n%s\nwant\n%s", text, got, want)
		}
	}
	q, err := parseQuery(`{ name = "GET" }`, "PromQL")
	if err != nil || q.promQL == nil {
		t.Errorf("--language is not obeyed: %v", err)
	}
}

func TestMistakes(t *testing.T) {
	nobody, _ := porttest.Closed(t)
	login := serve(t, http.RedirectHandler("/login", http.StatusFound))
	other := serve(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "<html>") }))
	noSpans := serve(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", typeProtobuf)
		fmt.Fprint(w, "\x0a\x02\x0a\x00") // a trace with one empty resource
	}))
	for _, c := range []struct{ args, want string }{
		{"query {}", "no answer from http://" + nobody},
		{"trace abc", "check --url, and that Clew is running"},
		{"query {} --url " + login, "302 Found: /login"},
		{"query up --url " + other, "does not serve this API"},
		{"trace abc --url " + other, "does not serve this API"},
		{"query { status = error }", "put it in single quotes"},
		{"query {} --query {true}", "only once"},
		{"query {} --query-file -", "only once"},
		{"query -", "{ from = stdin"},
		{"query {} --step 1m", "--step applies only to metrics"},
		{"query {} --start 2200-01-01", "not in the past"},
		{"query {} --start=", "--start is empty"},
		{"query {} --environment=", "--environment is empty"},
		{"query {} --language sql", "want traceql or promql"},
		{"trace abc --url " + noSpans, "was not found"},
		{"trace checkout", "has no trace ID"},
		{"trace", "name one trace"},
	} {
		words := strings.Fields(c.args)
		cmd := map[string]*cobra.Command{"query": NewQueryCommand(), "trace": NewTraceCommand()}[words[0]]
		_, err := execute(t, cmd, append([]string{"--url", nobody}, words[1:]...)...)
		if err == nil || !strings.Contains(err.Error(), c.want) || errors.Is(err, ErrNotExact) {
			t.Errorf("%s: %v, want %q", c.args, err, c.want)
		}
	}
}

// TestNotExact asks Tempo's API for answers that lack a block, and that have values of every type.
func TestNotExact(t *testing.T) {
	partial := frontendtest.Partial().Completeness
	stored := &frontendtest.Querier{Stored: frontendtest.Traces(), Completeness: partial}
	address := serve(t, tempoapi.New(frontend.DefaultConfig(), stored, &frontendtest.TraceQL{}, frontend.Options{}))
	id := frontendtest.Shop().ID.String()
	for _, args := range [][]string{{"{}"}, {"{} | select(.a)"}, {"{} | rate()"}, {"{} | rate()", "--step", "1m"}, {id}} {
		for _, format := range []string{"text", "json"} {
			cmd := NewQueryCommand()
			if args[0] == id {
				cmd = NewTraceCommand()
			}
			out, err := execute(t, cmd, append(args, "--url", address, "--output", format)...)
			if !errors.Is(err, ErrNotExact) || !strings.Contains(err.Error(), "checksum mismatch") || out == "" {
				t.Errorf("%q as %s: %v\n%s", args, format, err, out)
			}
			var got exactness
			if format == "json" && (json.Unmarshal([]byte(out), &got) != nil || !strings.Contains(got.Incomplete, "1 of 5 sources")) {
				t.Errorf("%q: %s", args, out)
			}
		}
	}
	_, err := execute(t, NewTraceCommand(), "abc", "--url", address)
	if err == nil || !strings.Contains(err.Error(), "not found in what could be read") {
		t.Errorf("a trace that may exist: %v", err)
	}
}

func TestEstimated(t *testing.T) {
	address := serve(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		c := &storage.Completeness{Estimated: true}
		frontend.SetCompleteness(w.Header(), c)
		fmt.Fprint(w, `{"warnings":["the same in any words"],"data":{"result":[]}}`)
	}))
	for _, query := range []string{"{}", "{} | rate()", "calls"} {
		out, err := execute(t, NewQueryCommand(), query, "--url", address, "--output", "json")
		if !errors.Is(err, ErrNotExact) || !strings.Contains(out, `"estimated": true`) || strings.Contains(out, "incomplete") || strings.Contains(out, "warnings") {
			t.Errorf("%s: %v\n%s", query, err, out)
		}
	}
}

func TestOutcomes(t *testing.T) {
	id := strings.Repeat("0", 30) + "a1"
	for outcome, want := range map[string]string{
		`{"failed":true,"outcome":"failed","status":"502","origin":{"service":"cart","message":"no such item"}}`: "failed 502, cart: no such item\n",
		`{"origin":{"service":"cart","name":"GET"}}`:                                                             "ok, cart: GET\n",
		"unreadable": "MATCHING SPAN\n",
	} {
		address := serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if strings.HasPrefix(r.FormValue("q"), `{trace:id="`+id+`"||`) {
				fmt.Fprintf(w, `{"traces":[{"traceId":%q,"outcome":%s}]}`, id, outcome)
				return
			}
			fmt.Fprint(w, `{"traces":[{"traceID":"a1","serviceStats":{"cart":{"errorCount":1}}},{"traceID":"b2"}]}`)
		}))
		out, err := execute(t, NewQueryCommand(), "{}", "--url", address)
		if err != nil || !strings.Contains(out, want) {
			t.Errorf("%v, want %q in\n%s", err, want, out)
		}
	}
}

func TestUnit(t *testing.T) {
	const quantile = "histogram_quantile(0.9, sum by (le) (rate(traces_spanmetrics_latency_bucket[5m])))"
	for text, want := range map[string]string{
		"{} | quantile_over_time(duration, .9)":                           "7.62ms",
		"({} | sum_over_time(duration)) / ({} | count_over_time())":       "7.62ms",
		"({} | max_over_time(duration)) / ({} | min_over_time(duration))": "0.00762",
		"{} | histogram_over_time(duration)":                              "0.00762",
		"{} | count_distinct_over_time(duration)":                         "0.00762",
		"{} | avg_over_time(span.size)":                                   "0.00762",
		"topk(3, " + quantile + ") > 0":                                   "7.62ms",
		quantile + " * 1000":                                              "0.00762",
		"count(" + quantile + ")":                                         "0.00762",
	} {
		q, err := parseQuery(text, "")
		if err != nil {
			t.Fatal(err)
		}
		if got := number(0.00762).cell(q.unit()).Text; got != want {
			t.Errorf("%s: %s, want %s", text, got, want)
		}
	}
}

func TestTraceFromStandardInput(t *testing.T) {
	const id = "4bf92f3577b34da6a3ce929d0e0e4736"
	for _, input := range []string{
		id + "\r\n", "starting\nlevel=error trace_id=" + id, "{\n  \"traceId\": \"" + id + "\",\n",
		"TRACE  START\n" + id + "  2026-01-02 03:04:05\n" + strings.Repeat("a1", 16) + "  2026-01-02 03:04:04\n",
		"TRACE  SPAN\n" + id + "  retry trace_id=" + strings.Repeat("a1", 16), strings.Repeat("a1", 16) + " trace_id=" + id,
	} {
		text, err := traceArgument("-", strings.NewReader(input))
		if got := pasted.Read(text).Traces; err != nil || len(got) != 1 || got[0].String() != id {
			t.Errorf("%q: %v, %v", input, got, err)
		}
	}
}

func TestStandardInputNamesNoServer(t *testing.T) {
	other := serve(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("the server of the input was asked") }))
	own := serve(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "the default server", http.StatusBadRequest)
	}))
	cmd := NewTraceCommand()
	if err := cmd.Flags().Lookup("url").Value.Set(own); err != nil { // this way, the flag does not count as given
		t.Fatal(err)
	}
	cmd.SetContext(t.Context())
	cmd.SetIn(strings.NewReader(other + "/trace/4bf92f3577b34da6a3ce929d0e0e4736\n"))
	if err := cmd.RunE(cmd, []string{"-"}); !strings.Contains(fmt.Sprint(err), "the default server") {
		t.Error(err)
	}
}
