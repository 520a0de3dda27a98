package derived

import (
	"cmp"
	"context"
	"math/bits"
	"slices"
	"strings"
	"sync"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/column"
	"github.com/clewtrace/clew/storage/dialect"
	"github.com/clewtrace/clew/storage/trace"
)

// SpanFacts returns the facts that a span has by itself. For its outcome within its trace, see Endings.
func SpanFacts(s ptrace.Span, scope pcommon.InstrumentationScope, res pcommon.Resource) Facts {
	return evidenceOf(s, scope, res).facts()
}

func evidenceOf(s ptrace.Span, scope pcommon.InstrumentationScope, res pcommon.Resource) evidence {
	service := trace.ServiceName(res.Attributes())
	get := ConventionalSpan(s, scope, res)
	first := firstSigns(s, get)
	has := first.tested(signTests, get)
	for _, f := range namespaceFields {
		has |= signs(MeshName).when(has.has(signs(Proxy)) && isMeshName(service, f, get(f)))
	}
	has |= signs(Staged).when(has.has(isParentless) && SpanStage(s, scope) != NoStage)
	return evidence{has, first.tested(meaningTests, get)}
}

// firstSigns returns the signs with which all tests of a span start.
func firstSigns(s ptrace.Span, get dialect.Getter) signs {
	return signOfKind(int32(get(kindField).Num)) | isParentless.when(trace.ParentOf(s).IsZero())
}

// tested adds the signs that some tests find in a span.
func (s signs) tested(tests []signTest, get dialect.Getter) signs {
	for _, t := range tests {
		for _, f := range t.fields {
			if t.appliesTo(s) {
				s |= t.signsOf(get(f))
			}
		}
	}
	return s
}

// GuessFacts returns the facts that the names of a span show, for counts that were stored without facts. name may be
// empty. kind is as in OTLP. The result lacks Guessed.
func GuessFacts(name, operation string, kind int32) Facts {
	has := signOfKind(kind) | signsOfName(name) | signsOfName(operation)
	// A CONSUMER span of such a name may cover the processing, and a client may poll other things than a queue.
	has |= hasMessagingSystem.when(has.has(isClient) && strings.Contains(cmp.Or(name, operation), "receive"))
	return evidence{work: has}.facts()
}

// SpanRevision returns the version that a mesh gives to the workload of a span with Proxy, or "".
func SpanRevision(s ptrace.Span) string {
	return revisionIn(attributeOf(s.Attributes(), revisionField.Key))
}

// Revisions returns SpanRevision for the rows of a batch, as Text. A row without a revision has no value, and rows of
// one revision have the same value number.
func Revisions(ctx context.Context, b storage.Batch) (storage.Column, error) {
	if lacks(b, revisionField) {
		return column.NewSparse(b.Rows()), nil
	}
	c, err := b.Column(ctx, revisionField)
	if err != nil {
		return nil, err
	}
	var values []storage.Value
	byText := map[string]int32{"": -1}
	byValue := make([]int32, 1+c.Values())
	byValue[0] = -1
	for i := range c.Values() {
		text := revisionIn(c.Value(i))
		if _, known := byText[text]; !known {
			byText[text] = int32(len(values))
			values = append(values, storage.Value{Type: storage.Text, Text: text})
		}
		byValue[1+i] = byText[text]
	}
	_, byRow := numbersIn(c, nil, b.Rows())
	for row, n := range byRow {
		byRow[row] = byValue[1+n]
	}
	return column.NewColumn(byRow, values), nil
}

var kindField = storage.Field{Of: storage.OfKind}

var (
	factFields    = withTested([]storage.Field{kindField, revisionField, namespaceFields[0]}, slices.Concat(signTests, meaningTests))
	outcomeFields = withTested([]storage.Field{kindField}, slices.Concat(endTests, []signTest{methodTest}))
)

// OutcomeFields is FactFields for ReadOutcomes.
func OutcomeFields() []storage.Field { return outcomeFields }

// withTested adds the fields that some tests need for most batches.
func withTested(fields []storage.Field, tests []signTest) []storage.Field {
	for _, t := range tests {
		for _, f := range t.fields {
			if !t.onDemand && !slices.Contains(fields, f) {
				fields = append(fields, f)
			}
		}
	}
	return slices.Clip(fields)
}

// FactFields returns the fields that are worth fetching ahead for ReadFacts and Revisions. URLs, statements and the
// attributes of dialects are read on demand. The caller must not modify the result.
func FactFields() []storage.Field { return factFields }

