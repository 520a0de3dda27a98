// Package sampling serves remote sampling strategies to Jaeger clients. It supports the static strategies
// of Jaeger's collector, in the same file format.
package sampling

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/clewtrace/clew/internal/configfile"
)

// Strategy is the sampling strategy for one service. Its JSON matches Jaeger's API.
type Strategy struct {
	Type          string         `json:"strategyType"` // PROBABILISTIC, RATE_LIMITING
	Probabilistic *Probabilistic `json:"probabilisticSampling,omitempty"`
	RateLimiting  *RateLimiting  `json:"rateLimitingSampling,omitempty"`
	// Operations, if set, takes precedence over the other fields.
	Operations *Operations `json:"operationSampling,omitempty"`
}

// Probabilistic samples a fraction of all traces.
type Probabilistic struct {
	Rate float64 `json:"samplingRate"` // from 0 to 1
}

// RateLimiting samples up to a number of traces per second in each process.
type RateLimiting struct {
	MaxPerSecond int32 `json:"maxTracesPerSecond"`
}

// Operations holds sampling rates by the name of a trace's first span.
type Operations struct {
	Default       float64     `json:"defaultSamplingProbability"`
	LeastPerSec   float64     `json:"defaultLowerBoundTracesPerSecond"`
	PerOperations []Operation `json:"perOperationStrategies"`
}

// Operation is the sampling rate for one operation.
type Operation struct {
	Name          string        `json:"operation"`
	Probabilistic Probabilistic `json:"probabilisticSampling"`
}

// defaultRate applies where no strategy gives a rate. Jaeger's is 0.001, but Clew keeps every trace unless it is told
// otherwise.
const defaultRate = 1

func probabilistic(rate float64) *Strategy {
	return &Strategy{Type: "PROBABILISTIC", Probabilistic: &Probabilistic{rate}}
}

// strategies holds the parsed content of a strategies file.
type strategies struct {
	other     *Strategy // for services that are not listed
	byService map[string]*Strategy
}

func (s *strategies) of(service string) *Strategy {
	if own := s.byService[service]; own != nil {
		return own
	}
	return s.other
}

// document is the file.
type document struct {
	Default  *rule  `json:"default_strategy"`
	Services []rule `json:"service_strategies"`
}

// rule is how a strategy is written in the file.
type rule struct {
	Service    string `json:"service"`
	Operation  string `json:"operation"`
	Type       string `json:"type"`
	Param      param  `json:"param"`
	Operations []rule `json:"operation_strategies"`
}

// param is a number, with or without quotes. It keeps what was written, so that an error
// can name the strategy that it belongs to.
type param string

func (p *param) UnmarshalJSON(b []byte) error {
	*p = param(b)
	return nil
}

// number returns the value. Jaeger takes a missing one for 0.
func (p param) number() (float64, error) {
	if p == "" || p == "null" {
		return 0, nil
	}
	n, err := strconv.ParseFloat(strings.TrimSpace(strings.Trim(string(p), `"`)), 64)
	if err != nil {
		return 0, fmt.Errorf("param %.40s: want a number such as 0.1 or 50", p)
	}
	return n, nil
}

// incomplete reports whether the file has no strategy, or a strategy without param.
func (d *document) incomplete() bool {
	return d.Default == nil && d.Services == nil || d.Default != nil && d.Default.incomplete() || slices.ContainsFunc(d.Services, rule.incomplete)
}

func (r rule) incomplete() bool {
	return r.Param == "" || slices.ContainsFunc(r.Operations, rule.incomplete)
}

// parse parses a strategies file. Values that Jaeger would silently replace with a default are errors
// here, so that a misspelt strategy is noticed.
func parse(doc []byte) (*strategies, error) {
	doc, err := configfile.JSON(doc)
	if err != nil {
		return nil, err
	}
	var file *document
	if err := json.Unmarshal(doc, &file); err != nil {
		return nil, err
	}
	if file == nil {
		return nil, errors.New("the file has no strategies")
	}
	if file.incomplete() {
		// Jaeger ignores unknown keys. Where a needed key is missing, one is probably misspelt.
		strict := json.NewDecoder(bytes.NewReader(doc))
		strict.DisallowUnknownFields()
		if err := strict.Decode(new(document)); err != nil {
			return nil, fmt.Errorf("%w; the file has default_strategy and service_strategies, each strategy a type and a param", err)
		}
	}
	out := &strategies{other: probabilistic(defaultRate), byService: map[string]*Strategy{}}
	var errs []error
	if file.Default != nil {
		s, err := file.Default.strategy()
		if err != nil {
			errs = append(errs, fmt.Errorf("default_strategy: %w", err))
		} else {
			out.other = s
		}
	}
	for _, r := range file.Services {
		s, err := r.strategy()
		switch {
		case r.Service == "":
			err = errors.New("has no service")
		case out.byService[r.Service] != nil:
			err = errors.New("appears twice")
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("service %q: %w", r.Service, err))
			continue
		}
		s.inherit(out.other.Operations)
		out.byService[r.Service] = s
	}
	return out, errors.Join(errs...)
}

func (r rule) strategy() (*Strategy, error) {
	n, err := r.Param.number()
	if err != nil {
		return nil, err
	}
	var s *Strategy
	switch strings.ToLower(r.Type) {
	case "probabilistic":
		if !(n >= 0 && n <= 1) {
			return nil, fmt.Errorf("param %v: a probability is from 0 to 1", n)
		}
		s = probabilistic(n)
	case "ratelimiting":
		if !(n >= 0 && n <= math.MaxInt32) || n != math.Trunc(n) {
			return nil, fmt.Errorf("param %v: want a whole number of traces a second", n)
		}
		s = &Strategy{Type: "RATE_LIMITING", RateLimiting: &RateLimiting{int32(n)}}
	default:
		return nil, fmt.Errorf("type %q is not probabilistic or ratelimiting", r.Type)
	}
	if len(r.Operations) == 0 {
		return s, nil
	}
	s.Operations = &Operations{Default: defaultRate}
	if s.Probabilistic != nil {
		s.Operations.Default = s.Probabilistic.Rate
	}
	for _, o := range r.Operations {
		of, err := o.strategy()
		if err == nil && (of.Probabilistic == nil || of.Operations != nil) {
			err = errors.New("an operation can only be probabilistic")
		}
		if err != nil {
			return nil, fmt.Errorf("operation %q: %w", o.Operation, err)
		}
		s.Operations.PerOperations = append(s.Operations.PerOperations, Operation{o.Operation, *of.Probabilistic})
	}
	return s, nil
}

// inherit adds the operations of the default strategy that s does not name itself.
func (s *Strategy) inherit(from *Operations) {
	if from == nil {
		return
	}
	if s.Operations == nil {
		s.Operations = &Operations{Default: from.Default}
		if s.Probabilistic != nil {
			s.Operations.Default = s.Probabilistic.Rate
		}
	}
	own := s.Operations.PerOperations
	for _, o := range from.PerOperations {
		if !slices.ContainsFunc(own, func(mine Operation) bool { return mine.Name == o.Name }) {
			s.Operations.PerOperations = append(s.Operations.PerOperations, o)
		}
	}
}
