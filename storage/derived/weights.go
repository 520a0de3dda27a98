package derived

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/column"
	"github.com/clewtrace/clew/storage/trace/weight"
)

// The values of Config.WeightAttributeIs. Empty means OneInN.
const (
	OneInN      = "one_in_n"
	Probability = "probability"
)

// maxKeyBytes limits the key of an attribute that a tenant names.
const maxKeyBytes = 256

// compileWeights returns the fields that the weight attribute stands for. It normalizes the configuration,
// so that equal rules have equal IDs.
func (c *Config) compileWeights() ([]storage.Field, error) {
	is, text := cmp.Or(c.WeightAttributeIs, OneInN), strings.TrimSpace(c.WeightAttribute)
	if is != OneInN && is != Probability {
		return nil, &ConfigError{"weight_attribute_is", fmt.Sprintf("is %.80q, but must be %s or %s", is, OneInN, Probability)}
	}
	if c.WeightAttribute, c.WeightAttributeIs = "", ""; text == "" {
		return nil, nil
	}
	scope, key, _ := strings.Cut(text, ".")
	var fields []storage.Field
	switch scope {
	case "span":
		fields = []storage.Field{{Of: storage.OfSpan, Key: key}}
	case "resource":
		fields = []storage.Field{{Of: storage.OfResource, Key: key}}
	default:
		scope, key = "", strings.TrimPrefix(text, ".")
		fields = []storage.Field{{Of: storage.OfSpan, Key: key}, {Of: storage.OfResource, Key: key}}
	}
	if key == "" || len(key) > maxKeyBytes || strings.ContainsAny(key, "*,") {
		return nil, &ConfigError{"weight_attribute", fmt.Sprintf("%.80q: want one key of at most %d bytes, as KEY, span.KEY or resource.KEY, such as SampleRate", text, maxKeyBytes)}
	}
	c.WeightAttribute, c.WeightAttributeIs = scope+"."+key, is
	return fields, nil
}

// weightTexts returns what the weights ID is a digest of.
func (c *Config) weightTexts() []string {
	if c.WeightAttribute == "" && !c.hasRatios() {
		return nil
	}
	return slices.Concat([]string{c.WeightAttribute, c.WeightAttributeIs}, ratioTexts(c.SamplingRatios), periodTexts(c.EarlierRatios))
}

// weighsLike reports whether both give new spans the same weights.
func (c *Config) weighsLike(o *Config) bool {
	return c.WeightAttribute == o.WeightAttribute && c.WeightAttributeIs == o.WeightAttributeIs && maps.Equal(c.SamplingRatios, o.SamplingRatios)
}

func (c *Config) hasRatios() bool { return len(c.SamplingRatios)+len(c.EarlierRatios) > 0 }

// weightOf returns the weight for a value of the weight attribute. It is 1 if the value makes no sense.
func (r *Rules) weightOf(v storage.Value) float64 {
	var n float64
	switch v.Type {
	case storage.Int:
		n = float64(int64(v.Num))
	case storage.Double:
		n = math.Float64frombits(v.Num)
	case storage.Text:
		n, _ = strconv.ParseFloat(strings.TrimSpace(v.Text), 64) // 0 or infinite after an error
	}
	if r.config.WeightAttributeIs == Probability {
		n = 1 / n
	}
	return weight.Rounded(n)
}

var thresholdField, serviceField = storage.Field{Of: storage.OfWeight}, storage.Field{Of: storage.OfService}

var startField = storage.Field{Of: storage.OfStart}

// WeightFields returns the fields that ReadWeights may read. The attributes are in order of precedence.
func (r *Rules) WeightFields() []storage.Field {
	r = r.orDefaults()
	fields := append([]storage.Field{thresholdField}, r.weightFields...)
	if r.config.hasRatios() {
		fields = append(fields, serviceField)
	}
	if len(r.config.EarlierRatios) > 0 {
		fields = append(fields, startField)
	}
	return fields
}

// Weights says how many spans each span of a batch stands for. A weight is a multiple of 2^-32, and at
// least 1. The nil value gives every span the weight 1.
type Weights struct {
	sources []weightSource // the first that has a value for a row counts
}

type weightSource struct {
	column   storage.Column
	byNumber []float64
}

func (s weightSource) hasSampled() bool {
	return slices.ContainsFunc(s.byNumber, func(w float64) bool { return w != 1 })
}

