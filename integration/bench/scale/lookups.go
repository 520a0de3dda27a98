package scale

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/clewtrace/clew/integration/bench/harness"
	"github.com/clewtrace/clew/internal/loadgen"
)

var ErrIncomplete = errors.New("incomplete")

const newestWithError = "20 newest of a service with an error"

// lookups returns searches that must take only milliseconds at any data size. They look for data in the
// oldest tenth of the stored time, and for the newest matches.
func (d *Day) lookups(stored time.Duration) ([]Question, error) {
	oldest := d.Newest(stored)
	oldest.To = oldest.To.Add(-oldest.Length * 9 / 10)
	oldest.Length /= 10
	r, err := d.server.Ask(d.l.Ctx, harness.PortTempo, Within("/api/search", url.Values{"q": {`{ status = error }`}, "limit": {"20"}})(oldest))
	if err != nil {
		return nil, err
	}
	var found struct{ Traces []struct{ TraceID string } }
	if err := json.Unmarshal(r.Body, &found); err != nil {
		return nil, err
	}
	if len(found.Traces) == 0 {
		return nil, fmt.Errorf("no trace has an error in %v up to %v", oldest.Length, oldest.To)
	}
	id := found.Traces[0].TraceID
	rare, most := loadgen.UserID(loadgen.DefaultConfig().Users-1), 0
	if d.Truth != nil && d.Truth.seen(rare) {
		most = 1
	}
	return []Question{
		{What: "a trace by ID, from the first hours", Port: harness.PortTempo, Path: Within("/api/v2/traces/"+id, nil), times: 20, Check: func(body []byte, in Interval, _ *dayTruth) error {
			if in.Length >= d.Length && !strings.Contains(string(body), "spanId") {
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
func newestOf(what, query string, least int) Question {
	return Question{What: what, Port: harness.PortTempo, times: 20, Path: Within("/api/search", url.Values{"q": {query}, "limit": {"20"}}), Check: func(body []byte, in Interval, truth *dayTruth) error {
		n, err := Listed("traces")(body)
		if err == nil && truth != nil && in.Length >= truth.length() && n < least {
			err = fmt.Errorf("%d traces", n)
		}
		return err
	}}
}
