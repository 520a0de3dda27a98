package loadgen

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"
)

// With Config.Assistant, a further service answers customers with a language model and tools. It has its own
// random stream, traces and requests, and its spans do not advance the clock, so the shop's traffic is the same
// with and without it.

// AssistantService is the name of the service that Config.Assistant adds.
const AssistantService = "assistant"

const (
	assistantSeed = 0x617373697374616e
	// spansPerTurn is how many spans the shop makes for each question to the assistant.
	spansPerTurn = 500
	// longestTurn is more than any turn takes. A turn starts this long before it is sent.
	longestTurn = uint64(4 * time.Second)
)

// A demoModel is a made-up model. Its prices are in dollars per million tokens.
type demoModel struct {
	name                  string
	input, cached, output float64
	reasons               bool
}

var demoModels = []demoModel{{"demo-small", 0.2, 0.05, 0.8, false}, {"demo-small", 0.2, 0.05, 0.8, false}, {"demo-large", 3, 0.3, 15, true}}

// A turn is a question, the tool that the model calls for it, if any, and the answer.
type turn struct{ question, tool, arguments, result, answer string }

const assistantInstructions = "You are the assistant of an online shop. Answer briefly. Use the tools for orders, stock and returns, and never guess."

var dialogues = [][]turn{{
	{"Where is my order 48213?", "get_order", `{"order":48213}`, `{"status":"shipped","carrier":"Parcelway","days_left":2}`, "Order 48213 has shipped with Parcelway, and should arrive in two days."},
	{"Can I still change the address?", "get_delivery_options", `{"order":48213}`, `{"change_address":false,"pickup_points":["Station Road 4","Market Square 1"]}`,
		"Not any more, but you can have it sent to a pickup point:\n\n1. Station Road 4\n2. Market Square 1"},
	{"The first one, please.", "redirect_parcel", `{"order":48213,"pickup_point":"Station Road 4"}`, `{"confirmed":true}`, "Done. Your parcel will wait at Station Road 4."},
}, {
	{"I need a waterproof jacket for under 120 dollars.", "search_catalog", `{"query":"waterproof jacket","max_price":120}`, `[{"name":"Fjord shell","price":99},{"name":"Drizzle parka","price":115}]`,
		"There are two: the Fjord shell for $99, and the warmer Drizzle parka for $115."},
	{"Do you have the parka in M?", "check_stock", `{"product":"Drizzle parka","size":"M"}`, `{"in_stock":3}`, "Yes, three are left in size M."},
	{question: "Thanks!", answer: "You are welcome."},
}, {
	{question: "My kettle arrived with a cracked lid.", answer: "I am sorry about that. What is your order number?"},
	{"It is 51077.", "create_return", `{"order":51077,"reason":"damaged"}`, `{"return":"R-2291","refund":34.9}`, "I have opened return R-2291. You get $34.90 back when the kettle reaches us."},
}}

// chatMessage and chatPart are messages in OpenTelemetry's gen_ai conventions.
type chatMessage struct {
	Role  string     `json:"role"`
	Parts []chatPart `json:"parts"`
}

type chatPart struct {
	Type      string          `json:"type"`
	Content   string          `json:"content,omitempty"`
	ID        string          `json:"id,omitempty"`
	Name      string          `json:"name,omitempty"`
	Arguments json.RawMessage `json:"arguments,omitempty"`
	Response  json.RawMessage `json:"response,omitempty"`
}

func said(role, text string) chatMessage {
	return chatMessage{role, []chatPart{{Type: "text", Content: text}}}
}

func messagesJSON(messages ...chatMessage) string {
	text, _ := json.Marshal(messages) // the dialogues are valid JSON
	return string(text)
}

type conversation struct {
	id, user string
	model    *demoModel
	turns    []turn // those still to come
	messages []chatMessage
	cached   int64  // the input tokens of the previous call
	end      uint64 // of the previous turn
}

type assistant struct {
	rnd   random
	open  []*conversation
	next  int64 // the number of the shop's spans at which the next turn is due
	spans int64
}

