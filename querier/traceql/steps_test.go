package traceql

import (
	"errors"
	"math"
	"testing"
	"time"
)

func TestSteps(t *testing.T) {
	const s = uint64(time.Second)
	for _, c := range []struct {
		name string
		req  MetricsRequest
		want Steps
	}{
		{"aligned", MetricsRequest{Start: 100 * s, End: 130 * s, Step: 10 * s}, Steps{100 * s, 10 * s, 4}},
		{"start down, end up", MetricsRequest{Start: 109 * s, End: 121 * s, Step: 10 * s}, Steps{100 * s, 10 * s, 4}},
		{"within one step", MetricsRequest{Start: 101 * s, End: 102 * s, Step: 10 * s}, Steps{100 * s, 10 * s, 2}},
		{"step longer than the time since the epoch", MetricsRequest{Start: 1 * s, End: 2 * s, Step: 10 * s}, Steps{0, 10 * s, 2}},
		{"no step", MetricsRequest{Start: 3600 * s, End: 7200 * s}, Steps{3600 * s, 5 * s * 3, 241}},
		{"instant", MetricsRequest{Start: 101 * s, End: 108 * s, Step: 5 * s, Instant: true}, Steps{108 * s, 7 * s, 1}},
	} {
		t.Run(c.name, func(t *testing.T) {
			got, err := c.req.Steps(1000)
			if err != nil || got != c.want {
				t.Fatalf("%+v, %v; want %+v", got, err, c.want)
			}
			for i := range got.Points {
				at := got.First + uint64(i)*got.Step
				if p, ok := got.Of(at); !ok || p != i {
					t.Errorf("a span at the time of point %d is in %d, %v", i, p, ok)
				}
				if p, ok := got.Of(at + 1); ok != (i+1 < got.Points) || ok && p != i+1 {
					t.Errorf("a span right after point %d is in %d, %v", i, p, ok)
				}
			}
			if from := got.First - got.Step; got.First >= got.Step {
				if _, ok := got.Of(from); ok {
					t.Error("a span a step before the first point counts")
				}
				if p, ok := got.Of(from + 1); !ok || p != 0 {
					t.Errorf("a span right after that is in %d, %v", p, ok)
				}
			}
			if _, ok := got.Of(math.MaxUint64); ok {
				t.Error("a span at the end of time counts")
			}
		})
	}
}

func TestStepsRefused(t *testing.T) {
	const s = uint64(time.Second)
	for _, c := range []struct {
		field string
		req   MetricsRequest
	}{
		{"end", MetricsRequest{Start: 10, End: 10, Step: 1}},
		{"end", MetricsRequest{Start: 10, End: 9, Instant: true}},
		{"end", MetricsRequest{Start: 10, End: 1 << 63, Step: 1}},
		{"step", MetricsRequest{Start: 10, End: 20, Step: 1 << 63}},
		{"step", MetricsRequest{Start: 10 * s, End: 1011 * s, Step: s}},
	} {
		_, err := c.req.Steps(1000)
		var bad *RequestError
		if !errors.As(err, &bad) || bad.Field != c.field {
			t.Errorf("%+v: %v; want an error about %s", c.req, err, c.field)
		}
	}
	if _, err := (&MetricsRequest{Start: 10 * s, End: 1009 * s, Step: s}).Steps(1000); err != nil {
		t.Error("1000 points of 1000:", err)
	}
}

func TestDefaultStep(t *testing.T) {
	for _, c := range []struct{ total, want time.Duration }{
		{time.Second, 50 * time.Millisecond},
		{30 * time.Second, 100 * time.Millisecond},
		{59 * time.Second, 200 * time.Millisecond},
		{time.Minute, time.Second},
		{10 * time.Minute, 2 * time.Second},
		{time.Hour, 15 * time.Second}, // not more than 15 s, so a multiple of 5 s
		{2 * time.Hour, 30 * time.Second},
		{24 * time.Hour, 5 * time.Minute},
		{7 * 24 * time.Hour, 40 * time.Minute},
		{30 * 24 * time.Hour, 3 * time.Hour},
	} {
		if got := time.Duration(DefaultStep(1, 1+uint64(c.total))); got != c.want {
			t.Errorf("for %v the step is %v, want %v", c.total, got, c.want)
		}
	}
}
