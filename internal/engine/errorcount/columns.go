package errorcount

import (
	"context"
	"slices"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/internal/engine/datum"
	"github.com/clewtrace/clew/internal/engine/errorkind"
	"github.com/clewtrace/clew/internal/engine/scan"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/dialect/errortext"
	"github.com/clewtrace/clew/storage/rollups/naming"
)

// columns are those of the spans with errors in a batch.
type columns struct {
	rows []int32
	// Each of fields is in one of these, by its type.
	numbers    [numFields]picked[uint64]
	texts      [numFields]picked[string]
	attributes [numFields]picked[traceql.Value]
	ofEvents   [numFields]picked[[]storage.Value]

	callees    [naming.NumAttributes][]picked[string] // of the keys that some row has
	detailed   []bool                                 // which spans need errorkind.CalleeDetails
	starts     picked[uint64]
	operations picked[string]
	ends       derived.Ends
	weights    *derived.Weights
	current    Span
}

func readColumns(ctx context.Context, whole storage.Batch, rows storage.Bitmap) (*columns, error) {
	b := scan.Narrow(whole, rows)
	c := &columns{rows: rows.List()}
	for n, f := range fields {
		if !c.needs(n) {
			continue
		}
		column, err := columnIfAny(ctx, b, f)
		if err != nil {
			return nil, err
		}
		c.set(n, column)
	}
	if err := c.readCallees(ctx, whole, b); err != nil {
		return nil, err
	}
	var err error
	if c.ends, err = derived.ReadOutcomes(ctx, whole); err != nil {
		return nil, err
	}
	starts, err := scan.ColumnOnce(ctx, whole, startField, rows)
	if err != nil {
		return nil, err
	}
	c.starts = pick(starts, c.rows, numberOf)
	operations, err := derived.OperationsOf(ctx, b, rows)
	if err != nil {
		return nil, err
	}
	c.operations = pick(operations, c.rows, textOf)
	c.weights, err = derived.ReadWeights(ctx, b)
	return c, err
}

// needs reports whether a field matters, given those before it. All spans and events have names, but few need them.
func (c *columns) needs(field int) bool {
	switch field {
	case eventNameField:
		return c.ofEvents[logMessageField].any() || c.ofEvents[levelField].any()
	case summaryField:
		return c.ofEvents[levelField].any()
	case nameField:
		return slices.Contains(c.numbers[kindField].values, uint64(ptrace.SpanKindInternal))
	}
	return true
}

