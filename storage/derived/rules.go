// Package derived says what a span means: its operation, class, outcome, code and stage, its weight and its
// environment. It reads OpenTelemetry's conventions, and package dialect says how libraries depart from them.
//
// All are pure functions of the span and of the tenant's Rules, so they do not depend on where the span
// is stored. A block records the rules by which its rollups were counted. A query with other rules scans
// the block instead.
//
// Rules come in generations. The block format that a cluster writes selects one, and from format 7 on so does
// the version of the dialects that all its processes know. All but the newest are frozen,
// because processes of earlier releases compute the same results and IDs.
package derived

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/dialect"
)

// The versions of the built-in functions. A change of any result needs a new version, because blocks and
// other processes would otherwise mix old and new results.
const (
	weightsVersion        = "1"
	sidecarWeightsVersion = "2" // only rules that give sidecars a ratio have it, so that others keep their ID
	environmentsVersion   = "1"
)

// operationsVersion returns the version of the function for operations. That of format 7 ends with that of the dialects.
func (g generation) operationsVersion() string {
	if g < ofFormat7 {
		return strconv.Itoa(int(g) + 1)
	}
	return "4." + strconv.Itoa(int(g-ofFormat7)+1)
}

// generation is a set of versions of the built-in functions.
type generation int

const (
	upToFormat4 generation = iota // the "earlier" generation
	ofFormat5
	ofFormat6
	ofFormat7 // with version 1 of the dialects; each later version is one more generation

	generations      = ofFormat7 + dialect.Newest
	newestGeneration = generations - 1
)

// lastEarlierFormat is the last block format that has the earlier generation of rules.
const lastEarlierFormat = 4

// FirstFormatWithFacts is the first block format whose rules have Facts.
const FirstFormatWithFacts = 6

// FirstFormatWithOutcomes is the first block format whose rules have outcomes and dialects.
const FirstFormatWithOutcomes = 7

// Config is the part of a tenant's settings that Rules are compiled from. See limits.Metrics. Blocks store
// it as JSON, so the tags must not change.
type Config struct {
	OperationPatterns    []string `json:"operation_patterns,omitempty"`
	WeightAttribute      string   `json:"weight_attribute,omitempty"`
	WeightAttributeIs    string   `json:"weight_attribute_is,omitempty"`
	EnvironmentAttribute string   `json:"environment_attribute,omitempty"`
	// SamplingRatios has the share of the traces that were kept, by service name or AllServices. The earlier
	// generation ignores them, because a compactor of an earlier release would count the blocks again without.
	SamplingRatios map[string]float64 `json:"sampling_ratios,omitempty"`
}

// ConfigError says why a key of a Config is invalid.
type ConfigError struct{ Key, Problem string }

func (e *ConfigError) Error() string { return e.Key + ": " + e.Problem }

// Rules are a tenant's rules for operations, weights and environments, in one generation. They are
// immutable. nil means the defaults of the newest generation. Those of the others are not nil, so
// the test for defaults is that String is empty.
type Rules struct {
	config       Config
	patterns     []pattern
	weightFields []storage.Field // a span's weight is in the first of these that it has

	generation generation
	family     *[generations]Rules // the same configuration in each generation

	text, operationsID, weightsID, environmentsID string
	mixed                                         Parts
}

// Compile checks a configuration, and returns its newest generation. It returns nil for the defaults. An
// error is a *ConfigError.
func Compile(c Config) (*Rules, error) {
	r, err := compile(c)
	if err != nil || r.text == "" {
		return nil, err
	}
	return r, nil
}

