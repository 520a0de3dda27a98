package genai

import (
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/clewtrace/clew/storage/dialect"
	"github.com/clewtrace/clew/storage/semconv"
)

// Tokens counts tokens. Input includes CacheRead and CacheWrite, and Output includes Reasoning.
type Tokens struct {
	Input      float64 `json:"input"`
	Output     float64 `json:"output"`
	CacheRead  float64 `json:"cacheRead,omitempty"`
	CacheWrite float64 `json:"cacheWrite,omitempty"`
	Reasoning  float64 `json:"reasoning,omitempty"`
}

// Total returns the number of all tokens.
func (t Tokens) Total() float64 { return t.Input + t.Output }

// UncachedInput returns the input tokens that were neither read from a cache nor written to it.
func (t Tokens) UncachedInput() float64 { return max(0, t.Input-t.CacheRead-t.CacheWrite) }

func (t Tokens) combine(o Tokens, f func(a, b float64) float64) Tokens {
	return Tokens{f(t.Input, o.Input), f(t.Output, o.Output), f(t.CacheRead, o.CacheRead), f(t.CacheWrite, o.CacheWrite), f(t.Reasoning, o.Reasoning)}
}

// beyond returns the tokens that o does not have.
func (t Tokens) beyond(o Tokens) Tokens {
	return t.combine(o, func(a, b float64) float64 { return max(0, a-b) })
}

// countsState says what is known about the tokens of a call. A higher state knows more.
type countsState uint8

const (
	countsMissing countsState = iota
	// countsZero is right for an answer from a cache. But many senders also write 0 if the model has reported nothing.
	countsZero
	// countsKnown also holds if the tokens count for another span.
	countsKnown
)

// maxCount is more than any call uses. A larger number is a fault of the sender, and would ruin every sum.
const maxCount = 1e12

// number returns the first possible value of a fact, and whether there is one.
func (f *fields) number(fact semconv.Fact) (float64, bool) {
	for _, name := range fact {
		attribute, key, isMember := strings.Cut(name, "#")
		text := f.get(attribute)
		if text == "" {
			continue
		}
		if isMember {
			text = member(text, key)
		}
		n, err := strconv.ParseFloat(strings.TrimSpace(text), 64)
		if err == nil && n >= 0 && n < maxCount {
			return n, true
		}
	}
	return 0, false
}

// member returns the value after a key in JSON, or in a dictionary that Python has printed. It searches instead of
// parsing, because the text may be long or cut short. Inside a JSON string the key's quotes would be escaped.
func member(text, key string) string {
	quote := `"`
	if strings.HasPrefix(text, "{'") {
		quote = "'"
	}
	for _, start := range dialect.UsageMembers {
		text = text[max(0, strings.LastIndex(text, start)):]
	}
	_, value, _ := strings.Cut(text, quote+key+quote+":")
	end := strings.IndexAny(value, ",}")
	return value[:max(0, end)]
}

// readUsage sets the span's counts. Kind is the stated one, if any.
func (s *Span) readUsage(f *fields) {
	var t Tokens
	var hasInput, hasOutput bool
	t.Input, hasInput = f.number(f.input)
	t.Output, hasOutput = f.number(f.output)
	t.CacheRead, _ = f.number(f.cacheRead)
	t.CacheWrite, _ = f.number(f.cacheWrite)
	t.Reasoning, _ = f.number(f.reasoning)
	total, hasTotal := f.number(f.total)
	if s.Kind == Embedding && !hasInput {
		t.Input, hasInput = total, hasTotal
	}

	// beside has the parts that Input and Output leave out. The total decides, where it shows them.
	var beside Tokens
	cached := t.CacheRead + t.CacheWrite
	uncached, hasUncached := f.number(f.uncached)
	if cached > t.Input || hasUncached && uncached == t.Input || s.isFrom(dialect.SendCacheBeside) {
		beside.Input = cached
	}
	if t.Reasoning > t.Output || !hasTotal && f.text(f.reasoningBeside) != "" {
		beside.Output = t.Reasoning
	}
	switch rest := total - t.Total(); {
	case rest <= 0:
	case rest == cached+t.Reasoning:
		beside.Input, beside.Output = cached, t.Reasoning
	case rest != t.Reasoning && (rest == cached || rest == t.CacheWrite):
		beside.Input = rest
	case rest >= t.Reasoning:
		beside.Output = t.Reasoning
	}

	s.Tokens = t.combine(beside, plus)
	s.unexplained = max(0, total-s.Tokens.Total())
	s.reportedCost, _ = f.number(f.cost)
	if hasInput && (hasOutput || s.Kind != Chat || hasTotal) {
		s.counts = s.stateOfReported()
	}
	for _, name := range f.unknown {
		if strings.ContainsAny(f.get(name), "123456789") {
			s.Unknown = append(s.Unknown, name)
		}
	}
}

// stateOfReported returns the state of a span that has reported its counts.
func (s *Span) stateOfReported() countsState {
	switch {
	case s.Tokens.Total() > 0:
		return countsKnown
	case s.isFrom(dialect.SendZeroForUnknown):
		return countsMissing
	}
	return countsZero
}

const (
	// MaxUnknown limits the names of unknown attributes of a span, and of an answer.
	MaxUnknown = 32
	// maxUnknownName is in bytes.
	maxUnknownName = 200
)

// isUnknownUsage reports whether an attribute seems to count something that may have a price, and Clew does not read it.
func isUnknownUsage(name string) bool {
	lower := strings.ToLower(name)
	has := func(word string) bool { return strings.Contains(lower, word) }
	if !slices.ContainsFunc(dialect.UsageWords, has) || slices.ContainsFunc(dialect.HarmlessUsageWords, has) {
		return false
	}
	_, known := slices.BinarySearch(scanned, name)
	return !known && len(name) <= maxUnknownName && utf8.ValidString(name)
}
