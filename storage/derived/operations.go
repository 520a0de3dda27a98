package derived

import (
	"context"
	"hash/maphash"
	"slices"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/column"
	"github.com/clewtrace/clew/storage/dialect"
)

// An operation is computed in two steps. A poor span name is replaced by a text made of attributes
// (poor_names.go, routes.go), unless the tenant's patterns overrule that. Then the IDs in the name, or in
// that text, are replaced (rewrite.go), except where attributes declare constants (constants.go).

// SpanOperation returns the operation of a span. It is not a method of Rules, because a method that names a type
// of pdata makes every package that uses Rules compile the generic types inside pdata again.
func SpanOperation(r *Rules, s ptrace.Span) string {
	w := r.rewriter()
	meant := withoutResource(s, noScope)
	return string(w.operation(s.Name(), func(a attribute) string {
		v := meant(storage.Field{Of: storage.OfSpan, Key: attributeKeys[a]})
		if v.Type == storage.Bool {
			return a.flag(v.Num != 0)
		}
		return textIn(v)
	}))
}

// noScope serves operations, whose dialects never test the scope.
var noScope = pcommon.NewInstrumentationScope()

// operation returns the operation of a span with a name. The result is valid until the next call.
func (w *rewriter) operation(text string, get getter) []byte {
	better := w.improve(text, w.classify(text), get)
	if better != nil && !w.overrules(text, new(matchKind), better) {
		text = string(better)
	}
	rewritten := w.rewrite(text)
	if hasReplacedIDs(text, rewritten) {
		if declared := findDeclarations(text, get); declared != (declarations{}) {
			rewritten = w.rewriteAround(text, declared)
		}
	}
	return rewritten
}

var nameField = storage.Field{Of: storage.OfName}

var operationFields = func() []storage.Field {
	fields := []storage.Field{nameField}
	for _, key := range attributeKeys[:urlPath] {
		fields = append(fields, storage.Field{Of: storage.OfSpan, Key: key})
	}
	return slices.Clip(fields)
}()

// OperationFields returns the fields that Operations may read, except for those of PathKeys. These are large
// and seldom needed, so they are read on demand. The caller must not modify the result.
func OperationFields() []storage.Field { return operationFields }

// PathKeys returns the span attributes besides OperationFields that the operation of a span with this name
// may depend on. The caller must not modify them.
func PathKeys(name string) []string {
	if !isConventional(name) {
		return nil
	}
	return attributeKeys[urlPath:]
}

// Operations returns the operation of every span of a batch, as Text. Spans of one operation have the same
// value number. It rewrites each distinct name once, and reads attributes only for names that are poor or
// have IDs. The column is valid as long as those of the batch are.
func Operations(ctx context.Context, b storage.Batch) (storage.Column, error) {
	return OperationsOf(ctx, b, nil)
}

// keeper is a batch that can keep one computed column for later queries, as live spans can.
type keeper interface {
	KeptColumn(id string) storage.Column
	KeepColumn(id string, c storage.Column)
}

// OperationsOf is like Operations, but rows outside a set may have no value. A nil set has all rows.
func OperationsOf(ctx context.Context, b storage.Batch, rows storage.Bitmap) (storage.Column, error) {
	rules, err := FromContext(ctx)
	if err != nil {
		return nil, err
	}
	k, keeps := b.(keeper)
	if !keeps {
		return rules.computeOperations(ctx, b, rows)
	}
	id := rules.OperationsID()
	if c := k.KeptColumn(id); c != nil {
		return c, nil
	}
	if rows != nil && rows.Count() < b.Rows()/2 {
		return rules.computeOperations(ctx, b, rows)
	}
	c, err := rules.computeOperations(ctx, b, nil)
	if err == nil && c.Values() <= b.Rows()/32 { // otherwise its texts would take too much memory
		k.KeepColumn(id, c)
	}
	return c, err
}

func (r *Rules) computeOperations(ctx context.Context, b storage.Batch, rows storage.Bitmap) (storage.Column, error) {
	names, err := b.Column(ctx, nameField)
	if err != nil {
		return nil, err
	}
	n := numbering{rewriter: r.rewriter(), byImproved: map[string]*knownText{}}
	attributes := attributeColumns{ctx: ctx, batch: Conventional(b)}
	dialect.Narrow(attributes.batch, rows)
	get, check := attributes.get, storage.NewCancelCheck(ctx)
	byName := make([]knownName, 1+names.Values())
	listed, numbers := numbersIn(names, rows, b.Rows())
	for i, number := range numbers {
		k := &byName[1+number]
		if k.settled {
			numbers[i] = k.operation - 1
			continue
		}
		var name string
		if number >= 0 {
			name = names.Value(int(number)).Text
		}
		if err := check.Step(1 + len(name)>>7); err != nil {
			return nil, err
		}
		if k.class == unclassified {
			k.class = n.classify(name)
		}
		attributes.row, attributes.anyColumn = i, false
		if listed != nil {
			attributes.row = int(listed[i])
		}
		better := n.improve(name, k.class, get)
		if better != nil && !n.overrules(name, &k.matched, better) {
			numbers[i] = n.ofImproved(better, get)
			continue
		}
		numbers[i] = n.of(name, &k.rewriting, get)
		k.settled = !attributes.anyColumn
	}
	if attributes.err != nil {
		return nil, attributes.err
	}
	operations := n.operations // the column must not retain the rest of n
	value := func(i int) storage.Value { return storage.Value{Type: storage.Text, Text: operations[i]} }
	if listed != nil {
		return column.NewSparseOf(b.Rows(), listed, numbers, len(operations), value), nil
	}
	return column.NewColumnOf(numbers, len(operations), value), nil
}

