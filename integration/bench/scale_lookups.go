package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/clewtrace/clew/loadgen"
)

var errIncomplete = errors.New("incomplete")

const newestWithError = "20 newest of a service with an error"

// lookups returns searches that must take only milliseconds at any data size. They look for data in the
// oldest part of the day, and for the newest matches.
func (d *day) lookups() ([]question, error) {
	oldest := d.newest(d.length)
	oldest.to = oldest.to.Add(-oldest.length * 9 / 10)
	oldest.length /= 10
	r, err := d.server.ask(d.l.ctx, portTempo, within("/api/search", url.Values{"q": {`{ status = error }`}, "limit": {"20"}})(oldest))
	if err != nil {
		return nil, err
	}
	var found struct{ Traces []struct{ TraceID string } }
	if err := json.Unmarshal(r.body, &found); err != nil {
		return nil, err
	}
	if len(found.Traces) == 0 {
		return nil, fmt.Errorf("no trace has an error in %v up to %v", oldest.length, oldest.to)
	}
	id := found.Traces[0].TraceID
	rare, most := loadgen.UserID(loadgen.DefaultConfig().Users-1), 0
	if d.truth != nil && d.truth.seen(rare) {
		most = 1
	}
	return []question{
		{what: "a trace by ID, from the first hours", port: portTempo, path: within("/api/v2/traces/"+id, nil), times: 20, check: func(body []byte, in interval, _ *dayTruth) error {
			if in.length >= d.length && !strings.Contains(string(body), "spanId") {
				return errors.New("the trace is not found")
			}
			return nil
		}},
		newestOf(newestWithError, `{ resource.service.name = "checkout" && status = error }`, 20),
		newestOf("20 newest with a rare value", fmt.Sprintf(`{ span.user.id = %q }`, rare), most),
		newestOf("a value that nobody has", `{ span.user.id = "u0nobody" }`, 0),
	}, nil
}

// newestOf returns a TraceQL search that must find at least least traces in the whole day.
func newestOf(what, query string, least int) question {
	return question{what: what, port: portTempo, times: 20, path: within("/api/search", url.Values{"q": {query}, "limit": {"20"}}), check: func(body []byte, in interval, truth *dayTruth) error {
		n, err := listed("traces")(body)
		if err == nil && truth != nil && in.length >= truth.length() && n < least {
			err = fmt.Errorf("%d traces", n)
		}
		return err
	}}
}
