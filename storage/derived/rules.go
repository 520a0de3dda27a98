// Package derived says what a span means: its operation, class, outcome, code and stage, its weight and its
// environment. It reads OpenTelemetry's conventions, and package dialect says how libraries depart from them.
//
// All are pure functions of the span and of the tenant's Rules, so they do not depend on where the span
// is stored. A block records the rules by which its rollups were counted. A query with other rules scans
// the block instead.
//
// The ID of the rules covers the tenant's settings, the versions of the built-in functions and the content of the table of
// dialects. A process computes only by its own functions and its own table, and refuses a call that names another ID.
package derived

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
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
	operationsVersion     = "4" // it stands for facts and stages too, and is followed by the ID of the dialects
	weightsVersion        = "1"
	sidecarWeightsVersion = "2" // only rules that give sidecars a ratio have it, so that others keep their ID
	environmentsVersion   = "1"
)

// Config is the part of a tenant's settings that Rules are compiled from. See limits.Metrics. Blocks store
// it as JSON, so the tags must not change.
type Config struct {
	OperationPatterns    []string `json:"operation_patterns,omitempty"`
	WeightAttribute      string   `json:"weight_attribute,omitempty"`
	WeightAttributeIs    string   `json:"weight_attribute_is,omitempty"`
	EnvironmentAttribute string   `json:"environment_attribute,omitempty"`
	// SamplingRatios has the share of the traces that were kept, by service name or AllServices.
	SamplingRatios map[string]float64 `json:"sampling_ratios,omitempty"`
	// EarlierRatios replaces SamplingRatios for older spans. The oldest period comes first.
	EarlierRatios []RatioPeriod `json:"earlier_ratios,omitempty"`
}

// ConfigError says why a key of a Config is invalid.
type ConfigError struct{ Key, Problem string }

func (e *ConfigError) Error() string { return e.Key + ": " + e.Problem }

// Rules are a tenant's rules for operations, weights and environments. They are immutable. nil means the defaults.
type Rules struct {
	config       Config
	patterns     []pattern
	weightFields []storage.Field // a span's weight is in the first of these that it has

	text, operationsID, weightsID, environmentsID string
	mixed                                         Parts
	// The tenants of Shared rules had different ratios for some spans that start before this time, in milliseconds.
	mixedUntil   int64
	lacksHistory bool
}

// Compile checks a configuration. It returns nil for the defaults. An error is a *ConfigError.
func Compile(c Config) (*Rules, error) {
	r, err := compile(c)
	if err != nil || r.text == "" {
		return nil, err
	}
	return r, nil
}

// compile is Compile, but returns rules for the defaults too.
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
	if err := cmp.Or(checkRatios(c.SamplingRatios), checkPeriods(c.EarlierRatios)); err != nil {
		return nil, &ConfigError{"sampling_ratios", err.Error()}
	}
	c.SamplingRatios = maps.Clone(c.SamplingRatios)
	r := &Rules{config: c, patterns: withBackslashGroups(patterns), weightFields: weightFields}
	r.identify()
	return r, nil
}

// identify sets the text and the IDs.
func (r *Rules) identify() {
	c := &r.config
	text, _ := json.Marshal(c) // a valid configuration has nothing that JSON cannot hold
	if string(text) != "{}" {
		r.text = string(text)
	}
	r.weightsID = idOf(weightsVersion, c.weightTexts()...)
	if weighsSidecars(c.SamplingRatios) {
		r.weightsID = idOf(sidecarWeightsVersion, c.weightTexts()...)
	}
	r.operationsID = idOf(FactsID(), c.OperationPatterns...)
	r.environmentsID = environmentsVersion
	if c.EnvironmentAttribute != "" {
		r.environmentsID = idOf(environmentsVersion, c.EnvironmentAttribute)
	}
}

// FactsID identifies the functions that give spans their facts and stages, on which no setting of a tenant has an effect.
func FactsID() string { return operationsVersion + "." + strconv.Itoa(dialect.Current().ID()) }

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

// Config returns the configuration that the rules apply. In it, the weight attribute begins with
// "span.", "resource." or ".", and the environment attribute is a bare key. The caller must not modify it.
func (r *Rules) Config() Config { return r.orDefaults().config }

