package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/clewtrace/clew/integration/bench/harness"
	"github.com/clewtrace/clew/integration/bench/host"
)

// query is one kind of query.
type query struct {
	port   harness.Port
	header http.Header
	// path returns the n-th query of the kind. The queries differ, so that they are not answered from a
	// cache.
	path func(n int) string
	// check validates the answer to the n-th query, outside the measured time, and returns the number of
	// results.
	check func(n int, body []byte, err error) (int, error)
}

// ask repeats a query and returns each duration in ms. It runs for at least a second, so that the CPU time
// is measurable.
func (l *lab) ask(b *dataset, q query) (measured, error) {
	m := measured{format: "%.2f ms", of: "queries", invalid: b.notFromBlocks()}
	one := func(n int) (time.Duration, int, error) {
		began := time.Now()
		body, err := b.server.Get(q.port, q.path(n), q.header)
		took := time.Since(began)
		found, err := q.check(n, body, err)
		return took, found, err
	}
	for n := range 3 { // warm up connections and caches
		if _, _, err := one(n); err != nil {
			return m, err
		}
	}
	before, err := host.CPU(b.server.PID())
	if err != nil {
		return m, err
	}
	found := 0
	began := time.Now()
	for n := 0; n < l.Queries || time.Since(began) < time.Second && n < 2000; n++ {
		took, k, err := one(n)
		if err != nil {
			return m, err
		}
		if l.Ctx.Err() != nil {
			return m, l.Ctx.Err()
		}
		m.values = append(m.values, float64(took.Microseconds())/1000)
		found += k
	}
	after, err := host.CPU(b.server.PID())
	if err != nil {
		return m, err
	}
	n := len(m.values)
	m.note = fmt.Sprintf("%.1f CPU-ms a query, %.0f found on average", float64((after-before).Microseconds())/1000/float64(n), float64(found)/float64(n))
	return m, nil
}

// summaries is a query to Jaeger's /api/v3/trace-summaries. Its answers must have between least and most
// traces. A negative most means no upper bound.
func (b *dataset) summaries(depth, least, most int, params func(n int, v url.Values)) query {
	return query{
		port: harness.PortJaeger,
		path: func(n int) string {
			v := url.Values{}
			v.Set("query.startTimeMin", b.from.UTC().Format(time.RFC3339Nano))
			v.Set("query.startTimeMax", b.to.UTC().Format(time.RFC3339Nano))
			v.Set("query.searchDepth", strconv.Itoa(depth))
			params(n, v)
			return "/api/v3/trace-summaries?" + v.Encode()
		},
		check: func(_ int, body []byte, err error) (int, error) {
			if err != nil {
				return 0, err
			}
			var answer struct {
				Summaries []json.RawMessage `json:"summaries"`
			}
			if err := json.Unmarshal(body, &answer); err != nil {
				return 0, fmt.Errorf("trace-summaries: %w", err)
			}
			k := len(answer.Summaries)
			if k < least || most >= 0 && k > most {
				return k, fmt.Errorf("trace-summaries: %d traces, want %d to %d", k, least, most)
			}
			return k, nil
		},
	}
}

// tags sets query.attributes.
func tags(v url.Values, pairs ...string) {
	m := make(map[string]string)
	for i := 0; i < len(pairs); i += 2 {
		m[pairs[i]] = pairs[i+1]
	}
	b, _ := json.Marshal(m) // strings always encode
	v.Set("query.attributes", string(b))
}
