package drive

import (
	"sync"
	"time"

	"github.com/clewtrace/clew/internal/loadgen"
)

// Meter counts the outcomes of requests. It is safe for concurrent use.
type Meter struct {
	mu       sync.Mutex // guards all below
	began    time.Time
	now      counts
	last     counts // at the previous progress
	lastAt   time.Time
	interval histogram // since the previous progress
	total    histogram
	lastErr  string
}

type counts struct {
	requests, sent, acked, rejected, gaveUp int64
	refused                                 int64 // attempts that were refused or failed
	bytes                                   int64
	twice                                   SentTwice
	sampled                                 loadgen.Tally
}

// NewMeter returns a meter that has counted nothing.
func NewMeter() *Meter { return &Meter{} }

func (m *Meter) start(now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.began, m.lastAt = now, now
}

func (m *Meter) sent(r loadgen.Request) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.now.requests++
	m.now.sent += int64(r.Spans)
	m.now.bytes += int64(len(r.Body))
	if r.Retry {
		m.now.twice.Requests++
		m.now.twice.Spans += int64(r.Spans)
	} else {
		m.now.sampled.Add(r.Sampled)
	}
}

func (m *Meter) acked(r loadgen.Request) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.now.acked += int64(r.Spans)
}

func (m *Meter) gaveUp(r loadgen.Request, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.now.gaveUp += int64(r.Spans)
	m.lastErr = err.Error()
}

// attempt records one attempt: its duration, the number of spans that the server rejected permanently, and
// the error if the server did not accept the request.
func (m *Meter) attempt(took time.Duration, rejected int64, message string, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if err != nil {
		m.now.refused++
		m.lastErr = err.Error()
		return
	}
	m.interval.add(took)
	m.total.add(took)
	m.now.rejected += rejected
	m.now.acked -= rejected // the rest of the request is counted by acked
	if message != "" {
		m.lastErr = message
	}
}

// Progress is the per-second report of a run. Spans and refused attempts are cumulative. P50 and P99 are
// the acknowledgement latencies of the last second only.
type Progress struct {
	Elapsed                        time.Duration
	Sent, Acked, Rejected, GivenUp int64
	Refused                        int64
	AckedPerSecond                 float64
	P50, P99                       time.Duration
	LastError                      string
}

func (m *Meter) progress(now time.Time) Progress {
	m.mu.Lock()
	defer m.mu.Unlock()
	p := Progress{
		Elapsed: now.Sub(m.began), Sent: m.now.sent, Acked: m.now.acked, Rejected: m.now.rejected, GivenUp: m.now.gaveUp,
		Refused: m.now.refused, P50: m.interval.quantile(0.5), P99: m.interval.quantile(0.99),
	}
	if s := now.Sub(m.lastAt).Seconds(); s > 0 {
		p.AckedPerSecond = float64(m.now.acked-m.last.acked) / s
	}
	if m.now.refused+m.now.gaveUp+m.now.rejected > m.last.refused+m.last.gaveUp+m.last.rejected {
		p.LastError = m.lastErr
	}
	m.last, m.lastAt, m.interval = m.now, now, histogram{}
	return p
}

// Report is the result of a run.
type Report struct {
	Requests int64      `json:"requests"`
	Spans    SpanCounts `json:"spans"`
	// SentTwice is the part of Requests and Spans.Sent that repeated earlier requests.
	SentTwice SentTwice `json:"sent_twice,omitzero"`
	// Sampled adds up Request.Sampled of the requests that were sent, without the repeated ones.
	Sampled loadgen.Tally `json:"-"`
	// Refused counts the attempts that the server refused or that failed. Each was retried, unless the
	// sender gave up on its spans.
	Refused        int64      `json:"refused_attempts"`
	Bytes          int64      `json:"bytes"`
	Seconds        float64    `json:"seconds"`
	SpansPerSecond float64    `json:"spans_per_second"`
	BytesPerSpan   float64    `json:"bytes_per_span"`
	AckMS          AckMS      `json:"ack_ms"`
	CPU            CPUSeconds `json:"cpu_seconds"`
	LastError      string     `json:"last_error,omitempty"`
}

// SpanCounts counts spans by outcome. Sent is the sum of the others, unless the run was stopped early.
type SpanCounts struct {
	Sent     int64 `json:"sent"`
	Acked    int64 `json:"acked"`
	Rejected int64 `json:"rejected"`
	GivenUp  int64 `json:"given_up"`
}

// SentTwice counts the requests that were sent again although they were acknowledged, to simulate a lost
// acknowledgement.
type SentTwice struct {
	Requests int64 `json:"requests"`
	Spans    int64 `json:"spans"`
}

// AckMS holds quantiles of the time from sending a request to its acknowledgement, in milliseconds. It
// excludes refused attempts.
type AckMS struct {
	P50 float64 `json:"p50"`
	P90 float64 `json:"p90"`
	P99 float64 `json:"p99"`
	Max float64 `json:"max"`
}

// CPUSeconds is the CPU cost of producing the load. Process is the total of this process during the run,
// and Generator is the part that generated the requests. Both are 0 where they cannot be measured.
type CPUSeconds struct {
	Generator float64 `json:"generator"`
	Process   float64 `json:"process"`
}

func (m *Meter) report(elapsed time.Duration) *Report {
	m.mu.Lock()
	defer m.mu.Unlock()
	c := &m.now
	rep := &Report{
		Requests: c.requests, Spans: SpanCounts{c.sent, c.acked, c.rejected, c.gaveUp}, SentTwice: c.twice, Refused: c.refused,
		Bytes: c.bytes, Seconds: elapsed.Seconds(), LastError: m.lastErr, Sampled: c.sampled,
		AckMS: AckMS{ms(m.total.quantile(0.5)), ms(m.total.quantile(0.9)), ms(m.total.quantile(0.99)), ms(m.total.max)},
	}
	if rep.Seconds > 0 {
		rep.SpansPerSecond = float64(c.acked) / rep.Seconds
	}
	if c.sent > 0 {
		rep.BytesPerSpan = float64(c.bytes) / float64(c.sent)
	}
	return rep
}

func ms(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }
