package fortnight

import (
	"encoding/binary"

	"google.golang.org/protobuf/encoding/protowire"
)

// ErrorMessage is the status message of every server span that fails.
const ErrorMessage = "connection pool exhausted"

// request collects spans as OTLP. It groups them by operation, which the decoder reads fastest.
type request struct {
	resources  [Services][]byte
	operations [Services * opsPerService]operation
	spans      int
	out        []byte
}

type operation struct {
	fields []byte // the name, the kind and the attributes that all its spans have
	spans  []byte
}

func field(b []byte, number protowire.Number, value []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(b, number, protowire.BytesType), value)
}

func attribute(b []byte, number protowire.Number, key string, value []byte) []byte {
	return field(b, number, field(field(nil, 1, []byte(key)), 2, value))
}

func text(s string) []byte { return field(nil, 1, []byte(s)) }

func httpStatus(code uint64) []byte {
	return attribute(nil, 9, "http.response.status_code", protowire.AppendVarint([]byte{3 << 3}, code))
}

var (
	served       = httpStatus(200)
	serverFailed = field(httpStatus(500), 15, append(field(nil, 2, []byte(ErrorMessage)), 3<<3, 2))
	clientFailed = field(nil, 15, []byte{3 << 3, 2})
	traceStates  = [17][]byte{4: field(nil, 3, []byte("ot=th:c")), 16: field(nil, 3, []byte("ot=th:f"))}
)

func newRequest() *request {
	q := &request{}
	named := func(name string, kind byte) []byte { return append(field(nil, 5, []byte(name)), 6<<3, kind) }
	for s := range Services {
		q.resources[s] = field(nil, 1, attribute(attribute(nil, 1, "service.name", text(ServiceName(s))), 1, "service.version", text("1.0")))
		ops := q.operations[s*opsPerService:]
		ops[opServe].fields = named(Operation(s), kindServer)
		ops[opCall].fields = named("GET", kindClient)
		ops[opQuery].fields = named("SELECT items", kindClient)
		ops[opQuery].fields = attribute(attribute(ops[opQuery].fields, 9, "db.system.name", text("postgresql")), 9, "server.address", text(DatabaseName(s)))
	}
	return q
}

// namedFields is the size of the name and the kind at the start of operation.fields.
func namedFields(fields []byte) int { return 2 + int(fields[1]) + 2 }

// add appends one span of a trace.
func (q *request) add(t *trace, i int) {
	st, s := &t.tree.steps[i], &t.spans[i]
	op := &q.operations[st.service*opsPerService+st.op]
	b := append(op.spans, 2<<3|2, 0, 0, 1<<3|2, 16) // two bytes are kept for the length
	first := len(b) - 2
	b = binary.LittleEndian.AppendUint64(append(append(b, t.id[:]...), 2<<3|2, 8), s.id)
	b = append(b, traceStates[t.weight]...)
	if st.parent >= 0 {
		b = binary.LittleEndian.AppendUint64(append(b, 4<<3|2, 8), t.spans[st.parent].id)
	}
	n := namedFields(op.fields)
	b = append(b, op.fields[:n]...)
	b = binary.LittleEndian.AppendUint64(append(b, 7<<3|1), uint64(s.start))
	b = binary.LittleEndian.AppendUint64(append(b, 8<<3|1), uint64(s.end))
	b = append(b, op.fields[n:]...)
	if i == 0 {
		b = attribute(b, 9, "user.id", text(UserID(t.user)))
		if t.order != 0 {
			b = attribute(b, 9, "order.id", text(t.orderID()))
		}
	}
	switch {
	case st.op == opServe && s.failed:
		b = append(b, serverFailed...)
	case st.op == opServe:
		b = append(b, served...)
	case s.failed:
		b = append(b, clientFailed...)
	}
	size := len(b) - first
	b[first-2], b[first-1] = byte(size)|0x80, byte(size>>7)
	op.spans = b
	q.spans++
}

// take returns the spans as TracesData, and empties the request. The result is valid until the next call.
func (q *request) take() []byte {
	b := q.out[:0]
	for s, resource := range q.resources {
		ops, size := q.operations[s*opsPerService:][:opsPerService], 0
		for i := range ops {
			size += len(ops[i].spans)
		}
		if size == 0 {
			continue
		}
		b = protowire.AppendVarint(append(b, 1<<3|2), uint64(len(resource)+1+protowire.SizeBytes(size)))
		b = protowire.AppendVarint(append(append(b, resource...), 2<<3|2), uint64(size))
		for i := range ops {
			b, ops[i].spans = append(b, ops[i].spans...), ops[i].spans[:0]
		}
	}
	q.out, q.spans = b, 0
	return b
}
