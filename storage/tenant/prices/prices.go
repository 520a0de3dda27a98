// Package prices reads the operator's price list for language models, which is limits.prices_file.
package prices

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/internal/configfile"
)

// DefaultCurrency is the currency of a list that names none, and of the costs that spans report.
const DefaultCurrency = "USD"

// Price is what one token of each type costs.
type Price struct{ Input, CacheRead, CacheWrite, Output, Reasoning float64 }

// List is an immutable price list. A nil List has no prices.
type List struct {
	currency string
	exact    map[string][]entry // by model
	prefixes []entry
}

type entry struct {
	model, provider string
	from            time.Time
	Price
}

type file struct {
	Currency string      `yaml:"currency"`
	Models   []fileEntry `yaml:"models"`
}

// fileEntry has prices per million tokens.
type fileEntry struct {
	Model      string   `yaml:"model"`
	Provider   string   `yaml:"provider"`
	From       string   `yaml:"from"`
	Input      *float64 `yaml:"input"`
	CacheRead  *float64 `yaml:"cache_read"`
	CacheWrite *float64 `yaml:"cache_write"`
	Output     *float64 `yaml:"output"`
	Reasoning  *float64 `yaml:"reasoning"`
}

// Parse reads a price list in YAML or JSON.
func Parse(text []byte) (*List, error) {
	var f file
	if err := configfile.Decode(text, &f, configfile.Environment); err != nil {
		return nil, err
	}
	l := &List{currency: strings.ToUpper(strings.TrimSpace(f.Currency)), exact: map[string][]entry{}}
	seen := map[entry]bool{}
	for i := range f.Models {
		e, err := f.Models[i].compile()
		key := entry{model: e.model, provider: e.provider, from: e.from}
		if err == nil && seen[key] {
			err = errors.New("appears twice: give one of them a provider, or a date in from")
		}
		if err != nil {
			return nil, fmt.Errorf("models[%d] (%.80q): %w", i, f.Models[i].Model, err)
		}
		seen[key] = true
		if prefix, ok := strings.CutSuffix(e.model, "*"); ok {
			e.model = prefix
			l.prefixes = append(l.prefixes, e)
		} else {
			l.exact[e.model] = append(l.exact[e.model], e)
		}
	}
	slices.SortFunc(l.prefixes, mostSpecificFirst)
	for _, entries := range l.exact {
		slices.SortFunc(entries, mostSpecificFirst)
	}
	return l, nil
}

func mostSpecificFirst(a, b entry) int {
	return cmp.Or(len(b.model)-len(a.model), len(b.provider)-len(a.provider), b.from.Compare(a.from))
}

func normalize(name string) string { return strings.ToLower(strings.TrimSpace(name)) }

func (f *fileEntry) compile() (e entry, err error) {
	e.model, e.provider = normalize(f.Model), normalize(f.Provider)
	switch {
	case e.model == "":
		return e, errors.New("model is missing")
	case strings.Contains(strings.TrimSuffix(e.model, "*"), "*"):
		return e, errors.New("* is allowed only at the end of model")
	case f.Input == nil || f.Output == nil:
		return e, errors.New("want input and output, as prices per million tokens; write 0 for tokens that are free")
	}
	if from := strings.TrimSpace(f.From); from != "" {
		if e.from, err = time.Parse(time.DateOnly, from); err != nil {
			e.from, err = time.Parse(time.RFC3339, from)
		}
		if err != nil {
			return e, fmt.Errorf("from: %.40q: want a date such as 2026-03-01, or a time such as 2026-03-01T08:00:00Z", from)
		}
		e.from = e.from.UTC()
	}
	perToken := func(perMillion *float64) float64 {
		if v := *perMillion; v < 0 || math.IsNaN(v) || math.IsInf(v, 0) {
			err = fmt.Errorf("%v is not a price: want 0 or more", v)
		}
		return *perMillion / 1e6
	}
	e.Price = Price{
		Input: perToken(f.Input), CacheRead: perToken(cmp.Or(f.CacheRead, f.Input)), CacheWrite: perToken(cmp.Or(f.CacheWrite, f.Input)),
		Output: perToken(f.Output), Reasoning: perToken(cmp.Or(f.Reasoning, f.Output)),
	}
	return e, err
}

