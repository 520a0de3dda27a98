package rollups

import (
	"cmp"
	"context"
	"encoding/hex"
	"math"
	"math/bits"
	"slices"
	"strconv"
	"strings"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups/naming"
	"github.com/clewtrace/clew/storage/rollups/numbering"
)

// OperationFields returns the fields that CountOperations reads for a view.
func OperationFields(rules *derived.Rules, v View, attributes []storage.Field) []storage.Field {
	fields := slices.Concat(SpanFields, rules.WeightFields(), attributes)
	if v.By&(ByName|ByStage) != 0 {
		fields = append(fields, nameField)
	}
	if v.By&ByOperation != 0 {
		fields = append(fields, derived.OperationFields()...)
	}
	if v.By&ByNamespace != 0 {
		fields = append(fields, namespaceField)
	}
	if v.By&ByState != 0 {
		fields = append(fields, serviceNameField)
	}
	if v.By&ByNoParent != 0 {
		fields = append(fields, storage.Field{Of: storage.OfParentID})
	}
	if v.Needs()&ByEnvironment != 0 {
		fields = append(fields, rules.EnvironmentFields()...)
	}
	if v.By&ByFacts != 0 || v.HTTPErrors {
		fields = withFields(fields, derived.FactFields())
	}
	if v.HTTPErrors {
		fields = withFields(fields, httpStatusFields[:])
	}
	return fields
}

var (
	nameField        = storage.Field{Of: storage.OfName}
	namespaceField   = storage.Field{Of: storage.OfResource, Key: "service.namespace"}
	serviceNameField = storage.Field{Of: storage.OfResource, Key: "service.name"}
)

// series identifies a Key by numbers that hold within one batch.
type series struct {
	service, namespace, name, operation, kind, status, state int32
	others                                                   int32 // the combination of attributes; see attributeSets
	environment                                              int32
	staged                                                   int32 // 1 + an index into operations.staged.Entries, or 0 without a stage
	facts                                                    derived.Facts
	revision                                                 numbering.Name
}

// stageAndPeer is the stage of a span, and the peer that the span names.
type stageAndPeer struct {
	stage derived.Stage
	peer  vertex
}

func (s *series) hash() uint64 {
	return numbering.Mix(numbering.Mix(uint64(s.facts)<<14^uint64(s.revision), s.service^s.kind<<16^s.namespace<<20, s.name^s.status<<24^s.state<<28), s.others^s.environment<<16, s.operation^s.staged<<16)
}

// operations numbers the series of one batch.
type operations struct {
	*columns
	bySeries numbering.Memo[series, int32] // numbers from 0, in order of appearance
	// These columns are nil if the view does not group by them.
	names, operations              storage.Column
	services, namespaces, state    numbering.Column
	kinds, statuses                numbering.Column
	parentless, unawaited          storage.Bitmap
	others                         attributeSets
	admitted                       numbering.Memo[[2]int32, admission] // by service and operation; empty if nothing is folded
	staged                         numbering.Memo[stageAndPeer, int32] // the values are those of series.staged
	revisions                      *numbering.Column                   // nil until revision reads them
	dropsNames, withPeers, byFacts bool
	folds                          bool // some operation or name of the batch is folded
}

// admission says whether an operation of a service is counted by itself.
type admission struct {
	census     *census
	row, spans int32 // its first row, and its number of rows
	admitted   bool
}