// compile returns the newest generation, also for the defaults.
func compile(c Config) (*Rules, error) {
	patterns, err := compilePatterns(c.OperationPatterns)
	if err != nil {
		return nil, &ConfigError{"operation_patterns", err.Error()}
	}
	c.OperationPatterns = slices.Clone(c.OperationPatterns)
	weightFields, err := c.compileWeights()
	if err != nil {
		return nil, err
	}
	if err := c.normalizeEnvironment(); err != nil {
		return nil, err
	}
	if err := checkRatios(c.SamplingRatios); err != nil {
		return nil, &ConfigError{"sampling_ratios", err.Error()}
	}
	c.SamplingRatios = maps.Clone(c.SamplingRatios)
	family := new([generations]Rules)
	withGroups := withBackslashGroups(patterns)
	for g := range generations {
		r := &family[g]
		*r = Rules{config: c, patterns: withGroups, weightFields: weightFields, generation: g, family: family}
		if r.Earlier() {
			r.patterns = patterns
			r.config.SamplingRatios = nil
		}
		r.identify()
	}
	return &family[newestGeneration], nil
}

// identify sets the text and the IDs.
func (r *Rules) identify() {
	c := &r.config
	text, _ := json.Marshal(c) // a valid configuration has nothing that JSON cannot hold
	if string(text) != "{}" {
		r.text = string(text)
	}
	r.weightsID = idOf(weightsVersion, c.weightTexts()...)
	if r.weighsSidecars() {
		r.weightsID = idOf(sidecarWeightsVersion, c.weightTexts()...)
	}
	r.operationsID = idOf(r.generation.operationsVersion(), c.OperationPatterns...)
	if r.Earlier() {
		return
	}
	r.environmentsID = environmentsVersion
	if c.EnvironmentAttribute != "" {
		r.environmentsID = idOf(environmentsVersion, c.EnvironmentAttribute)
	}
}

// idOf returns the ID of a function that a tenant has configured with some texts, or with none.
func idOf(version string, texts ...string) string {
	if len(texts) == 0 {
		return version
	}
	return version + "-" + digest(texts...)
}

// digest returns the first 8 bytes of the SHA-256 of some texts, in hexadecimal. Each text is preceded by
// its length in decimal and a colon.
func digest(texts ...string) string {
	var all []byte
	for _, t := range texts {
		all = fmt.Appendf(all, "%d:%s", len(t), t)
	}
	sum := sha256.Sum256(all)
	return fmt.Sprintf("%x", sum[:8])
}

var defaults, _ = compile(Config{})

func (r *Rules) orDefaults() *Rules {
	if r == nil {
		return defaults
	}
	return r
}

// ForFormat returns the rules as a cluster that writes a block format applies them. r may be of any
// generation, and keeps its version of the dialects if it has one. It does not allocate.
func (r *Rules) ForFormat(blockFormat int) *Rules {
	if blockFormat >= FirstFormatWithOutcomes {
		if r.HasOutcomes() {
			return r
		}
		return r.in(newestGeneration)
	}
	return r.in(generation(max(blockFormat-lastEarlierFormat, 0)))
}

func (r *Rules) in(g generation) *Rules {
	other := &r.orDefaults().family[g]
	if other == defaults {
		return nil
	}
	return other
}

// Earlier reports whether the rules are those of block formats up to 4.
func (r *Rules) Earlier() bool { return r != nil && r.generation == upToFormat4 }

// HasFacts reports whether spans have Facts under the rules, which they do from block format 6 on.
func (r *Rules) HasFacts() bool { return r == nil || r.generation >= ofFormat6 }

// HasOutcomes reports whether the facts include outcomes, which they do from block format 7 on. Only then may queries
// for other processes name span:outcome and span:code.
func (r *Rules) HasOutcomes() bool { return r == nil || r.generation >= ofFormat7 }

// Config returns the configuration that this generation applies. In it, the weight attribute begins with
// "span.", "resource." or ".", and the environment attribute is a bare key. The caller must not modify it.
func (r *Rules) Config() Config { return r.orDefaults().config }

// String encodes Config for Parse. It is empty for the defaults, and does not say the generation.
//
// The earlier generation includes the environment attribute, so that other processes can select spans by it.
// Earlier releases skip that key, and arrive at the same ID, which does not depend on it.
func (r *Rules) String() string { return r.orDefaults().text }

// Parse decodes the result of String, and returns the newest generation.
func Parse(text string) (*Rules, error) {
	var c Config
	if text != "" {
		if err := json.Unmarshal([]byte(text), &c); err != nil {
			return nil, fmt.Errorf("rules for operations and weights: %w", err)
		}
	}
	return Compile(c)
}

