package errorcount

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/engine"
	"github.com/clewtrace/clew/engine/datum"
	"github.com/clewtrace/clew/engine/errorkind"
	"github.com/clewtrace/clew/engine/scan"
	"github.com/clewtrace/clew/query/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups/naming"
	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/trace"
)

// Reader finds the errors in batches. It is safe for concurrent use.
type Reader struct {
	// Derived has the parts of the tenant's rules that Request.Where depends on.
	Derived derived.Parts

	filter      *engine.Program
	ofSummaries *engine.Program // nil if summaries cannot answer
	except      SpanSet
	classifier  errorkind.Classifier
}

// NewReader compiles Request.Where. The Reader finds errors of any time.
func NewReader(req *Request) (*Reader, error) {
	filter, parts, err := Compile(req.Where)
	return &Reader{Derived: parts, filter: filter, ofSummaries: summaryProgram(req), except: req.Except}, err
}

// Compile compiles the condition of a request, for spans of any time. It also returns the parts of the tenant's
// rules that the condition depends on.
func Compile(where string) (*engine.Program, derived.Parts, error) {
	q, err := traceql.Parse("{ " + where + " }")
	if err != nil {
		return nil, derived.Parts{}, err
	}
	filter, err := engine.New(q.Pipeline, storage.TimeRange{})
	if err == nil && !filter.PerSpan() {
		err = &traceql.RequestError{Field: "q", Reason: "must be a condition on single spans"}
	}
	return filter, scan.DerivedIn(q), err
}

// Indexes of fields.
const (
	statusField = iota
	kindField
	messageField
	errorTypeField
	httpStatusField
	oldHTTPStatusField
	serviceField
	versionField
	exceptionTypeField
	exceptionMessageField
	stackField
	logKindField
	logObjectField
	logMessageField
	logStackField
	logNameField
	firstCodeField
)

// fields are read for the spans that have errors.
var fields = func() []storage.Field {
	list := []storage.Field{
		statusField:           {Of: storage.OfStatus},
		kindField:             {Of: storage.OfKind},
		messageField:          {Of: storage.OfStatusMessage},
		errorTypeField:        {Of: storage.OfSpan, Key: semconv.ErrorType},
		httpStatusField:       {Of: storage.OfSpan, Key: semconv.HTTPStatus[0]},
		oldHTTPStatusField:    {Of: storage.OfSpan, Key: semconv.HTTPStatus[1]},
		serviceField:          {Of: storage.OfResource, Key: semconv.ServiceName},
		versionField:          {Of: storage.OfResource, Key: semconv.ServiceVersion},
		exceptionTypeField:    {Of: storage.OfEvent, Key: semconv.ExceptionType},
		exceptionMessageField: {Of: storage.OfEvent, Key: semconv.ExceptionMessage},
		stackField:            {Of: storage.OfEvent, Key: semconv.ExceptionStack},
		logKindField:          {Of: storage.OfEvent, Key: errorkind.LogKindKey},
		logObjectField:        {Of: storage.OfEvent, Key: errorkind.LogObjectKey},
		logMessageField:       {Of: storage.OfEvent, Key: errorkind.LogMessageKey},
		logStackField:         {Of: storage.OfEvent, Key: errorkind.LogStackKey},
		logNameField:          {Of: storage.OfEventName},
	}
	for _, key := range errorkind.CodeKeys {
		list = append(list, storage.Field{Of: storage.OfSpan, Key: key})
	}
	return list
}()

var startField, spanIDField = storage.Field{Of: storage.OfStart}, storage.Field{Of: storage.OfSpanID}

func detailFields(ctx context.Context) []storage.Field {
	return slices.Concat(fields, calleeNameFields, []storage.Field{startField, spanIDField}, derived.OperationFields(ctx), derived.WeightFields(ctx))
}

// Reads returns the fields that Read is likely to read of a batch.
func (r *Reader) Reads(ctx context.Context, b storage.Batch) []storage.Field {
	if r.filter.Excludes(ctx, b) {
		return nil
	}
	return append(r.filter.ReadsIn(b), detailFields(ctx)...)
}

// Bytes estimates how much Read reads of a batch.
func (r *Reader) Bytes(b storage.Batch) int64 {
	return scan.Bytes(b, slices.Concat(r.filter.Columns(), fields, calleeNameFields, []storage.Field{startField, spanIDField}))
}

