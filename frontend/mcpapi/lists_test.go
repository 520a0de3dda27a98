package mcpapi

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/storage"
)

// A model sees no headers, so the text of a list must say what it lacks.
func TestIncompleteListsSayWhatToNarrow(t *testing.T) {
	arguments := map[string]string{"get-attribute-names": `{}`, "get-attribute-values": `{"name":"span.user.id"}`}
	for _, failed := range [][]storage.FailedSource{nil, {storage.Failure("block", storage.ErrNoTime)}} {
		api := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			frontend.SetCompleteness(w.Header(), &storage.Completeness{SourcesPlanned: 2, Failed: failed})
			_, _ = w.Write([]byte("{}"))
		})
		for _, tool := range tools {
			if arguments[tool.name] == "" {
				continue
			}
			call := &mcp.CallToolRequest{Params: &mcp.CallToolParamsRaw{Arguments: []byte(arguments[tool.name])}}
			got, err := tool.call(httptest.NewRequest(http.MethodPost, "/", nil), api, call)
			if err != nil || failed == nil && got != "{}" || failed != nil && !strings.Contains(got, "shorter time range") {
				t.Errorf("%s: %q, %v", tool.name, got, err)
			}
		}
	}
}
