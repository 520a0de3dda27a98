package derived

import (
	"context"
	"math"
	"strings"
	"testing"

	"go.opentelemetry.io/collector/pdata/pcommon"
)

func TestWeights(t *testing.T) {
	const key = "SampleRate"
	examples := []struct {
		state               string
		span, resource      any
		oneInN, probability float64
	}{
		{"", nil, nil, 1, 1},
		{"", int64(20), nil, 20, 1},
		{"", 2.5, nil, 2.5, 1},
		{"", " 20 ", nil, 20, 1},
		{"", 0.05, nil, 1, 20},
		{"", "1e-3", nil, 1, 1000},
		{"", 0.3, nil, 1, math.Round(1<<32/0.3) / (1 << 32)},
		{"", nil, int64(8), 8, 1},
		{"", int64(1), int64(8), 1, 1},
		{"ot=th:c", int64(20), nil, 4, 4},
		{"ot=th:0", int64(20), 0.5, 1, 1},
		{"ot=th:xyz", int64(20), nil, 20, 1},
		{"ot=rv:0123456789abcd", 0.5, nil, 1, 2},
		{"", int64(0), nil, 1, 1},
		{"", int64(-4), nil, 1, 1},
		{"", math.NaN(), nil, 1, 1},
		{"", "Inf", nil, 1, 1},
		{"", 1e30, nil, 1, 1},
		{"", 1e-30, nil, 1, 1},
		{"", "often", nil, 1, 1},
		{"", true, nil, 1, 1},
		{"", []any{int64(5)}, nil, 1, 1},
	}
	all := newSpans()
	for _, e := range examples {
		of := func(v any) attrs {
			if v == nil {
				return nil
			}
			return attrs{key: v}
		}
		all.add(t, "a", of(e.span), of(e.resource)).TraceState().FromRaw(e.state)
	}
	b, places := all.batch(t)
	for _, c := range []Config{{WeightAttribute: key}, {WeightAttribute: key, WeightAttributeIs: Probability}, {WeightAttribute: "span." + key}} {
		rules, err := Compile(c)
		if err != nil {
			t.Fatal(err)
		}
		w, err := ReadWeights(NewContext(context.Background(), rules), b)
		if err != nil {
			t.Fatal(err)
		}
		for row, place := range places {
			e := examples[place]
			want := e.oneInN
			if c.WeightAttributeIs == Probability {
				want = e.probability
			} else if c.WeightAttribute != key && e.span == nil {
				want = 1
			}
			if got := w.Of(row); got != want {
				t.Errorf("%+v: %+v weighs %v, want %v", c, e, got, want)
			}
		}
	}
}

func TestSamplingRatios(t *testing.T) {
	rules := mustCompile(t, Config{WeightAttribute: "SampleRate", SamplingRatios: map[string]float64{"shop": 0.1, "pay": 1, AllServices: 0.5}})
	examples := []struct {
		service, state string
		attributes     attrs
		want           float64
	}{
		{"shop", "", nil, 10},
		{"pay", "", nil, 1},
		{"mail", "", nil, 2},
		{"shop", "ot=th:c", nil, 4},
		{"shop", "ot=th:0", nil, 1},
		{"shop", "", attrs{"SampleRate": int64(3)}, 3},
	}
	all := newSpans()
	for _, e := range examples {
		all.add(t, "a", e.attributes, attrs{"service.name": e.service}).TraceState().FromRaw(e.state)
	}
	b, places := all.batch(t)
	weights, err := ReadWeights(NewContext(t.Context(), rules), b)
	if err != nil {
		t.Fatal(err)
	}
	for row, place := range places {
		if e := examples[place]; weights.Of(row) != e.want {
			t.Errorf("%+v weighs %v", e, weights.Of(row))
		}
	}
}

