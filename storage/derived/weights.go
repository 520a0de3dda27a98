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
	if c.WeightAttribute == "" && len(c.SamplingRatios) == 0 {
		return nil
	}
	texts := []string{c.WeightAttribute, c.WeightAttributeIs}
	for _, service := range slices.Sorted(maps.Keys(c.SamplingRatios)) {
		texts = append(texts, service, strconv.FormatFloat(c.SamplingRatios[service], 'f', -1, 64))
	}
	return texts
}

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

// WeightFields returns the fields that ReadWeights may read, in order of precedence.
func (r *Rules) WeightFields() []storage.Field {
	r = r.orDefaults()
	fields := append([]storage.Field{thresholdField}, r.weightFields...)
	if len(r.config.SamplingRatios) > 0 {
		fields = append(fields, serviceField)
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

// ReadWeights returns the weights of the spans of a batch. It returns nil if all are 1.
//
// A span's weight comes from the threshold `th` in its trace state. Without a threshold it comes from the
// tenant's weight attribute, and without that from the sampling ratio of its service, or of its application
// if it is a sidecar's.
func ReadWeights(ctx context.Context, b storage.Batch) (*Weights, error) {
	rules, err := FromContext(ctx)
	if err != nil {
		return nil, err
	}
	var w Weights
	sampled := false
	for _, f := range rules.WeightFields() {
		if f != thresholdField && lacks(b, f) {
			continue
		}
		c, err := b.Column(ctx, f)
		if err != nil {
			return nil, err
		}
		s := weightSource{c, make([]float64, c.Values())}
		for i := range s.byNumber {
			switch v := c.Value(i); f {
			case thresholdField:
				s.byNumber[i] = math.Float64frombits(v.Num)
			case serviceField:
				s.byNumber[i] = rules.WeightOfService(v.Text)
			default:
				s.byNumber[i] = rules.weightOf(v)
			}
			sampled = sampled || s.byNumber[i] != 1
		}
		if f == serviceField {
			sidecars, err := readSidecarWeights(ctx, rules, b, s)
			if err != nil {
				return nil, err
			}
			if sidecars != nil {
				w.sources = append(w.sources, *sidecars)
				sampled = true
			}
		}
		if len(s.byNumber) > 0 {
			w.sources = append(w.sources, s)
		}
	}
	if !sampled {
		return nil, nil
	}
	return &w, nil
}

var sidecarField = storage.Field{Of: storage.OfSpan, Key: SidecarMark}

// readSidecarWeights returns the weights of the spans of sidecars, or nil if all have those of their services. It reads a
// column only if the name of some service could make a difference.
func readSidecarWeights(ctx context.Context, rules *Rules, b storage.Batch, services weightSource) (*weightSource, error) {
	byNumber := make([]float64, len(services.byNumber))
	for i := range byNumber {
		byNumber[i] = rules.weightOfSidecar(services.column.Value(i).Text)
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