// ParseID decodes the results of String and ID, as another process has sent them. It returns the generation
// that has this ID, and fails if this release would compute something else from the text.
func ParseID(text, id string) (*Rules, error) {
	r, err := Parse(text)
	if err != nil {
		return nil, err
	}
	for g := range generations {
		if r.in(g).ID() == id {
			return r.in(g), nil
		}
	}
	return nil, fmt.Errorf("rules for operations and weights: this release does not know the version %.80q", id)
}

// OperationsID identifies the function that gives spans their operations: its version, and the tenant's
// patterns.
func (r *Rules) OperationsID() string { return r.orDefaults().operationsID }

// WeightsID identifies the function that gives spans their weights.
func (r *Rules) WeightsID() string { return r.orDefaults().weightsID }

// EnvironmentsID identifies the function by which blocks store environments. It is empty for the earlier
// generation, whose blocks store none. Spans have the same environments in all generations, so a cache of
// answers that depend on environments must have EnvironmentKeys in its key: ID is not enough.
func (r *Rules) EnvironmentsID() string { return r.orDefaults().environmentsID }

// ID identifies the generation, and all functions whose results its blocks store.
func (r *Rules) ID() string {
	if r.Earlier() {
		return r.operationsID + "/" + r.weightsID
	}
	return r.OperationsID() + "/" + r.WeightsID() + "/" + r.EnvironmentsID()
}

// Parts is a set of the parts of Rules. Facts depend only on the generation, so tenants never differ in them. Outcomes are
// those of the facts that came with block format 7.
type Parts struct{ Operations, Weights, Environments, Facts, Outcomes bool }

// Shared returns the rules for a query over two tenants, in the generation of r: the patterns and the
// ratios that both have, and each attribute if they name the same.
func (r *Rules) Shared(o *Rules) *Rules {
	a := r.orDefaults().family
	b := o.orDefaults().family
	shared, _ := compile(a[newestGeneration].config.shared(b[newestGeneration].config)) // a part of a valid configuration is valid
	for g := range generations {
		shared.family[g].mixed = a[g].differences(&b[g])
	}
	if shared.text == "" && shared.mixed == (Parts{}) {
		shared = nil
	}
	return shared.in(r.orDefaults().generation)
}

func (c Config) shared(o Config) Config {
	c.OperationPatterns = slices.DeleteFunc(slices.Clone(c.OperationPatterns), func(p string) bool {
		return !slices.Contains(o.OperationPatterns, p)
	})
	if c.WeightAttribute != o.WeightAttribute || c.WeightAttributeIs != o.WeightAttributeIs {
		c.WeightAttribute = ""
	}
	if c.EnvironmentAttribute != o.EnvironmentAttribute {
		c.EnvironmentAttribute = ""
	}
	c.SamplingRatios = sharedRatios(c.SamplingRatios, o.SamplingRatios)
	return c
}

// differences returns the parts in which the tenants of two rules of one generation differ.
func (r *Rules) differences(o *Rules) Parts {
	return Parts{
		Operations:   r.mixed.Operations || o.mixed.Operations || r.operationsID != o.operationsID,
		Weights:      r.mixed.Weights || o.mixed.Weights || r.weightsID != o.weightsID,
		Environments: r.mixed.Environments || o.mixed.Environments || r.config.EnvironmentAttribute != o.config.EnvironmentAttribute,
	}
}

// Mixed returns the parts in which the tenants of Shared rules differ. An answer that depends on such a
// part must say so.
func (r *Rules) Mixed() Parts { return r.orDefaults().mixed }

type rulesKey struct{}

// NewContext returns a context in which spans get their operations, weights and environments by the given rules.
func NewContext(ctx context.Context, r *Rules) context.Context {
	return context.WithValue(ctx, rulesKey{}, r)
}

// FromContext returns the rules of a context.
func FromContext(ctx context.Context) *Rules {
	r, _ := ctx.Value(rulesKey{}).(*Rules)
	return r
}
