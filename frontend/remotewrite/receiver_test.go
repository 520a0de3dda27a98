package remotewrite

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/exp/api/remote"
	promhistogram "github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/prompb"
	writev2 "github.com/prometheus/prometheus/prompb/io/prometheus/write/v2"
	"github.com/prometheus/prometheus/storage"
)

// receiver is client_golang's handler and Prometheus's messages, before a store with the rules of
// Prometheus's: in order, no other value for a time, nothing older than an hour. It also holds
// requests to what the specification wants of senders.
type receiver struct {
	t       *testing.T
	handler http.Handler

	mu     sync.Mutex
	series map[uint64]*stored
	// around stands for the network; do has the request answered.
	around   func(r *http.Request, do func() *http.Response) (*http.Response, error)
	refused  int
	resets   int  // of native histograms, as Prometheus detects them
	anyOrder bool // it accepts samples out of order, and the last value for a time counts
	versions map[remote.WriteMessageType]int
}

type stored struct {
	labels    labels.Labels
	points    []point
	start     int64
	kind      string
	exemplars []string
	// native is the last native histogram. Its points have the counts.
	native *promhistogram.FloatHistogram
}

// setNative sets the one point of a series to a native histogram, which must be valid.
func (s *stored) setNative(at int64, h *promhistogram.FloatHistogram) error {
	s.points, s.native = []point{{at, h.Count}}, h
	return h.Validate()
}

type point struct {
	at    int64
	value float64
}

func newReceiver(t *testing.T, versions ...remote.WriteMessageType) *receiver {
	r := &receiver{t: t, series: map[uint64]*stored{}, versions: map[remote.WriteMessageType]int{}}
	r.handler = remote.NewWriteHandler(r, versions)
	return r
}

func (r *receiver) setAround(around func(*http.Request, func() *http.Response) (*http.Response, error)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.around = around
}

func away(*http.Request, func() *http.Response) (*http.Response, error) {
	return nil, errors.New("connection refused")
}

func answer(status int, header ...string) *http.Response {
	w := httptest.NewRecorder()
	for i := 0; i < len(header); i += 2 {
		w.Header().Set(header[i], header[i+1])
	}
	w.WriteHeader(status)
	return w.Result()
}

func (r *receiver) RoundTrip(req *http.Request) (*http.Response, error) {
	do := func() *http.Response {
		w := httptest.NewRecorder()
		r.handler.ServeHTTP(w, req.Clone(req.Context()))
		return w.Result()
	}
	r.mu.Lock()
	around := r.around
	r.mu.Unlock()
	if around != nil {
		return around(req, do)
	}
	return do(), nil
}

func (r *receiver) decode(body []byte, version remote.WriteMessageType) (all []stored, err error) {
	var b labels.ScratchBuilder
	checked := func(pairs []string) labels.Labels {
		for i := 0; i < len(pairs); i += 2 {
			if pairs[i] == "" || pairs[i+1] == "" || i > 0 && pairs[i-2] >= pairs[i] || strings.ToValidUTF8(pairs[i+1], "") != pairs[i+1] {
				r.t.Errorf("labels %q are not sorted, distinct, filled and UTF-8", pairs)
			}
		}
		return labels.FromStrings(pairs...)
	}
	if version == remote.WriteV1MessageType {
		var req prompb.WriteRequest
		err = req.Unmarshal(body)
		for _, ts := range req.Timeseries {
			var pairs []string
			for _, l := range ts.Labels {
				pairs = append(pairs, l.Name, l.Value)
			}
			s := stored{labels: checked(pairs)}
			if len(ts.Histograms) > 0 {
				err = errors.Join(err, s.setNative(ts.Histograms[0].Timestamp, ts.Histograms[0].ToFloatHistogram()))
			} else {
				s.points = []point{{ts.Samples[0].Timestamp, ts.Samples[0].Value}}
			}
			for _, m := range req.Metadata {
				if strings.HasPrefix(s.labels.Get("__name__"), m.MetricFamilyName) {
					s.kind = strings.ToLower(m.Type.String()) + " " + m.Unit
				}
			}
			for _, e := range ts.Exemplars {
				s.exemplars = append(s.exemplars, fmt.Sprint(e.ToExemplar(&b, nil).Labels, e.Value, e.Timestamp))
			}
			all = append(all, s)
		}
		return all, err
	}
	var req writev2.Request
	if err = req.Unmarshal(body); req.Symbols[0] != "" || len(slices.Compact(slices.Sorted(slices.Values(req.Symbols)))) != len(req.Symbols) {
		r.t.Errorf("symbols %q", req.Symbols)
	}
	for _, ts := range req.Timeseries {
		var pairs []string
		for _, ref := range ts.LabelsRefs {
			pairs = append(pairs, req.Symbols[ref])
		}
		m, bad := ts.ToMetadata(req.Symbols)
		s := stored{labels: checked(pairs), kind: string(m.Type) + " " + m.Unit}
		if len(ts.Histograms) > 0 {
			h := ts.Histograms[0]
			s.start, err = h.StartTimestamp, errors.Join(err, s.setNative(h.Timestamp, h.ToFloatHistogram()))
		} else {
			s.start, s.points = ts.Samples[0].StartTimestamp, []point{{ts.Samples[0].Timestamp, ts.Samples[0].Value}}
		}
		for _, e := range ts.Exemplars {
			x, bad := e.ToExemplar(&b, req.Symbols)
			s.exemplars, err = append(s.exemplars, fmt.Sprint(x.Labels, e.Value, e.Timestamp)), errors.Join(err, bad)
		}
		all, err = append(all, s), errors.Join(err, bad)
	}
	return all, err
}

