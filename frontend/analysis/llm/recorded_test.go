package llm_test

import (
	"os"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/analysis/genai"
	"github.com/clewtrace/clew/storage/storagetest/spans"
)

// replay pushes a recording, moved to the lab's hour. testdata/recorder/record.sh makes the recordings.
func (l *fixture) replay(name string, flush bool) {
	text, err := os.ReadFile("testdata/" + name + ".json")
	l.must(err)
	recorded, err := (&ptrace.JSONUnmarshaler{}).UnmarshalTraces(text)
	l.must(err)
	l.Next = spans.From(recorded)
	var shift pcommon.Timestamp
	for _, scope := range l.Next.ResourceSpans().At(0).ScopeSpans().All() {
		for _, s := range scope.Spans().All() {
			if shift == 0 {
				shift = pcommon.NewTimestampFromTime(l.start.Add(10*time.Minute)) - s.StartTimestamp()
			}
			s.SetStartTimestamp(s.StartTimestamp() + shift)
			s.SetEndTimestamp(s.EndTimestamp() + shift)
		}
	}
	l.Push("a", flush)
}

// TestRealInstrumentations reads the same conversation as each instrumentation of OpenAI's client records it.
// The numbers are those that testdata/recorder/model.js has answered.
func TestRealInstrumentations(t *testing.T) {
	const (
		oslo = `<tool_call get_weather {"city":"Oslo"} {"celsius":4,"sky":"rain"} linked>`
		rome = `<tool_call get_weather {"city":"Rome"} {"celsius":19,"sky":"sun"} linked>`
	)
	dialogue := func(embedded, image string) string {
		return "system: You help travellers.\nuser: How is the weather in Oslo and Rome?\nassistant: " + oslo + " " + rome +
			"\n[1 2 3]\nassistant: Oslo has 4 °C and rain. Rome has 19 °C and sun.\n" + embedded + "[1 2 3 4]\nuser: What should I pack?" + image +
			"\n[1 2 3 4 N]\nassistant: Take an umbrella to Oslo.\nsystem: Write a title.\nuser: A chat about the weather\nassistant: Weather in two cities"
	}
	for name, tt := range map[string]struct {
		script            string
		cached, reasoning float64 // OpenTelemetry's instrumentation records neither
	}{
		"opentelemetry":        {script: oslo + "\n" + rome + "\nsystem: Write a title."},
		"opentelemetry-events": {script: strings.Replace(dialogue("", ""), "N]", "5]", 1)},
		"openinference":        {strings.Replace(dialogue("input: packing list\n", " <media image https://example.com/suitcase.png>"), "N]", "6]", 1), 192, 10},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLab(t)
			l.replay(name, name != "opentelemetry")
			want := genai.Usage{Calls: 6, Errors: 1, Tokens: genai.Tokens{Input: 655, Output: 84, CacheRead: tt.cached, Reasoning: tt.reasoning},
				Cost: 650 - tt.cached/2 + 840 + 10*tt.reasoning, UnpricedTokens: 5}

			c := l.transcript("conversation", "trip-1")
			if got := script(c); got != tt.script {
				t.Errorf("the conversation is\n%s\nwant\n%s", got, tt.script)
			}
			o := l.overview()
			for what, got := range map[string]genai.Usage{"conversation": c.Total, "total": o.Total.Usage, "user": o.By["user"].Rows[0].Usage, "service": o.By["service"].Rows[0].Usage} {
				if got != want {
					t.Errorf("%s: %+v, want %+v", what, got, want)
				}
			}
			if m := o.By["model"]; m.Count != 3 || m.Rows[0].Name != "gpt-4o-mini" || m.Rows[0].Calls != 4 || o.By["user"].Rows[0].Name != "user-7" || o.By["conversation"].Rows[0].Name != "trip-1" {
				t.Errorf("%d models, the first %+v; user %+v", m.Count, m.Rows[0], o.By["user"].Rows[0])
			}
			if first := l.transcript("trace", c.Steps[0].Trace); first.Total.Tokens.Total() != 370 || !first.Steps[0].Repeats || first.Steps[0].Usage != nil {
				t.Errorf("the first trace has %+v, and its agent %+v", first.Total, first.Steps[0])
			}
			cost, notes := l.promQL("increase(traces_llm_cost_total[1h])")
			if len(cost) != 1 || cost["travel-agent gpt-4o-mini openai"] != want.Cost || !strings.Contains(notes, `"text-embedding-3-small", which has no price`) {
				t.Errorf("cost %v, notes %q", cost, notes)
			}
			tokens, _ := l.promQL("sum by (type, detail) (traces_llm_tokens_total)")
			if tokens["input"] != 655-tt.cached || tokens["input cache_read"] != tt.cached || tokens["output"] != 84-tt.reasoning || tokens["output reasoning"] != tt.reasoning {
				t.Errorf("tokens %v", tokens)
			}
		})
	}
}

