package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	coltracepb "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/clewtrace/clew/integration/bench/harness"
)

func (b *dataset) knownJaeger() query   { return b.byIDJaeger(true) }
func (b *dataset) unknownJaeger() query { return b.byIDJaeger(false) }
func (b *dataset) knownTempo() query    { return b.byIDTempo(true) }
func (b *dataset) unknownTempo() query  { return b.byIDTempo(false) }

// byIDJaeger looks traces up by ID, known or made up.
func (b *dataset) byIDJaeger(known bool) query {
	return query{
		port: harness.PortJaeger,
		path: func(n int) string { return "/api/traces/" + b.id(n, known) },
		check: func(n int, body []byte, err error) (int, error) {
			if !known {
				return 0, wantStatus(err, http.StatusNotFound)
			}
			if err != nil {
				return 0, err
			}
			spans, err := countJaegerSpans(body)
			if err != nil {
				return 0, err
			}
			return spans[0], b.checkSpans(n, spans[0])
		},
	}
}

func (b *dataset) byIDTempo(known bool) query {
	return query{
		port: harness.PortTempo, header: http.Header{"Accept": {"application/protobuf"}},
		path: func(n int) string { return "/api/v2/traces/" + b.id(n, known) },
		check: func(n int, body []byte, err error) (int, error) {
			if err != nil && known {
				return 0, err
			}
			if err != nil { // a missing trace may also be reported as a 404
				return 0, wantStatus(err, http.StatusNotFound)
			}
			spans, err := countTempoSpans(body)
			if err != nil {
				return 0, err
			}
			if !known {
				if spans != 0 {
					err = fmt.Errorf("a made-up trace ID has %d spans", spans)
				}
				return 0, err
			}
			return spans, b.checkSpans(n, spans)
		},
	}
}

// known is the trace that the n-th look-up asks for.
func (b *dataset) known(n int) knownTrace { return b.truth.Traces[n*7%len(b.truth.Traces)] }

func (b *dataset) id(n int, known bool) string {
	if known {
		return hexID(b.known(n).ID)
	}
	return fmt.Sprintf("%016x%016x", 0x9e3779b97f4a7c15*uint64(n+1), 0xd1b54a32d192ed03*uint64(n+7))
}

func (b *dataset) checkSpans(n, spans int) error {
	if want := b.known(n); spans != want.Spans {
		return fmt.Errorf("trace %s has %d spans, want %d", hexID(want.ID), spans, want.Spans)
	}
	return nil
}

func wantStatus(err error, code int) error {
	var status *harness.StatusError
	if errors.As(err, &status) && status.Code == code {
		return nil
	}
	if err == nil {
		return fmt.Errorf("HTTP 200, want %d", code)
	}
	return err
}

// countJaegerSpans counts the spans of each trace of Jaeger's JSON.
func countJaegerSpans(body []byte) ([]int, error) {
	var answer struct {
		Data []struct {
			Spans []json.RawMessage `json:"spans"`
		} `json:"data"`
	}
	if err := json.Unmarshal(body, &answer); err != nil {
		return nil, fmt.Errorf("decode Jaeger's JSON: %w", err)
	}
	if len(answer.Data) == 0 {
		return nil, errors.New("no trace in Jaeger's JSON")
	}
	var counts []int
	for _, t := range answer.Data {
		counts = append(counts, len(t.Spans))
	}
	return counts, nil
}

// countTempoSpans counts the spans of a TraceByIDResponse: field 1 is a Trace,
// which has the shape of OTLP's TracesData.
func countTempoSpans(body []byte) (int, error) {
	spans := 0
	for len(body) > 0 {
		field, kind, n := protowire.ConsumeTag(body)
		if n < 0 {
			return 0, fmt.Errorf("decode Tempo's answer: %w", protowire.ParseError(n))
		}
		body = body[n:]
		if field != 1 || kind != protowire.BytesType {
			if n = protowire.ConsumeFieldValue(field, kind, body); n < 0 {
				return 0, fmt.Errorf("decode Tempo's answer: %w", protowire.ParseError(n))
			}
			body = body[n:]
			continue
		}
		value, n := protowire.ConsumeBytes(body)
		if n < 0 {
			return 0, fmt.Errorf("decode Tempo's answer: %w", protowire.ParseError(n))
		}
		body = body[n:]
		var trace coltracepb.ExportTraceServiceRequest
		if err := proto.Unmarshal(value, &trace); err != nil {
			return 0, fmt.Errorf("decode Tempo's trace: %w", err)
		}
		spans += countSpans(trace.ResourceSpans)
	}
	return spans, nil
}

func countSpans(resources []*tracepb.ResourceSpans) (n int) {
	for _, rs := range resources {
		for _, ss := range rs.ScopeSpans {
			n += len(ss.Spans)
		}
	}
	return n
}

// coldLookups is how many traces are looked up after each start.
const coldLookups = 10

// traceByIDCold restarts the dataset's server, and looks up traces that it has not read since. The
// operating system's page cache stays warm.
func traceByIDCold(l *lab) (measured, error) {
	m := measured{format: "%.2f ms", of: "look-ups"}
	b, err := l.dataset()
	if err != nil {
		return m, err
	}
	m.invalid = b.notFromBlocks()
	q := b.byIDJaeger(true)
	for r := range 3 {
		if _, err := b.server.Stop(); err != nil {
			return m, err
		}
		if b.server, err = l.NewServer(b.server.DataDir); err != nil {
			return m, err
		}
		if err := b.server.WaitRead(l.Ctx); err != nil {
			return m, err
		}
		for k := range coldLookups {
			n := r*coldLookups + k
			began := time.Now()
			body, err := b.server.Get(q.port, q.path(n), q.header)
			took := time.Since(began)
			if _, err := q.check(n, body, err); err != nil {
				return m, err
			}
			m.values = append(m.values, float64(took.Microseconds())/1000)
		}
	}
	m.note = fmt.Sprintf("the first %d of each of 3 starts", coldLookups)
	return m, nil
}
