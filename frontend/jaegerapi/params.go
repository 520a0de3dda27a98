package jaegerapi

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/jaegerapi/filter"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// request has the parameters of a search.
type request struct {
	query storage.Query
	// alternativeTags are other ways to parse the tags of query. They are tried if the first finds
	// nothing.
	alternativeTags [][]storage.Tag
	// filter, if not nil, replaces all conditions of query except the time range.
	filter *filter.Filter
	limit  int
	page   page
	// order is set only in a span search.
	order spanOrder
	ids   []trace.ID
	format
}

// format is how traces are rendered.
type format struct{ raw, pretty bool }

const (
	defaultLimit    = 100
	defaultLookback = 48 * time.Hour
)

// traceID reads an ID of 1 to 32 hexadecimal digits, or one in base64, which
// Jaeger accepts too.
func traceID(param, s string) (trace.ID, error) {
	id, err := trace.ParseID(s)
	if err == nil {
		return id, nil
	}
	if len(s) <= 24 {
		for _, enc := range []*base64.Encoding{base64.StdEncoding, base64.URLEncoding, base64.RawStdEncoding, base64.RawURLEncoding} {
			if b, decErr := enc.DecodeString(s); decErr == nil {
				if id, ok := trace.IDFromBytes(b); ok {
					return id, nil
				}
			}
		}
	}
	return id, frontend.BadParam(param, "%s", err)
}

// limitParam parses the number of traces to return. 0 selects the default, and the value is capped at
// frontend.max_results.
func limitParam(v url.Values, name string, cfg frontend.Config) (int, error) {
	s := v.Get(name)
	if s == "" || s == "0" {
		return min(defaultLimit, cfg.MaxResults), nil
	}
	n, err := strconv.Atoi(s)
	if err != nil || n < 0 {
		return 0, frontend.BadParam(name, "%.40q: want a whole number, at most %d count (frontend.max_results)", s, cfg.MaxResults)
	}
	return min(n, cfg.MaxResults), nil
}

func formatParams(v url.Values) (f format, err error) {
	if f.raw, err = frontend.BoolParam(v, "raw"); err != nil {
		return f, err
	}
	f.pretty, err = frontend.BoolParam(v, "prettyPrint")
	return f, err
}

func durationParams(v url.Values, minName, maxName string) (lo, hi time.Duration, err error) {
	if lo, err = frontend.DurationParam(v, minName); err != nil {
		return 0, 0, err
	}
	if hi, err = frontend.DurationParam(v, maxName); err != nil {
		return 0, 0, err
	}
	if hi != 0 && hi < lo {
		return 0, 0, frontend.BadParam(maxName, "%s is less than %s, which is %s", hi, minName, lo)
	}
	return lo, hi, nil
}

// tagsFromJSON parses a JSON object of strings. Numbers and booleans are converted to strings.
func tagsFromJSON(name, s string) ([]storage.Tag, error) {
	bad := frontend.BadParam(name, `%.100q: want a JSON object of strings, such as {"http.method":"GET"}`, s)
	var m map[string]any
	dec := json.NewDecoder(bytes.NewReader([]byte(s)))
	dec.UseNumber()
	if err := dec.Decode(&m); err != nil || dec.More() {
		return nil, bad
	}
	tags := make([]storage.Tag, 0, len(m))
	for k, x := range m {
		switch x.(type) {
		case string, bool, json.Number:
			tags = append(tags, storage.Tag{Key: k, Value: fmt.Sprint(x)})
		default:
			return nil, bad
		}
	}
	slices.SortFunc(tags, func(a, b storage.Tag) int { return strings.Compare(a.Key, b.Key) })
	return tags, nil
}

// timeParam reads a time in microseconds since 1970; set is false if it is absent.
func timeParam(v url.Values, name string) (nanos uint64, set bool, err error) {
	s := v.Get(name)
	if s == "" {
		return 0, false, nil
	}
	n, err := strconv.ParseInt(s, 10, 64)
	if err != nil || n < 0 || n >= 1<<63/1000 {
		return 0, false, frontend.BadParam(name, "%.40q: want microseconds since 1970", s)
	}
	return uint64(n) * 1000, true, nil
}

