package mcpapi

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/misspelt"
)

// callTool gives "1" for the required arguments that are missing.
func callTool(name string, api http.HandlerFunc, arguments map[string]any) (string, error) {
	t := tools[slices.IndexFunc(tools, func(t tool) bool { return t.name == name })]
	for _, a := range t.arguments {
		if a.required && arguments[a.name] == nil {
			arguments[a.name] = "1"
		}
	}
	call := &mcp.CallToolRequest{Params: &mcp.CallToolParamsRaw{Arguments: []byte(encode(arguments))}}
	return t.call(httptest.NewRequest(http.MethodPost, "/", nil), api, call)
}

// answering knows two services, and gives one answer to all other requests.
func answering(body string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == misspelt.ServicesPath {
			fmt.Fprint(w, `["1","payment"]`)
			return
		}
		fmt.Fprint(w, body)
	}
}

// repeated returns n entries, in which # is their number.
func repeated(n int, entry string) string {
	entries := make([]string, n)
	for i := range entries {
		entries[i] = strings.ReplaceAll(entry, "#", strconv.Itoa(i))
	}
	return strings.Join(entries, ",")
}

func TestEveryArgumentAcceptsNumbers(t *testing.T) {
	for _, tool := range tools {
		for sent, want := range map[string]string{"2": "2", "2.0": "2", "5e3": "5000", "0.25": "0.25", "9007199254740993": "9007199254740993", "[2]": ""} {
			arguments := map[string]any{}
			for _, a := range tool.allArguments() {
				arguments[a.name] = json.RawMessage(sent)
			}
			got, err := tool.parseArguments(json.RawMessage(encode(arguments)))
			for name := range arguments {
				if got[name] != want || (err != nil) != (want == "") {
					t.Errorf("%s with %s=%s: %q, %v", tool.name, name, sent, got[name], err)
				}
			}
		}
	}
}

func TestEveryToolFits(t *testing.T) {
	text := `"` + strings.Repeat(`é\"abcdefg`, 15) + `"`
	for loss, body := range map[string]string{
		"of 400 rows":       `{"rows":[` + repeated(400, text) + `],"incomplete":"kept"}`,
		"of 400 attributes": `{"attributes":{` + repeated(400, `"key#":`+text) + `},"incomplete":"kept"}`,
		"ends of the texts": `{"message":"` + strings.Repeat("注", 50_000) + `","incomplete":"kept"}`,
	} {
		for _, tool := range tools {
			got, err := callTool(tool.name, answering(body), map[string]any{})
			if err != nil || length(got) > 40_000 {
				t.Errorf("%s: %d characters, %v", tool.name, length(got), err)
			}
			if tool.request == nil {
				continue
			}
			saysAll := strings.HasPrefix(got, `{"leftOut":`) && strings.Contains(got, loss) && strings.HasSuffix(got, `"incomplete":"kept"}`)
			if !saysAll || tool.shorten.advice == "" || !strings.Contains(got, tool.shorten.advice) || !json.Valid([]byte(got)) || length(got) < 39_000 {
				t.Errorf("%s, want %q in %d characters: %.300s", tool.name, loss, length(got), got)
			}
			got, err = callTool(tool.name, answering(body), map[string]any{"max_chars": 100_000})
			if err != nil || got != body {
				t.Errorf("%s changes an answer that fits: %.300s, %v", tool.name, got, err)
			}
		}
	}
}

func TestWhatHasNoListsIsCut(t *testing.T) {
	nested := `{` + repeated(50, `"a#":{`+repeated(50, `"b#":1`)+`}`) + `}`
	for _, name := range []string{"docs-traceql", "get-trace"} {
		got, err := callTool(name, answering(nested), map[string]any{"max_chars": "4000"})
		if err != nil || length(got) != 4000 || !strings.HasSuffix(got, "raise max_chars.") {
			t.Errorf("%s: %d characters, %v", name, length(got), err)
		}
	}
}

