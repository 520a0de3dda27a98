package llm_test

import (
	"testing"

	"github.com/clewtrace/clew/storage/storagetest/recordtest"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/tenant"
)

type logRecord = recordtest.Record

// namedInAttribute returns a record as the instrumentations for Node and Java name it.
func namedInAttribute(name string, body any) logRecord {
	return logRecord{Attributes: attributes{"event.name": name, "gen_ai.system": "openai"}, Body: body}
}

func TestMessageRecords(t *testing.T) {
	call := func(function attributes) []any {
		return []any{attributes{"id": "c1", "type": "function", "function": function}}
	}
	stock := call(attributes{"name": "stock", "arguments": `{"item":7}`})
	details := attributes{
		"gen_ai.system_instructions": []any{attributes{"type": "text", "content": "Be brief."}},
		"gen_ai.input.messages":      []any{attributes{"role": "user", "parts": []any{attributes{"type": "text", "content": "Hi"}}}},
		"gen_ai.output.messages":     `[{"role":"assistant","parts":[{"type":"text","content":"Hello"}],"finish_reason":"stop"}]`,
	}
	const detailsEvent, detailed = "gen_ai.client.inference.operation.details", "system: Be brief.\nuser: Hi\nassistant: Hello"
	l := newLab(t)
	for name, tt := range map[string]struct {
		span, userEvent attributes
		records         []logRecord
		want            string
	}{
		"Node and Java, all in one millisecond": {records: []logRecord{
			namedInAttribute("gen_ai.system.message", attributes{"role": "developer", "content": "Be brief."}),
			namedInAttribute("gen_ai.user.message", attributes{"content": "In stock?"}),
			namedInAttribute("gen_ai.assistant.message", attributes{"tool_calls": stock}),
			namedInAttribute("gen_ai.tool.message", attributes{"id": "c1", "content": "3"}),
			namedInAttribute("gen_ai.choice", attributes{"index": 0, "finish_reason": "stop", "message": attributes{"content": "Yes."}}),
		}, want: "[3]\ndeveloper: Be brief.\nuser: In stock?\nassistant: <tool_call stock {\"item\":7} 3>\nassistant: Yes."},
		"content is not captured": {records: []logRecord{
			namedInAttribute("gen_ai.user.message", attributes{}),
			{Name: "gen_ai.user.message"},
			namedInAttribute("gen_ai.tool.message", attributes{"id": "c0"}),
			namedInAttribute("gen_ai.choice", attributes{"index": 0, "message": attributes{"tool_calls": call(attributes{"name": "stock"})}}),
		}, want: "assistant: <tool_call stock>"},
		"Python": {records: []logRecord{
			{Name: "gen_ai.developer.message", Body: attributes{"content": "Be brief."}},
			{Name: "gen_ai.user.message", Body: attributes{"content": []any{attributes{"text": "Hi"}}}},
			{Name: "gen_ai.choice", Body: attributes{"index": 0, "message": attributes{"role": "assistant", "content": "Hello"}}},
		}, want: "developer: Be brief.\nuser: Hi\nassistant: Hello"},
		"bodies as text": {records: []logRecord{
			{Name: "gen_ai.user.message", Body: `{"content":"Hi"}`},
			{Name: "gen_ai.user.message", Body: "<b>again</b>"},
			{Name: "gen_ai.choice", Body: `{"score":3}`},
		}, want: "user: Hi\nuser: <b>again</b>\nassistant: {\"score\":3}"},
		"details in attributes": {records: []logRecord{{Name: detailsEvent, Attributes: details}}, want: detailed},
		"details in the body":   {records: []logRecord{{Name: detailsEvent, Body: details}}, want: detailed},
		"on the span too":       {span: details, records: []logRecord{{Name: detailsEvent, Attributes: details}}, want: detailed},
		"of a call that has failed": {records: []logRecord{
			{Name: detailsEvent, Body: details, Attributes: attributes{"exception.type": "Timeout"}},
		}, want: detailed},
		"copied to the span": {userEvent: attributes{"content": "Hi"}, records: []logRecord{
			{Name: "gen_ai.user.message", Body: attributes{"content": "Hi"}},
		}, want: "user: Hi"},
		"of a missing span, and ordinary logs": {records: []logRecord{
			{Name: "gen_ai.user.message", Span: spans.ID(1 << 40), Body: attributes{"content": "Hi"}},
			{Name: detailsEvent, Span: spans.ID(1 << 40), Attributes: details},
			{Body: "validated", Attributes: attributes{"input.value": "7"}},
		}},
	} {
		s := l.root(0, tt.span)
		s.Attributes().PutStr("gen_ai.request.model", "m")
		s.Attributes().PutStr("gen_ai.conversation.id", name)
		event := s.Events().AppendEmpty()
		event.SetName("gen_ai.user.message")
		l.must(event.Attributes().FromRaw(tt.userEvent))
		for i := range tt.records {
			r := &tt.records[i]
			r.Trace, r.Time = s.TraceID(), l.start
			if r.Span == [8]byte{} {
				r.Span = s.SpanID()
			}
		}
		l.PushOTLP(tenant.ID("a").Logs(), recordtest.Stored(tt.records...), false)
		l.Push("a", false)
		for by, id := range map[string]string{"trace": s.TraceID().String(), "conversation": name} {
			if got := script(l.transcript(by, id)); got != tt.want {
				t.Errorf("%s, by %s:\n%s\nwant\n%s", name, by, got, tt.want)
			}
		}
	}
}

func TestOnlyTranscriptsReadRecords(t *testing.T) {
	l := newLab(t)
	s := l.root(0, attributes{"gen_ai.request.model": "m", "gen_ai.usage.input_tokens": 1})
	l.child(s, "app", -1, nil) // so that the overview reads the trace whole
	l.Push("a", false)
	id := s.TraceID().String()
	l.overview()
	for path, v := range map[string]map[string][]string{"/api/clew/compare": {"a": {id}, "b": {id}}, "/api/clew/find": {"text": {id}}} {
		code, body := l.get(path, v)
		decode[struct{}](l, code, body)
	}
	if n := l.recordCalls.Load(); n > 0 {
		t.Errorf("%d queries of records", n)
	}
	l.transcript("trace", id)
	if n := l.recordCalls.Load(); n != 1 {
		t.Errorf("%d queries of records for a transcript", n)
	}
}