// TestRealFrameworks reads one question with two tool calls as each framework records it. The model has answered with
// 300 tokens in and 70 out. The APIs of OpenAI and Google call 64 of them cached and 10 reasoning, and Anthropic's has
// read 40 from its cache and written 40. Some instrumentations record fewer of these details.
func TestRealFrameworks(t *testing.T) {
	const (
		question = "system: You help travellers.\nuser: How is the weather in Oslo and Rome?\n"
		oslo     = ` <tool_call get_weather {"city":"Oslo"} {"celsius":4,"sky":"rain"} linked>`
		calls    = "assistant:" + oslo + ` <tool_call get_weather {"city":"Rome"} {"celsius":19,"sky":"sun"} linked>`
		answer   = "\nassistant: Oslo has 4 °C and rain. Rome has 19 °C and sun."
		results  = "\ntool: <tool_result {\"celsius\":4,\"sky\":\"rain\"}>\ntool: <tool_result {\"celsius\":19,\"sky\":\"sun\"}>"
		dialogue = question + calls + "\n[1 2 3]" + answer
	)
	complete := genai.Tokens{Input: 300, Output: 70, CacheRead: 64, Reasoning: 10}
	withEmbedding := genai.Tokens{Input: 305, Output: 70, CacheRead: 64, Reasoning: 10}
	anthropic := genai.Tokens{Input: 300, Output: 70, CacheRead: 40, CacheWrite: 40}
	for name, tt := range map[string]struct {
		calls  float64
		tokens genai.Tokens
		script string // if empty, only the question and the answer are checked
	}{
		"vercel5-openai":                 {3, withEmbedding, dialogue},
		"vercel6-openai":                 {3, withEmbedding, dialogue},
		"vercel7-openai":                 {3, genai.Tokens{Input: 305, Output: 70, CacheRead: 64}, dialogue},
		"vercel5-anthropic":              {2, anthropic, dialogue},
		"vercel6-anthropic":              {2, anthropic, dialogue},
		"strands-openai":                 {2, genai.Tokens{Input: 300, Output: 70, CacheRead: 64}, strings.Replace(dialogue, oslo, "", 1)}, // it runs only the last tool of a stream
		"openllmetry-openai":             {2, genai.Tokens{Input: 300, Output: 70}, strings.ReplaceAll(dialogue, " linked", "")},
		"langchain-openinference-openai": {2, complete, question + calls + "\n[1 2 3]" + results + answer},
		"agents-openai":                  {2, complete, dialogue},
		"agents-responses":               {2, complete, strings.NewReplacer(oslo, oslo+"\nassistant:", "3]", "3 4]").Replace(dialogue)},
		"adk-gemini":                     {2, complete, strings.Replace(dialogue, "You help", "You are an agent. Your internal name is \"travel\".\n\nYou help", 1)},
		"langchain-openllmetry-openai":   {2, genai.Tokens{Input: 300, Output: 70}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLab(t)
			l.replay(name, true)
			o := l.overview()
			whole := l.transcript("trace", o.By["service"].Rows[0].Trace)
			want := genai.Usage{Calls: tt.calls, Tokens: tt.tokens, Cost: o.Total.Cost, UnpricedTokens: o.Total.UnpricedTokens}
			if o.Total.Usage != want || whole.Total != want || len(o.UnknownAttributes) > 0 {
				t.Errorf("%+v, want %+v; the trace has %+v; unknown are %v", o.Total.Usage, want, whole.Total, o.UnknownAttributes)
			}
			got := script(whole)
			if tt.script != "" && got != tt.script || tt.script == "" && strings.Count(got, question) != 1 || !strings.HasSuffix(got, answer) {
				t.Errorf("the conversation is\n%s\nwant\n%s", got, tt.script)
			}
		})
	}
}
