package llm_test

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestMessageForms(t *testing.T) {
	numbered := attributes{"gen_ai.completion.0.finish_reason": "tool_calls", "gen_ai.completion.0.tool_calls.0.name": "f", "gen_ai.completion.0.tool_calls.0.arguments": "{}"}
	inOrder := ""
	for i := range 12 {
		numbered[fmt.Sprintf("gen_ai.prompt.%d.role", i)], numbered[fmt.Sprintf("gen_ai.prompt.%d.content", i)] = "user", fmt.Sprint(i)
		inOrder += fmt.Sprintf("user: %d\n", i)
	}
	l := newLab(t)
	for name, tt := range map[string]struct {
		span, event attributes
		want        string
	}{
		"JSON text": {span: attributes{
			"gen_ai.system_instructions": `[{"type":"text","content":"Be brief."}]`,
			"gen_ai.input.messages":      `[{"role":"user","parts":[{"type":"text","content":"<b>Hi</b>"},{"type":"blob","modality":"image","mime_type":"image/png","content":"AAAA"},{"type":"new","x":1}]}]`,
			"gen_ai.output.messages":     `[{"role":"assistant","parts":[{"type":"reasoning","content":"Hm."},{"type":"tool_call","name":"f","arguments":{"id":12345678901234567890}}]}]`,
		}, want: "system: Be brief.\nuser: <b>Hi</b> <media image image/png> <other new {\"type\":\"new\",\"x\":1}>\nassistant: <reasoning Hm.> <tool_call f {\"id\":12345678901234567890}>"},
		"structured values": {span: attributes{"gen_ai.input.messages": []any{attributes{"role": "tool", "parts": []any{attributes{"type": "tool_call_response", "id": "1", "response": attributes{"a": 1}}}}}}, want: `tool: <tool_result {"a":1}>`},
		"numbered keys":     {span: numbered, want: inOrder + "assistant: <tool_call f {}>"},
		"an earlier event":  {event: attributes{"gen_ai.prompt": `[{"role":"Human","content":[{"type":"image_url","image_url":{"url":"data:image/gif;base64,AAAA"}}]}]`}, want: "user: <media image_url image/gif>"},
		"plain text":        {span: attributes{"gen_ai.prompt": "Hi", "gen_ai.completion": `{"score":3}`}, want: "user: Hi\nassistant: {\"score\":3}"},
		"truncated JSON":    {span: attributes{"gen_ai.input.messages": `[{"role":"user","par`}, want: `user: [{"role":"user","par`},
		"a raw exchange":    {span: attributes{"input.value": `{"messages":[{"role":"user","content":"[1]"}]}`, "output.value": `{"choices":[{"message":{"content":"One"}}]}`}, want: "user: [1]\nassistant: One"},
		"Bedrock's parts": {span: attributes{
			"gen_ai.prompt":     `[{"role":"user","content":"[{\"text\":\"Hi\"}]"},{"role":"tool","content":[{"toolResult":{"toolUseId":"1","content":"7"}}]}]`,
			"gen_ai.completion": `[{"content":"[{\"toolUse\":{\"toolUseId\":\"2\",\"name\":\"f\",\"input\":{}}}]"}]`,
		}, want: "user: Hi\ntool: <tool_result 7>\nassistant: <tool_call f {}>"},
		"Gemini's parts":    {span: attributes{"gen_ai.output.messages": `[{"role":"model","parts":[{"text":"Hm"},{"functionCall":{"name":"f","args":{}}}]}]`}, want: "assistant: Hm <tool_call f {}>"},
		"an answer in JSON": {span: attributes{"gen_ai.completion": `[{"content":"[{\"text\":\"a\",\"score\":1}]"}]`}, want: `assistant: [{"text":"a","score":1}]`},
		"embedded images": {span: attributes{
			"gen_ai.prompt": `[{"role":"user","content":[{"type":"image","image":"AAAA","mimeType":"image/png"},{"type":"image","image":"https://example.com/a.png"},{"image":{"format":"gif","source":{"bytes":"AAAA"}}}]}]`,
		}, want: "user: <media image image/png> <media image https://example.com/a.png> <media gif>"},
		"Vercel's answer": {span: attributes{
			"ai.prompt.messages":    `[{"role":"user","content":[{"type":"text","text":"Open?"},{"type":"file","mediaType":"image/png","data":"AAAA"}]}]`,
			"ai.response.reasoning": "Hm.", "ai.response.text": `{"content":"Until six."}`,
		}, want: "user: Open? <media file image/png>\nassistant: <reasoning Hm.> {\"content\":\"Until six.\"}"},
		"Vercel's prompt":           {span: attributes{"ai.prompt": `{"system":"Be brief.","prompt":"Hi"}`}, want: "system: Be brief.\nuser: Hi"},
		"a prompt among other data": {span: attributes{"input.value": `{"prompt":"Hi","city":"Oslo"}`}, want: `user: {"prompt":"Hi","city":"Oslo"}`},
		"ADK": {span: attributes{
			"gcp.vertex.agent.llm_request":  `{"model":"m","config":{"system_instruction":"Be brief."},"contents":[{"parts":[{"text":"Hi"},{"file_data":{"file_uri":"gs://b/o"}}],"role":"user"}]}`,
			"gcp.vertex.agent.llm_response": `{"content":{"parts":[{"text":"Hm.","thought":true},{"function_call":{"name":"f","args":{}},"thought_signature":"AAAA"}],"role":"model"}}`,
		}, want: "system: Be brief.\nuser: Hi <media gs://b/o>\nassistant: <reasoning Hm.> <tool_call f {}>"},
		"ADK without content": {span: attributes{"gcp.vertex.agent.llm_request": "{}", "gcp.vertex.agent.llm_response": "{}"}},
		"LangSmith": {span: attributes{
			"gen_ai.prompt":     []byte(`{"messages":[[{"lc":1,"id":["langchain","SystemMessage"],"kwargs":{"content":"Be brief."}},{"type":"human","content":"Hi"},{"lc":1,"id":["ToolMessage"],"kwargs":{"content":"7","tool_call_id":"1"}}]]}`),
			"gen_ai.completion": `{"generations":[[{"text":"","message":{"lc":1,"id":["AIMessageChunk"],"kwargs":{"content":[{"type":"tool_use","id":"2","name":"f","input":{}}],"tool_calls":[{"id":"2","name":"f","args":{}}]}}}]]}`,
		}, want: "system: Be brief.\nuser: Hi\ntool: <tool_result 7>\nassistant: <tool_call f {}>"},
		"Pydantic AI's events": {span: attributes{
			"events": `[{"role":"user","content":"Hi","event.name":"gen_ai.user.message"},{"index":0,"message":{"role":"assistant","content":"Hello"},"event.name":"gen_ai.choice"}]`,
		}, want: "user: Hi\nassistant: Hello"},
		"odd values": {span: attributes{"gen_ai.input.messages": `[null, 3]`, "gen_ai.output.messages": 7, "gen_ai.prompt.0.a": 1}, want: "user: [null, 3]\nassistant: 7"},
	} {
		s := l.root(0, tt.span)
		s.Attributes().PutStr("gen_ai.request.model", "m")
		l.must(s.Events().AppendEmpty().Attributes().FromRaw(tt.event))
		l.Push("a", false)
		if got := script(l.transcript("trace", s.TraceID().String())); got != tt.want {
			t.Errorf("%s:\n%s\nwant\n%s", name, got, tt.want)
		}
	}
}

