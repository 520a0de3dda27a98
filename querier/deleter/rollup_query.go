package deleter

import (
	"context"
	"errors"
	"regexp"
	"slices"

	"github.com/clewtrace/clew/internal/engine"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/column"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/redaction"
	"github.com/clewtrace/clew/storage/rollups"
)

// rollupQuery is the part of a query that can be decided on the rollups of one subject. Every other condition
// counts as false, so it selects only rows whose spans are known to match.
type rollupQuery struct {
	subject rollups.Subject
	rules   *derived.Rules
	program *engine.Program // nil if no row can match
	fields  deletion.RowFields
	partial bool // the query may select further spans
	// former, if not nil, restricts the query to the blocks whose environments this attribute has named.
	former *redaction.Attribute
}

func newRollupQuery(p *traceql.Pipeline, subject rollups.Subject, rules *derived.Rules) (q *rollupQuery, err error) {
	q = &rollupQuery{subject: subject, rules: rules}
	if e := q.ofSpansets(p); e != nil {
		q.program, err = engine.New(&traceql.Pipeline{Stages: []traceql.Stage{&traceql.Filter{Expr: e}}}, storage.TimeRange{})
	}
	return q, err
}

// The following functions return a condition on one row. nil stands for false.

func and(a, b traceql.FieldExpr) traceql.FieldExpr {
	if a == nil || b == nil {
		return nil
	}
	return &traceql.Binary{Op: traceql.OpAnd, L: a, R: b}
}

func or(a, b traceql.FieldExpr) traceql.FieldExpr {
	switch {
	case a == nil:
		return b
	case b == nil:
		return a
	}
	return &traceql.Binary{Op: traceql.OpOr, L: a, R: b}
}

func (q *rollupQuery) ofSpansets(part any) traceql.FieldExpr {
	switch s := part.(type) {
	case *traceql.Filter:
		return q.ofCondition(s.Expr)
	case *traceql.SpansetOp:
		if s.Op == traceql.OpOr {
			return or(q.ofSpansets(s.L), q.ofSpansets(s.R))
		}
	case *traceql.Pipeline:
		all := q.ofSpansets(s.Stages[0])
		for _, stage := range s.Stages[1:] {
			switch stage.(type) {
			case *traceql.Select, *traceql.Coalesce:
			default:
				all = and(all, q.ofSpansets(stage))
			}
		}
		return all
	}
	q.partial = true
	return nil
}

func (q *rollupQuery) ofCondition(e traceql.FieldExpr) traceql.FieldExpr {
	b, isBinary := e.(*traceql.Binary)
	switch {
	case isBinary && b.Op == traceql.OpAnd:
		return and(q.ofCondition(b.L), q.ofCondition(b.R))
	case isBinary && b.Op == traceql.OpOr:
		return or(q.ofCondition(b.L), q.ofCondition(b.R))
	}
	if fields, known := q.fieldsOf(e); known {
		q.fields |= fields
		return e
	}
	q.partial = true
	if h, ok := e.(*traceql.Has); ok && h.Key == nil {
		return q.ofValue(h.Value)
	}
	if isBinary && b.Op == traceql.OpEqual {
		return or(q.ofName(b.L, b.R), q.ofName(b.R, b.L))
	}
	return nil
}

// peerField stands for the name of a row's peer, and environmentField for its environment.
var (
	peerField        = &traceql.Field{Scope: traceql.ScopeSpan, Name: "peer.service"}
	environmentField = &traceql.Field{Scope: traceql.ScopeResource, Name: "deployment.environment.name"}
)

// ofName selects the rows of a peer or an environment, if a query compares its name to an attribute that gives
// such names. Rollups do not record which of these attributes has given it.
func (q *rollupQuery) ofName(field, value traceql.FieldExpr) traceql.FieldExpr {
	f, isField := field.(*traceql.Field)
	literal, isLiteral := value.(*traceql.Literal)
	if !isField || !isLiteral || f.Parent || literal.Value.Type != traceql.String { // a comparison with nil would select rows that lack the name
		return nil
	}
	inScope := func(s traceql.Scope) bool { return f.Scope == s || f.Scope == traceql.ScopeNone }
	switch {
	case inScope(traceql.ScopeSpan) && len(rollups.PeerKindsNamedBy(f.Name)) > 0:
		q.fields |= deletion.RowPeer
		return &traceql.Binary{Op: traceql.OpEqual, L: peerField, R: value}
	case f.Intrinsic == traceql.SpanEnvironment, inScope(traceql.ScopeResource) && slices.Contains(q.rules.EnvironmentKeys(), f.Name):
		q.fields |= deletion.RowEnvironment
		return &traceql.Binary{Op: traceql.OpEqual, L: environmentField, R: value}
	}
	return nil
}