// readOperations reads the columns of a batch that a view needs, except for the operations; see
// readOperationsOf.
func readOperations(ctx context.Context, b storage.Batch, v View, attributes []storage.Field) (*operations, error) {
	rules, err := derived.FromContext(ctx)
	if err != nil {
		return nil, err
	}
	c, err := readColumns(ctx, b, OperationFields(rules, v, attributes)[len(SpanFields):]...)
	if err != nil {
		return nil, err
	}
	o := &operations{columns: c}
	o.services, o.kinds, o.statuses = c.names.Numbered(c.service, naming.StringOf), numbering.NewColumn(c.kind, numbering.Integer), numbering.NewColumn(c.status, numbering.Integer)
	if v.By&ByName != 0 {
		o.names = c.column(nameField)
	}
	if v.By&ByNamespace != 0 {
		o.namespaces = c.names.Numbered(c.column(namespaceField), naming.StringOf)
	}
	if v.By&ByState != 0 {
		o.state = numbering.NewColumn(c.column(serviceNameField), stateOfServiceName)
	}
	if v.By&ByNoParent != 0 && c.err == nil {
		o.parentless, c.err = storage.ParentlessRows(c.ctx, c.batch)
	}
	if v.Needs()&ByEnvironment != 0 {
		c.readEnvironments()
	}
	if v.By&ByStage != 0 {
		c.readStages()
		o.withPeers = v.By&ByServer != 0
	}
	o.byFacts = v.By&ByFacts != 0
	if o.byFacts || v.HTTPErrors {
		c.readFacts()
	}
	if o.byFacts {
		o.unawaited = c.unawaitedRows()
	}
	for _, f := range attributes {
		o.others.columns = append(o.others.columns, c.column(f))
	}
	return o, c.err
}

// readOperationsOf computes the operations of the rows of a set that belong to the services of a view, and
// returns those rows.
func (o *operations) readOperationsOf(rows storage.Bitmap, v *View) (_ storage.Bitmap, err error) {
	if len(v.Services) > 0 {
		wanted, theirs := make([]uint8, o.service.Values()), storage.NewBitmap(o.batch.Rows())
		for i := range wanted {
			if slices.Contains(v.Services, o.service.Value(i).Text) {
				wanted[i] = 1
			}
		}
		o.service.Select(wanted, rows, theirs)
		rows = theirs
	}
	o.operations, err = derived.OperationsOf(o.ctx, o.batch, rows)
	return rows, err
}

func stateOfServiceName(v storage.Value, present bool) int32 {
	switch {
	case !present:
		return int32(NoServiceName)
	case v.Type != storage.Text || v.Text == "":
		return int32(Unusual)
	}
	return 0
}

// eachChunk yields the rows of a set in chunks.
func (o *operations) eachChunk(set storage.Bitmap, yield func(rows []int32)) error {
	var rows []int32
	check := storage.NewCancelCheck(o.ctx)
	for w := 0; w < len(set); {
		if err := check.Step(pickedRows); err != nil {
			return err
		}
		for rows = slices.Grow(rows[:0], min(pickedRows, 64*len(set))); w < len(set) && len(rows)+64 <= pickedRows; w++ {
			for word := set[w]; word != 0; word &= word - 1 {
				rows = append(rows, int32(w<<6|bits.TrailingZeros64(word)))
			}
		}
		yield(rows)
	}
	return nil
}

// includedBy returns the rows of a set that have the services and the environment of a table. Finding the series of
// the others would take ten times as long.
func (o *operations) includedBy(t *Table, set storage.Bitmap) (storage.Bitmap, error) {
	if t.services == nil && !t.view.OneEnvironment {
		return set, nil
	}
	kept := storage.NewBitmap(o.batch.Rows())
	var included numbering.Memo[[2]int32, bool]
	var services, environments []int32
	err := o.eachChunk(set, func(rows []int32) {
		services, environments = o.services.Pick(rows, services), o.environments.Pick(rows, environments)
		for i, row := range rows {
			is, known := included.Of([2]int32{services[i], environments[i]}, numbering.Mix(0, services[i], environments[i]))
			if !known {
				k := Key{Service: storage.ValueAt(o.service, int(row)).Text, Environment: o.environment(int(row))}
				*is = k.Service == "" || t.includes(&k) // without a service, its peer decides
			}
			if *is {
				kept.Set(int(row))
			}
		}
	})
	return kept, err
}

// admit decides which operations of some rows a table folds.
func (o *operations) admit(set storage.Bitmap, into *Table) error {
	var services, operations []int32
	err := o.eachChunk(set, func(rows []int32) {
		services, operations = o.services.Pick(rows, services), storage.Pick(o.operations, rows, operations)
		for i, row := range rows {
			a, known := o.admission(services[i], operations[i])
			if a.spans++; !known {
				a.row = row
			}
		}
	})
	frequent := int32(max(2, o.batch.Rows()/MaxOperations))
	for i := range o.admitted.Entries {
		a := &o.admitted.Entries[i].Value
		a.census = into.censusOf(storage.ValueAt(o.service, int(a.row)).Text)
		a.admitted = a.census.admits(storage.ValueAt(o.operations, int(a.row)).Text, a.spans >= frequent)
		o.folds = o.folds || !a.admitted || a.census.namesAreFolded
	}
	o.dropsNames = into.dropsNames
	return err
}

