package jaeger

import (
	"bytes"
	"fmt"

	"github.com/clewtrace/clew/distributor/otlpwire"
	"github.com/clewtrace/clew/internal/transfer/importer"
	"github.com/clewtrace/clew/internal/transfer/importer/spanfile"
	"github.com/clewtrace/clew/storage/trace"
)

// answer collects the response to one search.
type answer struct {
	importer.Output // takes its problems
	otlp            []byte

	traces map[trace.ID]int // their numbers of spans
	spans  int              // of the service, that started in the asked times
}

// Spans implements spanfile.Sink.
func (a *answer) Spans(otlp []byte) error {
	a.otlp = append(a.otlp, otlp...)
	return nil
}

// pass reads the response to a search, and passes on the traces that no earlier response had in full.
func (s *Source) pass(body []byte, service string, asked importer.Range, out importer.Output) (*answer, error) {
	a := &answer{Output: out, traces: map[trace.ID]int{}}
	if err := spanfile.Read(bytes.NewReader(body), a); err != nil {
		return nil, err
	}
	var resource []byte
	var ofService bool
	importer.EachSpan(a.otlp, func(r, span []byte) {
		if len(resource) == 0 || &r[0] != &resource[0] {
			resource, ofService = r, trace.ServiceNameFromResource(r) == service
			s.meet(trace.ResourceText(r, "service.name"), out)
		}
		if start := importer.StartOf(span); ofService && asked.From <= start && start < asked.To {
			a.spans++
		}
	})
	var splitter otlpwire.Splitter
	if _, err := splitter.Split(a.otlp, func(id trace.ID) int { a.traces[id]++; return 0 }); err != nil {
		return nil, err
	}
	// Jaeger returns more spans of a trace that is still growing, or that a database finds by time.
	const isNew, isKnown = 0, 1
	split, err := splitter.Split(a.otlp, func(id trace.ID) int {
		if a.traces[id] > s.seen.spans(id) {
			return isNew
		}
		return isKnown
	})
	if err != nil {
		return nil, err
	}
	for reason, n := range split.Dropped {
		out.Problem(fmt.Errorf("%d of its spans: %s", n, reason))
	}
	for id, spans := range a.traces {
		s.seen.add(id, spans)
	}
	return a, out.Spans(split.Parts[isNew].Payload)
}
