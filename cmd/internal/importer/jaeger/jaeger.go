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

	"github.com/clewtrace/clew/cmd/internal/importer"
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
	URL    *url.URL // of Jaeger's UI
	Client *http.Client
	Header http.Header
	Rate   float64 // requests per second
	Depth  int     // traces per search
}

// Source is one Jaeger. It sends one request at a time, and is not safe for concurrent use.
type Source struct {
	// Services are the services that Units searches. Open sets them to all.
	Services []string

	o       Options
	limiter *rate.Limiter
	legacy  bool // Jaeger has only the API of its UI

	windows  map[string]uint64 // by service: the length of the next search
	largest  int               // the most traces that any answer had
	seen     seenTraces
	failures int
}

// Open asks Jaeger for its services.
func Open(ctx context.Context, o Options) (*Source, error) {
	s := &Source{o: o, limiter: rate.NewLimiter(rate.Limit(o.Rate), 1), windows: map[string]uint64{}}
	return s, s.listServices(ctx)
}

// Units returns a unit for each service and each hour of some times.
func (s *Source) Units(times importer.Range) (units []importer.Unit, err error) {
	if times.Empty() {
		return nil, nil
	}
	if hours := (times.To-times.From)/hour + 1; hours*uint64(len(s.Services)) > maxUnits {
		return nil, fmt.Errorf("%d services in %d hours need more than %d searches: import a shorter time with --start and --end", len(s.Services), hours, maxUnits)
	}
	for start := times.From / hour * hour; start < times.To; start += hour {
		for _, service := range s.Services {
			units = append(units, importer.Unit{Times: importer.Range{From: start, To: start + hour}, Searched: true,
				// The headers may select a tenant. They are left out because tokens change from run to run.
				Key:  fmt.Sprintf("jaeger %s%s %q %q %d", s.o.URL.Host, s.o.URL.Path, s.o.Header.Get("X-Tenant"), service, start),
				Name: fmt.Sprintf("service %q in the hour from %s", service, timeText(start)),
				Read: func(ctx context.Context, wanted importer.Range, out importer.Output) error {
					return s.countFailures(s.read(ctx, service, wanted, out))
				}})
		}
	}
	return units, nil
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
func (s *Source) read(ctx context.Context, service string, times importer.Range, out importer.Output) error {
	window, tooMuch := s.windows[service], 0
	if window == 0 {
		window = hour
	}
	for !times.Empty() {
		asked := importer.Range{From: times.To - min(window, times.To-times.From), To: times.To}
		length := asked.To - asked.From
		body, err := s.find(ctx, service, asked)
		if errors.Is(err, errTooMuch) && length > minWindow && tooMuch < maxTooMuch {
			window, tooMuch = max(length/2, minWindow), tooMuch+1
			continue
		} else if err != nil {
			return err
		}
		a, err := s.pass(body, service, asked, out)
		if err != nil {
			return err
		}
		tooMuch = 0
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
	s.windows[service] = window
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
