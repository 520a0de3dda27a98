package scale

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/clewtrace/clew/integration/bench/fortnight"
	"github.com/clewtrace/clew/integration/bench/harness"
)

// This file builds requests as the web app does.

// plain returns a request of the web app without a time range. params alternate between names and values.
func plain(route string, params ...string) Question {
	return Question{Port: harness.PortJaeger, Path: func(Interval) string { return route + "?" + valuesOf(params).Encode() }}
}

// timed returns a request of the web app for the time range of a column.
func timed(route string, params ...string) Question {
	return Question{Port: harness.PortJaeger, Path: func(in Interval) string {
		v := valuesOf(params)
		v.Set("start", in.To.Add(-in.Length).UTC().Format(time.RFC3339))
		v.Set("end", in.To.UTC().Format(time.RFC3339))
		return route + "?" + v.Encode()
	}}
}

func valuesOf(params []string) url.Values {
	v := url.Values{}
	for i := 0; i < len(params); i += 2 {
		v.Set(params[i], params[i+1])
	}
	return v
}

// over changes the time range of a request and of its check.
func (q Question) over(change func(Interval) Interval) Question {
	path, check := q.Path, q.Check
	q.Path = func(in Interval) string { return path(change(in)) }
	if check != nil {
		q.Check = func(body []byte, in Interval, truth *dayTruth) error { return check(body, change(in), truth) }
	}
	if listed := q.checkListed; listed != nil {
		q.checkListed = func(body []byte, in Interval) error { return listed(body, change(in)) }
	}
	return q
}

func (q Question) checked(check func(body []byte, in Interval) error) Question {
	q.Check = func(body []byte, in Interval, _ *dayTruth) error { return check(body, in) }
	return q
}

// checkedInPart is like checked, for a check that also holds for an answer that leaves something out and says so.
func (q Question) checkedInPart(check func(body []byte, in Interval) error) Question {
	q.checkListed = check
	return q.checked(check)
}

func atLeastADay(in Interval) Interval { in.Length = max(in.Length, 24*time.Hour); return in }

// atMostADay is the range of the panels that read all spans of an operation. The web app asks for a minute
// less, which the totals by hour could not check.
func atMostADay(in Interval) Interval { in.Length = min(in.Length, 24*time.Hour); return in }

// exploreSeries returns a range query of Explore, which has at most 100 columns.
func exploreSeries(query string) Question {
	return Question{Port: harness.PortJaeger, Path: func(in Interval) string {
		for _, in.Step = range []time.Duration{time.Minute, 15 * time.Minute, 6 * time.Hour} {
			if in.Length/in.Step <= 100 {
				break
			}
		}
		step := in.Step
		if in.To = in.To.Add(step - 1).Truncate(step); in.Length == fortnight.Length {
			in.Length += step // the columns are aligned, and cover the whole range
		}
		in.Length -= step // the first point covers the step before it
		return timed("/tempo/api/metrics/query_range", "q", query, "step", fmt.Sprintf("%.0fs", step.Seconds()), "exemplars", "0").Path(in)
	}}
}

func instant(query string) Question { return timed("/tempo/api/metrics/query", "q", query) }

const weighted = " with (extrapolate=true)"

// ofColumn returns a request about the recent example for the last hour, and else about the old one.
func (b *Billion) ofColumn(request func(fortnight.Example) Question) Question {
	pick := func(in Interval) Question {
		if in.Length < fortnight.Length {
			return request(b.recent)
		}
		return request(b.old)
	}
	q := request(b.recent)
	q.Path = func(in Interval) string { return pick(in).Path(in) }
	if q.Check != nil {
		q.Check = func(body []byte, in Interval, truth *dayTruth) error { return pick(in).Check(body, in, truth) }
	}
	return q
}

// tooLong is in the refusal of a metrics query for which the spans of 14 days are too many.
const tooLong = "; try the last "

// orRefused lets a page get one refusal.
func (q Question) orRefused(refusal string) Question {
	q.refusal = refusal
	return q
}

// posted returns a request of the web app with a body.
func posted(route, body string) Question {
	q := plain(route)
	q.method, q.body = http.MethodPost, body
	return q
}

// following returns a request that is built from the latest answer of a route.
func following[T any](route string, build func(answer *T) (Question, bool)) Question {
	return Question{follows: func(latest map[string][]byte) (Question, bool) {
		var answer T
		if json.Unmarshal(latest[route], &answer) != nil {
			return Question{}, false
		}
		return build(&answer)
	}}
}

// pageOf returns the visit of a page in a new browser window. Its frame sends requests too.
func pageOf(what string, requests ...Question) visit {
	frame := []Question{timed("/api/clew/environments", "limit", "20").checked(checkListed("environments", 1)), timed("/api/clew/llm", "exists", "true").over(atLeastADay)}
	return visitOf(what, append(requests, frame...)...)
}

// then adds requests that are sent when all others have their answers.
func (v visit) then(requests ...Question) visit {
	v.stages = append(v.stages, requests)
	return v
}
