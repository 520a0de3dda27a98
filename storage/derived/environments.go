package derived

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/column"
)

// No span has one of these as its environment.
const (
	// OtherEnvironments stands for the rare environments that rollups count together.
	OtherEnvironments = "<other>"
	// UnknownEnvironment is that of removed spans whose rollups were stored without environments.
	UnknownEnvironment = "<unknown>"
	// NoEnvironment is how users name the empty environment where an empty text means all. It is never stored.
	NoEnvironment = "<none>"
)

// maxEnvironmentBytes is the length at which an environment is cut, and ends with an ellipsis.
const maxEnvironmentBytes = 128

// environmentKeys are used unless the tenant names an attribute.
var environmentKeys = []string{"deployment.environment.name", "deployment.environment"}

// normalizeEnvironment checks the environment attribute and removes its scope, so that equal rules have
// equal IDs.
func (c *Config) normalizeEnvironment() error {
	text := strings.TrimSpace(c.EnvironmentAttribute)
	if strings.HasPrefix(text, "span.") {
		return &ConfigError{"environment_attribute", fmt.Sprintf("%.80q: all spans of a process have one environment, so it must be an attribute of the resource, such as k8s.cluster.name", text)}
	}
	key, hasScope := strings.CutPrefix(text, "resource.")
	if !hasScope {
		key = strings.TrimPrefix(text, ".")
	}
	key = strings.TrimSpace(key)
	// A key that began with a scope would lose it when the stored rules are parsed.
	scope, _, hasDot := strings.Cut(key, ".")
	hasSecondScope := hasDot && (scope == "" || scope == "span" || scope == "resource")
	if text != "" && key == "" || hasSecondScope || len(key) > maxKeyBytes || strings.ContainsAny(key, "*,") {
		return &ConfigError{"environment_attribute", fmt.Sprintf("%.80q: want one key of at most %d bytes, as KEY or resource.KEY, such as k8s.cluster.name", text, maxKeyBytes)}
	}
	c.EnvironmentAttribute = key
	return nil
}

// EnvironmentKeys returns the resource attributes that may name the environment, in order of preference.
// The caller must not modify them.
func (r *Rules) EnvironmentKeys() []string {
	if key := r.orDefaults().config.EnvironmentAttribute; key != "" {
		return []string{key}
	}
	return environmentKeys
}

// NamesEnvironments reports whether a resource attribute is among the EnvironmentKeys of the rules that have an
// EnvironmentsID. Rollups of removed spans keep that ID when the tenant's rules change.
func NamesEnvironments(key, environmentsID string) bool {
	if environmentsID == environmentsVersion {
		return slices.Contains(environmentKeys, key)
	}
	return environmentsID == idOf(environmentsVersion, key)
}

// EnvironmentFields returns the fields that Environments may read.
func (r *Rules) EnvironmentFields() []storage.Field {
	var fields []storage.Field
	for _, key := range r.EnvironmentKeys() {
		fields = append(fields, storage.Field{Of: storage.OfResource, Key: key})
	}
	return fields
}

// EnvironmentOf returns the environment of a resource's spans, or "" if it names none. get returns an attribute of
// the resource, or the zero Value.
func (r *Rules) EnvironmentOf(get func(key string) storage.Value) string {
	for _, key := range r.EnvironmentKeys() {
		if name := environmentIn(get(key)); name != "" {
			return name
		}
	}
	return ""
}

// EnvironmentNamed returns the environment of the spans whose attribute has a text as its value.
func EnvironmentNamed(text string) string {
	return environmentIn(storage.Value{Type: storage.Text, Text: text})
}

// environmentIn returns the environment that the value of an attribute names, or "".
func environmentIn(v storage.Value) string {
	switch {
	case v.Type != storage.Text:
		return ""
	case v.Text == OtherEnvironments:
		return "(other)"
	case v.Text == UnknownEnvironment:
		return "(unknown)"
	case v.Text == NoEnvironment:
		return "(none)"
	case len(v.Text) > maxEnvironmentBytes:
		return string(cut([]byte(v.Text[:maxEnvironmentBytes+1]), maxEnvironmentBytes))
	}
	return v.Text
}

