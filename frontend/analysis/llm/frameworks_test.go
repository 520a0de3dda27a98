package llm_test

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/analysis/genai"
	"github.com/clewtrace/clew/storage/storagetest/spans"
)

// node is a span with its children.
type node struct {
	name     string
	a        attributes
	children []node
}

func span(a attributes, children ...node) node { return node{"span", a, children} }

// tree adds a trace whose root names the user.
func (l *fixture) tree(user, scope string, nodes []node) ptrace.Span {
	root := l.root(time.Minute, attributes{"user.id": user})
	var add func(parent ptrace.Span, nodes []node)
	add = func(parent ptrace.Span, nodes []node) {
		for _, n := range nodes {
			l.spans++
			start := root.StartTimestamp().AsTime().Add(time.Duration(l.spans) * time.Millisecond)
			s := spans.Span{Trace: root.TraceID(), ID: spans.ID(l.spans), Parent: parent.SpanID(), Service: "app", Scope: scope, Name: n.name, Start: start, Duration: time.Second, Attributes: n.a}
			add(l.Next.Add(s), n.children)
		}
	}
	add(root, nodes)
	return root
}

// plus returns the attributes with more, given as alternating keys and values.
func plus(a attributes, more ...any) attributes {
	a = maps.Clone(a)
	for i := 0; i < len(more); i += 2 {
		a[more[i].(string)] = more[i+1]
	}
	return a
}

