package instrumentation

import (
	"context"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups/naming"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

const (
	// maxKeys limits the attributes that one search tests, and maxKeyBytes the length of their keys.
	maxKeys, maxKeyBytes = 30, 100
	// maxDecoded limits the traces that are read whole for a remedy.
	maxDecoded = 10
)

var keyWord = regexp.MustCompile(`[A-Z]?[a-z]+|[A-Z]+`)

// keyWords are the words of an attribute's key, in lower case. There is at least one.
type keyWords []string

func wordsOfKey(key string) keyWords {
	return strings.Split(strings.ToLower(strings.Join(keyWord.FindAllString(key, -1), " ")), " ")
}

func (w keyWords) has(any ...string) bool {
	return slices.ContainsFunc(w, func(word string) bool { return slices.Contains(any, word) })
}

func (w keyWords) endsWith(any ...string) bool { return slices.Contains(any, w[len(w)-1]) }

// names reports whether the key is that of a thing or of its name, as "queue" and "queue.name" are.
func (w keyWords) names(things ...string) bool {
	return w.endsWith(things...) || len(w) > 1 && w.endsWith("name") && w[:len(w)-1].endsWith(things...)
}

// spanKeys returns the keys of the tenant's span attributes. Without a filter, only the lists of the blocks are read.
func spanKeys(ctx context.Context, q Querier, id tenant.ID, within storage.TimeRange, filter *traceql.Filter) (keys []string, _ error) {
	found, err := q.TagNames(ctx, id, &traceql.TagNamesRequest{
		Scope: traceql.ScopeSpan, Start: within.Start, End: within.End, Filter: filter, MaxSpans: screenedSpans,
	})
	if err != nil {
		return nil, err
	}
	for _, scope := range found.Scopes {
		keys = append(keys, scope.Names...)
	}
	return slices.DeleteFunc(keys, func(key string) bool { return len(key) > maxKeyBytes }), nil
}

// keysLike returns at most maxKeys of the keys that pass a test. If the tenant has more, it takes those of some spans.
func keysLike(ctx context.Context, q Querier, id tenant.ID, within storage.TimeRange, own string, passes func(keyWords) bool) (keys []string, err error) {
	for _, filter := range []*traceql.Filter{nil, traceql.Matchers("{ " + own + " }")} {
		keys, err = spanKeys(ctx, q, id, within, filter)
		keys = slices.DeleteFunc(keys, func(key string) bool { return !passes(wordsOfKey(key)) })
		if len(keys) <= maxKeys {
			return keys, err
		}
	}
	return keys[:maxKeys], nil
}

func (c *checker) keysLike(ctx context.Context, passes func(keyWords) bool) ([]string, error) {
	return keysLike(ctx, c.q, c.tenant, c.whole().TimeRange, c.own, passes)
}

// conventionalKeys returns the keys from which Clew reads some attributes of a peer.
func conventionalKeys(of ...naming.Attribute) (keys []string) {
	for _, a := range of {
		for _, key := range naming.Attributes[a].Keys {
			keys = append(keys, derived.KeysFor(key)...)
		}
	}
	return keys
}

func field(key string) string { return "span." + strconv.Quote(key) }

func fields(keys []string) string {
	list := make([]string, len(keys))
	for i, key := range keys {
		list[i] = field(key)
	}
	return strings.Join(list, ", ")
}

// anyKey returns the TraceQL condition that one of some attributes satisfies a comparison.
func anyKey(keys []string, comparison string) string {
	terms := []string{"false"}
	for _, key := range keys {
		terms = append(terms, field(key)+" "+comparison)
	}
	return "(" + strings.Join(terms, " || ") + ")"
}

const hasText = `!= ""`

// pattern is a regular expression for a whole value. Go, TraceQL and the Collector all read it alike.
type pattern struct {
	text  string
	whole *regexp.Regexp
}

func patternOf(text string) pattern { return pattern{text, regexp.MustCompile(`^(?:` + text + `)\z`)} }

func (p pattern) comparison() string { return "=~ " + strconv.Quote(p.text) }

// decoded is a span with all that it has.
type decoded struct {
	ptrace.Span
	service string
}

// decode returns those of some spans that are in the first maxDecoded of their traces, in their order.
func (c *checker) decode(ctx context.Context, list []counted) (all []decoded, _ error) {
	var ids []trace.ID
	for _, s := range list {
		if len(ids) < maxDecoded && !slices.Contains(ids, s.trace) {
			ids = append(ids, s.trace)
		}
	}
	if len(ids) == 0 {
		return nil, nil
	}
	traces, _, err := c.q.Traces(ctx, c.tenant, ids, c.whole().TimeRange)
	if err != nil {
		return nil, err
	}
	for _, s := range list {
		at := slices.IndexFunc(traces, func(t *trace.Trace) bool { return t != nil && t.ID == s.trace })
		if at < 0 {
			continue
		}
		t := traces[at]
		i := slices.IndexFunc(t.Spans, func(own trace.Span) bool { return own.ID == s.ID && own.Start == s.Start })
		if i < 0 {
			continue
		}
		span, err := spans.Decode(t, i)
		if err != nil {
			return nil, err
		}
		all = append(all, decoded{span, t.Service(&t.Spans[i])})
	}
	return all, nil
}

// text returns an attribute of any type as text, or "".
func (d decoded) text(key string) string {
	if v, ok := d.Attributes().Get(key); ok {
		return v.AsString()
	}
	return ""
}

// keyOf returns the first key whose value is a text that passes a test, or "".
func (d decoded) keyOf(passes func(key keyWords, value string) bool) string {
	for key, v := range d.Attributes().All() {
		if v.Type() == pcommon.ValueTypeStr && v.Str() != "" && len(key) <= maxKeyBytes && passes(wordsOfKey(key), v.Str()) {
			return key
		}
	}
	return ""
}