// maybeAssist sends a turn if one is due.
func (g *Generator) maybeAssist(now uint64) {
	a := g.assistant
	if a == nil || g.spans < a.next {
		return
	}
	a.next = g.spans + spansPerTurn
	data := ptrace.NewTraces()
	resource := data.ResourceSpans().AppendEmpty()
	put(resource.Resource().Attributes(), "service.name", AssistantService, "service.version", "1.4.0", "service.instance.id", "assistant-0",
		"k8s.namespace.name", "shop-support", "deployment.environment.name", g.top.services[0].environment)
	scope := resource.ScopeSpans().AppendEmpty()
	scope.Scope().SetName("shop.assistant")
	w := turnWriter{assistant: a, spans: scope.Spans(), now: now - longestTurn}
	w.write(a.conversationAt(w.now))
	body, _ := (&ptrace.ProtoMarshaler{}).MarshalTraces(data) // it never fails
	n := data.SpanCount()
	g.ready = append(g.ready, Request{Body: body, Spans: n, Clock: int64(now)})
	a.spans += int64(n)
	s := &g.stats
	s.Traces, s.Spans, s.Errors, s.WithUser = s.Traces+1, s.Spans+int64(n), s.Errors+w.errors, s.WithUser+1
	s.Requests, s.Bytes, s.LargestTrace = s.Requests+1, s.Bytes+int64(len(body)), max(s.LargestTrace, n)
}

// maxOpenConversations bounds the conversations that wait for their next turn.
const maxOpenConversations = 200

// conversationAt returns a conversation whose previous turn is over, or a new one.
func (a *assistant) conversationAt(now uint64) *conversation {
	a.open = slices.DeleteFunc(a.open, func(c *conversation) bool { return len(c.turns) == 0 })
	if i := slices.IndexFunc(a.open, func(c *conversation) bool { return c.end < now }); i >= 0 {
		return a.open[i]
	}
	c := &conversation{id: fmt.Sprintf("chat-%08x", uint32(a.rnd.uint64())), user: fmt.Sprintf("customer-%d", 1+a.rnd.below(1+a.rnd.below(40))),
		model: &demoModels[a.rnd.below(uint32(len(demoModels)))], turns: dialogues[a.rnd.below(uint32(len(dialogues)))]}
	if len(a.open) < maxOpenConversations {
		a.open = append(a.open, c)
	}
	return c
}

// turnWriter makes the trace of one turn.
type turnWriter struct {
	*assistant
	spans         ptrace.SpanSlice
	trace         pcommon.TraceID
	now           uint64
	input, output int64 // tokens
	errors        int64
}

// put sets attributes from alternating keys and values.
func put(to pcommon.Map, pairs ...any) {
	for pair := range slices.Chunk(pairs, 2) {
		_ = to.PutEmpty(pair[0].(string)).FromRaw(pair[1]) // all are strings and numbers
	}
}

func (w *turnWriter) begin(name string, kind ptrace.SpanKind, parent pcommon.SpanID, attributes ...any) ptrace.Span {
	s := w.spans.AppendEmpty()
	s.SetTraceID(w.trace)
	s.SetSpanID(pcommon.SpanID(binary.BigEndian.AppendUint64(nil, w.rnd.uint64()|1<<63)))
	s.SetParentSpanID(parent)
	s.SetName(name)
	s.SetKind(kind)
	s.SetFlags(flagsLocal)
	s.SetStartTimestamp(pcommon.Timestamp(w.now))
	put(s.Attributes(), attributes...)
	w.now += 200_000
	return s
}

// end ends a span after a further time between two numbers of milliseconds.
func (w *turnWriter) end(s ptrace.Span, least, most uint32) {
	w.now += uint64(w.rnd.between(least*1000, most*1000)) * 1000
	s.SetEndTimestamp(pcommon.Timestamp(w.now))
}