// TestUsageOfFrameworks has the spans of frameworks that are not recorded, and of what no framework should send.
func TestUsageOfFrameworks(t *testing.T) {
	const (
		total, read, write, reasoning = "gen_ai.usage.total_tokens", "gen_ai.usage.cache_read_input_tokens", "gen_ai.usage.cache_write_input_tokens", "gen_ai.usage.reasoning_tokens"
		system, spring                = "gen_ai.system", "org.springframework.boot"
	)
	call, silent := chat("m", 100, 20), attributes{"gen_ai.operation.name": "chat", "gen_ai.request.model": "m"}
	adk := func(input int, response string, children ...node) node {
		return node{"call_llm", attributes{"gen_ai.request.model": "m", "gen_ai.usage.input_tokens": input, "gen_ai.usage.output_tokens": 20, "gcp.vertex.agent.llm_response": response}, children}
	}
	advisor := func(name string, children ...node) node {
		return span(attributes{"gen_ai.operation.name": "framework", "spring.ai.kind": "advisor", "spring.ai.advisor.name": name}, children...)
	}
	run := func(kind, operation string) attributes {
		return attributes{"langsmith.span.kind": kind, "gen_ai.operation.name": operation, system: "langchain"}
	}
	pydanticAgent := func(input, output int, children ...node) node {
		return span(attributes{"agent_name": "a", "gen_ai.usage.input_tokens": input, "gen_ai.usage.output_tokens": output}, children...)
	}
	cases := []struct {
		name, scope string
		spans       []node
		// Calls, tokens, and then the calls without usage and with unknown usage, and the unexplained tokens.
		want string
	}{
		{"the total has the cache inside", "", []node{span(plus(call, read, 40, total, 120))}, "1 {100 20 40 0 0} 0 0 0"},
		{"the total has the cache beside", "", []node{span(plus(call, read, 40, total, 160))}, "1 {140 20 40 0 0} 0 0 0"},
		{"Strands writes to the cache", "", []node{span(plus(chat("m", 20, 40), write, 20000, total, 20060))}, "1 {20020 40 0 20000 0} 0 0 0"},
		{"only the written tokens are beside", "", []node{span(plus(call, read, 90, write, 30, total, 150))}, "1 {130 20 90 30 0} 0 0 0"},
		{"reasoning is beside", "", []node{span(plus(call, read, 40, reasoning, 5, total, 125))}, "1 {100 25 40 0 5} 0 0 0"},
		{"both are beside", "", []node{span(plus(call, read, 40, reasoning, 5, total, 165))}, "1 {140 25 40 0 5} 0 0 0"},
		{"the total has more", "", []node{span(plus(call, read, 40, total, 420))}, "1 {100 20 40 0 0} 0 0 300"},
		{"the total has less", "", []node{span(plus(call, read, 40, total, 7))}, "1 {100 20 40 0 0} 0 0 0"},
		{"only a total", "", []node{span(plus(silent, total, 50))}, "1 {0 0 0 0 0} 1 0 50"},
		{"only the total of an embedding", "", []node{span(attributes{"llm.request.type": "embedding", "llm.usage.total_tokens": 50})}, "1 {50 0 0 0 0} 0 0 0"},
		{"the outer span explains the total", "", []node{span(plus(call, reasoning, 5, total, 125), span(plus(call, total, 125)))}, "1 {100 25 0 0 5} 0 0 0"},

		{"no counts", "", []node{span(silent)}, "1 {0 0 0 0 0} 1 0 0"},
		{"no tokens", "", []node{span(chat("m", 0, 0))}, "1 {0 0 0 0 0} 0 0 0, 1 with zeros"},
		{"an empty answer", "", []node{span(chat("m", 7, 0))}, "1 {7 0 0 0 0} 0 0 0"},
		{"only the outer span has zeros", "", []node{span(chat("m", 0, 0), span(silent))}, "1 {0 0 0 0 0} 0 0 0, 1 with zeros"},
		{"the outer span has better counts than zeros", "", []node{span(call, span(chat("m", 0, 0)))}, "1 {100 20 0 0 0} 0 0 0"},
		{"the agent has better counts than zeros", "", []node{span(agent(100, 20), span(chat("m", 0, 0)), span(chat("m", 0, 0)))}, "2 {100 20 0 0 0} 0 0 0"},
		{"no count of the output", "", []node{span(plus(silent, "gen_ai.usage.input_tokens", 9))}, "1 {9 0 0 0 0} 1 0 0"},
		{"the outer span has the counts", "", []node{span(call, span(silent))}, "1 {100 20 0 0 0} 0 0 0"},
		{"the agent has the counts, but not an embedding's", "", []node{span(agent(100, 20), span(silent), span(silent), span(attributes{"gen_ai.operation.name": "embeddings"}))}, "3 {100 20 0 0 0} 1 0 0"},
		{"the agent has no more than one call", "", []node{span(agent(100, 20), span(call), span(silent))}, "2 {100 20 0 0 0} 1 0 0"},
		{"unknown usage", "", []node{span(plus(call, "gen_ai.usage.audio_tokens", 7, `odd "tokens" }.`, "12"), span(call))}, "1 {100 20 0 0 0} 0 1 0"},
		{"a remote agent has only a total", "", []node{span(attributes{"gen_ai.operation.name": "invoke_agent", total: 50})}, "1 {0 0 0 0 0} 1 0 50"},
		{"a remote agent has unknown usage", "", []node{span(attributes{"gen_ai.operation.name": "invoke_agent", "usage.billed": 5})}, "1 {0 0 0 0 0} 1 1 0"},
		{"harmless usage", "", []node{span(plus(call, "gen_ai.usage.audio_tokens", 0, "gen_ai.request.max_tokens", 9, "gen_ai.usage.token_type", "input"))}, "1 {100 20 0 0 0} 0 0 0"},
		{"tokens that are not a model's", "", []node{span(attributes{"input_tokens": 5, "tool_name": "t"})}, "0 {0 0 0 0 0} 0 0 0"},

		{"Vercel's cache", "", []node{span(plus(call, "ai.usage.inputTokens", 100, "ai.usage.cachedInputTokens", 80))}, "1 {100 20 80 0 0} 0 0 0"},
		{"Claude Code", "", []node{span(attributes{"gen_ai.request.model": "m", "input_tokens": 100, "output_tokens": 20, "cache_read_tokens": 30, "cache_creation_tokens": 5})}, "1 {135 20 30 5 0} 0 0 0"},
		{"Strands' agent remembers earlier traces", "", []node{span(plus(agent(900, 90), system, "strands-agents"), span(call))}, "1 {100 20 0 0 0} 0 0 0"},
		{"Strands' agent alone", "", []node{span(plus(agent(900, 90), system, "strands-agents"))}, "1 {900 90 0 0 0} 0 0 0"},
		{"Pydantic AI delegates", "pydantic-ai", []node{
			pydanticAgent(200, 40, span(plus(call, "gen_ai.usage.details.cache_read_tokens", 30)), span(attributes{"gen_ai.tool.name": "t"}, pydanticAgent(200, 40, span(call)))),
		}, "2 {200 40 30 0 0} 0 0 0"},
		{"OpenAI's Agents SDK under Logfire", "", []node{span(plus(call, "usage", `{"input_tokens":100,"input_tokens_details":{"cached_tokens":30},"output_tokens_details":{"reasoning_tokens":5}}`))}, "1 {100 20 30 0 5} 0 0 0"},
		{"LangSmith", "", []node{span(run("chain", "chain"),
			span(run("prompt", "chat")), span(run("retriever", "embeddings")),
			span(plus(call, "langsmith.span.kind", "llm", "langsmith.metadata.usage_metadata", `{"input_tokens":100,"input_token_details":{"cache_read":30}}`, "gen_ai.usage.output_token_details", "{'audio': 0, 'reasoning': 5}")),
			span(plus(run("chain", "chain"), "gen_ai.usage.input_tokens", 100, "gen_ai.usage.output_tokens", 20)),
		)}, "1 {100 20 30 0 5} 0 0 0"},
		{"ADK's thoughts", "", []node{adk(100, `{"content":{"parts":[{"function_call":{"args":{"thoughts_token_count":9}}}]},"usage_metadata":{"cached_content_token_count":30,"thoughts_token_count":5,"total_token_count":125}}`)}, "1 {100 25 30 0 5} 0 0 0"},
		{"ADK's thoughts without content", "", []node{span(plus(call, "gen_ai.usage.experimental.reasoning_tokens", 5, "gen_ai.usage.experimental.reasoning_tokens_limit", 99))}, "1 {100 25 0 0 5} 0 0 0"},
		{"ADK transfers to another agent", "", []node{adk(100, "{}", span(call), span(attributes{"gen_ai.operation.name": "invoke_agent"}, adk(70, "{}")))}, "2 {170 40 0 0 0} 0 0 0"},
		{"Spring AI's running totals", spring, []node{advisor("call", span(call), span(attributes{"gen_ai.operation.name": "framework", "spring.ai.kind": "tool_call"}), span(chat("m", 250, 30)), span(chat("m", 450, 35)))}, "3 {450 35 0 0 0} 0 0 0"},
		{"Spring AI's total does not grow", spring, []node{advisor("call", span(call), span(call))}, "2 {100 20 0 0 0} 1 0 0"},
		{"Spring AI's separate calls", spring, []node{advisor("own", span(call), span(chat("m", 250, 30))), advisor("call", span(call)), advisor("call", span(call))}, "4 {550 90 0 0 0} 0 0 0"},
		{"Spring AI with Anthropic", spring, []node{span(plus(call, system, "anthropic", read, "40", total, "120"))}, "1 {140 20 40 0 0} 0 0 0"},
		{"Spring AI's stream without usage", spring, []node{span(plus(chat("m", 0, 0), total, "0"))}, "1 {0 0 0 0 0} 1 0 0"},
	}
	l := newLab(t)
	var roots []ptrace.Span
	for _, tt := range cases {
		roots = append(roots, l.tree(tt.name, tt.scope, tt.spans))
	}
	l.Push("a", true)
	rows := map[string]genai.Usage{}
	for _, row := range l.overview().By["user"].Rows {
		rows[row.Name] = row.Usage
	}
	for i, tt := range cases {
		u := rows[tt.name]
		got := fmt.Sprint(u.Calls, u.Tokens, u.CallsWithoutUsage, u.CallsWithUnknownUsage, u.UnexplainedTokens)
		if u.CallsWithZeroTokens > 0 {
			got += fmt.Sprintf(", %v with zeros", u.CallsWithZeroTokens)
		}
		if whole := l.transcript("trace", roots[i].TraceID().String()); got != tt.want || whole.Total != u {
			t.Errorf("%s: %s, want %s; the trace has %+v", tt.name, got, tt.want, whole.Total)
		}
	}
}