func TestMostImportantFirst(t *testing.T) {
	for _, c := range []struct{ tool, list, usual, important string }{
		{"get-errors", "groups", `{"count":900,"echoOf":[{"count":900}]}`, `{"count":500}`},
		{"get-service-graph", "edges", `{"now":{"calls":900,"errors":#}}`, `{"trouble":["gone"]}`},
		{"get-statements", "dependencies", `{"now":{"calls":#}}`, `{"now":{"calls":9,"errors":9}}`},
		{"get-past-findings", "incidents", `{"until":1000#}`, `{"id":"open"}`},
		{"traceql-metrics-instant", "series", `{"value":#}`, `{"value":900}`},
		{"traceql-metrics-range", "series", `{"samples":[{"value":#}]}`, `{"samples":[{},{"value":900}]}`},
		{"get-trace", "events", `{"name":"log"}`, `{"name":"exception"}`},
	} {
		list := `"` + c.list + `":[`
		got, err := callTool(c.tool, answering("{"+list+repeated(400, c.usual)+","+c.important+"]}"), map[string]any{"max_chars": 4000})
		if err != nil || !strings.Contains(got, list+c.important) {
			t.Errorf("%s: %.400s, %v", c.tool, got, err)
		}
	}
}

func TestCursorFollowsTheLastTrace(t *testing.T) {
	api := func(w http.ResponseWriter, r *http.Request) {
		n, _ := strconv.Atoi(r.FormValue("limit"))
		fmt.Fprintf(w, `{"traces":[%s],"next":%d}`, repeated(n, `"`+strings.Repeat("x", 900)+`"`), n)
	}
	got, err := callTool("traceql-search", api, map[string]any{"max_chars": 8000})
	var page struct {
		Traces []string
		Next   int
	}
	if err != nil || json.Unmarshal([]byte(got), &page) != nil || page.Next != len(page.Traces) || page.Next < 5 || page.Next > 8 {
		t.Errorf("%d traces, next after %d: %v", len(page.Traces), page.Next, err)
	}
}

func TestRangeGetsCoarser(t *testing.T) {
	api := func(w http.ResponseWriter, r *http.Request) {
		if r.FormValue("step") != "6m0s" {
			fmt.Fprint(w, strings.Repeat(" ", maxAnswer+1))
		}
		fmt.Fprint(w, `{"series":[]}`)
	}
	got, err := callTool("traceql-metrics-range", api, map[string]any{"start": "2026-01-02T10:00:00Z", "end": "2026-01-02T12:00:00Z"})
	if err != nil || !strings.Contains(got, "a step of 6m0s") {
		t.Errorf("%s, %v", got, err)
	}
}

func TestMisspeltServiceInEveryTool(t *testing.T) {
	const query = `{ status = error && resource.service.name = "paymnet" }`
	values := map[string]string{"service": "paymnet", "q": query, "query": query + " | rate()", "filter-query": query, "selection": query}
	for _, tool := range tools {
		for _, a := range tool.arguments {
			if values[a.name] == "" || tool.isTrace {
				continue
			}
			_, err := callTool(tool.name, answering("{}"), map[string]any{a.name: values[a.name]})
			if !strings.Contains(fmt.Sprint(err), `did you mean "payment"?`) {
				t.Errorf("%s, %s: %v", tool.name, a.name, err)
			}
		}
	}
}

func TestNamesThatAreNoError(t *testing.T) {
	incomplete := func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set(frontend.CompletenessHeader, "incomplete")
		answering("{}")(w, r)
	}
	for _, c := range []struct {
		api                   http.HandlerFunc
		argument, value, want string
	}{
		{answering("{}"), "service", "payment", "{}"},
		{answering(`{"nodes":[{"name":"db"}]}`), "service", "db", `{"nodes"`},
		{answering(`{"incidents":[{}]}`), "service", "retired", `{"incidents"`},
		{answering("{}"), "q", `{ resource.service.name = "a" || resource.service.name = "payment" }`, "{}"},
		{incomplete, "service", "cart", `{"warning":"service \"cart\": the name may be misspelt`},
		{answering(`{"environments":[{"name":"production"}]}`), "environment", "prod", `{"warning":"the time range has no spans of the environment \"prod\": did you mean \"production\"?"`},
	} {
		got, err := callTool("get-breakdown", c.api, map[string]any{c.argument: c.value})
		if err != nil || !strings.HasPrefix(got, c.want) {
			t.Errorf("%s: %s, %v", c.value, got, err)
		}
	}
}

func TestMisspeltOperationOrDependency(t *testing.T) {
	api := answering(`{"operations":[{"name":"search"}],"nodes":[{"name":"search"}]}`)
	for name, warns := range map[string]bool{"serch": true, "search": false} {
		for tool, given := range map[string]map[string]any{"get-breakdown": {"service": "payment", "operation": name}, "get-statements": {"name": name}} {
			got, err := callTool(tool, api, given)
			if err != nil || strings.Contains(got, `did you mean \"search\"?`) != warns {
				t.Errorf("%s of %s: %s, %v", tool, name, got, err)
			}
		}
	}
}
