package rollups

import (
	"cmp"
	"context"
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/dialect"
	"github.com/clewtrace/clew/storage/rollups/naming"
	"github.com/clewtrace/clew/storage/rollups/numbering"
)

// Span kinds, as OTLP numbers them.
const (
	kindInternal = 1
	kindServer   = 2
	kindClient   = 3
	kindProducer = 4
	kindConsumer = 5
)

// pickedRows is roughly how many rows are fetched from a column at once; see storage.Pick.
const pickedRows = 1024

// columns holds the columns of a batch that all counting needs, and reads others on demand. After an
// error, which is kept in err, all values are empty.
type columns struct {
	ctx   context.Context
	batch storage.Batch
	err   error

	meant storage.Batch // see derived.Conventional
	// sentKinds has the kinds of the spans, and meantKinds those that they stand for, once they are needed.
	sentKinds, meantKinds numbering.Column
	callers               storage.Column // dialect.Calls, or nil if no span has it

	service, kind, status storage.Column
	starts, durations     []int64
	parentIDs             storage.Column
	others                map[storage.Field]storage.Column
	environments          numbering.Column                   // see readEnvironments
	factsByKind           [kindConsumer + 1]*[]derived.Facts // see factsOfFew
	*computed

	// For peers.
	names      numbering.Names
	attributes [naming.NumAttributes]attributeColumns
	composed   numbering.Memo[composed, numbering.Name]
	// remote is a direct-mapped cache of the addresses that are not local.
	remote [64]numbering.Name

	repeats    repeatFinder
	scopes     numbering.Column // see scopeOf
	statements []storage.Column // see statementOf
}

// computed has what package derived has computed for the spans of a batch.
type computed struct {
	weights *derived.Weights
	stages  []derived.Stage // by row; nil if no span has one
	facts   []derived.Facts // the same

	hasWeights, hasStages, hasFacts bool // whether each has been read
}

// sharedBatch is a batch whose operations and edges are counted one after the other, under the same rules.
type sharedBatch struct {
	storage.Batch
	computed
}

// SpanFields are read from every batch that is counted.
var SpanFields = []storage.Field{{Of: storage.OfStart}, {Of: storage.OfDuration}, {Of: storage.OfService}, {Of: storage.OfKind}, {Of: storage.OfStatus}}

// readColumns reads SpanFields. more lists the fields that may be read later.
func readColumns(ctx context.Context, b storage.Batch, more ...storage.Field) (*columns, error) {
	c := &columns{ctx: storage.WithFields(ctx, slices.Concat(SpanFields, more)), batch: b, others: map[storage.Field]storage.Column{}}
	c.computed = new(computed)
	if shared, ok := b.(*sharedBatch); ok {
		c.batch = shared.Batch
		c.computed = &shared.computed
	}
	c.meant = derived.Conventional(c.batch)
	c.service, c.kind, c.status = c.column(storage.Field{Of: storage.OfService}), c.column(storage.Field{Of: storage.OfKind}), c.column(storage.Field{Of: storage.OfStatus})
	starts, durations := c.column(storage.Field{Of: storage.OfStart}), c.column(storage.Field{Of: storage.OfDuration})
	if c.err != nil {
		return nil, c.err
	}
	c.sentKinds = numbering.NewColumn(c.kind, numbering.Integer)
	c.starts, c.durations = starts.Ints(), durations.Ints()
	return c, nil
}

// column returns the column of a field, or nil after an error.
func (c *columns) column(f storage.Field) storage.Column {
	col, ok := c.others[f]
	if !ok && c.err == nil {
		if col, c.err = c.batch.Column(c.ctx, f); c.err != nil {
			return nil
		}
		c.others[f] = col
	}
	return col
}

// meantColumn is like column, for what the spans would have sent by the conventions. It does not keep the result.
func (c *columns) meantColumn(f storage.Field) storage.Column {
	if c.err != nil {
		return nil
	}
	col, err := c.meant.Column(c.ctx, f)
	if err != nil {
		c.err = err
		return nil
	}
	return col
}

// textAt returns the value of a row if it is a string.
func textAt(c storage.Column, row int) string { return naming.StringOf(storage.ValueAt(c, row)) }

