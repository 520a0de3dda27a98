package mcpapi

import (
	"fmt"
	"math"
	"net/url"
	"strconv"
	"strings"
	"time"
)

// withRequests adds the member request to the traces of a Tempo search whose roots only carry their requests. Tempo's API
// knows only roots, so this takes another search. If that fails, a note says so.
func withRequests(found reply, environment string, get getter) reply {
	answer := parseObject(found.body)
	if answer == nil || len(answer.get("traces").items) == 0 {
		return found
	}
	byID := map[string]*value{}
	var conditions []string
	first, last := int64(math.MaxInt64), int64(0)
	for _, t := range answer.get("traces").items {
		id := fmt.Sprintf("%032s", t.get("traceID").text())
		byID[id] = t
		conditions = append(conditions, "trace:id="+strconv.Quote(id))
		start, _ := strconv.ParseInt(t.get("startTimeUnixNano").text(), 10, 64)
		first = min(first, start)
		last = max(last, start+(int64(t.get("durationMs").number())+1)*int64(time.Millisecond))
	}
	listed, err := get("/api/clew/search", url.Values{
		"q": {"{" + strings.Join(conditions, "||") + "}"}, "outcomes": {"true"}, "environment": {environment},
		"start": {time.Unix(0, first).UTC().Format(time.RFC3339Nano)}, "end": {time.Unix(0, last).UTC().Format(time.RFC3339Nano)},
	})
	list := parseObject(listed.body)
	if err != nil || list == nil {
		found.note += "\nThe requests of these traces could not be read, so each has only its root."
		return found
	}
	for _, t := range list.get("traces").items {
		if own, request := byID[t.get("traceId").text()], t.get("request"); own != nil && request.token != nil {
			own.items = append(own.items, request)
		}
	}
	found.body, _ = cut{entries: math.MaxInt, text: math.MaxInt}.apply(answer, math.MaxInt)
	return found
}