// byID parses the parameters of /api/traces/{id}. A time range is validated but ignored: the whole trace
// is always returned.
func byID(r *http.Request) (id trace.ID, f format, err error) {
	v := r.URL.Query()
	if id, err = traceID("traceID", r.PathValue("id")); err != nil {
		return id, f, err
	}
	for _, name := range []string{"start", "end"} {
		if _, _, err = timeParam(v, name); err != nil {
			return id, f, err
		}
	}
	f, err = formatParams(v)
	return id, f, err
}

// legacyRequest parses the parameters of /api/traces. Both ends of the time range are inclusive, to the
// microsecond.
func legacyRequest(v url.Values, cfg frontend.Config, now time.Time) (r request, err error) {
	if r.limit, err = limitParam(v, "limit", cfg); err != nil {
		return r, err
	}
	if r.ids, err = traceIDs(v["traceID"], cfg); err != nil {
		return r, err
	}
	if r.format, err = formatParams(v); err != nil {
		return r, err
	}
	q := &r.query
	q.Service, q.Operation = v.Get("service"), v.Get("operation")
	if q.MinDuration, q.MaxDuration, err = durationParams(v, "minDuration", "maxDuration"); err != nil {
		return r, err
	}
	if q.Tags, r.alternativeTags, err = tagParams(v); err != nil {
		return r, err
	}
	end, set, err := timeParam(v, "end")
	if err != nil {
		return r, err
	}
	last := v.Get("lookback")
	if !set {
		end = uint64(max(now.UnixNano(), 0)) / 1000 * 1000
	}
	q.End = end + 1000
	if open := frontend.OpenEnd(end, now); open != end && (!set || last != "" && last != "custom") {
		q.End = open
	}
	start, set, err := timeParam(v, "start")
	if err != nil {
		return r, err
	}
	if !set {
		back, err := lookbackParam(v)
		if err != nil {
			return r, err
		}
		start = end - min(uint64(back), end)
	}
	q.Start = start
	if start > end {
		return r, frontend.BadParam("start", "is after end")
	}
	return r, nil
}

// traceIDs parses trace IDs and removes duplicates.
func traceIDs(list []string, cfg frontend.Config) (ids []trace.ID, err error) {
	if len(list) > cfg.MaxTraceIDs {
		return nil, frontend.BadParam("traceID", "%d IDs, at most %d are accepted (frontend.max_trace_ids)", len(list), cfg.MaxTraceIDs)
	}
	for _, s := range list {
		id, err := traceID("traceID", s)
		if err != nil {
			return nil, err
		}
		if !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
	}
	return ids, nil
}

// maxAlternatives limits the additional searches for alternativeTags.
const maxAlternatives = 32

// tagParams parses the attribute conditions, written as key:value. A key may contain colons too, so
// readings holds the other ways to split them.
func tagParams(v url.Values) (all []storage.Tag, readings [][]storage.Tag, err error) {
	readings = [][]storage.Tag{nil}
	for _, s := range v["tag"] {
		var ways []storage.Tag
		for i, c := range s {
			if c == ':' && i > 0 {
				ways = append(ways, storage.Tag{Key: s[:i], Value: s[i+1:]})
			}
		}
		if len(ways) == 0 {
			return nil, nil, frontend.BadParam("tag", "%.100q: want key:value", s)
		}
		if len(readings)*len(ways) > maxAlternatives {
			ways = ways[:1]
		}
		var next [][]storage.Tag
		for _, way := range ways {
			for _, r := range readings {
				next = append(next, append(slices.Clone(r), way))
			}
		}
		readings = next
	}
	for _, s := range v["tags"] {
		if s == "" {
			continue
		}
		more, err := tagsFromJSON("tags", s)
		if err != nil {
			return nil, nil, err
		}
		for i := range readings {
			readings[i] = append(readings[i], more...)
		}
	}
	return readings[0], readings[1:], nil
}

// lookbackParam returns the length of the time range of a search without a start.
func lookbackParam(v url.Values) (time.Duration, error) {
	if s := v.Get("lookback"); s == "" || s == "custom" {
		return defaultLookback, nil
	}
	return frontend.DurationParam(v, "lookback")
}