func TestShortCostsSaySo(t *testing.T) {
	l := newLab(t)
	unknown := l.root(time.Minute, plus(chat("other/gpt-4o-mini", 10, 2), "llm.token_count.prompt_details.audio", 4))
	for i := range 2 * genai.MaxUnknown {
		l.root(time.Minute, attributes{fmt.Sprintf("disk.usage.%d", i): 1})
	}
	unknown.TraceState().FromRaw("ot=th:8")
	l.root(time.Minute, attributes{"gen_ai.request.model": "gpt-4o-mini", "gen_ai.usage.cost": 0.5})
	l.root(time.Minute, attributes{"gen_ai.request.model": "failing"}).Status().SetCode(ptrace.StatusCodeError)
	l.root(time.Minute, chat("failing", 0, 0)).Status().SetCode(ptrace.StatusCodeError)
	l.root(time.Minute, plus(chat("zeros/gpt-4o-mini", 0, 0), "gen_ai.usage.cost", 0.25))
	l.Push("a", false)

	_, body := l.ask()
	for _, want := range []string{`"cost":60.75,"callsWithoutUsage":1,"callsWithZeroTokens":1,"callsWithUnknownUsage":2,`, `"unknownAttributes":{"llm.token_count.prompt_details.audio":2}`} {
		if !strings.Contains(body, want) {
			t.Errorf("%s is not in %.400s", want, body)
		}
	}
	if got := l.transcript("trace", unknown.TraceID().String()).UnknownAttributes; got["llm.token_count.prompt_details.audio"] != 1 {
		t.Errorf("the trace has %v", got)
	}
	for query, warns := range map[string]bool{
		`traces_llm_cost_total{model="gpt-4o-mini"}`: true, `traces_llm_tokens_total{model="other/gpt-4o-mini"}`: true,
		`traces_llm_cost_total{model="zeros/gpt-4o-mini"}`: true, `traces_llm_cost_total{model="failing"}`: false, `traces_llm_calls_total`: false,
	} {
		if _, notes := l.promQL("increase(" + query + "[1h])"); strings.Contains(notes, "may be too low") != warns {
			t.Errorf("%s: %q", query, notes)
		}
	}

	for i := range 3 * genai.MaxUnknown {
		l.root(time.Minute, plus(chat("m", 1, 1), fmt.Sprintf("usage.kind_%d", i), 1))
	}
	l.Push("a", false)
	if names := l.overview().UnknownAttributes; len(names) != genai.MaxUnknown {
		t.Errorf("many unknown attributes: %v", names)
	}
}

