package harmless

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/pdata/ptrace"
)

// decoder gives equal resources one process, and equal scopes one scope.
type decoder struct {
	*traffic
	processes map[string]*process
	scopes    map[string]*scope
}

func decode(pushes []Push) (*traffic, error) {
	t := &traffic{flushes: map[int64]*push{}}
	d := decoder{t, map[string]*process{}, map[string]*scope{}}
	for _, p := range pushes {
		to := &push{received: p.Received, logs: p.Logs}
		t.pushes = append(t.pushes, to)
		read := d.readSpans
		if p.Logs {
			read = d.readRecords
		}
		if err := read(p.OTLP, to); err != nil {
			return nil, fmt.Errorf("decode the request that arrived at %d: %w", p.Received.UnixMilli(), err)
		}
	}
	if len(t.spans) == 0 {
		return nil, errors.New("the traffic has no spans")
	}
	t.start = pushes[0].Received
	t.end = pushes[len(pushes)-1].Received
	return t, nil
}

func (d decoder) readSpans(body []byte, to *push) error {
	traces, err := new(ptrace.ProtoUnmarshaler).UnmarshalTraces(body)
	if err != nil {
		return err
	}
	for _, rs := range traces.ResourceSpans().All() {
		p := d.process(rs.Resource(), rs.SchemaUrl())
		for _, ss := range rs.ScopeSpans().All() {
			from := origin{to, p, d.scope(ss.Scope(), ss.SchemaUrl())}
			for _, s := range ss.Spans().All() {
				d.spans = append(d.spans, &span{Span: s, origin: from})
			}
		}
	}
	return nil
}

func (d decoder) readRecords(body []byte, to *push) error {
	logs, err := new(plog.ProtoUnmarshaler).UnmarshalLogs(body)
	if err != nil {
		return err
	}
	for _, rl := range logs.ResourceLogs().All() {
		p := d.process(rl.Resource(), rl.SchemaUrl())
		for _, sl := range rl.ScopeLogs().All() {
			from := origin{to, p, d.scope(sl.Scope(), sl.SchemaUrl())}
			for _, r := range sl.LogRecords().All() {
				d.records = append(d.records, &record{r, from})
			}
		}
	}
	return nil
}

// process goes by the attributes alone, because the spans and the records of a process may differ in the schema.
func (d decoder) process(r pcommon.Resource, schemaURL string) *process {
	key := identity(r.Attributes(), "")
	if d.processes[key] == nil {
		d.processes[key] = &process{Resource: r}
	}
	p := d.processes[key]
	p.schemaURL = cmp.Or(p.schemaURL, schemaURL)
	return p
}

func (d decoder) scope(s pcommon.InstrumentationScope, schemaURL string) *scope {
	key := identity(s.Attributes(), s.Name()+"\x00"+s.Version()+"\x00"+schemaURL)
	if d.scopes[key] == nil {
		d.scopes[key] = &scope{s, schemaURL}
	}
	return d.scopes[key]
}

func identity(m pcommon.Map, rest string) string {
	id := append(make([]byte, 0, 1024), rest...)
	for key, value := range m.All() {
		id = append(id, 0)
		id = append(id, key...)
		id = append(id, byte(value.Type()))
		id = append(id, value.AsString()...)
	}
	return string(id)
}

// encode empties the spans and records. It keeps a push that has lost all its spans, because the first and the last
// push say how long the traffic lasts.
func (t *traffic) encode() ([]Push, error) {
	spans := map[*push][]*span{}
	for _, s := range t.spans {
		spans[s.push] = append(spans[s.push], s)
	}
	records := map[*push][]*record{}
	for _, r := range t.records {
		records[r.push] = append(records[r.push], r)
	}
	slices.SortStableFunc(t.pushes, func(a, b *push) int { return a.received.Compare(b.received) })
	var pushes []Push
	for _, p := range t.pushes {
		var body []byte
		var err error
		if p.logs {
			body, err = encodeRecords(records[p])
		} else {
			body, err = encodeSpans(spans[p])
		}
		if err != nil {
			return nil, fmt.Errorf("encode the request that arrives at %d: %w", p.received.UnixMilli(), err)
		}
		pushes = append(pushes, Push{Received: p.received, OTLP: body, Logs: p.logs})
	}
	return pushes, nil
}

func encodeSpans(spans []*span) ([]byte, error) {
	traces := ptrace.NewTraces()
	for _, ofProcess := range groupBy(spans, func(s *span) *process { return s.process }) {
		rs := traces.ResourceSpans().AppendEmpty()
		ofProcess[0].process.CopyTo(rs.Resource())
		rs.SetSchemaUrl(ofProcess[0].process.schemaURL)
		for _, ofScope := range groupBy(ofProcess, func(s *span) *scope { return s.scope }) {
			ss := rs.ScopeSpans().AppendEmpty()
			ofScope[0].scope.CopyTo(ss.Scope())
			ss.SetSchemaUrl(ofScope[0].scope.schemaURL)
			for _, s := range ofScope {
				s.MoveTo(ss.Spans().AppendEmpty())
			}
		}
	}
	return new(ptrace.ProtoMarshaler).MarshalTraces(traces)
}

func encodeRecords(records []*record) ([]byte, error) {
	logs := plog.NewLogs()
	for _, ofProcess := range groupBy(records, func(r *record) *process { return r.process }) {
		rl := logs.ResourceLogs().AppendEmpty()
		ofProcess[0].process.CopyTo(rl.Resource())
		rl.SetSchemaUrl(ofProcess[0].process.schemaURL)
		for _, ofScope := range groupBy(ofProcess, func(r *record) *scope { return r.scope }) {
			sl := rl.ScopeLogs().AppendEmpty()
			ofScope[0].scope.CopyTo(sl.Scope())
			sl.SetSchemaUrl(ofScope[0].scope.schemaURL)
			for _, r := range ofScope {
				r.MoveTo(sl.LogRecords().AppendEmpty())
			}
		}
	}
	return new(plog.ProtoMarshaler).MarshalLogs(logs)
}