// String encodes Config for Parse. It is empty for the defaults.
func (r *Rules) String() string { return r.orDefaults().text }

// Parse decodes the result of String.
func Parse(text string) (*Rules, error) {
	var c Config
	if text != "" {
		if err := json.Unmarshal([]byte(text), &c); err != nil {
			return nil, fmt.Errorf("rules for operations and weights: %w", err)
		}
	}
	return Compile(c)
}

// ParseID decodes the results of String and ID, as another process has sent them. It fails if this process
// would compute something else from the text, as it does if it has another table of dialects.
func ParseID(text, id string) (*Rules, error) {
	r, err := Parse(text)
	if err != nil {
		return nil, err
	}
	if r.ID() != id {
		return nil, fmt.Errorf("the processes differ in what spans mean (%.80q and %q): run one release on all of them", id, r.ID())
	}
	return r, nil
}

// OperationsID identifies the function that gives spans their operations: its version, the table of dialects,
// and the tenant's patterns.
func (r *Rules) OperationsID() string { return r.orDefaults().operationsID }

// WeightsID identifies the function that gives spans their weights.
func (r *Rules) WeightsID() string { return r.orDefaults().weightsID }

// EnvironmentsID identifies the function by which blocks store environments.
func (r *Rules) EnvironmentsID() string { return r.orDefaults().environmentsID }

// ID identifies all functions whose results blocks store.
func (r *Rules) ID() string {
	return r.OperationsID() + "/" + r.WeightsID() + "/" + r.EnvironmentsID()
}

// Parts is a set of the parts of Rules. Tenants never differ in Facts.
type Parts struct{ Operations, Weights, Environments, Facts bool }

// Shared returns the rules for a query over two tenants: the patterns and the
// ratios that both have, and each attribute if they name the same.
func (r *Rules) Shared(o *Rules) *Rules {
	a, b := r.orDefaults(), o.orDefaults()
	shared, _ := compile(a.config.shared(b.config)) // a part of a valid configuration is valid
	shared.mixed = a.differences(b)
	shared.mixedUntil = max(a.mixedUntil, b.mixedUntil, lastDifference(&a.config, &b.config))
	shared.lacksHistory = a.lacksHistory || b.lacksHistory
	if shared.text == "" && shared.mixed == (Parts{}) {
		return nil
	}
	return shared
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
	c.EarlierRatios = sharedPeriods(&c, &o)
	c.SamplingRatios = sharedRatios(c.SamplingRatios, o.SamplingRatios)
	return c
}

// differences returns the parts in which the tenants of two rules differ.
func (r *Rules) differences(o *Rules) Parts {
	return Parts{
		Operations:   r.mixed.Operations || o.mixed.Operations || r.operationsID != o.operationsID,
		Weights:      r.mixed.Weights || o.mixed.Weights || !r.config.weighsLike(&o.config),
		Environments: r.mixed.Environments || o.mixed.Environments || r.config.EnvironmentAttribute != o.config.EnvironmentAttribute,
	}
}

// Mixed returns the parts in which the tenants of Shared rules differ. An answer that depends on such a
// part must say so. For the weights of old spans, see MixesWeightsFrom.
func (r *Rules) Mixed() Parts { return r.orDefaults().mixed }

type rulesKey struct{}

// NewContext returns a context in which spans get their operations, weights and environments by the given rules.
func NewContext(ctx context.Context, r *Rules) context.Context {
	return context.WithValue(ctx, rulesKey{}, r)
}

// ErrNoRules says that a caller has forgotten NewContext. The defaults would give a tenant with settings wrong answers.
var ErrNoRules = errors.New("the tenant's rules for operations, weights and environments were not passed on: this is a bug in Clew, please report it")

// FromContext returns the rules of a context, or ErrNoRules. The context carries them only through the interfaces of
// storage, such as Batch. Other functions take them as an argument.
func FromContext(ctx context.Context) (*Rules, error) {
	r, ok := ctx.Value(rulesKey{}).(*Rules)
	if !ok {
		return nil, ErrNoRules
	}
	return r, nil
}