// Read adds the errors of a batch. If traces is not nil, only those count. except is nil, or has rows that
// do not count.
func (r *Reader) Read(ctx context.Context, b storage.Batch, traces, except storage.Bitmap, to *Builder) error {
	rows, err := r.filter.SelectRows(ctx, b, traces)
	if err != nil {
		return err
	}
	for w, word := range except {
		rows[w] &^= word
	}
	if !rows.Any() {
		return nil
	}
	details := detailFields(ctx)
	ctx = storage.WithFields(ctx, details)
	if _, remote := b.(storage.Evaluator); remote { // fetch only the traces that have errors
		if b, rows, err = excerptOf(ctx, b, rows, slices.Concat(details, calleeDetailFields)); err != nil {
			return err
		}
	}
	c, err := readColumns(ctx, b, rows)
	if err != nil {
		return err
	}
	if err := c.leaveOut(ctx, b, rows, r.except); err != nil {
		return err
	}
	slots := storage.ComputeSlotsOf(ctx)
	if err := slots.Acquire(ctx); err != nil {
		return err
	}
	found := to.add(r.classifier.Worker(), len(c.rows), c.span)
	slots.Release()
	if len(found.byKind) == 0 {
		return ctx.Err()
	}
	return c.resolve(ctx, b, found)
}

// excerptOf returns a batch with the traces that have some rows, and those rows in it.
func excerptOf(ctx context.Context, b storage.Batch, rows storage.Bitmap, fields []storage.Field) (storage.Batch, storage.Bitmap, error) {
	all, err := storage.TraceIDsOf(ctx, b)
	if err != nil {
		return nil, nil, err
	}
	var traces []uint32
	for at := range all.IDs {
		if rows.CountRange(int(all.First[at]), int(all.First[at+1])) > 0 {
			traces = append(traces, uint32(at))
		}
	}
	few, places, err := storage.ExcerptOf(ctx, b, traces, fields)
	if err != nil {
		return nil, nil, err
	}
	inFew, err := storage.TraceIDsOf(ctx, few)
	if err != nil {
		return nil, nil, err
	}
	moved := storage.NewBitmap(few.Rows())
	for k, at := range traces {
		for row := all.First[at]; row < all.First[at+1]; row++ {
			if rows.Has(int(row)) {
				moved.Set(int(inFew.First[places[k]] + row - all.First[at]))
			}
		}
	}
	return few, moved, nil
}

// columns are those of the spans with errors in a batch.
type columns struct {
	rows       []int
	byField    []storage.Column                       // nil if no row has the field
	callees    [naming.NumAttributes][]storage.Column // of the keys that some row has
	detailed   storage.Bitmap                         // the rows that need errorkind.CalleeDetails
	starts     storage.Column
	operations storage.Column
	weights    *derived.Weights
	current    Span
}

func readColumns(ctx context.Context, whole storage.Batch, rows storage.Bitmap) (c *columns, err error) {
	b := scan.Narrow(whole, rows)
	c = &columns{rows: slices.Collect(rows.Each), byField: make([]storage.Column, len(fields))}
	for n, f := range fields {
		if n == logNameField && !c.anyHas(logMessageField) { // all events have names, which matter only with a message
			continue
		}
		if c.byField[n], err = columnIfAny(ctx, b, f); err != nil {
			return nil, err
		}
	}
	if err := c.readCallees(ctx, whole, b); err != nil {
		return nil, err
	}
	c.starts, err = scan.ColumnOnce(ctx, whole, startField, rows)
	if err != nil {
		return nil, err
	}
	if c.operations, err = derived.OperationsOf(ctx, b, rows); err != nil {
		return nil, err
	}
	c.weights, err = derived.ReadWeights(ctx, b)
	return c, err
}

// anyHas reports whether one of the rows has a field.
func (c *columns) anyHas(field int) bool {
	return slices.ContainsFunc(c.rows, func(row int) bool { return storage.ValueAt(c.byField[field], row).Type != storage.None })
}

// columnIfAny returns nil if no row has the field.
func columnIfAny(ctx context.Context, b storage.Batch, f storage.Field) (storage.Column, error) {
	if values, _, known := b.Domain(f); known && len(values) == 0 {
		return nil, nil
	}
	c, err := b.Column(ctx, f)
	if err != nil || c.Values() == 0 {
		return nil, err
	}
	return c, nil
}

func textOf(v storage.Value) string {
	if v.Type != storage.Text {
		return ""
	}
	return v.Text
}

func (c *columns) text(field, row int) string {
	if c.byField[field] == nil {
		return ""
	}
	return textOf(storage.ValueAt(c.byField[field], row))
}

