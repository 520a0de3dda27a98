package genai

import (
	"regexp"
	"strings"
	"time"

	"github.com/clewtrace/clew/storage/tenant/prices"
)

// Prices finds the prices of the spans of one request, and caches them. It is not safe for concurrent use.
type Prices struct {
	*prices.List
	known map[priceKey]minutePrice
}

// NewPrices returns the Prices of a list, which may be nil.
func NewPrices(list *prices.List) *Prices { return &Prices{list, map[priceKey]minutePrice{}} }

type priceKey struct {
	provider, requested, answered string
	minute                        uint64
}

// minutePrice is the price at the start of a minute. changes is set if that at its end differs.
type minutePrice struct {
	prices.Price
	priced, changes bool
}

// maxKnownPrices bounds the memory of Prices. When it is full, it starts again.
const maxKnownPrices = 1024

func (p *Prices) of(s *Span) (prices.Price, bool) {
	const minute = uint64(time.Minute)
	at := func(nanos uint64) (prices.Price, bool) {
		return priceOf(p.List, time.Unix(0, int64(nanos)), s.Provider, s.RequestModel, s.ResponseModel)
	}
	key := priceKey{s.Provider, s.RequestModel, s.ResponseModel, s.Start / minute}
	known, ok := p.known[key]
	if !ok {
		known.Price, known.priced = at(key.minute * minute)
		last, lastPriced := at((key.minute+1)*minute - 1)
		known.changes = last != known.Price || lastPriced != known.priced
		if len(p.known) == maxKnownPrices {
			clear(p.known)
		}
		p.known[key] = known
	}
	if known.changes {
		return at(s.Start)
	}
	return known.Price, known.priced
}

// priceOf returns the price of the model that has answered. The requested name stands in for it only if it may
// mean that model, because a router or a fallback can answer with one that costs far more.
func priceOf(list *prices.List, at time.Time, provider, requested, answered string) (prices.Price, bool) {
	p, ok := list.Of(at, provider, answered)
	if ok {
		return p, true
	}
	p, ok = list.Of(at, provider, requested)
	if !ok || answered != "" && namesAnotherModel(requested, answered) {
		return prices.Price{}, false
	}
	return p, true
}

var (
	// vendorPrefix matches what stands before a model's name, such as openai/ or us.anthropic.
	vendorPrefix = regexp.MustCompile(`^(?:.*/)?(?:[a-z_-]+\.)*`)
	// vendorsName matches the names that vendors give to models: a family, then numbers and the words for variants.
	// Any other name is taken for the alias of a deployment.
	vendorsName = regexp.MustCompile(`^(?:gpt|chatgpt|o\d|claude|gemini|gemma|llama|mistral|mixtral|codestral|command|deepseek|grok|qwen|nova|phi|text-embedding)` +
		`(?:[-.:@]?[rv]?\d[a-z\d]*|[-:](?:mini|nano|micro|small|medium|large|lite|flash|turbo|pro|plus|max|haiku|sonnet|opus|r|ada|` +
		`chat|instruct|reasoner|codex|audio|realtime|vision|preview|exp|latest))*$`)
	// snapshot matches the parts of a name that differ between the versions of one model.
	snapshot = regexp.MustCompile(`[-@:](?:20\d\d-\d\d-\d\d|\d\d-\d\d(?:\d\d)?|\d{3,}|v\d:\d|v1|0|latest|preview|exp)\b|\.0\b`)
	// separators differ between providers, as in gpt-35-turbo and gpt-3.5-turbo.
	separators = strings.NewReplacer("-", "", ".", "", ":", "", "_", "")
)

// namesAnotherModel reports whether the requested name is neither an alias nor a version of the model that has answered.
func namesAnotherModel(requested, answered string) bool {
	bare := func(name string) string {
		return vendorPrefix.ReplaceAllString(strings.ToLower(strings.TrimSpace(name)), "")
	}
	model := func(name string) string { return separators.Replace(snapshot.ReplaceAllString(bare(name), "")) }
	return vendorsName.MatchString(bare(requested)) && model(requested) != model(answered)
}
