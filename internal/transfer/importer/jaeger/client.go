package jaeger

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/clewtrace/clew/internal/retryafter"
	"github.com/clewtrace/clew/internal/transfer/importer"
	"github.com/clewtrace/clew/internal/wait"
)

const (
	// maxAnswerBytes limits a response. A search with a larger one is repeated for a shorter time.
	maxAnswerBytes = 128 << 20
	attempts       = 5
	maxPause       = time.Minute
)

var (
	// errTooMuch reports a request that may succeed if it asks for less.
	errTooMuch = errors.New("the search is too large")
	errNoRoute = errors.New("it is not Jaeger's query API")
)

// get sends a request at the allowed rate, and retries it while Jaeger is overloaded or unreachable. It returns
// no body if Jaeger has found nothing.
func (s *Source) get(ctx context.Context, path string, query url.Values) ([]byte, error) {
	for attempt, pause := 1, time.Second; ; attempt, pause = attempt+1, 2*pause {
		if err := s.limiter.Wait(ctx); err != nil {
			return nil, err
		}
		resp, body, err := s.send(ctx, path, query)
		var timeout net.Error
		var dial *net.OpError
		switch {
		case ctx.Err() != nil:
			return nil, context.Cause(ctx)
		case errors.As(err, &dial) && dial.Op == "dial":
			err = fmt.Errorf("%w: %w", importer.ErrSourceDown, err)
		case errors.As(err, &timeout) && timeout.Timeout():
			return nil, fmt.Errorf("%w: %w", errTooMuch, err)
		case err != nil:
			err = fmt.Errorf("%w: %w", importer.ErrSourceDown, err)
		case len(body) > maxAnswerBytes:
			return nil, fmt.Errorf("%w: the response has more than %d MiB", errTooMuch, maxAnswerBytes>>20)
		case resp.StatusCode == http.StatusOK && bytes.HasPrefix(bytes.TrimSpace(body), []byte("{")):
			return body, nil
		case query != nil && isEmptyAnswer(resp.StatusCode, body):
			return nil, nil
		default:
			var retry bool
			if retry, err = explain(resp, body); !retry {
				return nil, err
			}
			pause = max(pause, retryafter.Delay(resp.Header, maxPause))
		}
		if attempt == attempts {
			return nil, err
		}
		if !wait.Sleep(ctx, min(pause, maxPause)) {
			return nil, context.Cause(ctx)
		}
	}
}

// isEmptyAnswer reports whether a search of API v3 has found nothing. Releases say that in two ways.
// The text is Jaeger's, and nothing else tells its 404 for an empty search from the 404 for an unknown path.
func isEmptyAnswer(status int, body []byte) bool {
	return status == http.StatusOK && len(bytes.TrimSpace(body)) == 0 ||
		status == http.StatusNotFound && bytes.Contains(bytes.ToLower(body), []byte("no traces found"))
}

// explain returns the error for a response without data.
func explain(resp response, body []byte) (retry bool, err error) {
	err = fmt.Errorf("%s: %.300s", resp.Status, bytes.TrimSpace(body))
	switch code := resp.StatusCode; {
	case code == http.StatusOK, code == http.StatusNotFound: // Jaeger serves its UI on unknown paths
		return false, fmt.Errorf("%w (%s)", errNoRoute, resp.Status)
	case code == http.StatusUnauthorized, code == http.StatusForbidden, code/100 == 3:
		return false, fmt.Errorf("%w: %w: check the URL, and send credentials or the tenant with --header", importer.ErrSourceDown, err)
	case code == http.StatusGatewayTimeout:
		return false, fmt.Errorf("%w: %w", errTooMuch, err)
	case code == http.StatusTooManyRequests, code == http.StatusBadGateway, code == http.StatusServiceUnavailable:
		return true, fmt.Errorf("%w: %w", importer.ErrSourceDown, err)
	}
	return resp.StatusCode/100 == 5, err
}

// response is the part of an http.Response before its body.
type response struct {
	StatusCode int
	Status     string
	Header     http.Header
}

func (s *Source) send(ctx context.Context, path string, query url.Values) (response, []byte, error) {
	u := s.o.URL.JoinPath(path)
	u.RawQuery = query.Encode()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, u.String(), nil)
	if err != nil {
		return response{}, nil, err
	}
	maps.Copy(req.Header, s.o.Header)
	resp, err := s.o.Client.Do(req)
	if err != nil {
		return response{}, nil, err
	}
	defer resp.Body.Close()
	if s.opened.IsZero() {
		s.opened, _ = http.ParseTime(resp.Header.Get("Date")) // it stays zero without one
	}
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswerBytes+1))
	return response{resp.StatusCode, resp.Status, resp.Header}, body, err
}

// listServices also finds out which API Jaeger has.
func (s *Source) listServices(ctx context.Context) error {
	body, err := s.get(ctx, "api/v3/services", nil)
	if s.legacy = errors.Is(err, errNoRoute); s.legacy {
		body, err = s.get(ctx, "api/services", nil)
	}
	var answer struct{ Services, Data []string }
	if err == nil {
		err = json.Unmarshal(body, &answer)
	}
	if errors.Is(err, errNoRoute) {
		err = fmt.Errorf("%w: give the URL of Jaeger's UI, such as http://jaeger:16686", err)
	}
	if err != nil {
		return fmt.Errorf("list the services of %s: %w", s.o.URL.Redacted(), err)
	}
	s.listed = slices.Compact(slices.Sorted(slices.Values(append(answer.Services, answer.Data...))))
	s.listed = slices.DeleteFunc(s.listed, func(name string) bool { return name == "" })
	return nil
}

// find returns the response to a search. Releases differ in whether they include the end of the range, so it
// always lies a little later.
func (s *Source) find(ctx context.Context, service string, times importer.Range) ([]byte, error) {
	from, to, depth := time.Unix(0, int64(times.From)).UTC(), time.Unix(0, int64(times.To)).UTC().Add(time.Microsecond), strconv.Itoa(s.o.Depth)
	if !s.legacy {
		// The newest releases prefer other spellings, but accept these.
		body, err := s.get(ctx, "api/v3/traces", url.Values{"query.service_name": {service}, "query.raw_traces": {"true"},
			"query.start_time_min": {from.Format(time.RFC3339Nano)}, "query.start_time_max": {to.Format(time.RFC3339Nano)},
			"query.search_depth": {depth}, "query.num_traces": {depth}})
		// The first releases of this API answer in a form of OTLP that no longer exists.
		if s.legacy = bytes.Contains(body, []byte(`"instrumentationLibrarySpans":`)); !s.legacy {
			return body, err
		}
	}
	return s.get(ctx, "api/traces", url.Values{"service": {service}, "raw": {"true"}, "limit": {depth},
		"start": {strconv.FormatInt(from.UnixMicro(), 10)}, "end": {strconv.FormatInt(to.UnixMicro(), 10)}})
}
