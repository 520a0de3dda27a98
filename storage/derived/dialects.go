package derived

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/dialect"
	"github.com/clewtrace/clew/storage/trace"
)

// Dialects returns the ID of the table of dialects that the rules apply.
func (r *Rules) Dialects() int { return dialect.Current().ID() }

// DialectsIn returns the ID of the table that an ID or an OperationsID names, or 0. It may be unknown to this release.
func DialectsIn(id string) (table int) {
	_, _ = fmt.Sscanf(id, operationsVersion+".%d", &table) // IDs before block format 7 do not match
	return table
}

// Conventional returns a batch whose columns have what the spans would have sent by the conventions, such as a library's
// own attribute for a statement under db.query.text. See dialect.Table.Batch.
func Conventional(b storage.Batch) storage.Batch {
	return dialect.Current().Batch(b)
}

// ConventionalSpan is Conventional for one span.
func ConventionalSpan(s ptrace.Span, scope pcommon.InstrumentationScope, res pcommon.Resource) dialect.Getter {
	return dialect.Current().Span(func(f storage.Field) storage.Value {
		switch f.Of {
		case storage.OfService:
			return storage.Value{Type: storage.Text, Text: trace.ServiceName(res.Attributes())}
		case storage.OfResource:
			return attributeOf(res.Attributes(), f.Key)
		}
		return fieldOf(s, scope, f)
	})
}

// KeysFor returns the key of a span attribute of the conventions, and then those from which dialects read it.
func KeysFor(key string) []string {
	keys := []string{key}
	for _, m := range dialect.Current().Giving(storage.Field{Of: storage.OfSpan, Key: key}) {
		if m.Key != "" && !slices.Contains(keys, m.Key) {
			keys = append(keys, m.Key)
		}
	}
	return keys
}

// withoutResource is ConventionalSpan for operations and stages, whose dialects never test the resource.
func withoutResource(s ptrace.Span, scope pcommon.InstrumentationScope) dialect.Getter {
	return dialect.Current().Span(func(f storage.Field) storage.Value { return fieldOf(s, scope, f) })
}

// namingDialect is a row that gives a span an attribute on which operations depend.
type namingDialect struct {
	*dialect.Dialect
	dialect.Meaning
}

var namingDialects = findNamingDialects()

func findNamingDialects() (rows []namingDialect) {
	for _, key := range attributeKeys {
		for d, m := range dialect.Current().Giving(storage.Field{Of: storage.OfSpan, Key: key}) {
			rows = append(rows, namingDialect{d, m})
		}
	}
	return rows
}

// CorrectDialectForTest changes the first row whose Library begins with a text, until restore is called. correct gets a shallow
// copy. Rules that were compiled before must not be used meanwhile, and the test must not be parallel.
func CorrectDialectForTest(library string, correct func(*dialect.Dialect)) (restore func()) {
	rows := slices.Clone(dialect.All)
	correct(&rows[slices.IndexFunc(rows, func(d dialect.Dialect) bool { return strings.HasPrefix(d.Library, library) })])
	return useDialects(rows)
}

func useDialects(rows []dialect.Dialect) (restore func()) {
	before := dialect.All
	dialect.ReplaceForTest(rows)
	namingDialects, stagingDialects = findNamingDialects(), findStagingDialects()
	defaults, _ = compile(Config{})
	return func() { useDialects(before) }
}

// stagingDialect is a row that gives a span a stage.
type stagingDialect struct {
	*dialect.Dialect
	stage Stage
}

var stagingDialects = findStagingDialects()

func findStagingDialects() (rows []stagingDialect) {
	for d, m := range dialect.Current().Giving(dialect.Stage) {
		rows = append(rows, stagingDialect{d, stageIn(m.Value)})
	}
	return rows
}

func stageIn(v storage.Value) Stage { return Stage(max(slices.Index(stageNames[:], v.Text), 0)) }