// IsFactKey reports whether facts or revisions may depend on an attribute of spans or resources.
func IsFactKey(key string) bool {
	hasKey := func(f storage.Field) bool { return f.Key == key && key != "" }
	reads := func(t signTest) bool { return slices.ContainsFunc(t.fields, hasKey) }
	others := slices.Concat([]storage.Field{revisionField}, namespaceFields, dialect.Current().Fields())
	return slices.ContainsFunc(others, hasKey) || slices.ContainsFunc(slices.Concat(signTests, meaningTests), reads)
}

// RevisionKey returns the span attribute that has the revisions.
func RevisionKey() string { return revisionField.Key }

// MeshNamespaceKey returns the span attribute in which a mesh names the Kubernetes namespace of a sidecar.
func MeshNamespaceKey() string { return namespaceFields[0].Key }

// IsRevisionKey reports whether revisions are the values of a span attribute.
func IsRevisionKey(key string) bool { return key == revisionField.Key }

// ReadFacts returns the facts of each row of a batch. It reads a column only if some row needs it.
// The caller must not modify the result.
func ReadFacts(ctx context.Context, b storage.Batch) ([]Facts, error) {
	return keptFacts(ctx, b, 0, anyKind)
}

// keptFacts returns the facts of the spans of some kinds, which the batch may keep in a slot.
func keptFacts(ctx context.Context, b storage.Batch, slot int, kinds signs) ([]Facts, error) {
	return keptIn(ctx, b, slot, func() ([]Facts, int, error) {
		facts, err := computeFacts(ctx, b, kinds)
		return facts, 8 * len(facts), err
	})
}

func keptIn[T any](ctx context.Context, b storage.Batch, slot int, compute func() (_ T, bytes int, _ error)) (result T, err error) {
	k, keeps := b.(factKeeper)
	if !keeps {
		result, _, err = compute()
		return result, err
	}
	kept, err := k.KeepFacts(ctx, slot, func() (any, int64, error) {
		computed, bytes, err := compute()
		return computed, 48 + int64(bytes), err
	})
	result, _ = kept.(T)
	return result, err
}

// ReadFactsOfKind is like ReadFacts, but the spans that stand for other kinds may lack their facts, and those of GraphQL their
// outcomes. Producers and consumers need few columns. kind is as in OTLP.
func ReadFactsOfKind(ctx context.Context, b storage.Batch, kind int32) ([]Facts, error) {
	_, isLive := b.(keeper) // it is counted from its spans, so all its facts are needed anyway
	if isLive {
		return ReadFacts(ctx, b)
	}
	sign := signOfKind(kind)
	return keptFacts(ctx, b, 1+bits.TrailingZeros64(uint64(sign/isServer)), sign)
}

// factKeeper is a batch that keeps its facts for later queries. They depend on no setting of the tenant. A view that
// hides fields must not pass this method on. It has one slot for all spans, one for each kind, and one for outcomes.
type factKeeper interface {
	KeepFacts(ctx context.Context, slot int, compute func() (facts any, bytes int64, err error)) (any, error)
}

// outcomesSlot follows the slots of the kinds.
const outcomesSlot = 6

func computeFacts(ctx context.Context, b storage.Batch, kinds signs) ([]Facts, error) {
	r := signReaders.Get().(*signReader)
	r.sent = b
	r.batch = Conventional(b)
	r.kinds = kinds
	defer r.release()
	ctx = storage.WithRowByRow(ctx) // live spans then copy no values
	if err := r.readKinds(ctx); err != nil {
		return nil, err
	}
	if kinds != anyKind {
		dialect.Narrow(r.batch, r.rowsOfKinds())
	}
	return r.readFacts(ctx)
}

func (r *signReader) rowsOfKinds() storage.Bitmap {
	rows := storage.NewBitmap(len(r.work.byRow))
	for row, s := range r.work.byRow {
		if s != 0 {
			rows.Set(row)
		}
	}
	return rows
}

func (r *signReader) readFacts(ctx context.Context) ([]Facts, error) {
	r.meaning.byRow = append(r.meaning.byRow[:0], r.work.byRow...)
	r.meaning.seen = r.work.seen
	if err := r.applyTests(ctx, signTests, &r.work); err != nil {
		return nil, err
	}
	if err := r.applyTests(ctx, meaningTests, &r.meaning); err != nil {
		return nil, err
	}
	if err := r.readParents(ctx); err != nil {
		return nil, err
	}
	if err := r.readMeshNames(ctx); err != nil {
		return nil, err
	}
	facts := r.facts()
	return facts, r.judgeGraphQL(ctx, facts)
}

// signColumn has one word of the evidence for the rows of a batch.
type signColumn struct {
	byRow []signs
	seen  signs // the union of byRow
}

// signReader collects the signs of the rows of a batch.
type signReader struct {
	sent  storage.Batch
	batch storage.Batch // what the spans stand for
	kinds signs         // no test applies to the spans of other kinds

	work, meaning signColumn

	rows, numbers, services []int32           // scratch
	byValue                 []signs           // scratch
	recent                  [4096]recentSigns // scratch
}

