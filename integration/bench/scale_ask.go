package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// answerTimeout is how long an answer may take.
const answerTimeout = 2 * time.Minute

// reply is an answer and its cost.
type reply struct {
	body   []byte
	header http.Header
	whole  bool // false if the answer is marked incomplete
	took   time.Duration
	cpu    time.Duration // of the server
}

// ask runs a query once.
func (s *server) ask(ctx context.Context, p port, path string) (*reply, error) {
	return s.askWith(ctx, p, path, "")
}

// askWith is ask with a body. It posts the body unless that is empty.
func (s *server) askWith(ctx context.Context, p port, path, post string) (*reply, error) {
	method := http.MethodGet
	if post != "" {
		method = http.MethodPost
	}
	ctx, cancel := context.WithTimeout(ctx, answerTimeout+10*time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, s.url(p, path), strings.NewReader(post))
	if err != nil {
		return nil, err
	}
	before, err := procCPU(s.pid())
	if err != nil {
		return nil, err
	}
	began := time.Now()
	resp, err := new(http.Client).Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	var body bytes.Buffer
	if _, err := body.ReadFrom(resp.Body); err != nil {
		return nil, fmt.Errorf("%s %s: %w", method, path, err)
	}
	r := &reply{body: body.Bytes(), header: resp.Header, took: time.Since(began)}
	if after, err := procCPU(s.pid()); err == nil {
		r.cpu = after - before
	}
	if resp.StatusCode != http.StatusOK {
		return r, &statusError{resp.StatusCode, path, r.body}
	}
	r.whole = resp.Header.Get("Clew-Completeness") == "" && !strings.Contains(resp.Header.Get("Clew-Coverage"), `"complete":false`)
	return r, nil
}

// series is one series of a metrics answer.
type series struct {
	Labels []struct {
		Key   string
		Value struct{ StringValue string }
	}
	Samples []struct {
		TimestampMs millis
		Value       float64
	}
	Value float64 // of an instant query
}

// millis decodes from a JSON number or from a string, which is how Protobuf's JSON encodes 64-bit numbers.
type millis int64

func (m *millis) UnmarshalJSON(b []byte) error {
	n, err := strconv.ParseInt(strings.Trim(string(b), `"`), 10, 64)
	*m = millis(n)
	return err
}

func (s *series) label(key string) string {
	for _, l := range s.Labels {
		if l.Key == key {
			return l.Value.StringValue
		}
	}
	return ""
}

// sum adds up all points.
func (s *series) sum() float64 {
	n := s.Value
	for _, p := range s.Samples {
		n += p.Value
	}
	return n
}

// sumOf adds up all points of all series.
func sumOf(all []series) (n float64) {
	for i := range all {
		n += all[i].sum()
	}
	return n
}

func seriesOf(body []byte) ([]series, error) {
	var answer struct{ Series []series }
	if err := json.Unmarshal(body, &answer); err != nil {
		return nil, fmt.Errorf("metrics: %w", err)
	}
	return answer.Series, nil
}
