package derived

import (
	"context"
	"math"
	"slices"
	"strings"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/dialect"
)

// Stage says how a span prepares a call, or that it is a part of one. A span with a stage is no call itself. Blocks store these numbers.
type Stage uint8

// The stages. The spans of one connection may nest, so the times of different stages must not be added.
const (
	NoStage   Stage = 0
	PoolWait  Stage = 1 // takes a connection from a pool, which may have to open one
	Lookup    Stage = 2 // looks up a name
	Connect   Stage = 3 // opens a connection
	Handshake Stage = 4 // negotiates TLS
	Part      Stage = 5 // prepares, sends or reads for a call that has a span of its own
)

var stageNames = [...]string{PoolWait: "pool", Lookup: "dns", Connect: "connect", Handshake: "tls", Part: "part"}

// String returns the name of a stage in the API. It is empty for NoStage and for unknown numbers.
func (s Stage) String() string {
	if int(s) >= len(stageNames) {
		return ""
	}
	return stageNames[s]
}

// MayHaveStage returns false if no span of this name has a stage.
func MayHaveStage(spanName string) bool {
	return rulesNamed(spanName) != 0 || slices.ContainsFunc(stagingDialects, func(d stagingDialect) bool { return d.MayApplyTo(spanName) })
}

// SpanStage returns the stage of a span.
func SpanStage(s ptrace.Span, scope pcommon.InstrumentationScope) Stage {
	if stage := stageIn(withoutResource(s, scope)(dialect.Stage)); stage != NoStage {
		return stage
	}
	rules := rulesNamed(s.Name())
	if rules == 0 {
		return NoStage
	}
	var has marks
	for _, t := range markTests {
		if t.passes(fieldOf(s, scope, t.field)) {
			has |= t.mark
		}
	}
	return rules.stage(has)
}

func fieldOf(s ptrace.Span, scope pcommon.InstrumentationScope, f storage.Field) storage.Value {
	switch f.Of {
	case storage.OfKind:
		return storage.Value{Type: storage.Int, Num: uint64(s.Kind())}
	case storage.OfFlags:
		return storage.Value{Type: storage.Int, Num: uint64(int32(s.Flags()))}
	case storage.OfName:
		return storage.Value{Type: storage.Text, Text: s.Name()}
	case storage.OfParentID:
		if id := s.ParentSpanID(); !id.IsEmpty() {
			return storage.Value{Type: storage.Bytes, Text: string(id[:])}
		}
		return storage.Value{}
	case storage.OfScopeName:
		return storage.Value{Type: storage.Text, Text: scope.Name()}
	case storage.OfStatus:
		return storage.Value{Type: storage.Int, Num: uint64(s.Status().Code())}
	case storage.OfStatusMessage:
		return storage.Value{Type: storage.Text, Text: s.Status().Message()}
	case storage.OfEventName:
		names := storage.Value{Type: storage.List}
		for _, e := range s.Events().All() {
			names.List = append(names.List, storage.Value{Type: storage.Text, Text: e.Name()})
		}
		return names
	case storage.OfEvent:
		values := storage.Value{Type: storage.List}
		for _, e := range s.Events().All() {
			values.List = append(values.List, attributeOf(e.Attributes(), f.Key))
		}
		return values
	}
	return attributeOf(s.Attributes(), f.Key)
}

func attributeOf(attributes pcommon.Map, key string) storage.Value {
	v, ok := attributes.Get(key)
	if !ok {
		return storage.Value{}
	}
	return testedValue(v)
}

// testedValue converts as much of a value as a markTest or a signTest looks at.
func testedValue(v pcommon.Value) storage.Value {
	switch v.Type() {
	case pcommon.ValueTypeEmpty:
		return storage.Value{}
	case pcommon.ValueTypeStr:
		return storage.Value{Type: storage.Text, Text: v.Str()}
	case pcommon.ValueTypeInt:
		return storage.Value{Type: storage.Int, Num: uint64(v.Int())}
	case pcommon.ValueTypeDouble:
		return storage.Value{Type: storage.Double, Num: math.Float64bits(v.Double())}
	case pcommon.ValueTypeBool:
		if v.Bool() {
			return storage.Value{Type: storage.Bool, Num: 1}
		}
		return storage.Value{Type: storage.Bool}
	case pcommon.ValueTypeSlice:
		list := storage.Value{Type: storage.List}
		for _, element := range v.Slice().All() {
			list.List = append(list.List, testedValue(element))
		}
		return list
	}
	return storage.Value{Type: storage.Map}
}

var stageFields = func() []storage.Field {
	fields := []storage.Field{nameField}
	for _, t := range markTests {
		if !slices.Contains(fields, t.field) {
			fields = append(fields, t.field)
		}
	}
	return slices.Clip(fields)
}()

// StageFields returns the fields that Stages may read. The caller must not modify them.
func StageFields() []storage.Field { return withDialectStageFields }

var withDialectStageFields = func() []storage.Field {
	fields := stageFields
	for _, d := range stagingDialects {
		for _, t := range d.When {
			if !slices.Contains(fields, t.Field) {
				fields = append(fields, t.Field)
			}
		}
	}
	return slices.Clip(fields)
}()