func (o *operations) admission(service, operation int32) (a *admission, known bool) {
	return o.admitted.Of([2]int32{service, operation}, numbering.Mix(0, service, operation))
}

// folded replaces the number of a name or an operation that is not counted by itself.
const folded = -2

// each yields the rows of a set in chunks, with the numbers of their series. For each new series, it first
// calls first with its key.
func (o *operations) each(set storage.Bitmap, first func(Key), yield func(rows, numbers []int32)) error {
	var services, namespaces, names, operations, kinds, statuses, states, environments, others []int32
	err := o.eachChunk(set, func(rows []int32) {
		services, kinds, statuses = o.services.Pick(rows, services), o.kinds.Pick(rows, kinds), o.statuses.Pick(rows, statuses)
		namespaces, states = o.namespaces.Pick(rows, namespaces), o.state.Pick(rows, states)
		names, operations = numbering.Pick(o.names, rows, names), numbering.Pick(o.operations, rows, operations)
		environments = o.environments.Pick(rows, environments)
		others = o.others.pick(rows, others)
		for i, row := range rows {
			s := series{services[i], namespaces[i], names[i], operations[i], kinds[i], statuses[i], states[i], others[i], environments[i], 0, 0, 0}
			if o.byFacts && o.facts != nil {
				s.facts = o.facts[row]
			}
			if o.unawaited != nil && o.unawaited.Has(int(row)) {
				s.facts |= unawaitedFact(s.facts)
			}
			if s.facts.Has(derived.Proxy) {
				s.revision = o.revision(int(row))
			}
			if o.parentless != nil && o.parentless.Has(int(row)) {
				s.state |= int32(NoParent)
			}
			if o.hasStage(int(row)) {
				s.staged = o.numberStage(int(row))
			}
			if o.state.Source != nil {
				s.state |= int32(startState(uint64(o.starts[row])))
			}
			if o.folds {
				a, _ := o.admission(s.service, s.operation)
				if !a.admitted {
					s.operation = folded
				}
				if a.census.namesAreFolded {
					s.name = folded
				}
			}
			n, known := o.bySeries.Of(s, s.hash())
			if !known {
				*n = int32(len(o.bySeries.Entries) - 1)
				k := o.key(&s, int(row))
				if o.dropsNames {
					a, _ := o.admission(services[i], operations[i])
					a.census.addName(k.Name, k.Operation)
					o.folds = o.folds || a.census.namesAreFolded
				}
				first(k)
			}
			services[i] = *n
		}
		yield(rows, services)
	})
	return cmp.Or(err, o.err)
}

// revision returns the revision of a proxy's span.
func (o *operations) revision(row int) numbering.Name {
	if o.revisions == nil {
		o.revisions = new(numbering.Column)
		all, err := derived.Revisions(o.ctx, o.batch)
		if err != nil {
			o.err = err
			return 0
		}
		*o.revisions = o.columns.names.Numbered(all, naming.StringOf)
	}
	return numbering.Name(o.revisions.At(row))
}

// numberStage returns series.staged for a span with a stage.
func (o *operations) numberStage(row int) int32 {
	key := stageAndPeer{stage: o.stages[row]}
	if o.withPeers {
		key.peer = o.peerOf(row, kindClient).vertex()
	}
	n, known := o.staged.Of(key, numbering.Mix(0, int32(key.stage), int32(key.peer.name)))
	if !known {
		*n = int32(len(o.staged.Entries))
	}
	return *n
}

