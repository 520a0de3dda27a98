package rulefile

import (
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"go.yaml.in/yaml/v3"

	"github.com/clewtrace/clew/internal/configfile"
	"github.com/clewtrace/clew/internal/setting"
)

const maxErrors = 20

// reader converts YAML nodes into a Set. It continues after an error, so that it can report several.
type reader struct {
	defaults Defaults
	set      *Set
	file     string
	errs     []error
	keys     map[string]int // how many rules would have this Key
	rules    int
}

func (r *reader) failf(line int, format string, args ...any) {
	r.failAt(Place{r.file, line}, format, args...)
}

func (r *reader) failAt(at Place, format string, args ...any) {
	if len(r.errs) < maxErrors {
		r.errs = append(r.errs, fmt.Errorf("%s: %s", at, fmt.Sprintf(format, args...)))
	}
}

// syntaxError reports a mistake in the YAML. If the cause is unknown, it adds a hint about the most common
// cause.
func (r *reader) syntaxError(err error) {
	bad := &configfile.Error{Text: err.Error()}
	hint := ""
	if !errors.As(err, &bad) || !bad.Explained {
		hint = `; a query that begins with { or has ": " in it, and a template, need quotes or | before them`
	}
	r.failf(max(bad.Line, 1), "%s%s", bad.Text, hint)
}

// entry is a key and value of a YAML mapping.
type entry struct {
	key   string
	line  int
	value *yaml.Node // nil: null
}

// entries returns the entries of a mapping. n may be nil.
func (r *reader) entries(n *yaml.Node, what string) (out []entry) {
	if n == nil || configfile.IsNull(n) {
		return nil
	}
	if n.Kind != yaml.MappingNode {
		r.failf(n.Line, "%s: want keys with values, written as key: value", what)
		return nil
	}
	for key, value := range configfile.Entries(n) {
		if configfile.IsNull(value) {
			value = nil
		}
		out = append(out, entry{key.Value, key.Line, value})
	}
	return out
}

// unknown reports an entry of something that has other keys, which are separated by commas.
func (r *reader) unknown(e entry, what, keys string) {
	r.failf(e.line, "%s: %s", what, configfile.UnknownKey(e.key, strings.Split(keys, ", ")))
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