// ofValue selects the rows in which has() would find a value.
func (q *rollupQuery) ofValue(value string) traceql.FieldExpr {
	pattern := &traceql.Literal{Value: traceql.Value{Type: traceql.String, S: "(?i)" + regexp.QuoteMeta(value)}}
	in := func(f *traceql.Field) traceql.FieldExpr {
		return &traceql.Binary{Op: traceql.OpRegex, L: f, R: pattern}
	}
	e := or(in(&traceql.Field{Scope: traceql.ScopeResource, Name: "service.name"}), in(&traceql.Field{Scope: traceql.ScopeResource, Name: "service.namespace"}))
	e = or(e, or(in(peerField), in(environmentField)))
	q.fields |= deletion.RowService | deletion.RowNamespace | deletion.RowPeer | deletion.RowEnvironment
	if q.subject == rollups.Edges {
		return e
	}
	q.fields |= deletion.RowName
	return or(e, in(&traceql.Field{Intrinsic: traceql.SpanName}))
}

var (
	rowAttributes = map[string]deletion.RowFields{"service.name": deletion.RowService, "service.namespace": deletion.RowNamespace}
	rowIntrinsics = map[traceql.Intrinsic]deletion.RowFields{
		traceql.SpanName: deletion.RowName, traceql.SpanOperation: deletion.RowOperation, traceql.SpanKind: deletion.RowKind, traceql.SpanStatus: deletion.RowStatus,
	}
)

// fieldsOf returns the fields of a row that an expression uses. known is false if it uses anything else.
func (q *rollupQuery) fieldsOf(expr traceql.FieldExpr) (fields deletion.RowFields, known bool) {
	switch e := expr.(type) {
	case *traceql.Literal:
		return 0, true
	case *traceql.Unary:
		return q.fieldsOf(e.X)
	case *traceql.Binary:
		l, leftKnown := q.fieldsOf(e.L)
		r, rightKnown := q.fieldsOf(e.R)
		return l | r, leftKnown && rightKnown
	case *traceql.Field:
		switch {
		case e.Parent:
		case e.Intrinsic == traceql.NotIntrinsic && (e.Scope == traceql.ScopeResource || e.Scope == traceql.ScopeNone):
			fields = rowAttributes[e.Name]
		case q.subject == rollups.Operations:
			fields = rowIntrinsics[e.Intrinsic]
		}
	}
	return fields, fields != 0
}

// rowBatch presents rows of rollups as a storage.Batch, with one span for each.
type rowBatch []deletion.RollupRow

var errNotInRollups = errors.New("rollups do not have this data")

func (b rowBatch) Rows() int                                          { return len(b) }
func (b rowBatch) Times() storage.Times                               { return storage.Times{} }
func (b rowBatch) Bytes(storage.Field) int64                          { return 0 }
func (b rowBatch) Traces(context.Context) (*storage.TraceRows, error) { return nil, errNotInRollups }
func (b rowBatch) Tree(context.Context) (*storage.Tree, error)        { return nil, errNotInRollups }

func (b rowBatch) Domain(storage.Field) (values []storage.Value, null, ok bool) {
	return nil, false, false
}

func (b rowBatch) Keys(context.Context, storage.FieldOf) ([]string, error) {
	return nil, errNotInRollups
}

func (b rowBatch) KeysOf(context.Context, storage.FieldOf, storage.Bitmap) ([]string, error) {
	return nil, errNotInRollups
}

func (b rowBatch) Column(_ context.Context, f storage.Field) (storage.Column, error) {
	return b.column(func(r *deletion.RollupRow) (v storage.Value) {
		switch f {
		case storage.Field{Of: storage.OfName}:
			return textIf(true, r.Name)
		case storage.Field{Of: storage.OfKind}:
			return storage.Value{Type: storage.Int, Num: uint64(r.Kind)}
		case storage.Field{Of: storage.OfStatus}:
			return storage.Value{Type: storage.Int, Num: uint64(r.Status)}
		case storage.Field{Of: storage.OfResource, Key: "service.name"}:
			return textIf(!r.NoServiceName, r.Service)
		case storage.Field{Of: storage.OfResource, Key: "service.namespace"}:
			return textIf(r.Namespace != "", r.Namespace)
		case storage.Field{Of: storage.OfSpan, Key: peerField.Name}:
			return textIf(r.Peer != "", r.Peer)
		case storage.Field{Of: storage.OfResource, Key: environmentField.Name}:
			return textIf(r.Environment != "", r.Environment)
		}
		return v
	}), nil
}

// Operations implements scan.OperationLister.
func (b rowBatch) Operations() storage.Column {
	return b.column(func(r *deletion.RollupRow) storage.Value { return textIf(true, r.Operation) })
}

func textIf(present bool, text string) (v storage.Value) {
	if present {
		v = storage.Value{Type: storage.Text, Text: text}
	}
	return v
}

func (b rowBatch) column(valueOf func(*deletion.RollupRow) storage.Value) storage.Column {
	numbers := make([]int32, len(b))
	var values []storage.Value
	for i := range b {
		if v := valueOf(&b[i]); v.Type == storage.None {
			numbers[i] = -1
		} else {
			numbers[i], values = int32(len(values)), append(values, v)
		}
	}
	return column.NewColumnOf(numbers, len(values), func(i int) storage.Value { return values[i] })
}
