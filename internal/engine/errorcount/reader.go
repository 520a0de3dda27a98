package errorcount

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/internal/engine"
	"github.com/clewtrace/clew/internal/engine/errorkind"
	"github.com/clewtrace/clew/internal/engine/scan"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/dialect/errortext"
	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/trace"
)

// Reader finds the errors in batches. It is safe for concurrent use.
type Reader struct {
	// Derived has the parts of the tenant's rules that Request.Where depends on.
	Derived derived.Parts
	// Key stands for Request.Where in the keys of a cache. KeyApart is the Key of the request that Request.Apart
	// announces, and KeyWithoutHint that of the request without Request.Hint. These two may be empty.
	Key, KeyApart, KeyWithoutHint string

	division    division
	filter      *engine.Program
	ofSummaries *engine.Program // nil if summaries cannot answer
	except      SpanSet
	refusals    refusals
	classifier  errorkind.Classifier
}

// NewReader compiles Request.Where. The Reader finds errors of any time.
func NewReader(req *Request) (*Reader, error) {
	filter, parts, err := Compile(req.Where)
	if err != nil {
		return nil, err
	}
	r := &Reader{Derived: parts, filter: filter, except: req.Except}
	r.ofSummaries = summaryProgram(req)
	if err := r.setKeys(req); err != nil {
		return nil, err
	}
	return r, r.setRefusals(req)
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
	nameField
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
	levelField
	summaryField
	reasonField
	eventNameField
	firstCodeField
	firstTagField = firstCodeField + len(errorkind.CodeKeys)
	numFields     = firstTagField + len(errortext.Tags)
)

// fields are read for the spans that have errors.
var fields = func() []storage.Field {
	list := []storage.Field{
		statusField:           {Of: storage.OfStatus},
		kindField:             {Of: storage.OfKind},
		nameField:             {Of: storage.OfName},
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
		levelField:            {Of: storage.OfEvent, Key: errortext.LevelKey},
		summaryField:          {Of: storage.OfEvent, Key: errortext.SummaryKey},
		reasonField:           {Of: storage.OfEvent, Key: errortext.ReasonKey},
		eventNameField:        {Of: storage.OfEventName},
	}
	for _, key := range errorkind.CodeKeys {
		list = append(list, storage.Field{Of: storage.OfSpan, Key: key})
	}
	for _, key := range semconv.ErrorTags {
		list = append(list, storage.Field{Of: storage.OfSpan, Key: key})
	}
	return list
}()

var startField, spanIDField = storage.Field{Of: storage.OfStart}, storage.Field{Of: storage.OfSpanID}

func detailFields(rules *derived.Rules) []storage.Field {
	return slices.Concat(fields, calleeNameFields, []storage.Field{startField, spanIDField},
		derived.OperationFields(), rules.WeightFields(), derived.OutcomeFields())
}

// Reads returns the fields that Read is likely to read of a batch.
func (r *Reader) Reads(ctx context.Context, b storage.Batch) []storage.Field {
	rules, err := derived.FromContext(ctx)
	if err != nil || r.filter.Excludes(ctx, b) { // Read returns the error
		return nil
	}
	return slices.Concat(r.filter.ReadsIn(b), detailFields(rules), calleeDetailFields)
}

// Bytes estimates how much Read reads of a batch.
func (r *Reader) Bytes(b storage.Batch) int64 {
	return scan.Bytes(b, slices.Concat(r.filter.Columns(), fields, calleeNameFields, []storage.Field{startField, spanIDField}))
}

// Read adds the errors of a batch. If traces is not nil, only those count. except is nil, or has rows that
// do not count. to.Apart must be nil unless the Reader has a KeyApart.
func (r *Reader) Read(ctx context.Context, b storage.Batch, traces, except storage.Bitmap, to *Builder) error {
	filter := r.filter
	if to.Apart != nil {
		filter = r.division.both
	}
	rows, err := filter.SelectRows(ctx, b, traces)
	if err != nil {
		return err
	}
	for w, word := range except {
		rows[w] &^= word
	}
	if !rows.Any() {
		return nil
	}
	rules, err := derived.FromContext(ctx)
	if err != nil {
		return err
	}
	details := detailFields(rules)
	ctx = storage.WithFields(ctx, details)
	own, apart, err := r.divide(ctx, b, rows, to.Apart != nil)
	if err != nil {
		return err
	}
	if _, remote := b.(storage.Evaluator); remote { // fetch only the traces that have errors
		if b, rows, err = excerptOf(ctx, b, rows, slices.Concat(details, calleeDetailFields)); err != nil {
			return err
		}
	}
	c, err := readColumns(ctx, b, rows)
	if err != nil {
		return err
	}
	if own, err = c.leaveOut(ctx, b, rows, own, r.except); err != nil {
		return err
	}
	misplaced, err := r.refusals.misplaced(ctx, b, c)
	if err != nil {
		return err
	}
	if err := r.add(ctx, b, c, withoutMisplaced(own, misplaced), to); err != nil {
		return err
	}
	return r.add(ctx, b, c, withoutMisplaced(apart, misplaced), to.Apart)
}

// add adds the spans with some indexes in c.rows.
func (r *Reader) add(ctx context.Context, b storage.Batch, c *columns, list []int, to *Builder) error {
	if len(list) == 0 {
		return nil
	}
	slots := storage.ComputeSlotsOf(ctx)
	if err := slots.Acquire(ctx); err != nil {
		return err
	}
	found := to.add(r.classifier.Worker(), len(list), func(i int) *Span { return c.span(list[i]) })
	slots.Release()
	if len(found.byKind) == 0 {
		return ctx.Err()
	}
	return resolve(ctx, b, found, func(i int) int { return int(c.rows[list[i]]) })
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

// resolve reads the IDs of the spans that may become examples.
func resolve(ctx context.Context, b storage.Batch, found candidates, rowOf func(index int) int) error {
	rows := storage.NewBitmap(b.Rows())
	for _, list := range found.byKind {
		for i := range list {
			rows.Set(rowOf(list[i].index))
		}
	}
	idsOf, err := readIDs(ctx, b, rows)
	if err != nil {
		return err
	}
	found.resolve(func(i int) (trace.ID, trace.SpanID) { return idsOf(rowOf(i)) })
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