// key returns the Key of a series, of which row is one.
func (o *operations) key(s *series, row int) Key {
	k := Key{Service: storage.ValueAt(o.service, row).Text, Namespace: textAt(o.namespaces.Source, row), Operation: OtherOperations,
		Kind: s.kind, State: State(s.state), Attributes: o.others.text(s.others, row), Environment: o.environment(row),
		Facts: s.facts, Revision: o.columns.names.Text(s.revision)}
	if s.staged != 0 {
		staged := &o.staged.Entries[s.staged-1].Key
		k.Stage, k.Server = staged.stage, o.node(staged.peer)
	}
	if s.name != folded {
		k.Name = storage.ValueAt(o.names, row).Text
	}
	if s.operation != folded {
		k.Operation = storage.ValueAt(o.operations, row).Text
	}
	if uint32(s.status) <= storage.StatusError {
		k.Status = s.status
	} else {
		k.State |= Unusual
	}
	return k
}

// countedSeries is what CountOperations needs to know of a series.
type countedSeries struct {
	row    *row // nil if the series is not counted
	failed bool
}

// CountOperations counts some rows of a batch into a table. After an error, the table holds incomplete
// counts.
func CountOperations(ctx context.Context, b storage.Batch, rows storage.Bitmap, attributes []storage.Field, into *Table) error {
	o, err := readOperations(ctx, b, into.view, attributes)
	if err == nil && into.view.By&ByOperation != 0 {
		rows, err = o.readOperationsOf(rows, &into.view)
	}
	if err == nil && into.folds() {
		err = o.admit(rows, into)
	}
	if err == nil {
		rows, err = o.includedBy(into, rows)
	}
	if err != nil {
		return err
	}
	byOutcome := into.view.HTTPErrors
	var all []countedSeries // by number
	err = o.each(rows, func(k Key) {
		all = append(all, countedSeries{into.row(k), k.Status == storage.StatusError})
	}, func(rows, numbers []int32) {
		for i, row := range rows {
			s := &all[numbers[i]]
			c := call{start: uint64(o.starts[row]), weight: o.weight(int(row)), failed: s.failed, duration: o.durations[row], client: noDuration}
			if byOutcome {
				c.setOutcome(o.facts[row])
			}
			s.row.count(c)
		}
	})
	if o.stages != nil && into.hasGrown() {
		into.flush()
		into.foldPeers()
	}
	return err
}

// attributeSets numbers the combinations of values of several attributes.
type attributeSets struct {
	columns []storage.Column
	// numbers is keyed by the number of the preceding values' combination and the next value's number. It has the text
	// of a whole combination once that is needed, because many series share it.
	numbers numbering.Memo[[2]int32, numberedSet]
	values  []int32 // scratch space
}

type numberedSet struct {
	number int32 // 1 + its index
	text   string
}

// pick returns the numbers of some rows, as storage.Pick does. Without columns they are 0.
func (a *attributeSets) pick(rows, dst []int32) []int32 {
	dst = numbering.Pick(nil, rows, dst)
	for _, c := range a.columns {
		a.values = storage.Pick(c, rows, a.values)
		for i, value := range a.values {
			dst[i] = a.with(dst[i], value)
		}
	}
	return dst
}

// with returns the number of a combination that is followed by a value.
func (a *attributeSets) with(before, value int32) int32 {
	set, known := a.numbers.Of([2]int32{before, value}, numbering.Mix(0, before, value))
	if !known {
		set.number = int32(len(a.numbers.Entries))
	}
	return set.number
}

// text returns the Key.Attributes of a row, whose combination has a number.
func (a *attributeSets) text(number int32, row int) string {
	if number == 0 {
		return ""
	}
	set := &a.numbers.Entries[number-1].Value
	if set.text == "" {
		values := make([]string, len(a.columns))
		for i, c := range a.columns {
			values[i] = textOf(storage.ValueAt(c, row))
		}
		set.text = JoinAttributes(values...)
	}
	return set.text
}

// textOf formats an attribute value as a label value. A map becomes "".
func textOf(v storage.Value) string {
	switch v.Type {
	case storage.Text:
		return strings.ToValidUTF8(v.Text, "\uFFFD")
	case storage.Bool:
		return strconv.FormatBool(v.Num != 0)
	case storage.Int:
		return strconv.FormatInt(int64(v.Num), 10)
	case storage.Double:
		return strconv.FormatFloat(math.Float64frombits(v.Num), 'g', -1, 64)
	case storage.Bytes:
		return hex.EncodeToString([]byte(v.Text))
	case storage.List:
		texts := make([]string, len(v.List))
		for i := range v.List {
			texts[i] = textOf(v.List[i])
		}
		return "[" + strings.Join(texts, ",") + "]"
	}
	return ""
}

