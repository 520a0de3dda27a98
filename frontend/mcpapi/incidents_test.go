package mcpapi

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/modelcontextprotocol/go-sdk/mcp"
)

// TestLongQueriesHaveNames leaves the size of a real incident to integration/ui/postmortem.test.mjs.
func TestLongQueriesHaveNames(t *testing.T) {
	const short = `{ resource.service.name = "pay" }`
	long := "{ " + strings.Repeat(`name != "pool" && `, 300) + "status = error }"
	finding := fmt.Sprintf(`{"incidentId":"01ab","summary":"It fails.","details":["It fails."],"series":{"values":[0.5]},"query":%q,"selection":%q}`, short, long)
	api := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch id := r.FormValue("id"); {
		case r.URL.Path == "/api/clew/findings":
			io.WriteString(w, `{"findings":[`+finding+`]}`)
		case r.URL.Path != "/api/clew/incidents":
			io.WriteString(w, r.FormValue("q")+r.FormValue("selection"))
		case r.Header.Get("X-Scope-OrgID") == "shop" && (id == "" || id == "01ab"):
			io.WriteString(w, `{"incidents":[{"id":"01ab","finding":`+finding+`}]}`)
		default:
			io.WriteString(w, `{"incidents":[]}`)
		}
	})
	const name = "@incident/01ab/selection"
	lean := `{"incidentId":"01ab","summary":"It fails.","query":` + strconv.Quote(short) + `,"selection":"` + name + `"}`
	for _, c := range []struct{ tenant, tool, arguments, want string }{
		{"shop", "get-findings", `{}`, lean},
		{"shop", "get-past-findings", `{}`, lean},
		{"shop", "get-findings", `{"full":true}`, finding},
		{"shop", "get-past-findings", `{"full":"true"}`, finding},
		{"shop", "traceql-search", `{"query":"` + name + `"}`, long},
		{"shop", "traceql-metrics-range", `{"query":" ` + name + ` | rate()"}`, long + " | rate()"},
		{"shop", "get-differences", `{"q":"@incident/01ab/query","selection":"` + name + `"}`, short + long},
		{"shop", "traceql-search", `{"query":"{ name = \"` + name + `\" }"}`, name},
		{"shop", "traceql-search", `{"query":"@incident/02cd/query"}`, "the incident 02cd is not known"},
		{"other", "traceql-search", `{"query":"` + name + `"}`, "the incident 01ab is not known"},
	} {
		r := httptest.NewRequest(http.MethodPost, "/api/mcp", nil)
		r.Header.Set("X-Scope-OrgID", c.tenant)
		tool := tools[slices.IndexFunc(tools, func(t tool) bool { return t.name == c.tool })]
		got, err := tool.call(r, api, &mcp.CallToolRequest{Params: &mcp.CallToolParamsRaw{Arguments: json.RawMessage(c.arguments)}})
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%s asks %s %s: %.400s, want %.400s", c.tenant, c.tool, c.arguments, got, c.want)
		}
	}
}
