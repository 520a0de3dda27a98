package verify

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/clewtrace/clew/internal/loadgen"
	"github.com/clewtrace/clew/internal/loadgen/drive"
	"github.com/clewtrace/clew/internal/wait"
)

// Config configures a Verifier.
type Config struct {
	// Query is the URL of Tempo's API.
	Query string
	// Prefix, if not nil, returns the path below Query at which the API is. It is called for each request, because a
	// server that is down cannot say.
	Prefix func(context.Context) string
	// Headers are sent with each query.
	Headers map[string]string
	// Client sends the queries.
	Client *http.Client
	// Traces is the number of traces per round.
	Traces int
	// Wait is how long a wrong response is retried. 0 requires written data to be visible immediately.
	Wait time.Duration
	// Retried sends each request twice, as a client does when the response is lost. The spans must still
	// count once.
	Retried bool
}

// Verifier writes traces and checks that they are read back correctly.
type Verifier struct {
	cfg Config
	to  drive.Sender
	api *api
}

// New returns a Verifier that writes through a sender.
func New(cfg Config, to drive.Sender) *Verifier {
	return &Verifier{cfg: cfg, to: to, api: &api{base: strings.TrimSuffix(cfg.Query, "/"), prefix: cfg.Prefix, headers: cfg.Headers, client: cfg.Client}}
}

// Result is the outcome of a check.
type Result string

// Results, from best to worst.
const (
	Right      Result = "right"
	Late       Result = "late"       // right, but only after a retry
	Incomplete Result = "incomplete" // data is missing, and the response says so
	Failed     Result = "failed"     // the request failed
	Wrong      Result = "wrong"      // wrong, and the response claims to be complete
)

// Good reports whether the right answer came in time.
func (r Result) Good() bool { return r == Right || r == Late }

// Check is the result of one write or query of a round.
type Check struct {
	Check   string   `json:"check"` // write, trace, search, traceql, metrics or tag_values
	About   string   `json:"about"`
	Result  Result   `json:"result"`
	Seconds float64  `json:"seconds"` // until the last response
	Tries   int      `json:"tries"`
	Differs []string `json:"differs,omitempty"` // the mismatches in the last response that was not right
}

// Report holds the results of a round.
type Report struct {
	Round  string    `json:"round"`
	At     time.Time `json:"at"`
	Traces int       `json:"traces"`
	Spans  int       `json:"spans"`
	Checks []Check   `json:"checks"`
}

// Good reports whether all checks passed.
func (r *Report) Good() bool {
	for _, c := range r.Checks {
		if !c.Result.Good() {
			return false
		}
	}
	return true
}

// NewRound returns a round with a random seed that ends now.
func NewRound() Round { return Round{Seed: rand.Uint64(), At: time.Now()} }

// Write writes a round and returns the result.
func (v *Verifier) Write(ctx context.Context, r Round) Check {
	began, c := time.Now(), Check{Check: "write", About: "traces over OTLP", Result: Right, Tries: 1}
	sent := exports(r.made(v.cfg.Traces))
	if v.cfg.Retried {
		sent = append(sent, sent...)
	}
	for _, data := range sent {
		body, err := proto.Marshal(data) // an export request has the same fields
		if err == nil {
			err = v.to.Send(ctx, loadgen.Request{Body: body})
		}
		if err != nil {
			c.Result, c.Differs = Failed, []string{err.Error()}
			break
		}
	}
	c.Seconds = time.Since(began).Seconds()
	return c
}

// Read runs all checks for a round that was written.
func (v *Verifier) Read(ctx context.Context, r Round) *Report {
	traces := r.made(v.cfg.Traces)
	out := &Report{Round: r.Name(), At: r.At, Traces: len(traces)}
	for _, t := range traces {
		out.Spans += len(t.spans)
	}
	for _, q := range v.api.questions(r, traces) {
		if ctx.Err() != nil {
			break
		}
		out.Checks = append(out.Checks, v.check(ctx, q))
	}
	return out
}

// check repeats a query until the response is right or Wait has passed.
func (v *Verifier) check(ctx context.Context, q question) Check {
	c, began := Check{Check: q.check, About: q.about}, time.Now()
	backoff := wait.Backoff{First: 50 * time.Millisecond, Max: time.Second}
	for {
		d, whole, err := q.ask(ctx)
		c.Seconds = time.Since(began).Seconds()
		c.Tries++
		switch {
		case err != nil:
			c.Result, c.Differs = Failed, []string{err.Error()}
		case len(d) == 0 && c.Tries == 1:
			c.Result = Right
			return c
		case len(d) == 0:
			c.Result = Late
			return c
		case !whole:
			c.Result, c.Differs = Incomplete, d
		default:
			c.Result, c.Differs = Wrong, d
		}
		pause := backoff.Next()
		if time.Since(began)+pause > v.cfg.Wait {
			return c
		}
		if !wait.Sleep(ctx, pause) {
			return c
		}
	}
}

// Text formats the report for people, with a line for each kind of check, followed by any mismatches.
func (r *Report) Text() string {
	var b strings.Builder
	fmt.Fprintf(&b, "round %s: %d traces, %d spans\n", r.Round, r.Traces, r.Spans)
	for i := 0; i < len(r.Checks); {
		n, right, worst := 0, 0, 0.0
		name := r.Checks[i].Check
		for ; i+n < len(r.Checks) && r.Checks[i+n].Check == name; n++ {
			if c := &r.Checks[i+n]; c.Result.Good() {
				right++
			}
			worst = max(worst, r.Checks[i+n].Seconds)
		}
		fmt.Fprintf(&b, "%-11s %d of %d right, %.0f ms\n", strings.ReplaceAll(name, "_", " "), right, n, 1000*worst)
		for _, c := range r.Checks[i : i+n] {
			if c.Result == Right {
				continue
			}
			fmt.Fprintf(&b, "  %s: %s after %d tries in %.2f s\n", c.About, c.Result, c.Tries, c.Seconds)
			for _, d := range c.Differs {
				fmt.Fprintf(&b, "    %s\n", d)
			}
		}
		i += n
	}
	return b.String()
}
