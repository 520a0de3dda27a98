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
	"github.com/clewtrace/clew/storage/versions"
)

// Dialects returns the version of the table of dialects that the rules apply. It is 0 before block format 7.
func (r *Rules) Dialects() int { return max(int(r.orDefaults().generation-ofFormat7)+1, 0) }

// WithDialects returns the rules as a cluster applies them whose processes all know a version of the table. It changes
// nothing before block format 7. A version that does not exist stands for the nearest.
func (r *Rules) WithDialects(version int) *Rules {
	if !r.HasOutcomes() {
		return r
	}
	return r.in(min(ofFormat7+generation(max(version-1, 0)), newestGeneration))
}

// WithOutcomes returns the rules themselves if they have outcomes, and otherwise the first that do.
func (r *Rules) WithOutcomes() *Rules {
	if r.HasOutcomes() {
		return r
	}
	return r.ForFormat(FirstFormatWithOutcomes).WithDialects(dialect.FirstReleased)
}

// For returns the rules as a cluster applies them that writes some versions. r may be of any generation.
func (r *Rules) For(written versions.Set) *Rules {
	return r.ForFormat(written.Block).WithDialects(written.Dialects)
}

// DialectsIn returns the version of the table that an ID or an OperationsID names, or 0. It may be unknown to this release.
func DialectsIn(id string) (version int) {
	_, _ = fmt.Sscanf(id, "4.%d", &version) // IDs before block format 7 do not match
	return version
}

func (r *Rules) table() *dialect.Table { return dialect.Version(r.Dialects()) }

// Conventional returns a batch whose columns have what the spans would have sent by the conventions, such as a library's
// own attribute for a statement under db.query.text. See dialect.Table.Batch.
func Conventional(ctx context.Context, b storage.Batch) storage.Batch {
	return FromContext(ctx).table().Batch(b)
}

// ConventionalSpan is Conventional for one span.
func ConventionalSpan(r *Rules, s ptrace.Span, scope pcommon.InstrumentationScope, res pcommon.Resource) dialect.Getter {
	return r.table().Span(func(f storage.Field) storage.Value {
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
func KeysFor(r *Rules, key string) []string {
	keys := []string{key}
	for _, m := range r.table().Giving(storage.Field{Of: storage.OfSpan, Key: key}) {
		if m.Key != "" && !slices.Contains(keys, m.Key) {
			keys = append(keys, m.Key)
		}
	}
	return keys
}

// withoutResource is ConventionalSpan for operations and stages, whose dialects never test the resource.
func withoutResource(r *Rules, s ptrace.Span, scope pcommon.InstrumentationScope) dialect.Getter {
	return r.table().Span(func(f storage.Field) storage.Value { return fieldOf(s, scope, f) })
}

// namingDialect is a row that gives a span an attribute on which operations depend.
type namingDialect struct {
	*dialect.Dialect
	dialect.Meaning
}

var namingDialects = findNamingDialects()

func findNamingDialects() (rows []namingDialect) {
	for _, key := range attributeKeys {
		for d, m := range dialect.Version(dialect.Newest).Giving(storage.Field{Of: storage.OfSpan, Key: key}) {
			rows = append(rows, namingDialect{d, m})
		}
	}
	return rows
}

// AddDialectForTest adds a row that names operations, until remove is called. The test must not be parallel.
func AddDialectForTest(row dialect.Dialect) (remove func()) {
	use := func(rows []dialect.Dialect) {
		dialect.ReplaceForTest(rows)
		namingDialects = findNamingDialects()
	}
	before := dialect.All
	use(append(slices.Clip(before), row))
	return func() { use(before) }
}

// dialectMayRename reports whether spans of a name may have other operations under two versions of the table.
func dialectMayRename(name string, a, b int) bool {
	return slices.ContainsFunc(namingDialects, func(d namingDialect) bool {
		differs := d.Since > min(a, b) && d.Since <= max(a, b)
		return differs && d.MayApplyTo(name)
	})
}

// stagingDialect is a row that gives a span a stage.
type stagingDialect struct {
	*dialect.Dialect
	stage Stage
}

var stagingDialects = func() (rows []stagingDialect) {
	for d, m := range dialect.Version(dialect.Newest).Giving(dialect.Stage) {
		rows = append(rows, stagingDialect{d, stageIn(m.Value)})
	}
	return rows
}()

func stageIn(v storage.Value) Stage { return Stage(max(slices.Index(stageNames[:], v.Text), 0)) }

// withDialectStages adds the stages that dialects give to those of the rules. stages may be nil.
func withDialectStages(ctx context.Context, b storage.Batch, stages []Stage) ([]Stage, error) {
	if !FromContext(ctx).HasOutcomes() {
		return stages, nil
	}
	meant := Conventional(ctx, b)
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
		var terms []string
		for _, t := range d.When {
			terms = append(terms, termOf(t))
		}
		if wanted(d.stage) {
			alternatives = append(alternatives, joined(append(terms, unwanted...), "&&"))
		} else {
			unwanted = append(unwanted, "!"+joined(terms, "&&"))
		}
	}
	return alternatives
}

// termOf takes the tests that a dialect for a stage may have: of the name, of the error status, or that an attribute exists.
func termOf(t dialect.Test) string {
	switch t.Field.Of {
	case storage.OfName:
		var names []string
		for _, name := range t.Values {
			names = append(names, regexp.QuoteMeta(name))
		}
		return "name =~ " + strconv.Quote(strings.Join(names, "|"))
	case storage.OfStatus:
		return "status = error"
	}
	return "span." + t.Field.Key + " != nil"
}