func TestStepsOfFrameworks(t *testing.T) {
	l := newLab(t)
	adk := func(question, answer string, children ...node) node {
		return node{"call_llm", attributes{
			"gen_ai.request.model":          "m",
			"gcp.vertex.agent.llm_request":  `{"contents":[{"role":"user","parts":[{"text":"` + question + `"}]}]}`,
			"gcp.vertex.agent.llm_response": `{"content":{"role":"model","parts":[{"text":"` + answer + `"}]}}`,
		}, append([]node{span(chat("m", 10, 2))}, children...)}
	}
	for want, nodes := range map[string][]node{
		"user: List the files\n<tool_call Bash ls linked>": {{"claude_code.interaction", attributes{"user_prompt": "List the files"}, []node{
			{"claude_code.llm_request", attributes{"gen_ai.request.model": "m", "input_tokens": 1, "output_tokens": 1}, nil},
			{"claude_code.tool", attributes{"tool_name": "Bash", "full_command": "ls"}, []node{{"claude_code.tool.execution", attributes{"tool_name": "Bash"}, nil}}},
		}}},
		"user: A\nassistant: B\nuser: C\nassistant: D": {adk("A", "B", span(attributes{"gen_ai.operation.name": "invoke_agent"}, adk("C", "D")))},
		"<tool_call f {} 7 linked>": {span(attributes{
			"gen_ai.operation.name": "framework", "spring.ai.kind": "tool_call",
			"spring.ai.tool.definition.name": "f", "spring.ai.tool.call.arguments": "{}", "spring.ai.tool.call.result": "7",
		})},
	} {
		root := l.tree("u", "", nodes)
		l.Push("a", false)
		if got := script(l.transcript("trace", root.TraceID().String())); got != want {
			t.Errorf("got\n%s\nwant\n%s", got, want)
		}
	}
}
