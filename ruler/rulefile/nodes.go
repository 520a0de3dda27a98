package rulefile

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"go.yaml.in/yaml/v3"

	"github.com/clewtrace/clew/internal/configfile"
	"github.com/clewtrace/clew/internal/setting"
)

const (
	maxErrors = 20
	// maxVisited limits the size of a file with its aliases expanded: bytes of text, plus an overhead per
	// node.
	maxVisited = 8 * MaxBytes
	maxMerges  = 16 // maximum nesting of YAML merge keys
)

// reader converts YAML nodes into a Set. It continues after an error, so that it can report several.
type reader struct {
	defaults Defaults
	set      *Set
	file     string
	errs     []error
	keys     map[string]int // how many rules would have this Key
	rules    int
	visited  int
}

func (r *reader) failf(line int, format string, args ...any) {
	r.failAt(Place{r.file, line}, format, args...)
}

func (r *reader) failAt(at Place, format string, args ...any) {
	if len(r.errs) < maxErrors {
		r.errs = append(r.errs, fmt.Errorf("%s: %s", at, fmt.Sprintf(format, args...)))
	}
}

// syntaxError reports a YAML syntax error. If the cause is unknown, it adds a hint about the most common
// cause.
func (r *reader) syntaxError(err error) {
	bad := &configfile.Error{Text: err.Error()}
	hint := ""
	if !errors.As(err, &bad) || !bad.Explained {
		hint = `; a query that begins with { or has ": " in it, and a template, need quotes or | before them`
	}
	r.failf(max(bad.Line, 1), "no YAML: %s%s", bad.Text, hint)
}

// resolve follows an alias. It returns nil for null, and once maxVisited is exceeded.
func (r *reader) resolve(n *yaml.Node) *yaml.Node {
	if n.Kind == yaml.AliasNode {
		n = n.Alias
	}
	if r.visited > maxVisited {
		return nil
	}
	if r.visited += 16 + len(n.Value) + len(n.Content); r.visited > maxVisited {
		r.failf(n.Line, "with its aliases written out, this is more than %s", setting.Bytes(maxVisited))
		return nil
	}
	if n.Kind == yaml.ScalarNode && n.Tag == "!!null" {
		return nil
	}
	return n
}

// entry is a key and value of a YAML mapping.
type entry struct {
	key   string
	line  int
	value *yaml.Node // nil: null
}

func (r *reader) entries(n *yaml.Node, what string) []entry { return r.merged(n, what, 0) }

// merged returns the entries of a mapping, followed by the entries that its merge keys (<<) add.
func (r *reader) merged(n *yaml.Node, what string, depth int) (out []entry) {
	if n == nil {
		return nil
	}
	if n = r.resolve(n); n == nil {
		return nil
	}
	if n.Kind != yaml.MappingNode || depth > maxMerges {
		r.failf(n.Line, "%s: want keys with values", what)
		return nil
	}
	var more []*yaml.Node
	seen := map[string]bool{}
	for pair := range slices.Chunk(n.Content, 2) {
		key, value := pair[0], r.resolve(pair[1])
		switch {
		case key.Tag == "!!merge" && value != nil && value.Kind == yaml.SequenceNode:
			more = append(more, value.Content...)
		case key.Tag == "!!merge":
			more = append(more, value)
		case seen[key.Value]:
			r.failf(key.Line, "%.80s appears twice; is a - missing before an item of a list?", key.Value)
		default:
			seen[key.Value] = true
			out = append(out, entry{key.Value, key.Line, value})
		}
	}
	for _, m := range more {
		for _, e := range r.merged(m, what, depth+1) {
			if !seen[e.key] {
				seen[e.key] = true
				out = append(out, e)
			}
		}
	}
	return out
}

func (r *reader) unknown(e entry, what, keys string) {
	r.failf(e.line, "%s has no key %.80q; it has %s", what, e.key, keys)
}

func (r *reader) list(e entry) []*yaml.Node {
	if e.value == nil {
		return nil
	}
	if e.value.Kind != yaml.SequenceNode {
		r.failf(e.line, "%s: want a list, with a - before each item", e.key)
		return nil
	}
	return e.value.Content
}

func (r *reader) text(e entry) string {
	if e.value == nil {
		return ""
	}
	if e.value.Kind != yaml.ScalarNode {
		r.failf(e.line, "%.80s: want a string; one that begins with { or [ needs quotes", e.key)
	}
	return e.value.Value
}

// duration parses a duration in the syntax of Prometheus or of Clew's configuration.
func (r *reader) duration(e entry) time.Duration {
	text := strings.TrimSpace(r.text(e))
	if d, err := model.ParseDuration(text); err == nil || text == "" {
		return time.Duration(d)
	}
	d, err := setting.ParseDuration(text)
	if err != nil || d < 0 {
		r.failf(e.line, "%s: %.80q: want a duration such as 300ms, 5m, 1h30m or 30d", e.key, text)
		return 0
	}
	return d
}

func (r *reader) number(e entry) int {
	text := r.text(e)
	n, err := strconv.ParseUint(text, 10, 31)
	if err != nil && text != "" {
		r.failf(e.line, "%s: %.80q: want a whole number from 0", e.key, text)
	}
	return int(n)
}

func (r *reader) boolean(e entry) (b bool) {
	if e.value == nil || setting.SetText(reflect.ValueOf(&b).Elem(), e.value.Value) != nil && e.value.Decode(&b) != nil {
		r.failf(e.line, "%s: want true or false", e.key)
	}
	return b
}

// labels reads labels or annotations. If check is not nil, it validates each value.
func (r *reader) labels(e entry, check func(string) error) labels.Labels {
	m := map[string]string{}
	for _, l := range r.entries(e.value, e.key) {
		m[l.key] = r.text(l)
		if l.key == "" || l.key == model.MetricNameLabel {
			r.failf(l.line, "%s: %q cannot be a name", e.key, l.key)
		}
		if check == nil {
			continue
		}
		if err := check(m[l.key]); err != nil {
			r.failf(l.line, "%s: %.80s: %v", e.key, l.key, err)
		}
	}
	return labels.FromMap(m)
}