var signReaders = sync.Pool{New: func() any { return new(signReader) }}

func (r *signReader) release() {
	r.sent = nil
	r.batch = nil
	signReaders.Put(r)
}

// readKinds replaces what is left of an earlier batch.
func (r *signReader) readKinds(ctx context.Context) error {
	kinds, err := r.batch.Column(ctx, kindField)
	if err != nil {
		return err
	}
	r.byValue = append(r.byValue[:0], r.kinds&isInternal)
	for i := range kinds.Values() {
		r.byValue = append(r.byValue, r.kinds&signOfKind(int32(kinds.Value(i).Num)))
	}
	rows := r.batch.Rows()
	r.work.byRow = slices.Grow(r.work.byRow[:0], rows)[:rows]
	r.numbers = slices.Grow(r.numbers[:0], rows)[:rows]
	r.rows = slices.Grow(r.rows[:0], rows)[:rows]
	kinds.Numbers(r.numbers)
	var seen signs
	for row, n := range r.numbers {
		r.work.byRow[row] = r.byValue[1+n]
		seen |= r.byValue[1+n]
	}
	r.work.seen = seen
	return nil
}

func (r *signReader) applyTests(ctx context.Context, tests []signTest, to *signColumn) error {
	for i := range tests {
		t := &tests[i]
		for _, f := range t.fields {
			if !to.seen.has(t.on) || r.isRuledOut(t, f) {
				continue
			}
			if err := r.apply(ctx, t, f, to); err != nil {
				return err
			}
		}
	}
	return nil
}

// isFew reports whether it is cheaper to test so many values than to find out which of them are needed.
func (r *signReader) isFew(values int) bool { return values <= len(r.work.byRow)/32 }

// isRuledOut reports whether the batch knows that no value of a field gives a sign.
func (r *signReader) isRuledOut(t *signTest, f storage.Field) bool {
	values, _, known := r.batch.Domain(f)
	isWorthIt := known && (r.isFew(len(values)) || r.batch.Bytes(f) > 0)
	return isWorthIt && !slices.ContainsFunc(values, func(v storage.Value) bool { return t.signsOf(v) != 0 })
}

func (t *signTest) appliesToAny(byRow []signs) bool {
	return slices.ContainsFunc(byRow, t.appliesTo)
}

func (r *signReader) apply(ctx context.Context, t *signTest, f storage.Field, to *signColumn) error {
	if !t.appliesToAny(to.byRow) {
		return nil
	}
	c, err := r.batch.Column(ctx, f)
	if err != nil {
		return err
	}
	_, isExamined := c.(storage.RowLister)
	if isExamined {
		_, _, isExamined = r.batch.Domain(f) // by isRuledOut
	}
	few := r.isFew(c.Values()) && !isExamined
	switch {
	case few && !r.examine(t, c):
	case few && f.Of != storage.OfSpan:
		r.applyToAll(t, c, to)
	default:
		r.applyToSome(t, c, to)
	}
	return ctx.Err()
}

// applyToAll is for a field that most rows have, and whose values are examined. It has no branch, which the CPU could
// not predict.
func (r *signReader) applyToAll(t *signTest, c storage.Column, to *signColumn) {
	c.Numbers(r.numbers)
	byValue := r.byValue
	byRow := to.byRow[:len(r.numbers)]
	var seen signs
	for row, n := range r.numbers {
		has := byRow[row]
		has |= byValue[1+n].when(has.has(t.on)).when(!has.has(t.unless))
		byRow[row] = has
		seen |= has
	}
	to.seen = seen
}

// applyToSome remembers recent values only, because a live column may have far more values than rows.
func (r *signReader) applyToSome(t *signTest, c storage.Column, to *signColumn) {
	rows, numbers := r.rowsToTest(t, c, to)
	recent := r.recentFor(len(rows))
	for i, n := range numbers {
		e := &recent[int(n)&(len(recent)-1)]
		if e.key != uint64(1+n) {
			*e = recentSigns{uint64(1 + n), t.signsOf(c.Value(int(n)))}
		}
		to.byRow[rows[i]] |= e.signs
		to.seen |= e.signs
	}
}

// recentSigns is an entry of a direct-mapped cache. No key is 0.
type recentSigns struct {
	key   uint64
	signs signs
}

// recentFor returns an empty cache for some rows. Its length is a power of two.
func (r *signReader) recentFor(rows int) []recentSigns {
	recent := r.recent[:min(1<<bits.Len(uint(rows)), len(r.recent))]
	clear(recent)
	return recent
}

