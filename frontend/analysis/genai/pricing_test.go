package genai

import (
	"fmt"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/tenant/prices"
)

func TestPriceOfTheRequestedModel(t *testing.T) {
	for _, c := range []struct {
		requested, answered string
		priced              bool
	}{
		{"gpt-4o", "", true},
		{"gpt-4o", "gpt-4o-2024-08-06", true},
		{"gpt-4", "gpt-4-0613", true},
		{"gpt-35-turbo", "gpt-3.5-turbo-0125", true},
		{"gpt-4-turbo-preview", "gpt-4-turbo-2024-04-09", true},
		{"claude-sonnet-4-0", "claude-sonnet-4-20250514", true},
		{"us.anthropic.claude-3-haiku-20240307-v1:0", "claude-3-haiku-20240307", true},
		{"mistral-large-latest", "mistral-large-2411", true},
		{"gemini-2.5-pro", "models/gemini-2.5-pro-preview-05-06", true},
		{"support-bot", "gpt-4o-2024-08-06", true},
		{"gpt4-prod", "gpt-4o", true},
		{"gpt-4o", "o1-pro", false},
		{"openai/GPT-4o", "claude-opus-4", false},
		{"gpt-4o-mini", "gpt-4o", false},
		{"o1", "o1-pro-2025-03-19", false},
		{"claude-3-5-haiku-latest", "claude-3-5-sonnet-20241022", false},
	} {
		list, err := prices.Parse(fmt.Appendf(nil, "models: [{model: %q, input: 1, output: 1}]", c.requested))
		if err != nil {
			t.Fatal(err)
		}
		if _, priced := priceOf(list, time.Now(), "", c.requested, c.answered); priced != c.priced {
			t.Errorf("%s, answered by %s: priced is %t", c.requested, c.answered, priced)
		}
	}
}

func TestCachedPricesFollowAChange(t *testing.T) {
	list, err := prices.Parse([]byte(`models: [{model: m, input: 1e6, output: 0}, {model: m, from: "2026-03-01T08:00:30Z", input: 2e6, output: 0}]`))
	if err != nil {
		t.Fatal(err)
	}
	p, change := NewPrices(list), time.Date(2026, 3, 1, 8, 0, 30, 0, time.UTC)
	for after, want := range map[time.Duration]float64{-time.Hour: 1, -1: 1, 0: 2, time.Second: 2, time.Minute: 2} {
		s := Span{RequestModel: "m", Start: uint64(change.Add(after).UnixNano()), Tokens: Tokens{Input: 1}}
		if got := s.Usage(p).Cost; got != want {
			t.Errorf("%v after the change: %v, want %v", after, got, want)
		}
	}
}