func (w *turnWriter) write(c *conversation) {
	binary.BigEndian.PutUint64(w.trace[:], w.rnd.uint64())
	binary.BigEndian.PutUint64(w.trace[8:], w.rnd.uint64()|1)
	t := c.turns[0]
	root := w.begin("POST /chat", ptrace.SpanKindServer, pcommon.SpanID{}, "http.request.method", "POST", "http.route", "/chat", "http.response.status_code", 200, "user.id", c.user)
	agent := w.begin("invoke_agent support", ptrace.SpanKindInternal, root.SpanID(), "gen_ai.operation.name", "invoke_agent", "gen_ai.agent.name", "support", "gen_ai.conversation.id", c.id)
	c.messages = append(c.messages, said("user", t.question))
	if t.tool != "" {
		id := fmt.Sprintf("call_%06x", w.rnd.below(1<<24))
		w.chat(c, agent, chatMessage{"assistant", []chatPart{{Type: "tool_call", ID: id, Name: t.tool, Arguments: json.RawMessage(t.arguments)}}})
		w.end(w.begin("execute_tool "+t.tool, ptrace.SpanKindInternal, agent.SpanID(), "gen_ai.operation.name", "execute_tool", "gen_ai.tool.name", t.tool,
			"gen_ai.tool.call.id", id, "gen_ai.tool.call.arguments", t.arguments, "gen_ai.tool.call.result", t.result), 10, 120)
		c.messages = append(c.messages, chatMessage{"tool", []chatPart{{Type: "tool_call_response", ID: id, Response: json.RawMessage(t.result)}}})
	}
	w.chat(c, agent, said("assistant", t.answer))
	put(agent.Attributes(), "gen_ai.usage.input_tokens", w.input, "gen_ai.usage.output_tokens", w.output) // agents repeat their totals
	w.end(agent, 1, 3)
	w.end(root, 1, 3)
	c.turns, c.end = c.turns[1:], w.now
}

var rateLimited = chanceOf(0.03)

// chat makes the span of a model call that gives an answer. Sometimes a refused attempt comes first.
func (w *turnWriter) chat(c *conversation, agent ptrace.Span, answer chatMessage) {
	m, asked, answered := c.model, messagesJSON(c.messages...), messagesJSON(answer)
	attempt := func() ptrace.Span {
		return w.begin("chat "+m.name, ptrace.SpanKindClient, agent.SpanID(), "gen_ai.operation.name", "chat", "gen_ai.provider.name", "demo", "gen_ai.request.model", m.name,
			"server.address", "models.example.com", "gen_ai.system_instructions", `[{"type":"text","content":"`+assistantInstructions+`"}]`, "gen_ai.input.messages", asked)
	}
	if w.rnd.happens(rateLimited) {
		s := attempt()
		s.Status().SetCode(ptrace.StatusCodeError)
		s.Status().SetMessage("429 rate limit reached")
		put(s.Attributes(), "error.type", "429")
		w.end(s, 20, 60)
		w.errors++
	}
	const toolDefinitions, bytesPerToken = 900, 4
	s, input, reasoning, slowest := attempt(), int64(toolDefinitions+len(asked)/bytesPerToken), int64(0), uint32(600)
	if m.reasons {
		reasoning, slowest = int64(w.rnd.between(40, 300)), 1600
	}
	output := int64(len(answered)/bytesPerToken) + reasoning
	put(s.Attributes(), "gen_ai.output.messages", answered, "gen_ai.response.model", m.name, "gen_ai.usage.input_tokens", input, "gen_ai.usage.output_tokens", output,
		"gen_ai.usage.cache_read.input_tokens", c.cached, "gen_ai.usage.reasoning.output_tokens", reasoning,
		// With this the demo has costs without a price list.
		"gen_ai.usage.cost", (float64(input-c.cached)*m.input+float64(c.cached)*m.cached+float64(output)*m.output)/1e6)
	w.end(s, slowest/3, slowest)
	c.messages, c.cached, w.input, w.output = append(c.messages, answer), input, w.input+input, w.output+output
}
