// Package dialect is the table of the ways in which libraries depart from OpenTelemetry's conventions. A row says how
// to recognize some spans, and what they would have sent by the conventions. Package derived reads spans through the
// table, and so needs to know only the conventions. Stored spans are never changed.
//
//	span ─► Table.Span, Table.Batch ─► package derived ─► operation, stage, facts, outcome
//
// The rows are in one file for each ecosystem or kind of library. To add or correct one, edit it and its rowCase. The table's
// content gives it its ID, which is part of the ID of derived.Rules. Queries then scan the blocks that another table has
// counted, and the compactor counts them again once all processes have the same table. No older table is kept.
package dialect

import (
	"slices"

	"github.com/clewtrace/clew/storage"
)

// A Dialect is a row of the table.
type Dialect struct {
	// Library names the library, and what it does differently.
	Library string
	// Shown is a folder of integration/testdata/programs, or the public source that shows the difference.
	Shown string
	// When has the tests that a span passes as it was sent. The attribute that fewest spans have should be first.
	When []Test
	// Means has what such a span stands for. For each field, the first row that gives a value counts.
	Means []Meaning
}

// A Meaning gives a field a value.
type Meaning struct {
	Field storage.Field
	// Value replaces what the span has, unless its type is None.
	Value storage.Value
	// Key is otherwise the span attribute that is read if the span lacks the field.
	Key string
}

func (m *Meaning) isAlias() bool { return m.Value.Type == storage.None }

// ofTrait marks the fields that only a Table has.
const ofTrait storage.FieldOf = 240

// The traits are fields for what the conventions have no attribute for. Unless a comment says otherwise, they are true or missing.
var (
	// Serves, Produces and Consumes accompany a kind that was changed to SERVER, PRODUCER or CONSUMER.
	Serves   = trait("serves")
	Produces = trait("produces")
	Consumes = trait("consumes")
	// Calls says that an INTERNAL span stands for a call, of which the CLIENT spans below it are attempts.
	Calls = trait("calls")
	// Left says that the client has left, whatever the span's code is.
	Left = trait("left")
	// Closed says that the span's only error is that the other end has closed the connection or given up.
	Closed = trait("closed")
	// Mount says that the span's route is only where another application begins.
	Mount = trait("mount")
	// Probe says that the span is all that a health check leaves.
	Probe = trait("probe")
	// Step says that the span is no run of a job, even without a parent.
	Step = trait("step")
	// Own says that the program has made the span itself, and no library.
	Own = trait("own")
	// Late says that a library has started the span after the answer to its request.
	Late = trait("late")
	// Executes says that the span is that of a GraphQL operation.
	Executes = trait("executes")
	// Blame says what the error of a GraphQL operation, a resolver or a call is, such as Unhandled. Only GraphQL depends on it.
	Blame = trait("blame")
	// Stage has the name of a stage, such as "part".
	Stage = trait("stage")
)

func trait(name string) storage.Field { return storage.Field{Of: ofTrait, Key: name} }

// IsTrait reports whether a field exists only in the results of a Table.
func IsTrait(f storage.Field) bool { return f.Of == ofTrait }

// All has the rows. Do not modify it.
var All = slices.Concat(java, python, rust, golang, javaScript, orms, proxies, graphQL, jobQueues, anyLanguage)

// Table has rows, by the fields that they give.
type Table struct {
	id     int
	giving map[storage.Field][]given
	// fields has the fields of spans that the rows read.
	fields []storage.Field
}

// given is a Meaning with its row.
type given struct {
	Meaning
	by *Dialect
	// cheapFirst has the tests of the row, in the order in which a batch applies them.
	cheapFirst []Test
}

var current = newTable(All)

// Current returns the table of All.
func Current() *Table { return current }

// ReplaceForTest replaces All. Nothing may read spans meanwhile. Call it through derived.CorrectDialectForTest.
func ReplaceForTest(rows []Dialect) {
	All = rows
	current = newTable(rows)
}

func newTable(rows []Dialect) *Table {
	t := &Table{id: idOf(digestOf(rows)), giving: map[storage.Field][]given{}}
	for i := range rows {
		d := &rows[i]
		cheapFirst := slices.Clone(d.When)
		slices.SortStableFunc(cheapFirst, func(a, b Test) int { return a.cost() - b.cost() })
		for _, m := range d.Means {
			t.giving[m.Field] = append(t.giving[m.Field], given{m, d, cheapFirst})
		}
		for _, f := range d.fields() {
			if !slices.Contains(t.fields, f) {
				t.fields = append(t.fields, f)
			}
		}
	}
	return t
}

// fields returns the fields of spans that a row reads.
func (d *Dialect) fields() (fields []storage.Field) {
	for _, test := range d.When {
		fields = append(fields, test.Field)
		if test.Above != "" {
			fields = append(fields, spanField(test.Above))
		}
	}
	for _, m := range d.Means {
		if m.isAlias() {
			fields = append(fields, spanField(m.Key))
		}
	}
	return fields
}

// Fields returns the fields of spans that the table may read. The caller must not modify them.
func (t *Table) Fields() []storage.Field { return slices.Clip(t.fields) }

// Giving yields the rows that give a field, each with its meaning for it.
func (t *Table) Giving(f storage.Field) func(yield func(*Dialect, Meaning) bool) {
	return func(yield func(*Dialect, Meaning) bool) {
		for _, g := range t.giving[f] {
			if !yield(g.by, g.Meaning) {
				return
			}
		}
	}
}

// MayApplyTo returns false if the row applies to no span of a name.
func (d *Dialect) MayApplyTo(name string) bool {
	for i := range d.When {
		if t := &d.When[i]; t.Field.Of == storage.OfName && !t.passes(text(name)) {
			return false
		}
	}
	return true
}

// A Getter returns a field of one span.
type Getter func(storage.Field) storage.Value

// Span returns what the fields of a span stand for.
func (t *Table) Span(sent Getter) Getter {
	return func(f storage.Field) storage.Value {
		var own storage.Value
		if !IsTrait(f) {
			own = sent(f)
		}
		for _, g := range t.giving[f] {
			meant := g.valueOf(own, sent)
			if meant.Type != storage.None && g.by.appliesTo(sent) {
				return meant
			}
		}
		return own
	}
}

// valueOf returns what the meaning makes of a span's own value. It has the type None if that stays.
func (m *Meaning) valueOf(own storage.Value, sent Getter) storage.Value {
	switch {
	case !m.isAlias():
		return m.Value
	case own.Type != storage.None:
		return storage.Value{}
	}
	return sent(spanField(m.Key))
}

func (d *Dialect) appliesTo(sent Getter) bool {
	for i := range d.When {
		if !d.When[i].holdsFor(sent) {
			return false
		}
	}
	return true
}
