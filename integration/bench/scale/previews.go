package scale

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/clewtrace/clew/internal/wait"
)

// While a search takes long, the page Traces also searches the newest parts of the time range, and shows their rows.
// See frontend/ui/src/pages/search/newest-first.ts.

const previewPatience = 300 * time.Millisecond

// previewDivisors give the lengths of those parts.
var previewDivisors = []time.Duration{16, 4}

// firstRows returns the visit of a search, whose time ends with the first rows. Its CPU time is that of all requests.
func firstRows(what string, search Question) visit {
	v := visitOf(what, search)
	v.previewed = &search
	v.aim = []time.Duration{time.Second, time.Second}
	return v
}

// startPreviews sends the previews of a visit, if it has any. stop ends them, and returns when the first rows came, or
// else the current time.
func (d *Day) startPreviews(v *visit, in Interval) (stop func() time.Time) {
	if v.previewed == nil {
		return time.Now
	}
	ctx, cancel := context.WithCancel(d.l.Ctx)
	first := make(chan time.Time, 1)
	go func() { first <- d.preview(ctx, v.previewed, in) }()
	return func() time.Time {
		cancel()
		if at := <-first; !at.IsZero() {
			return at
		}
		return time.Now()
	}
}

// preview returns when the first answer with traces came, or the zero time.
func (d *Day) preview(ctx context.Context, q *Question, in Interval) (first time.Time) {
	if !wait.Sleep(ctx, previewPatience) {
		return first
	}
	for _, divisor := range previewDivisors {
		part := Interval{To: in.To, Length: in.Length / divisor}
		if part.Length < time.Hour {
			continue
		}
		var got struct {
			Traces []struct{}
			More   bool
		}
		reply, err := d.server.AskBy(ctx, http.MethodGet, q.Port, withStart(q.Path(in), part.from()), "")
		if err != nil || json.Unmarshal(reply.Body, &got) != nil {
			break
		}
		if first.IsZero() && len(got.Traces) > 0 {
			first = time.Now()
		}
		if got.More {
			break
		}
	}
	return first
}

// withStart changes only the start of a request. Question.Path may ask for something else in another range.
func withStart(path string, start time.Time) string {
	route, query, _ := strings.Cut(path, "?")
	v, _ := url.ParseQuery(query)
	v.Set("start", start.UTC().Format(time.RFC3339))
	return route + "?" + v.Encode()
}