// rowsToTest returns the rows that have a value and to which a test applies, and the numbers of their values.
func (r *signReader) rowsToTest(t *signTest, c storage.Column, to *signColumn) (rows, numbers []int32) {
	if l, ok := c.(storage.RowLister); ok {
		rows = r.rows[:0]
		for _, row := range l.RowsWithValue(r.rows) {
			if t.appliesTo(to.byRow[row]) {
				rows = append(rows, row)
			}
		}
		return rows, storage.Pick(c, rows, r.numbers)
	}
	c.Numbers(r.numbers)
	found := 0
	for row, n := range r.numbers {
		if n >= 0 && t.appliesTo(to.byRow[row]) {
			r.rows[found] = int32(row)
			r.numbers[found] = n
			found++
		}
	}
	return r.rows[:found], r.numbers[:found]
}

// examine sets byValue for a column, and reports whether any value gives a sign. The first element is for no value.
func (r *signReader) examine(t *signTest, c storage.Column) bool {
	r.byValue = append(r.byValue[:0], 0)
	var all signs
	for i := range c.Values() {
		s := t.signsOf(c.Value(i))
		r.byValue = append(r.byValue, s)
		all |= s
	}
	return all != 0
}

// readParents marks the spans without a parent ID, and those of them that have a stage.
func (r *signReader) readParents(ctx context.Context) error {
	if !r.work.seen.has(needsParent) && !r.meaning.seen.has(meansOtherAsRoot) {
		return nil
	}
	ofRoots, err := r.markParentless(ctx)
	if err != nil || !ofRoots.has(namedStage) {
		return err
	}
	stages, err := Stages(ctx, r.sent)
	for row, stage := range stages {
		has := r.work.byRow[row]
		r.work.byRow[row] |= signs(Staged).when(stage != NoStage && has.has(isParentless) && has.has(r.kinds))
	}
	return err
}

// markParentless returns the union of the signs of the spans that it marks.
func (r *signReader) markParentless(ctx context.Context) (ofRoots signs, err error) {
	parentless, err := storage.ParentlessRows(ctx, r.sent)
	if err != nil {
		return 0, err
	}
	for row := range parentless.Each {
		r.work.byRow[row] |= isParentless
		r.meaning.byRow[row] |= isParentless
		ofRoots |= r.work.byRow[row]
	}
	return ofRoots, nil
}

func (r *signReader) readMeshNames(ctx context.Context) error {
	if !r.work.seen.has(signs(Proxy)) {
		return nil
	}
	services, err := r.batch.Column(ctx, serviceField)
	if err != nil {
		return err
	}
	dotted := make([]string, 1+services.Values())
	for i := range services.Values() {
		if name := services.Value(i).Text; strings.Contains(name, ".") {
			dotted[1+i] = name
		}
	}
	if slices.Max(dotted) == "" {
		return nil
	}
	r.services = slices.Grow(r.services[:0], len(r.work.byRow))[:len(r.work.byRow)]
	services.Numbers(r.services)
	rows := r.rows[:0]
	for row, s := range r.work.byRow {
		if s.has(signs(Proxy)) && dotted[1+r.services[row]] != "" {
			rows = append(rows, int32(row))
		}
	}
	for _, f := range namespaceFields {
		if len(rows) == 0 || lacks(r.batch, f) {
			continue
		}
		c, err := r.batch.Column(ctx, f)
		if err != nil {
			return err
		}
		rows = r.markMeshNames(rows, dotted, f, c)
	}
	return nil
}

// markMeshNames tests some rows with the column of one of namespaceFields, and returns those that it has not marked.
func (r *signReader) markMeshNames(rows []int32, dotted []string, f storage.Field, c storage.Column) []int32 {
	recent := r.recentFor(len(rows))
	left := rows[:0]
	for i, n := range storage.Pick(c, rows, r.numbers) {
		row := rows[i]
		service := 1 + r.services[row]
		key := uint64(service)<<32 | uint64(1+n)
		e := &recent[int(service*67+n)&(len(recent)-1)]
		if e.key != key {
			*e = recentSigns{key, signs(MeshName).when(n >= 0 && isMeshName(dotted[service], f, c.Value(int(n))))}
		}
		r.work.byRow[row] |= e.signs
		if e.signs == 0 {
			left = append(left, row)
		}
	}
	return left
}

func (r *signReader) facts() []Facts {
	var recent [256]struct { // a batch has few distinct sets of signs
		evidence evidence
		facts    Facts
	}
	byRow := make([]Facts, len(r.work.byRow))
	for row, work := range r.work.byRow {
		e := evidence{work, r.meaning.byRow[row]}
		known := &recent[(e.work*31+e.meaning)*0x9e3779b97f4a7c15>>56]
		if known.evidence != e {
			known.evidence, known.facts = e, e.facts()
		}
		byRow[row] = known.facts
	}
	return byRow
}