// withDialectStages adds the stages that dialects give to those of the rules. stages may be nil.
func withDialectStages(ctx context.Context, b storage.Batch, stages []Stage) ([]Stage, error) {
	meant := Conventional(b)
	if lacks(meant, dialect.Stage) {
		return stages, nil
	}
	c, err := meant.Column(ctx, dialect.Stage)
	if err != nil || c.Values() == 0 {
		return stages, err
	}
	if stages == nil {
		stages = make([]Stage, b.Rows())
	}
	for row := range stages {
		if stage := stageIn(storage.ValueAt(c, row)); stage != NoStage {
			stages[row] = stage
		}
	}
	return stages, nil
}

// dialectStageTerms returns the TraceQL conditions of the dialects that give some stages.
func dialectStageTerms(wanted func(Stage) bool) (alternatives []string) {
	var unwanted []string
	for _, d := range stagingDialects {
		terms := termsOf(d.Dialect)
		if wanted(d.stage) {
			alternatives = append(alternatives, joined(append(terms, unwanted...), "&&"))
		} else {
			unwanted = append(unwanted, "!"+joined(terms, "&&"))
		}
	}
	return alternatives
}

// SystemTerms returns the TraceQL conditions of the dialects that give spans a messaging system.
func SystemTerms(system string) []string {
	return systemTerms(func(_ *dialect.Dialect, given string) bool { return given == system })
}

// RunTerms returns the TraceQL conditions for the runs of jobs that only a dialect makes the consumers of a queue.
func RunTerms() []string {
	consumes := func(m dialect.Meaning) bool { return m.Field == dialect.Consumes }
	return systemTerms(func(d *dialect.Dialect, _ string) bool { return slices.ContainsFunc(d.Means, consumes) })
}

// SenderTerms returns the TraceQL conditions for the spans that only a dialect makes producers, or for their children.
func SenderTerms(ofChildren bool) (alternatives []string) {
	for d := range dialect.Current().Giving(dialect.Produces) {
		condition := joined(termsOf(d), "&&")
		if ofChildren {
			condition = toParent.Replace(condition)
		}
		alternatives = append(alternatives, condition)
	}
	return alternatives
}

func systemTerms(wanted func(d *dialect.Dialect, system string) bool) (alternatives []string) {
	for d, m := range dialect.Current().Giving(storage.Field{Of: storage.OfSpan, Key: "messaging.system"}) {
		if m.Key == "" && wanted(d, m.Value.Text) {
			alternatives = append(alternatives, joined(termsOf(d), "&&"))
		}
	}
	return alternatives
}

func termsOf(d *dialect.Dialect) (terms []string) {
	for _, t := range d.When {
		terms = append(terms, termOf(t))
	}
	return terms
}

// termOf takes the tests that a dialect for a stage, a producer or a messaging system may have. None is inverted, or is of the
// resource, the events or the status message.
func termOf(t dialect.Test) string {
	switch t.Field.Of {
	case storage.OfName:
		return "name =~ " + patternOf(t.Values)
	case storage.OfScopeName:
		return "instrumentation:name =~ " + patternOf(t.Values)
	case storage.OfStatus:
		return "status = error"
	case storage.OfParentID:
		return "nestedSetParent >= 0"
	case storage.OfKind:
		var kinds []string
		for _, number := range t.Values {
			kind, _ := strconv.Atoi(number)
			kinds = append(kinds, "kind = "+strings.ToLower(ptrace.SpanKind(kind).String()))
		}
		return joined(kinds, "||")
	}
	if len(t.Values) > 0 {
		return "span." + t.Field.Key + " =~ " + patternOf(t.Values)
	}
	return "span." + t.Field.Key + " != nil"
}

// patternOf returns the quoted regular expression for the values of a test.
func patternOf(values []string) string {
	var patterns []string
	for _, v := range values {
		patterns = append(patterns, strings.ReplaceAll(regexp.QuoteMeta(v), `\*`, ".*"))
	}
	return strconv.Quote(strings.Join(patterns, "|"))
}
