package derived

import (
	"context"
	"hash/maphash"
	"slices"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/column"
)

// An operation is computed in two steps. A poor span name is replaced by a text made of attributes
// (poor_names.go). Then the IDs in the name, or in that text, are replaced (rewrite.go).

// Operation returns the operation of a span.
func (r *Rules) Operation(s ptrace.Span) string {
	w, name := rewriter{patterns: r.orDefaults().patterns}, s.Name()
	better := w.improve(name, classify(name), func(a attribute) string {
		v, ok := s.Attributes().Get(attributeKeys[a])
		switch {
		case !ok:
			return ""
		case v.Type() == pcommon.ValueTypeBool:
			return a.flag(v.Bool())
		}
		return v.Str()
	})
	if better != nil {
		name = string(better)
	}
	return string(w.rewrite(name))
}

var nameField = storage.Field{Of: storage.OfName}

var operationFields = func() []storage.Field {
	fields := []storage.Field{nameField}
	for _, key := range attributeKeys {
		fields = append(fields, storage.Field{Of: storage.OfSpan, Key: key})
	}
	return slices.Clip(fields)
}()

// OperationFields returns the fields that Operations may read. The caller must not modify them.
func OperationFields(context.Context) []storage.Field { return operationFields }

// Operations returns the operation of every span of a batch, as Text. Spans of one operation have the same
// value number. It rewrites each distinct name once, and reads attributes only for spans with poor names.
// The column is valid as long as those of the batch are.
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
	k, keeps := b.(keeper)
	if !keeps {
		return computeOperations(ctx, b, rows)
	}
	id := FromContext(ctx).OperationsID()
	if c := k.KeptColumn(id); c != nil {
		return c, nil
	}
	if rows != nil && rows.Count() < b.Rows()/2 {
		return computeOperations(ctx, b, rows)
	}
	c, err := computeOperations(ctx, b, nil)
	if err == nil && c.Values() <= b.Rows()/32 { // otherwise its texts would take too much memory
		k.KeepColumn(id, c)
	}
	return c, err
}

func computeOperations(ctx context.Context, b storage.Batch, rows storage.Bitmap) (storage.Column, error) {
	names, err := b.Column(ctx, nameField)
	if err != nil {
		return nil, err
	}
	n := numbering{rewriter: rewriter{patterns: FromContext(ctx).orDefaults().patterns}, byImproved: map[string]int32{}}
	attributes := attributeColumns{ctx: ctx, batch: b}
	get, check := attributes.get, storage.NewCancelCheck(ctx)
	type known struct {
		operation int32 // 1 + the number of the operation that the name alone gives, or 0
		class     nameClass
	}
	byName, byRow := make([]known, 1+names.Values()), make([]int32, b.Rows())
	names.Numbers(byRow)
	for row, number := range byRow {
		if rows != nil && !rows.Has(row) {
			byRow[row] = -1
			continue
		}
		k := &byName[1+number]
		if k.class == good {
			byRow[row] = k.operation - 1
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
			k.class = classify(name)
		}
		attributes.row, attributes.anyColumn = row, false
		if better := n.improve(name, k.class, get); better != nil {
			byRow[row] = n.ofImproved(better)
			continue
		}
		if k.operation == 0 {
			k.operation = 1 + n.of(name)
		}
		if byRow[row] = k.operation - 1; !attributes.anyColumn {
			k.class = good // no span of the batch has an attribute that could improve this name
		}
	}
	if attributes.err != nil {
		return nil, attributes.err
	}
	operations := n.operations // the column must not retain the rest of n
	return column.NewColumnOf(byRow, len(operations), func(i int) storage.Value {
		return storage.Value{Type: storage.Text, Text: operations[i]}
	}), nil
}

// numbering numbers the distinct operations of a batch. IDs that look like words give it one for each span,
// so it allocates nothing for an operation that equals its name.
type numbering struct {
	rewriter
	operations []string
	slots      []uint64 // a hash table: hash << 32 | 1 + number; a power of two, at most half full
	byImproved map[string]int32
}

var seed = maphash.MakeSeed()

// of returns the number of the operation that a text is rewritten to. It may retain the text.
func (n *numbering) of(text string) int32 {
	if 2*len(n.operations) >= len(n.slots) {
		n.grow()
	}
	rewritten := n.rewrite(text)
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

// maxRemembered limits byImproved, which helps only while texts repeat.
const maxRemembered = 4096

// ofImproved is like of, for a text that was made of attributes.
func (n *numbering) ofImproved(better []byte) int32 {
	number, ok := n.byImproved[string(better)]
	if !ok {
		text := string(better)
		if number = n.of(text); len(n.byImproved) < maxRemembered {
			n.byImproved[text] = number
		}
	}
	return number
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