// weight returns the weight of a span. The weights are read on first use.
func (c *columns) weight(row int) float64 {
	if !c.hasWeights && c.err == nil {
		c.weights, c.err = derived.ReadWeights(c.ctx, c.batch)
		c.hasWeights = true
	}
	return c.weights.Of(row)
}

// readEnvironments sets environments. It leaves them without a column if no span has one.
func (c *columns) readEnvironments() {
	if c.err != nil {
		return
	}
	var all storage.Column
	all, c.err = derived.Environments(c.ctx, c.batch)
	if c.err == nil && (all.Values() > 1 || all.Value(0).Text != "") {
		c.environments = c.names.Numbered(all, naming.StringOf)
	}
}

func (c *columns) environment(row int) string {
	return c.names.Text(numbering.Name(c.environments.At(row)))
}

func (c *columns) readStages() {
	if !c.hasStages && c.err == nil {
		c.stages, c.err = derived.Stages(c.ctx, c.batch)
		c.hasStages = true
	}
}

func (c *columns) readCallers() {
	if _, _, isRuledOut := c.meant.Domain(dialect.Calls); isRuledOut {
		return
	}
	if col := c.meantColumn(dialect.Calls); col != nil && col.Values() > 0 {
		c.callers = col
	}
}

// standsForClient reports whether an INTERNAL span counts as a CLIENT span. It names no peer, because searches find
// calls by their CLIENT spans.
func (c *columns) standsForClient(row int) bool {
	return c.callers != nil && c.callers.Number(row) >= 0
}

func (c *columns) readFacts() {
	if !c.hasFacts && c.err == nil {
		c.facts, c.err = derived.ReadFacts(c.ctx, c.batch)
		c.hasFacts = true
	}
}

// factsOfFew returns the facts of a row, for a caller that needs those of few spans. It reads only what the facts of the
// row's kind depend on.
func (c *columns) factsOfFew(row int) derived.Facts {
	kind := c.meantKind(row, c.sentKind(row))
	if kind < kindServer || kind > kindConsumer {
		kind = kindInternal
	}
	if c.factsByKind[kind] == nil {
		facts, err := derived.ReadFactsOfKind(c.ctx, c.batch, kind)
		c.err = cmp.Or(c.err, err)
		c.factsByKind[kind] = &facts
	}
	return factsAt(*c.factsByKind[kind], row)
}

// factsAt accepts nil for a batch without facts.
func factsAt(byRow []derived.Facts, row int) derived.Facts {
	if byRow == nil {
		return 0
	}
	return byRow[row]
}

func (c *columns) sentKind(row int) int32 { return c.sentKinds.At(row) }

// meantKind is derived.KindOf without the facts, for a row of some kind. No dialect changes the kind of a PRODUCER or
// CONSUMER span.
func (c *columns) meantKind(row int, kind int32) int32 {
	if kind == kindConsumer || kind == kindProducer {
		return kind
	}
	if c.meantKinds.Source == nil {
		c.meantKinds = numbering.NewColumn(c.meantColumn(storage.Field{Of: storage.OfKind}), numbering.Integer)
	}
	return c.meantKinds.At(row)
}

func (c *columns) hasStage(row int) bool { return c.stages != nil && c.stages[row] != derived.NoStage }

// readEnds is readColumns for the ends of edges.
func readEnds(ctx context.Context, b storage.Batch, more ...storage.Field) (*columns, error) {
	c, err := readColumns(storage.WithRowByRow(ctx), b, more...)
	if err != nil {
		return nil, err
	}
	c.readEnvironments()
	c.readStages()
	c.readCallers()
	return c, c.err
}

// kindInGraph returns the kind of a span as edges see it. A span with a stage only prepares a call.
func (c *columns) kindInGraph(row int) int32 {
	if c.hasStage(row) {
		return kindInternal
	}
	if c.standsForClient(row) {
		return kindClient
	}
	kind := c.sentKind(row)
	if c.meantKind(row, kind) == kind {
		return kind
	}
	return c.kindWith(c.factsOfFew(row), row, kind)
}

