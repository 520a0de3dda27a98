package spanlimit

// Message describes a type of protobuf message, as far as it takes memory.
type Message struct {
	role    role
	cost    int64
	keyCost int64        // if not 0, field 1 is the key of an attribute
	fields  [16]*Message // by number; nil for a field that has no parts
}

type role uint8

const (
	plain    role = iota // it only holds parts
	part                 // it counts toward MaxParts
	span                 // a span or a log record, which is kept or dropped as a whole
	envelope             // it holds spans or other envelopes
)

// of returns the type of a field, or nil.
func (m *Message) of(number uint32) *Message {
	if number >= uint32(len(m.fields)) {
		return nil
	}
	return m.fields[number]
}

type fields = [16]*Message

var (
	anyValue = func() *Message {
		value := new(Message)
		element := &Message{role: part, cost: partCost}
		entry := &Message{role: part, cost: partCost, fields: fields{2: value}}
		value.fields = fields{5: {fields: fields{1: element}}, 6: {fields: fields{1: entry}}}
		element.fields = value.fields
		return value
	}()
	attribute     = &Message{role: part, cost: partCost, keyCost: keyCost, fields: fields{2: anyValue}}
	spanAttribute = &Message{role: part, cost: AttributeCost, keyCost: columnCost, fields: fields{2: anyValue}}
	entityKey     = &Message{role: part, cost: partCost}
	entity        = &Message{role: part, cost: partCost, fields: fields{3: entityKey, 4: entityKey}}
	tag           = &Message{role: part, cost: TranslatedCost}
	jaegerProcess = &Message{cost: ResourceCost, fields: fields{2: tag}}
)

// The requests that can be limited.
var (
	// Traces is OTLP's ExportTraceServiceRequest, or TracesData.
	Traces = otlpRequest(fields{
		9:  spanAttribute,
		11: {role: part, cost: partCost, fields: fields{3: attribute}},
		13: {role: part, cost: partCost, fields: fields{4: attribute}},
	})
	// Logs is OTLP's ExportLogsServiceRequest.
	Logs = otlpRequest(fields{5: anyValue, 6: attribute})
	// Jaeger is a PostSpansRequest.
	Jaeger = &Message{role: envelope, fields: fields{1: {role: envelope, fields: fields{
		1: {role: span, cost: SpanCost, fields: fields{4: tag, 8: tag, 9: {role: part, cost: TranslatedCost, fields: fields{2: tag}}, 10: jaegerProcess, 12: tag}},
		2: jaegerProcess,
	}}}}
	// Zipkin is a ListOfSpans.
	Zipkin = &Message{role: envelope, fields: fields{1: {role: span, cost: SpanCost, fields: fields{10: tag, 11: tag}}}}
)

// otlpRequest returns the envelopes around the spans or the log records of OTLP, which have some fields.
func otlpRequest(ofSpan fields) *Message {
	scope := &Message{role: envelope, cost: ScopeCost, fields: fields{
		1: {fields: fields{3: attribute}},
		2: {role: span, cost: SpanCost, fields: ofSpan},
	}}
	resource := &Message{role: envelope, cost: ResourceCost, fields: fields{
		1: {fields: fields{1: attribute, 3: entity}},
		2: scope,
	}}
	return &Message{role: envelope, fields: fields{1: resource}}
}
