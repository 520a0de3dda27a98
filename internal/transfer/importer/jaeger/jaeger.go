// Package jaeger reads all traces of a running Jaeger through its HTTP query API.
//
// A search needs a service, returns a limited number of traces, and has no next page in most releases. So each
// service is searched backwards in windows of time, and a window is halved until its answer is not full.
package jaeger

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"golang.org/x/time/rate"

	"github.com/clewtrace/clew/internal/transfer/importer"
	"github.com/clewtrace/clew/storage/trace"
)

const (
	hour = uint64(time.Hour)
	// minWindow is the resolution of times in Jaeger's Elasticsearch storage.
	minWindow = uint64(time.Millisecond)
	// maxUnits limits the list of searches, which is in memory.
	maxUnits = 1_000_000
	// maxFailures is the number of units that may fail in a row before Jaeger counts as down.
	maxFailures = 5
	// maxTooMuch is the number of times in a row that a window is shortened because its search has failed.
	maxTooMuch = 8
)

// Options configure a Source.
type Options struct {
	URL     *url.URL // of Jaeger's UI
	Client  *http.Client
	Header  http.Header
	Subject string // of the client's certificate
	// Services limits the import to the traces of some services, which Jaeger need not list.
	Services []string
	Rate     float64 // requests per second
	Depth    int     // traces per search
}

// Source is one Jaeger. It sends one request at a time, and is not safe for concurrent use.
type Source struct {
	// Services are the services that Units searches.
	Services []string

	o       Options
	limiter *rate.Limiter
	legacy  bool // Jaeger has only the API of its UI

	opened   time.Time // the Date of the first response that had one
	identity string
	listed   []string            // by Jaeger
	known    map[string]bool     // the services that are listed, searched or met
	services map[string]*service // that are searched
	met      []string            // since the last unit
	times    importer.Range

	largest  int // the most traces that any answer had
	seen     seenTraces
	failures int
}

// Open asks Jaeger for its services.
func Open(ctx context.Context, o Options) (s *Source, err error) {
	s = &Source{o: o, limiter: rate.NewLimiter(rate.Limit(o.Rate), 1), known: map[string]bool{}, services: map[string]*service{}}
	if s.identity, err = identity(&o); err != nil {
		return nil, err
	}
	if err := s.listServices(ctx); err != nil {
		return nil, err
	}
	s.choose()
	return s, nil
}

func timeText(t uint64) string { return time.Unix(0, int64(t)).UTC().Format(time.RFC3339Nano) }

func (s *Source) countFailures(err error) error {
	if s.failures++; err == nil {
		s.failures = 0
	} else if s.failures >= maxFailures && !errors.Is(err, importer.ErrSourceDown) {
		return fmt.Errorf("%w: %d searches in a row have failed: %w", importer.ErrSourceDown, s.failures, err)
	}
	return err
}

// read searches one service, from the end of some times to their start.
func (s *Source) read(ctx context.Context, name string, times importer.Range, out importer.Output) error {
	state := s.services[name]
	window, tooMuch := state.window, 0
	if window == 0 {
		window = hour
	}
	for !times.Empty() {
		asked := importer.Range{From: times.To - min(window, times.To-times.From), To: times.To}
		length := asked.To - asked.From
		body, err := s.find(ctx, name, asked)
		if errors.Is(err, errTooMuch) && length > minWindow && tooMuch < maxTooMuch {
			window, tooMuch = max(length/2, minWindow), tooMuch+1
			continue
		} else if err != nil {
			return err
		}
		a, err := s.pass(body, name, asked, out)
		if err != nil {
			return err
		}
		tooMuch = 0
		state.hasTraces = state.hasTraces || len(a.traces) > 0
		switch full := s.mayBeCut(a); {
		case full && length > minWindow:
			window = max(length/2, minWindow)
			continue
		case len(a.traces) >= s.o.Depth:
			out.Problem(fmt.Errorf("%d or more traces have a span in the millisecond from %s: raise --search-depth", len(a.traces), timeText(asked.From)))
		case !full && length == window && 2*len(a.traces) < max(s.largest, minCap) && a.spans < s.o.Depth:
			window = min(2*window, hour)
		}
		times.To = asked.From
	}
	state.window = window
	state.searchedHours++
	return nil
}

// minCap is the smallest limit of a server on its answers that mayBeCut detects.
const minCap = 10

// mayBeCut reports whether an answer may lack traces. Reaching the search depth is not the only sign:
//
//   - A server may have a lower limit of its own. Only an answer that is smaller than an earlier one is known
//     to be below it.
//   - With Cassandra, a search reads three index entries for each trace that it was asked for, and each span of
//     the service has an entry.
func (s *Source) mayBeCut(a *answer) bool {
	n := len(a.traces)
	s.largest = max(s.largest, n)
	return n >= s.o.Depth || n >= minCap && n == s.largest || a.spans >= 3*s.o.Depth
}

// seenTraces holds the numbers of spans of the last one or two million traces, because a trace is found
// once for each of its services. Forgetting one only costs work: duplicate spans count once.
type seenTraces struct{ current, previous map[trace.ID]uint32 }

const seenPerGeneration = 1 << 20

func (s *seenTraces) spans(id trace.ID) int { return int(max(s.current[id], s.previous[id])) }

func (s *seenTraces) add(id trace.ID, spans int) {
	if s.current == nil || len(s.current) >= seenPerGeneration {
		s.previous, s.current = s.current, map[trace.ID]uint32{}
	}
	s.current[id] = uint32(max(spans, s.spans(id)))
}