// Currency returns the unit of the prices.
func (l *List) Currency() string {
	if l == nil || l.currency == "" {
		return DefaultCurrency
	}
	return l.currency
}

// Of returns the price of a call at a time. It tries the names of the model in order.
func (l *List) Of(at time.Time, provider string, models ...string) (Price, bool) {
	if l == nil {
		return Price{}, false
	}
	provider = normalize(provider)
	applies := func(e *entry) bool {
		// Some frameworks add the provider's API, as in openai.chat.
		api, ok := strings.CutPrefix(provider, e.provider)
		return (e.provider == "" || ok && (api == "" || api[0] == '.')) && !at.Before(e.from)
	}
	for _, model := range models {
		if e := l.find(normalize(model), applies); e != nil {
			return e.Price, true
		}
	}
	return Price{}, false
}

// maxPrefixes is more than any real name has, and bounds the work for others.
const maxPrefixes = 8

// find returns the entry of a model, or nil. It tries the whole name, and then the name without each further prefix of
// a provider. Each time, an entry with that name wins over one without its version or date, and that over one with *.
func (l *List) find(model string, applies func(*entry) bool) *entry {
	if model == "" {
		return nil
	}
	first := func(entries []entry, name string, longerThan int) *entry {
		for i := range entries {
			if e := &entries[i]; len(e.model) > longerThan && strings.HasPrefix(name, e.model) && applies(e) {
				return e
			}
		}
		return nil
	}
	name := model
	for range maxPrefixes {
		plain := withoutVersion(name)
		for _, exact := range []string{name, strings.TrimSuffix(name, ":0"), plain, WithoutDate(plain)} {
			if e := first(l.exact[exact], name, 0); e != nil {
				return e
			}
		}
		// mistral* is not meant for the provider in mistral/codestral, unless nothing else matches.
		prefix := prefixLength(name)
		if e := first(l.prefixes, name, max(0, prefix-1)); e != nil {
			return e
		}
		if prefix == 0 {
			break
		}
		name = name[prefix:]
	}
	return first(l.prefixes, model, -1)
}

// prefixLength returns the length of the provider, the region or the folder that a name starts with, such as openai/,
// openai: or us., or 0. A fine-tuned model, ft:…, does not have the price of its base.
func prefixLength(name string) int {
	if slash := strings.IndexByte(name, '/'); slash >= 0 {
		return slash + 1
	}
	rest := strings.TrimLeft(name, "abcdefghijklmnopqrstuvwxyz_-")
	if rest == "" || rest[0] != '.' && rest[0] != ':' || strings.HasPrefix(name, "ft:") {
		return 0
	}
	return len(name) - len(rest) + 1
}

// version matches what Amazon Bedrock, Gemini, Claude Code and aliases add to the name of a model.
var version = regexp.MustCompile(`(-v\d:\d|-v1|-00\d|-latest)?(\[1m\])?$`)

func withoutVersion(model string) string {
	tail := max(0, len(model)-len("-latest[1m]"))
	return model[:tail+version.FindStringIndex(model[tail:])[0]]
}

var snapshotDate = regexp.MustCompile(`[-@]20\d\d-?[01]\d-?[0-3]\d$`)

// WithoutDate removes the date of a model's snapshot from its name: gpt-4o-2024-08-06 becomes gpt-4o.
func WithoutDate(model string) string {
	tail := max(0, len(model)-len("-2024-08-06"))
	if at := snapshotDate.FindStringIndex(model[tail:]); at != nil && tail+at[0] > 0 {
		return model[:tail+at[0]]
	}
	return model
}