// numbersIn lists a set of rows, with their value numbers in a column of so many rows. For the nil set it returns no
// list, and the numbers of all rows.
func numbersIn(c storage.Column, set storage.Bitmap, rows int) (listed, numbers []int32) {
	if set == nil {
		numbers = make([]int32, rows)
		c.Numbers(numbers)
		return nil, numbers
	}
	listed = set.List()
	return listed, storage.Pick(c, listed, nil)
}

// rewriting is what is known about a text.
type rewriting struct {
	operation int32 // 1 + the number of the operation that the text alone gives, or 0
	examined  bool
	hasIDs    bool // see hasReplacedIDs
}

type knownName struct {
	rewriting
	class   nameClass
	matched matchKind
	settled bool // no span of the batch has an attribute that could change the operation of this name
}

type knownText struct {
	rewriting
	text string
}

type declaredText struct {
	text     string
	declared declarations
}

// numbering numbers the distinct operations of a batch. IDs that look like words give it one for each span,
// so it allocates nothing for an operation that equals its name.
type numbering struct {
	rewriter
	operations []string
	slots      []uint64 // a hash table: hash << 32 | 1 + number; a power of two, at most half full
	byImproved map[string]*knownText
	byDeclared map[declaredText]int32
}

var seed = maphash.MakeSeed()

// of returns the number of the operation for a text in the span that get reads. It may retain the text, and
// caches in known what holds for all spans.
func (n *numbering) of(text string, known *rewriting, get getter) int32 {
	var rewritten []byte
	if !known.examined {
		rewritten = n.rewrite(text)
		known.examined, known.hasIDs = true, hasReplacedIDs(text, rewritten)
	}
	if known.hasIDs {
		if number, ok := n.ofDeclared(declaredText{text, findDeclarations(text, get)}); ok {
			return number
		}
	}
	if known.operation == 0 {
		if rewritten == nil {
			rewritten = n.rewrite(text)
		}
		known.operation = 1 + n.intern(text, rewritten)
	}
	return known.operation - 1
}

// intern returns the number of the operation that a text was rewritten to.
func (n *numbering) intern(text string, rewritten []byte) int32 {
	if 2*len(n.operations) >= len(n.slots) {
		n.grow()
	}
	hash, mask := maphash.Bytes(seed, rewritten)>>32, uint64(len(n.slots)-1)
	at := hash & mask
	for ; n.slots[at] != 0; at = (at + 1) & mask {
		if number := int32(n.slots[at]) - 1; n.slots[at]>>32 == hash && n.operations[number] == string(rewritten) {
			return number
		}
	}
	if text != string(rewritten) {
		text = string(rewritten)
	}
	n.operations = append(n.operations, text)
	n.slots[at] = hash<<32 | uint64(len(n.operations))
	return int32(len(n.operations) - 1)
}

func (n *numbering) grow() {
	old := n.slots
	n.slots = make([]uint64, max(256, 4*len(old)))
	n.operations = slices.Grow(n.operations, len(n.slots)/2-len(n.operations))
	mask := uint64(len(n.slots) - 1)
	for _, e := range old {
		if e != 0 {
			at := e >> 32 & mask
			for n.slots[at] != 0 {
				at = (at + 1) & mask
			}
			n.slots[at] = e
		}
	}
}

// maxCached limits byImproved and byDeclared, which help only while texts repeat.
const maxCached = 4096

// ofImproved is like of, for a text that was made of attributes.
func (n *numbering) ofImproved(better []byte, get getter) int32 {
	known := n.byImproved[string(better)]
	if known == nil && len(n.byImproved) == maxCached {
		return n.of(string(better), &rewriting{}, get)
	}
	if known == nil {
		known = &knownText{text: string(better)}
		n.byImproved[known.text] = known
	}
	return n.of(known.text, &known.rewriting, get)
}

// ofDeclared returns the number of the operation for a text that has constants. ok is false if it has none.
func (n *numbering) ofDeclared(d declaredText) (number int32, ok bool) {
	if d.declared == (declarations{}) {
		return 0, false
	}
	number, ok = n.byDeclared[d]
	if ok || !n.hasConstants(d.text, d.declared) {
		return number, ok
	}
	number = n.intern(d.text, n.rewriteAround(d.text, d.declared))
	if n.byDeclared == nil {
		n.byDeclared = map[declaredText]int32{}
	}
	if len(n.byDeclared) < maxCached {
		n.byDeclared[d] = number
	}
	return number, true
}

// attributeColumns returns the attributes of one row. It reads a column when it is first asked for.
type attributeColumns struct {
	ctx       context.Context
	batch     storage.Batch
	row       int
	asked     [attributes]bool
	columns   [attributes]storage.Column // nil if no span has the attribute
	anyColumn bool                       // get was asked for an attribute that some span has
	err       error
}

func (c *attributeColumns) get(a attribute) string {
	if !c.asked[a] {
		c.read(a)
	}
	column := c.columns[a]
	if column == nil {
		return ""
	}
	c.anyColumn = true
	if n := column.Number(c.row); n >= 0 {
		switch v := column.Value(n); v.Type {
		case storage.Text:
			return v.Text
		case storage.Bool:
			return a.flag(v.Num != 0)
		}
	}
	return ""
}

func (c *attributeColumns) read(a attribute) {
	f := storage.Field{Of: storage.OfSpan, Key: attributeKeys[a]}
	if c.asked[a] = true; c.err != nil || lacks(c.batch, f) {
		return
	}
	var column storage.Column
	if column, c.err = c.batch.Column(c.ctx, f); c.err == nil && column.Values() > 0 {
		c.columns[a] = column
	}
}