func TestRatiosApplyFromWhenTheyWereSet(t *testing.T) {
	const at = 1e12 // in milliseconds
	rules := mustCompile(t, Config{SamplingRatios: map[string]float64{"shop": 0.01}, EarlierRatios: []RatioPeriod{
		{Until: at + 1000}, {at + 2000, map[string]float64{"shop": 0.1}}, {at + 3000, map[string]float64{AllServices: 0.5}}}})
	examples := []struct {
		service string
		start   pcommon.Timestamp
		want    float64
	}{
		{"shop", 1e9 - 1, 1}, {"shop.prod", 1e9 - 1, 1},
		{"shop", 1e9, 10}, {"shop.prod", 1e9, 10}, {"pay", 2e9 - 1, 1},
		{"shop", 2e9, 2}, {"pay", 3e9 - 1, 2},
		{"shop", 3e9, 100}, {"shop.prod", 4e9, 100}, {"pay", 4e9, 1},
	}
	sent, err := ParseID(rules.String(), rules.ID())
	if err != nil {
		t.Fatal(err)
	}
	for from := range examples { // batches of every run of periods
		for to := from + 1; to <= len(examples); to++ {
			all := newSpans()
			for _, e := range examples[from:to] {
				all.add(t, "a", attrs{"component": "proxy"}, attrs{"service.name": e.service}).SetStartTimestamp(at*1e6 + e.start)
			}
			b, places := all.batch(t)
			weights, err := ReadWeights(NewContext(t.Context(), sent), b)
			if err != nil {
				t.Fatal(err)
			}
			for row, place := range places {
				if e := examples[from+place]; weights.Of(row) != e.want {
					t.Errorf("%+v weighs %v among the examples %d to %d", e, weights.Of(row), from, to)
				}
			}
		}
	}
	other := mustCompile(t, Config{SamplingRatios: map[string]float64{"shop": 0.01}, EarlierRatios: []RatioPeriod{{at + 2500, map[string]float64{"shop": 0.1}}}})
	const want = `{"sampling_ratios":{"shop":0.01},"earlier_ratios":[{"until":1000000001000},` +
		`{"until":1000000002000,"ratios":{"shop":0.1}},{"until":1000000002500},{"until":1000000003000}]}`
	if shared := rules.Shared(other); shared.String() != want || !shared.MixesWeightsFrom(at*1e6+3e9-1) || shared.MixesWeightsFrom(at*1e6+3e9) {
		t.Errorf("two tenants share %s, and differ until %d", shared, shared.mixedUntil)
	}
}

func TestRatiosCoverSidecars(t *testing.T) {
	rules := mustCompile(t, Config{SamplingRatios: map[string]float64{"shop": 0.1, "shop.canary": 0.25, "pay": 1, AllServices: 0.5}})
	proxy := attrs{"component": "proxy"}
	examples := []struct {
		service    string
		attributes attrs
		want       float64
	}{
		{"shop.prod", proxy, 10},
		{"pay.prod", proxy, 1},
		{"shop", proxy, 10},
		{"shop.canary", proxy, 4},
		{"mail.prod", proxy, 2},
		{"shop.prod", nil, 2},
		{"shop.worker", attrs{"component": "queue"}, 2},
	}
	all := newSpans()
	for _, e := range examples {
		all.add(t, "a", e.attributes, attrs{"service.name": e.service})
	}
	b, places := all.batch(t)
	weights, err := ReadWeights(NewContext(t.Context(), rules), b)
	if err != nil {
		t.Fatal(err)
	}
	for row, place := range places {
		if e := examples[place]; weights.Of(row) != e.want {
			t.Errorf("%+v weighs %v", e, weights.Of(row))
		}
	}
	if !strings.HasPrefix(rules.WeightsID(), "2-") {
		t.Error("the ID is that of blocks whose sidecars have no ratio")
	}
	ofAll := mustCompile(t, Config{SamplingRatios: map[string]float64{AllServices: 0.5}})
	if !strings.HasPrefix(ofAll.WeightsID(), "1-") {
		t.Error("a ratio for all services has got another ID")
	}
}