// ReadWeights returns the weights of the spans of a batch. It returns nil if all are 1.
//
// A span's weight comes from the threshold `th` in its trace state. Without a threshold it comes from the
// tenant's weight attribute, and without that from the sampling ratio of its service, or of its application
// if it is a sidecar's. The ratios are those of the time at which it started.
func ReadWeights(ctx context.Context, b storage.Batch) (*Weights, error) {
	rules, err := FromContext(ctx)
	if err != nil {
		return nil, err
	}
	rules = rules.orDefaults()
	var sources []weightSource
	for _, f := range append([]storage.Field{thresholdField}, rules.weightFields...) {
		if f != thresholdField && lacks(b, f) {
			continue
		}
		c, err := b.Column(ctx, f)
		if err != nil {
			return nil, err
		}
		s := weightSource{c, make([]float64, c.Values())}
		for i := range s.byNumber {
			if f == thresholdField {
				s.byNumber[i] = math.Float64frombits(c.Value(i).Num)
			} else {
				s.byNumber[i] = rules.weightOf(c.Value(i))
			}
		}
		if len(s.byNumber) > 0 {
			sources = append(sources, s)
		}
	}
	if rules.config.hasRatios() && !lacks(b, serviceField) {
		stated, err := readPeriodWeights(ctx, &rules.config, b)
		if err != nil {
			return nil, err
		}
		sources = append(sources, stated...)
	}
	if !slices.ContainsFunc(sources, weightSource.hasSampled) {
		return nil, nil
	}
	return &Weights{sources}, nil
}

// readPeriodWeights returns the weights by the sampling ratios of the periods in which the spans of a batch start.
func readPeriodWeights(ctx context.Context, c *Config, b storage.Batch) (sources []weightSource, err error) {
	if len(c.EarlierRatios) == 0 || b.Rows() == 0 {
		return readRatioWeights(ctx, c.SamplingRatios, b)
	}
	starts, err := b.Column(ctx, startField)
	if err != nil {
		return nil, err
	}
	millis := slices.Clone(starts.Ints())
	for row, nanos := range millis {
		millis[row] = int64(uint64(nanos) / 1e6)
	}
	first, last := slices.Min(millis), slices.Max(millis)
	for _, p := range c.EarlierRatios {
		if p.Until <= first {
			continue
		}
		if p.Until > last {
			break
		}
		ofPeriod, err := readRatioWeights(ctx, p.Ratios, b)
		if err != nil {
			return nil, err
		}
		for _, s := range ofPeriod {
			sources = append(sources, s.only(len(millis), func(row int) bool { return millis[row] < p.Until }))
		}
	}
	rest, err := readRatioWeights(ctx, c.ratiosBefore(last+1), b)
	return append(sources, rest...), err
}

// readRatioWeights returns the weights by one set of sampling ratios.
func readRatioWeights(ctx context.Context, ratios map[string]float64, b storage.Batch) ([]weightSource, error) {
	names, err := b.Column(ctx, serviceField)
	if err != nil {
		return nil, err
	}
	services := weightSource{names, make([]float64, names.Values())}
	for i := range services.byNumber {
		services.byNumber[i] = WeightOfService(ratios, names.Value(i).Text)
	}
	sidecars, err := readSidecarWeights(ctx, ratios, b, services)
	if sidecars == nil {
		return []weightSource{services}, err
	}
	return []weightSource{*sidecars, services}, nil
}

// only returns the source for some rows of its batch.
func (s weightSource) only(rows int, has func(row int) bool) weightSource {
	_, byRow := numbersIn(s.column, nil, rows)
	for row := range byRow {
		if !has(row) {
			byRow[row] = -1
		}
	}
	return weightSource{column.NewColumnOf(byRow, len(s.byNumber), s.column.Value), s.byNumber}
}

var sidecarField = storage.Field{Of: storage.OfSpan, Key: SidecarMark}

// readSidecarWeights returns the weights of the spans of sidecars, or nil if all have those of their services. It reads a
// column only if the name of some service could make a difference.
func readSidecarWeights(ctx context.Context, ratios map[string]float64, b storage.Batch, services weightSource) (*weightSource, error) {
	byNumber := make([]float64, len(services.byNumber))
	for i := range byNumber {
		byNumber[i] = weightOfSidecar(ratios, services.column.Value(i).Text)
	}
	if slices.Equal(byNumber, services.byNumber) || lacks(b, sidecarField) {
		return nil, nil
	}
	marks, err := b.Column(ctx, sidecarField)
	if err != nil {
		return nil, err
	}
	_, byRow := numbersIn(services.column, nil, b.Rows())
	differs := false
	for row, n := range byRow {
		if n >= 0 && byNumber[n] != services.byNumber[n] && textIn(storage.ValueAt(marks, row)) == SidecarMarkValue {
			differs = true
		} else {
			byRow[row] = -1
		}
	}
	if !differs {
		return nil, nil
	}
	return &weightSource{column.NewColumnOf(byRow, len(byNumber), services.column.Value), byNumber}, nil
}

// lacks reports whether a batch knows, without reading a column, that no span has a field.
func lacks(b storage.Batch, f storage.Field) bool {
	values, _, known := b.Domain(f)
	return known && len(values) == 0
}

// Of returns the weight of a row.
func (w *Weights) Of(row int) float64 {
	if w == nil {
		return 1
	}
	for i := range w.sources {
		if n := w.sources[i].column.Number(row); n >= 0 {
			return w.sources[i].byNumber[n]
		}
	}
	return 1
}
