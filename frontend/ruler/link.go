package ruler

import (
	"encoding/json"
	"net/url"
	"strconv"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups/spanfilter"
	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/tenant"
)

// search is a query of the UI's search page. It can express equality and a minimum duration. Other
// conditions of a rule are left out, so the page shows the traces behind an alert and may show more.
type search struct {
	service, operation string
	isSpanName         bool // of operation
	environment        string
	requests           bool // of the service
	tags               map[string]string
	minDuration        time.Duration
	slowest            bool
	window             time.Duration
}

// environmentParam selects an environment in the web app.
const environmentParam = "environment"

// statusTag selects spans by the status that they were sent with.
const statusTag = "otel.status_code"

// searchPage is where links lead. Clew's finds a span name or an operation, and Jaeger's only a span name.
type searchPage struct {
	url    string
	jaeger bool
}

func (r *Ruler) searchPageOf(id tenant.ID) searchPage {
	return searchPage{r.cfg.UIOf(id), r.o.JaegerUI}
}

// link returns the URL of the search for the window that ends at the given time.
func (s *search) link(ui string, at time.Time) string {
	v := url.Values{}
	put := func(name, value string) {
		if value != "" {
			v.Set(name, value)
		}
	}
	put("service", s.service)
	put("operation", s.operation)
	put(environmentParam, s.environment)
	if s.requests {
		s.tags[traffic.RoleTag] = string(derived.RoleRequest)
	}
	// The web app takes error=true for the outcome, except beside the tags of an edge.
	if s.tags["error"] == "true" && !s.requests && s.tags[spanfilter.TagClient]+s.tags[spanfilter.TagServer]+s.tags[spanfilter.TagConnection] == "" {
		delete(s.tags, "error")
		s.tags[statusTag] = "ERROR"
	}
	if len(s.tags) > 0 {
		text, _ := json.Marshal(s.tags) // strings
		put("tags", string(text))
	}
	if s.minDuration%time.Millisecond != 0 {
		put("minDuration", strconv.FormatInt(s.minDuration.Microseconds(), 10)+"us")
	} else if s.minDuration > 0 {
		put("minDuration", strconv.FormatInt(s.minDuration.Milliseconds(), 10)+"ms")
	}
	if s.slowest {
		put("sort", "slowest")
	}
	put("start", strconv.FormatInt(at.Add(-s.window).UnixMicro(), 10))
	put("end", strconv.FormatInt(at.UnixMicro(), 10))
	return ui + "/search?" + v.Encode()
}

// tagsOf returns the tags in the parameters of a link.
func tagsOf(link url.Values) (tags map[string]string) {
	_ = json.Unmarshal([]byte(link.Get("tags")), &tags) // a link need not have tags
	return tags
}

// serviceNamespaceOf returns the service.namespace that the parameters of a link select, or "".
func serviceNamespaceOf(link url.Values) string { return tagsOf(link)[semconv.ServiceNamespace] }

// measureOf returns episodeJSON.Measure for the parameters of a link, which is how an alert stores the hints of its rule.
func measureOf(link url.Values) string {
	switch tags := tagsOf(link); {
	case tags["error"] == "true", tags[statusTag] != "", tags[traffic.OutcomeTag] == string(derived.OutcomeFailed):
		return "errors"
	case link.Has("minDuration"), link.Has("sort"):
		return "duration"
	}
	return ""
}