// unawaitedRows returns the rows that get unawaitedFact, or nil. It needs the facts. A span whose ancestors are in another
// source gets no mark, so package traffic decides for a whole operation.
func (c *columns) unawaitedRows() storage.Bitmap {
	if c.err != nil || c.facts == nil {
		return nil
	}
	producers := c.producerRows()
	needsTree := slices.ContainsFunc(c.facts, func(f derived.Facts) bool { return f.Has(derived.Own) || handsOver(f) })
	if !needsTree && producers == nil {
		return nil
	}
	tree, err := c.batch.Tree(c.ctx)
	if err != nil {
		c.err = err
		return nil
	}
	marked := storage.NewBitmap(len(c.facts))
	for row := range producers.Each {
		c.markServersBelow(tree, row, marked)
	}
	if !needsTree {
		return marked
	}
	for row, f := range c.facts {
		switch {
		case f.Has(derived.Own) && c.beginsLate(tree, row, marked):
			marked.Set(row)
		case handsOver(f):
			c.markServersBelow(tree, row, marked)
		}
	}
	return marked
}

// producerRows returns the PRODUCER spans, or nil. A broker that pushes their messages makes SERVER spans their children.
func (c *columns) producerRows() storage.Bitmap {
	wanted := make([]uint8, c.kind.Values())
	for i := range wanted {
		if c.kind.Value(i).Num == kindProducer {
			wanted[i] = 1
		}
	}
	if !slices.Contains(wanted, 1) {
		return nil
	}
	all := storage.FullBitmap(len(c.facts))
	rows := storage.NewBitmap(len(c.facts))
	c.kind.Select(wanted, all, rows)
	return rows
}

// unawaitedFact takes the facts of one of unawaitedRows.
func unawaitedFact(f derived.Facts) derived.Facts {
	if f.Has(derived.Own) {
		return derived.Late
	}
	return derived.Delivered
}

// handsOver reports whether a span is a proxy's delivery of a message.
func handsOver(f derived.Facts) bool {
	const both = derived.Proxy | derived.Consumes
	return f&both == both
}

// markServersBelow marks the SERVER children of a row, and their inner SERVER spans, which may stand for the request.
func (c *columns) markServersBelow(tree *storage.Tree, top int, marked storage.Bitmap) {
	end := min(top+int(tree.Subtree[top]), len(c.facts))
	for row := top + 1; row < end; {
		parent := row - int(tree.Parent[row])
		if c.kindAt(row) == kindServer && (parent == top || textAt(c.service, parent) == textAt(c.service, row)) {
			marked.Set(row)
			row++
		} else {
			row += max(int(tree.Subtree[row]), 1)
		}
	}
}

// kindAt returns the kind that a row stands for.
func (c *columns) kindAt(row int) int32 {
	return derived.KindOf(c.facts[row], c.sentKinds.At(row))
}

// maxStepsToRequest bounds the search for the request of a span, so that a deep trace takes linear time.
const maxStepsToRequest = 32

// beginsLate reports whether a span begins after its request has succeeded, and is no step of other such work. marked has the
// rows before it. A handler often goes on after its client has left or its time has run out, so those requests do not count.
func (c *columns) beginsLate(tree *storage.Tree, row int, marked storage.Bitmap) bool {
	at := row
	for range maxStepsToRequest {
		distance := int(tree.Parent[at])
		if distance == 0 || distance > at {
			return false
		}
		at -= distance
		if c.facts[at].Has(derived.Late) || c.facts[at].Has(derived.Own) && marked.Has(at) {
			return false
		}
		if IsIncoming(c.kindAt(at)) {
			hasEnded := c.starts[row]-c.starts[at] >= c.durations[at]
			return hasEnded && !c.facts[at].Has(derived.OutcomeFacts) && textAt(c.service, at) == textAt(c.service, row)
		}
	}
	return false
}