// Stages returns the stage of each row of a batch, or nil if no span has one. It looks at each distinct name
// once, and reads only the other fields that the rules for these names need.
func Stages(ctx context.Context, b storage.Batch) ([]Stage, error) {
	stages, err := stagesByRules(ctx, b)
	if err != nil {
		return nil, err
	}
	return withDialectStages(ctx, b, stages)
}

func stagesByRules(ctx context.Context, b storage.Batch) ([]Stage, error) {
	candidates, err := stageCandidates(ctx, b)
	if err != nil || len(candidates) == 0 {
		return nil, err
	}
	if err := markCandidates(ctx, b, candidates); err != nil {
		return nil, err
	}
	var stages []Stage
	for _, c := range candidates {
		stage := c.rules.stage(c.has)
		if stage == NoStage {
			continue
		}
		if stages == nil {
			stages = make([]Stage, b.Rows())
		}
		stages[c.row] = stage
	}
	return stages, nil
}

// A candidate is a row whose name may have a stage.
type candidate struct {
	row   int32
	rules ruleSet
	has   marks
}

func stageCandidates(ctx context.Context, b storage.Batch) ([]candidate, error) {
	names, err := b.Column(ctx, nameField)
	if err != nil {
		return nil, err
	}
	var byName []ruleSet
	for number := range names.Values() {
		rules := rulesNamed(names.Value(number).Text)
		if rules == 0 {
			continue
		}
		if byName == nil {
			byName = make([]ruleSet, names.Values())
		}
		byName[number] = rules
	}
	if byName == nil {
		return nil, nil
	}
	numbers := make([]int32, b.Rows())
	names.Numbers(numbers)
	var candidates []candidate
	for row, number := range numbers {
		if number >= 0 && byName[number] != 0 {
			candidates = append(candidates, candidate{row: int32(row), rules: byName[number]})
		}
	}
	return candidates, nil
}

// markCandidates finds the marks that the rules of any candidate ask for.
func markCandidates(ctx context.Context, b storage.Batch, candidates []candidate) error {
	var rules ruleSet
	for _, c := range candidates {
		rules |= c.rules
	}
	asked := rules.asked()
	for _, field := range stageFields {
		tests := testsOf(field, asked)
		if len(tests) == 0 || field.Of == storage.OfSpan && lacks(b, field) {
			continue
		}
		column, err := b.Column(ctx, field)
		if err != nil {
			return err
		}
		last, has := -1, marks(0) // neighbours mostly have the same value
		for i, c := range candidates {
			number := column.Number(int(c.row))
			if number < 0 {
				continue
			}
			if number != last {
				last, has = number, marksOf(column.Value(number), tests)
			}
			candidates[i].has |= has
		}
	}
	return nil
}

// testsOf returns the tests of a field that give one of some marks.
func testsOf(field storage.Field, asked marks) (tests []markTest) {
	for _, t := range markTests {
		if t.field == field && t.mark&asked != 0 {
			tests = append(tests, t)
		}
	}
	return tests
}

func marksOf(v storage.Value, tests []markTest) (has marks) {
	for i := range tests {
		if tests[i].passes(v) {
			has |= tests[i].mark
		}
	}
	return has
}

// A ruleSet has a bit for each index of stageRules.
type ruleSet uint16

// stage applies the rules to a span that has one of their names.
func (set ruleSet) stage(has marks) Stage {
	if has&neverStaged != 0 {
		return NoStage
	}
	for i := range stageRules {
		if set&(1<<i) != 0 && stageRules[i].fits(has) {
			return stageRules[i].stage
		}
	}
	return NoStage
}

func (r *stageRule) fits(has marks) bool { return has&r.needs == r.needs && has&r.unless == 0 }

// asked returns the marks on which the result of the rules depends.
func (set ruleSet) asked() marks {
	asked := neverStaged
	for i, r := range stageRules {
		if set&(1<<i) != 0 {
			asked |= r.needs | r.unless
		}
	}
	return asked
}

// An affix is a name of a rule without its "*".
type affix struct {
	text  string
	rules ruleSet
}

var exactNames, namePrefixes, nameSuffixes = func() (exact map[string]ruleSet, prefixes, suffixes []affix) {
	exact = map[string]ruleSet{}
	for i, r := range stageRules {
		for _, name := range r.names {
			switch {
			case strings.HasSuffix(name, "*"):
				prefixes = append(prefixes, affix{name[:len(name)-1], 1 << i})
			case strings.HasPrefix(name, "*"):
				suffixes = append(suffixes, affix{name[1:], 1 << i})
			default:
				exact[name] |= 1 << i
			}
		}
	}
	return exact, prefixes, suffixes
}()

// rulesNamed returns the rules that have a span name.
func rulesNamed(name string) ruleSet {
	set := exactNames[name]
	for _, a := range namePrefixes {
		rest, found := strings.CutPrefix(name, a.text)
		if found && !strings.Contains(rest, " ") {
			set |= a.rules
		}
	}
	for _, a := range nameSuffixes {
		rest, found := strings.CutSuffix(name, a.text)
		if found && !strings.Contains(rest, " ") {
			set |= a.rules
		}
	}
	return set
}
