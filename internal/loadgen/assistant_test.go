package loadgen

import (
	"bytes"
	"slices"
	"testing"
)

func TestAssistantLeavesTheShopAlone(t *testing.T) {
	generate := func(assistant bool) (g *Generator, shop [][]byte, own int64) {
		cfg := DefaultConfig()
		cfg.Spans, cfg.SpansPerSecond, cfg.Assistant = 20_000, 1000, assistant
		g, err := New(cfg)
		if err != nil {
			t.Fatal(err)
		}
		for r, ok := g.Next(nil); ok; r, ok = g.Next(nil) {
			if !bytes.Contains(r.Body, []byte("gen_ai.")) {
				shop = append(shop, r.Body)
				continue
			}
			spans, err := NewDecoder().Decode(r.Body)
			if err != nil || len(spans) != r.Spans || spans[0].EndTime().UnixNano() > r.Clock {
				t.Fatalf("%d of %d spans, or they end after they are sent: %v", len(spans), r.Spans, err)
			}
			own += int64(r.Spans)
		}
		return g, shop, own
	}
	plain, want, none := generate(false)
	g, got, own := generate(true)
	if !slices.EqualFunc(got, want, bytes.Equal) {
		t.Error("the shop's requests differ")
	}
	if none != 0 || own < 100 || g.Services()[AssistantService] != own || g.Stats().Spans != plain.Stats().Spans+own {
		t.Errorf("%d and %d spans of the assistant; %+v", none, own, g.Stats())
	}
}