// turn adds a trace with one call. Its messages alternate between the user and the assistant.
func (l *fixture) turn(conversation any, at time.Duration, texts ...string) {
	a := attributes{"llm.model_name": "m", "llm.token_count.prompt": 1, "llm.output_messages.0.message.content": texts[len(texts)-1]}
	for i, text := range texts[:len(texts)-1] {
		a[fmt.Sprintf("llm.input_messages.%d.message.role", i)], a[fmt.Sprintf("llm.input_messages.%d.message.content", i)] = []string{"user", "assistant"}[i%2], text
	}
	l.child(l.root(at, attributes{"session.id": conversation, "openinference.span.kind": "AGENT", "input.value": texts[len(texts)-2]}), "app", 1, a)
}

func TestConversationFoldsOnlyHistory(t *testing.T) {
	l := newLab(t)
	l.turn(42, -3*time.Hour, "yes", "A") // before the time range
	l.turn(42, time.Minute, "yes", "A", "yes", "B")
	l.turn("42", 2*time.Minute, "yes", "B", "yes", "C") // the client has dropped the oldest messages
	l.turn("42", 3*time.Minute, "yes", "C")
	l.turn(`4"2\`, time.Minute, "other", "D")
	l.Push("a", true)
	want := "user: yes\nassistant: A\n[1 2]\nuser: yes\nassistant: B\n[1 4]\nuser: yes\nassistant: C\nuser: yes\nassistant: C"
	if got := script(l.transcript("conversation", "42")); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	if got := script(l.transcript("conversation", `4"2\`)); got != "user: other\nassistant: D" {
		t.Errorf("an ID with a quote: %s", got)
	}
	l.cfg.LLM.MaxTraces, l.limits.Query.MaxResults, l.limits.Query.MaxRange = 2, 1, 2*time.Hour
	if c := l.transcript("conversation", "42"); c.Total.Calls != 2 || len(c.Cut) != 1 || !strings.HasSuffix(script(c), "assistant: C") {
		t.Errorf("with limits: %+v", c)
	}
}

func TestTranscriptIsBounded(t *testing.T) {
	l := newLab(t)
	for i := range 20 {
		l.turn("c", time.Duration(i)*time.Second, fmt.Sprint(i, strings.Repeat("é", 1000)), "A")
	}
	l.Push("a", false)
	if p := l.transcript("conversation", "c", "text_bytes", "4").Steps[1].Input[0].Parts[0]; p.Text != "0é" || p.Omitted != 1998 {
		t.Errorf("cut to 4 bytes: %+v", p)
	}
	l.cfg.LLM.MaxBytes = 8 << 10
	code, body := l.ask("conversation", "c")
	if code != 200 || len(body) > 9<<10 || !strings.Contains(body, "frontend.llm.max_bytes") || !strings.Contains(body, `"total":{"calls":20,`) {
		t.Errorf("%d bytes: %.300s", len(body), body)
	}
}
