package peer

import (
	"encoding/hex"
	"fmt"
	"net/url"
	"strconv"
	"time"

	"github.com/clewtrace/clew/internal/loadgen"
)

// traffic is what the queries need to know about the spans.
type traffic struct {
	end     time.Time
	traces  []string // IDs of a sample
	users   []string // a sample of those of the service storefront
	longest map[string]time.Duration
	roots   int
}

func (t *traffic) watch(s *loadgen.Span) {
	t.longest[s.Service] = max(t.longest[s.Service], time.Duration(s.End-s.Start))
	if s.Parent == 0 {
		if t.roots%50 == 0 {
			t.traces = append(t.traces, hex.EncodeToString(s.Trace[:]))
		}
		t.roots++
	}
	if s.Service == "storefront" && s.User != "" && len(t.users) < len(t.traces) {
		t.users = append(t.users, s.User)
	}
}

// kind is a kind of query.
type kind struct {
	name string
	// each is how many different queries there are for each of -queries. Cheap kinds have more.
	each int
	path func(n int) string
}

// pick returns the n-th of a sequence that is spread over a list.
func pick[T any](list []T, n int) T { return list[n*7919%len(list)] }

func (t *traffic) kinds() []kind {
	services := []string{"storefront", "edge", "search", "reviews", "catalog", "checkout"}
	operations := []string{"GET /p/{id}", "GET /cart", "QueryParser.parse", "SELECT reviews", "shop.v1.Catalog/GetProduct", "order.Prepare"}
	// Each search ends at another time, so that it finds other traces.
	search := func(n int, service string, pairs ...string) string {
		end := t.end.Add(-time.Duration(n%60) * 30 * time.Second)
		v := url.Values{"service": {service}, "limit": {"20"}}
		v.Set("start", strconv.FormatInt(end.Add(-time.Hour).UnixMicro(), 10))
		v.Set("end", strconv.FormatInt(end.UnixMicro(), 10))
		for i := 0; i < len(pairs); i += 2 {
			v.Set(pairs[i], pairs[i+1])
		}
		return "/api/traces?" + v.Encode()
	}
	return []kind{
		{"Services", 1, func(int) string { return "/api/services" }},
		{"Operations", 1, func(n int) string { return "/api/services/" + pick(services, n) + "/operations" }},
		{"Trace by ID", 5, func(n int) string { return "/api/traces/" + pick(t.traces, n) }},
		{"Unknown ID", 1, func(n int) string { return fmt.Sprintf("/api/traces/%016x%016x", 0x9e3779b97f4a7c15*uint64(n+1), n) }},
		{"20 traces by service", 1, func(n int) string { return search(n, pick(services, n)) }},
		{"20 traces by operation", 1, func(n int) string { return search(n, pick(services, n), "operation", pick(operations, n)) }},
		{"20 traces by tag", 1, func(n int) string {
			return search(n, pick([]string{"storefront", "search"}, n), "tags", `{"http.response.status_code":"500"}`)
		}},
		{"20 traces with errors", 1, func(n int) string { return search(n, pick(services, n), "tags", `{"error":"true"}`) }},
		{"20 traces by duration", 1, func(n int) string {
			service := pick(services, n)
			return search(n, service, "minDuration", (t.longest[service] / 10).Round(time.Millisecond).String())
		}},
		{"Traces of one user", 1, func(n int) string {
			return search(n, "storefront", "tags", fmt.Sprintf(`{"user.id":%q}`, pick(t.users, n)))
		}},
		{"Dependencies", 1, func(n int) string {
			return fmt.Sprintf("/api/dependencies?lookback=3600000&endTs=%d", t.end.Add(-time.Duration(n%60)*30*time.Second).UnixMilli())
		}},
	}
}
