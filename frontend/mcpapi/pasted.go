package mcpapi

import (
	"encoding/json"
	"net/url"

	"github.com/clewtrace/clew/frontend/pasted"
)

// resolveTrace returns the ID of the trace that a text names: a header, a log line, or an ID in
// any form. It returns the text itself if that names none.
func resolveTrace(text string, get getter) string {
	ids := pasted.Read(text).Traces
	if len(ids) == 0 {
		return text
	}
	if len(ids) > 1 || pasted.IsHalf(ids[0]) { // only the stored traces can tell which is meant
		var found struct{ TraceID string }
		answer, err := get("/api/clew/find", url.Values{"text": {text}, "limit": {"1"}})
		if err == nil && json.Unmarshal([]byte(answer.body), &found) == nil && found.TraceID != "" {
			return found.TraceID
		}
	}
	return ids[0].String()
}