// Environments returns the environment of every span of a batch, as Text. Every row has a value, which may
// be empty, and spans of one environment have the same value number. There may be values that no row has.
// It reads no column if the batch knows that all its spans have one environment, or none.
func Environments(ctx context.Context, b storage.Batch) (storage.Column, error) {
	rules, err := FromContext(ctx)
	if err != nil {
		return nil, err
	}
	e := environmentNumbers{rows: b.Rows(), values: []storage.Value{{Type: storage.Text}}}
	for _, f := range rules.EnvironmentFields() {
		domain, null, known := b.Domain(f)
		if known && len(domain) == 0 {
			continue
		}
		decides := known && !null && len(e.values) == 1 && !slices.ContainsFunc(domain, namesNone)
		if decides && len(domain) == 1 {
			e.values[0].Text = environmentIn(domain[0])
			break
		}
		c, err := b.Column(ctx, f)
		if err != nil {
			return nil, err
		}
		if decides {
			numbers := e.numbersOf(c)
			return column.NewRenumbered(c, numbers, e.values), nil
		}
		if e.fill(c) {
			break
		}
	}
	if e.byRow == nil {
		e.byRow = make([]int32, e.rows)
	}
	return column.NewColumn(e.byRow, e.values), nil
}

func namesNone(v storage.Value) bool { return environmentIn(v) == "" }

// EnvironmentDomain returns the environments that the spans of a batch may have, if that is known without reading
// a column. Like storage.Batch.Domain, it may include values that no row has.
func EnvironmentDomain(ctx context.Context, b storage.Batch) (values []storage.Value, ok bool) {
	rules, err := FromContext(ctx)
	if err != nil { // Environments returns it
		return nil, false
	}
	for _, f := range rules.EnvironmentFields() {
		domain, someLack, known := b.Domain(f)
		if !known {
			return nil, false
		}
		someLack = someLack || len(domain) == 0
		for _, v := range domain {
			name := environmentIn(v)
			if name == "" {
				someLack = true
			} else {
				values = append(values, storage.Value{Type: storage.Text, Text: name})
			}
		}
		if !someLack {
			return values, true
		}
	}
	return append(values, storage.Value{Type: storage.Text}), true
}

// environmentNumbers numbers the environments of a batch. Rows that have none yet have the number 0.
type environmentNumbers struct {
	rows   int
	byRow  []int32 // nil until a column fills it
	values []storage.Value
	byName map[string]int32
}

// fill gives the rows without an environment the one in a column, and reports whether all have one now.
func (e *environmentNumbers) fill(c storage.Column) (complete bool) {
	if c.Values() == 0 {
		return false
	}
	byValue, numbers := e.numbersOf(c), make([]int32, e.rows)
	c.Numbers(numbers)
	complete = true
	for row, n := range numbers {
		numbers[row] = byValue[1+n]
		if e.byRow != nil && e.byRow[row] != 0 {
			numbers[row] = e.byRow[row]
		}
		complete = complete && numbers[row] != 0
	}
	e.byRow = numbers
	return complete
}

// numbersOf returns the numbers of the environments that no value, and then each value of a column, names.
func (e *environmentNumbers) numbersOf(c storage.Column) []int32 {
	numbers := make([]int32, 1+c.Values())
	for i := range c.Values() {
		numbers[1+i] = e.of(environmentIn(c.Value(i)))
	}
	return numbers
}

func (e *environmentNumbers) of(name string) int32 {
	number, ok := e.byName[name]
	if ok || name == "" {
		return number
	}
	if e.byName == nil {
		e.byName = map[string]int32{}
	}
	number = int32(len(e.values))
	e.byName[name] = number
	e.values = append(e.values, storage.Value{Type: storage.Text, Text: name})
	return number
}