// kindWith is derived.KindOf, except that a span which serves within its own process keeps its kind: nobody calls it.
func (c *columns) kindWith(facts derived.Facts, row int, kind int32) int32 {
	if facts.Has(derived.Serves) && !facts.Has(derived.RemoteParent) && c.namesParent(row) {
		return kind
	}
	return derived.KindOf(facts, kind)
}

// span has the fields of a span that edges need.
type span struct {
	service     Node
	environment string
	kind        int32
	failed      bool // the status is error
	start       uint64
	duration    int64
	weight      float64
	facts       derived.Facts // see factsOfEnd
}

func (c *columns) span(row int) span {
	s := span{
		service:     Node{Name: storage.ValueAt(c.service, row).Text, Namespace: textAt(c.column(namespaceField), row)},
		environment: c.environment(row), kind: c.kindInGraph(row), failed: storage.ValueAt(c.status, row).Num == storage.StatusError,
		start: uint64(c.starts[row]), duration: c.durations[row], weight: c.weight(row),
	}
	s.facts = c.factsOfEnd(c.factsOfFew(row), row, &s)
	return s
}

// namesParent reports whether a span has a parent ID.
func (c *columns) namesParent(row int) bool {
	if c.parentIDs == nil {
		c.parentIDs = c.column(storage.Field{Of: storage.OfParentID})
	}
	return c.parentIDs != nil && c.parentIDs.Number(row) >= 0
}

// hasLinks reports whether a span has links.
func (c *columns) hasLinks(row int) bool {
	links := c.column(linkTraces)
	return links != nil && links.Number(row) >= 0
}

// attributeColumns has the columns of an attribute that have been read and have values.
type attributeColumns struct {
	list []numbering.Column
	read int // the number of keys that have been tried
}

// first returns the first of some attributes that a span has. A column is read only when a span lacks all
// keys before it, and each of its values is parsed once.
func (c *columns) first(row int, list ...naming.Attribute) numbering.Name {
	for _, a := range list {
		known := &c.attributes[a]
		for i := 0; i < len(known.list) || known.read < len(naming.Attributes[a].Keys) && c.readNext(a); i++ {
			if n := known.list[i].At(row); n != 0 {
				return numbering.Name(n)
			}
		}
	}
	return 0
}

// readNext reads the next column of an attribute that has values, and reports whether there was one.
func (c *columns) readNext(a naming.Attribute) bool {
	for known, keys := &c.attributes[a], naming.Attributes[a].Keys; known.read < len(keys); {
		next := c.names.Numbered(c.meantColumn(storage.Field{Of: storage.OfSpan, Key: keys[known.read]}), naming.Attributes[a].Parse)
		if known.read++; next.Source != nil {
			known.list = append(known.list, next)
			return true
		}
	}
	return false
}

// text is first for callers that need the string.
func (c *columns) text(row int, list ...naming.Attribute) string {
	return c.names.Text(c.first(row, list...))
}

// Columns that few spans need are read on demand, which costs a round trip to object storage for each of them in
// each batch. A caller that goes through large blocks alone prefetches these lists instead.

// AllEdgeFields returns the fields that CountEdges may read.
func AllEdgeFields(rules *derived.Rules) []storage.Field {
	fields := append(EdgeFields(rules), linkTraces)
	for a := range naming.NumAttributes {
		fields = withFields(fields, naming.FieldsOf(a))
	}
	return withFields(fields, derived.StageFields())
}

// AllLinkFields returns the fields that Links.Gather and Links.Find may read.
func AllLinkFields(rules *derived.Rules) []storage.Field {
	urls := naming.FieldsOf(naming.URLHost) // they are large, and name no queue
	fields := slices.DeleteFunc(AllEdgeFields(rules), func(f storage.Field) bool { return slices.Contains(urls, f) })
	return withFields(fields, append(slices.Concat(LinkFields, TargetFields(rules)), linkSpans))
}

func withFields(fields, more []storage.Field) []storage.Field {
	for _, f := range more {
		if !slices.Contains(fields, f) {
			fields = append(fields, f)
		}
	}
	return fields
}