// attribute returns the value that a search would select.
func (c *columns) attribute(field, row int) traceql.Value {
	if c.byField[field] == nil {
		return traceql.Value{}
	}
	stored := storage.ValueAt(c.byField[field], row)
	v := datum.FromAttribute(&stored)
	return datum.Expressible(&v)
}

// span returns the i-th span. The result is valid until the next call, and its strings as long as the batch.
func (c *columns) span(i int) *Span {
	s, row := &c.current, c.rows[i]
	*s = Span{Start: storage.ValueAt(c.starts, row).Num, Extra: c.weights.Of(row) - 1, Exceptions: c.appendExceptions(s.Exceptions[:0], row)}
	s.Service, s.Operation = c.text(serviceField, row), textOf(storage.ValueAt(c.operations, row))
	if version := c.attribute(versionField, row); version.Type != traceql.Nil {
		s.Version = version.Text()
	}
	for n := range s.Code {
		s.Code[n] = c.text(firstCodeField+n, row)
	}
	c.setCallee(&s.Span, row)
	statusIsError := storage.ValueAt(c.byField[statusField], row).Num == storage.StatusError
	if len(s.Exceptions) == 0 {
		s.Exceptions = c.appendErrorLogs(s.Exceptions, row, statusIsError)
	}
	if len(s.Exceptions) > 0 {
		return s
	}
	s.StatusMessage, s.ErrorType = c.text(messageField, row), c.attribute(errorTypeField, row)
	if !statusIsError {
		for _, field := range [...]int{oldHTTPStatusField, httpStatusField} {
			if status := c.attribute(field, row); status.Type != traceql.Nil {
				s.HTTPStatus, s.HTTPKey = status, fields[field].Key
			}
		}
	}
	return s
}

// appendExceptions appends the events of a row that have the type or the message of an exception.
func (c *columns) appendExceptions(list []errorkind.Exception, row int) []errorkind.Exception {
	types, messages := storage.ValueAt(c.byField[exceptionTypeField], row).List, storage.ValueAt(c.byField[exceptionMessageField], row).List
	stacks := storage.ValueAt(c.byField[stackField], row).List
	for event := range max(len(types), len(messages)) {
		typ := ofEvent(types, event)
		message := ofEvent(messages, event)
		if typ.Type != storage.None || message.Type != storage.None {
			list = append(list, errorkind.Exception{Type: textOf(typ), Message: textOf(message), Stack: textOf(ofEvent(stacks, event))})
		}
	}
	return list
}

// appendErrorLogs appends the exceptions that a row has in the form of OpenTracing.
func (c *columns) appendErrorLogs(list []errorkind.Exception, row int, statusIsError bool) []errorkind.Exception {
	values := func(field int) []storage.Value { return storage.ValueAt(c.byField[field], row).List }
	for event := range max(len(values(logKindField)), len(values(logObjectField)), len(values(logMessageField))) {
		text := func(field int) string { return textOf(ofEvent(values(field), event)) }
		log := errorkind.Log{Name: text(logNameField), Kind: text(logKindField), Object: text(logObjectField), Message: text(logMessageField), Stack: text(logStackField)}
		e, ok := log.Exception(statusIsError)
		if ok {
			list = append(list, e)
		}
	}
	return list
}

// ofEvent returns the value that an event has of a field, given those of all events.
func ofEvent(values []storage.Value, event int) (v storage.Value) {
	if event < len(values) {
		v = values[event]
	}
	return v
}

// resolve reads the IDs of the spans that may become examples.
func (c *columns) resolve(ctx context.Context, b storage.Batch, found candidates) error {
	rows := storage.NewBitmap(b.Rows())
	for _, list := range found.byKind {
		for i := range list {
			rows.Set(c.rows[list[i].index])
		}
	}
	idsOf, err := readIDs(ctx, b, rows)
	if err != nil {
		return err
	}
	found.resolve(func(i int) (trace.ID, trace.SpanID) { return idsOf(c.rows[i]) })
	return nil
}

// readIDs returns a function that gives the IDs of the span in one of some rows.
func readIDs(ctx context.Context, b storage.Batch, rows storage.Bitmap) (func(row int) (trace.ID, trace.SpanID), error) {
	traces, err := storage.TraceIDsOf(ctx, b)
	if err != nil {
		return nil, err
	}
	spans, err := scan.ColumnOnce(ctx, b, spanIDField, rows)
	if err != nil {
		return nil, err
	}
	return func(row int) (_ trace.ID, span trace.SpanID) {
		next, _ := slices.BinarySearch(traces.First, uint32(row)+1)
		copy(span[:], storage.ValueAt(spans, row).Text)
		return traces.IDs[next-1], span
	}, nil
}