func (c *columns) set(field int, column storage.Column) {
	switch field {
	case statusField, kindField:
		c.numbers[field] = pick(column, c.rows, numberOf)
	case errorTypeField, httpStatusField, oldHTTPStatusField:
		c.attributes[field] = pick(column, c.rows, attributeOf)
	case versionField:
		c.texts[field] = pick(column, c.rows, versionOf)
	case exceptionTypeField, exceptionMessageField, stackField, logKindField, logObjectField, logMessageField, logStackField,
		levelField, summaryField, reasonField, eventNameField:
		c.ofEvents[field] = pick(column, c.rows, func(v storage.Value) []storage.Value { return v.List })
	default:
		c.texts[field] = pick(column, c.rows, textOf)
	}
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

func numberOf(v storage.Value) uint64 { return v.Num }

// attributeOf returns the value that a search would select.
func attributeOf(stored storage.Value) traceql.Value {
	v := datum.FromAttribute(&stored)
	return datum.Expressible(&v)
}

func versionOf(stored storage.Value) string {
	v := attributeOf(stored)
	if v.Type == traceql.Nil {
		return ""
	}
	return v.Text()
}

// span returns the i-th span. The result is valid until the next call, and its strings as long as the batch.
func (c *columns) span(i int) *Span {
	s := &c.current
	s.Span = errorkind.Span{}
	s.Start = c.starts.at(i)
	s.Extra = c.weights.Of(int(c.rows[i])) - 1
	s.Service = c.texts[serviceField].at(i)
	s.Operation = c.operations.at(i)
	s.Name = c.texts[nameField].at(i)
	s.Version = c.texts[versionField].at(i)
	for n := range s.Code {
		s.Code[n] = c.texts[firstCodeField+n].at(i)
	}
	c.setCallee(&s.Span, i)
	s.StatusMessage = c.texts[messageField].at(i)
	c.setSaid(&s.Said, i)
	s.Answer = c.ends.At(int(c.rows[i])).Code()
	statusIsError := c.numbers[statusField].at(i) == storage.StatusError
	s.Exceptions = c.appendExceptions(s.Exceptions[:0], i)
	if len(s.Exceptions) == 0 {
		s.Exceptions = c.appendErrorLogs(s.Exceptions, i, statusIsError)
	}
	if len(s.Exceptions) > 0 {
		return s
	}
	s.ErrorType = c.attributes[errorTypeField].at(i)
	if !statusIsError {
		c.setAnswer(&s.Span, i)
	}
	return s
}

// setAnswer sets how the i-th span has ended without the error status.
func (c *columns) setAnswer(s *errorkind.Span, i int) {
	s.Unmarked = true
	valueOf := func(key string) traceql.Value {
		if key == fields[oldHTTPStatusField].Key {
			return c.attributes[oldHTTPStatusField].at(i)
		}
		return c.attributes[httpStatusField].at(i)
	}
	kind := ptrace.SpanKind(c.numbers[kindField].at(i))
	status := ptrace.StatusCode(c.numbers[statusField].at(i))
	s.HTTPKey = derived.FailedByHTTPStatus(kind, status, func(key string) string { return valueOf(key).Text() })
	if s.HTTPKey != "" {
		s.HTTPStatus = valueOf(s.HTTPKey)
	}
}

// setSaid sets what the i-th span says outside of exceptions and its status.
func (c *columns) setSaid(said *errortext.Span, i int) {
	for n := range said.Tags {
		said.Tags[n] = c.texts[firstTagField+n].at(i)
	}
	texts := func(field int) (list []string) {
		for _, v := range c.ofEvents[field].at(i) {
			if v.Type == storage.Text {
				list = append(list, v.Text)
			}
		}
		return list
	}
	if reasons := texts(reasonField); reasons != nil {
		said.Reason = reasons[len(reasons)-1]
	}
	if levels := texts(levelField); levels != nil {
		said.SetEvents(texts(eventNameField), levels, texts(summaryField))
	}
}

// appendExceptions appends the events of the i-th span that have the type or the message of an exception.
func (c *columns) appendExceptions(list []errorkind.Exception, i int) []errorkind.Exception {
	types := c.ofEvents[exceptionTypeField].at(i)
	messages := c.ofEvents[exceptionMessageField].at(i)
	stacks := c.ofEvents[stackField].at(i)
	for event := range max(len(types), len(messages)) {
		typ := ofEvent(types, event)
		message := ofEvent(messages, event)
		if typ.Type != storage.None || message.Type != storage.None {
			list = append(list, errorkind.Exception{Type: textOf(typ), Message: textOf(message), Stack: textOf(ofEvent(stacks, event))})
		}
	}
	return list
}

// appendErrorLogs appends the exceptions that the i-th span has in the form of OpenTracing.
func (c *columns) appendErrorLogs(list []errorkind.Exception, i int, statusIsError bool) []errorkind.Exception {
	values := func(field int) []storage.Value { return c.ofEvents[field].at(i) }
	for event := range max(len(values(logKindField)), len(values(logObjectField)), len(values(logMessageField))) {
		text := func(field int) string { return textOf(ofEvent(values(field), event)) }
		log := errorkind.Log{Name: text(eventNameField), Kind: text(logKindField), Object: text(logObjectField), Message: text(logMessageField), Stack: text(logStackField)}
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
