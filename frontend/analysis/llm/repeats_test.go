package llm_test

import (
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/analysis/genai"
	"github.com/clewtrace/clew/storage/storagetest/spans"
)

func TestSiblingsForOneCall(t *testing.T) {
	const (
		input      = "gen_ai.usage.input_tokens"
		output     = "gen_ai.usage.output_tokens"
		httpStatus = "http.response.status_code"
	)
	used := attributes{input: 100, output: 10}
	one := genai.Usage{Calls: 1, Tokens: genai.Tokens{Input: 100, Output: 10}, Cost: 200}
	for name, c := range map[string]struct {
		innerScope   string
		outer, inner attributes
		want         genai.Usage
	}{
		"two libraries":            {"sdk", used, used, one},
		"only the outer has usage": {"sdk", used, nil, one},
		"concurrent calls":         {"wrapper", used, used, genai.Usage{Calls: 2, Tokens: genai.Tokens{Input: 200, Output: 20}, Cost: 400}},
		"failure without a status": {"sdk", nil, attributes{httpStatus: 503}, genai.Usage{Calls: 1, Errors: 1}},
		"refusal":                  {"sdk", attributes{httpStatus: 429}, nil, genai.Usage{Calls: 1, Refused: 1}},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLab(t)
			root := l.root(time.Minute, nil)
			add := func(id uint64, scope string, margin time.Duration, more attributes) {
				s := l.Next.Add(spans.Span{Trace: root.TraceID(), ID: spans.ID(id), Parent: root.SpanID(), Service: "app", Scope: scope, Kind: ptrace.SpanKindClient,
					Start: l.start.Add(time.Minute + margin), Duration: time.Second - 2*margin, Attributes: more})
				spans.Put(s.Attributes(), attributes{"gen_ai.provider.name": "openai", "gen_ai.request.model": "gpt-4o-mini"})
			}
			add(100, c.innerScope, time.Millisecond, c.inner)
			add(101, "wrapper", 0, c.outer)
			l.Push("a", false)
			if got := l.overview().Total.Usage; got != c.want {
				t.Errorf("the overview has %+v, want %+v", got, c.want)
			}
			if got := l.transcript("trace", root.TraceID().String()).Total; got != c.want {
				t.Errorf("the trace has %+v, want %+v", got, c.want)
			}
		})
	}
}
