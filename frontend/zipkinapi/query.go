package zipkinapi

import (
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/frontend/jaegerapi/filter"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

const (
	defaultLimit = 10
	// recentWindow is the time range of lists of remote services, keys and values.
	recentWindow = time.Hour
	// maxNames limits the length of those lists.
	maxNames = 1000
)

// searchRequest parses the parameters of a search. As in Zipkin, each condition may match a different span
// of the service. lists are conditions on the text form of list attributes. TraceQL cannot express them,
// so they are checked on whole traces.
func (a *api) searchRequest(v url.Values) (req *traceql.SearchRequest, lists []*filter.Filter, err error) {
	end, back, err := frontend.LookbackParams(v, a.now())
	if err != nil {
		return nil, nil, err
	}
	// Clients truncate times to milliseconds, so the last millisecond is included.
	req = &traceql.SearchRequest{Start: end - min(end, uint64(back)), End: frontend.OpenEnd(end, a.now()) + uint64(time.Millisecond), Limit: defaultLimit, SpansPerSpanset: 1}
	if s := v.Get("limit"); s != "" {
		if req.Limit, err = strconv.Atoi(s); err != nil || req.Limit <= 0 {
			return nil, nil, frontend.BadParam("limit", "%.40q: want a positive number", s)
		}
	}
	req.Limit = min(req.Limit, a.cfg.MaxResults)
	conditions, lists, err := conditionsOf(v)
	if err != nil {
		return nil, nil, err
	}
	if len(conditions) == 0 {
		conditions = []string{"true"}
	}
	of := ""
	if service := v.Get("serviceName"); service != "" {
		of = "(" + traffic.OfService(service) + ") && "
	}
	for i, c := range conditions {
		conditions[i] = "{ " + of + "(" + c + ") }"
	}
	if req.Query, err = traceql.Parse(strings.Join(conditions, " && ")); err != nil {
		return nil, nil, frontend.BadParam("annotationQuery", "%s", err) // too long, or not UTF-8
	}
	return req, lists, nil
}

// conditionsOf returns the TraceQL conditions of a search. lists is as in searchRequest.
func conditionsOf(v url.Values) (list []string, lists []*filter.Filter, err error) {
	if s := v.Get("spanName"); s != "" && s != "all" {
		list = append(list, "name = "+strconv.Quote(s))
	}
	if s := v.Get("remoteServiceName"); s != "" {
		list = append(list, "span.service.peer.name = "+strconv.Quote(s)+" || span.peer.service = "+strconv.Quote(s))
	}
	least, err := microsParam(v, "minDuration")
	if err != nil {
		return nil, nil, err
	}
	most, err := microsParam(v, "maxDuration")
	if err != nil {
		return nil, nil, err
	}
	switch {
	case most > 0 && most < least:
		return nil, nil, frontend.BadParam("maxDuration", "is less than minDuration")
	case most > 0:
		list = append(list, "duration >= "+durationLiteral(least)+" && duration <= "+durationLiteral(most))
	case least > 0:
		list = append(list, "duration >= "+durationLiteral(least))
	}
	if s := v.Get("annotationQuery"); s != "" {
		for part := range strings.SplitSeq(s, " and ") {
			c, texts := annotation(part)
			if c != "" {
				list = append(list, c)
			}
			if len(texts) > 0 {
				lists = append(lists, filter.HasAnyTag(v.Get("serviceName"), texts))
			}
		}
	}
	return list, lists, nil
}

// maxKeyEnds limits the ways in which one term of annotationQuery is split into key and value.
const maxKeyEnds = 8

// annotation returns the TraceQL condition for one term of annotationQuery: key or key=value. A key may
// contain equals signs and spaces, so the condition matches any of the possible splits. If a value may be
// the text form of a list, lists holds the tags of all splits.
func annotation(part string) (condition string, lists []storage.Tag) {
	var ways []string
	var tags []storage.Tag
	add := func(key, value string, tag bool) {
		c := ""
		switch {
		case strings.TrimSpace(key) == "":
			return
		case tag && value != "":
			c = hasTag(key, value)
			tags = append(tags, storage.Tag{Key: key, Value: value})
			if strings.HasPrefix(value, "[") {
				lists = tags
				c += " || " + hasKey(key)
			}
		default:
			c = hasKey(key)
		}
		if !slices.Contains(ways, c) {
			ways = append(ways, c)
		}
	}
	for i, at := 0, 0; i < maxKeyEnds; i++ {
		n := strings.IndexByte(part[at:], '=')
		if n < 0 {
			break
		}
		at += n + 1
		add(strings.TrimSpace(part[:at-1]), strings.TrimSpace(part[at:]), true)
	}
	add(strings.TrimSpace(part), "", false)
	add(part, "", false)
	if lists != nil {
		lists = tags
	}
	return strings.Join(ways, " || "), lists
}

func microsParam(v url.Values, name string) (time.Duration, error) {
	s := v.Get(name)
	if s == "" {
		return 0, nil
	}
	n, err := strconv.ParseInt(s, 10, 64)
	if err != nil || n <= 0 || n > int64(1<<63-1)/1000 {
		return 0, frontend.BadParam(name, "%.40q: want microseconds, more than 0", s)
	}
	return time.Duration(n) * time.Microsecond, nil
}

func durationLiteral(d time.Duration) string {
	return traceql.Value{Type: traceql.Duration, N: int64(d)}.String()
}