// Store writes all of a request of version 1 or nothing, and of version 2 what it can, as Prometheus does.
func (r *receiver) Store(req *http.Request, version remote.WriteMessageType, _ remote.WriteMode) (*remote.WriteResponse, error) {
	body, _ := io.ReadAll(req.Body)
	all, err := r.decode(body, version)
	if want := map[bool]string{true: "0.1.0", false: "2.0.0"}[version == remote.WriteV1MessageType]; err != nil || req.Header.Get(versionHeader) != want || req.UserAgent() == "" || len(all) > maxSamples {
		r.t.Errorf("%d samples with %v: %v", len(all), req.Header, err)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.versions[version]++
	var refusals []error
	good := slices.DeleteFunc(slices.Clone(all), func(s stored) bool {
		p, last := s.points[0], point{}
		if has := r.series[s.labels.Hash()]; has != nil {
			last = has.points[len(has.points)-1]
		}
		switch {
		case time.Since(time.UnixMilli(p.at)) > time.Hour:
			refusals = append(refusals, storage.ErrOutOfBounds)
		case r.anyOrder:
			return false
		case p.at < last.at:
			refusals = append(refusals, storage.ErrOutOfOrderSample)
		case p.at == last.at && math.Float64bits(p.value) != math.Float64bits(last.value):
			refusals = append(refusals, storage.ErrDuplicateSampleForTimestamp)
		default:
			return false
		}
		return true
	})
	resp := remote.NewWriteResponse()
	if len(good) < len(all) {
		r.refused += len(all) - len(good)
		resp.SetStatusCode(http.StatusBadRequest)
		if err = refusals[0]; version == remote.WriteV1MessageType {
			return resp, err
		}
	}
	var written remote.WriteResponseStats
	for _, s := range good {
		if s.native == nil {
			written.Samples++
		} else {
			written.Histograms++
		}
		if has := r.series[s.labels.Hash()]; has == nil {
			r.series[s.labels.Hash()] = &s
		} else if s.points[0].at > has.points[len(has.points)-1].at {
			has.points, has.exemplars = append(has.points, s.points...), append(has.exemplars, s.exemplars...)
			if s.native != nil && has.native != nil && s.native.DetectReset(has.native) {
				r.resets++
			}
			has.native = cmp.Or(s.native, has.native)
		} else if i, same := slices.BinarySearchFunc(has.points, s.points[0].at, func(p point, at int64) int { return cmp.Compare(p.at, at) }); same {
			has.points[i] = s.points[0]
		} else {
			has.points = slices.Insert(has.points, i, s.points[0])
		}
	}
	resp.Add(written)
	return resp, err
}

// find returns the series whose labels have all of some texts, without stale markers.
func (r *receiver) find(texts ...string) (out []stored) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, s := range r.series {
		if name := s.labels.String(); !slices.ContainsFunc(texts, func(t string) bool { return !strings.Contains(name, t) }) {
			c := *s
			c.points = slices.DeleteFunc(slices.Clone(s.points), func(p point) bool { return math.IsNaN(p.value) })
			out = append(out, c)
		}
	}
	return out
}

// increase is the last raw sample minus the first, over some series. None of them ever fell.
func (r *receiver) increase(texts ...string) (sum float64) {
	r.t.Helper()
	for _, s := range r.find(texts...) {
		sum += r.increaseOf(&s)
	}
	return sum
}

func (r *receiver) increaseOf(s *stored) float64 {
	r.t.Helper()
	for i, p := range s.points[1:] {
		if p.value < s.points[i].value {
			r.t.Errorf("%s falls from %v to %v", s.labels, s.points[i], p)
		}
	}
	return s.points[len(s.points)-1].value - s.points[0].value
}
