package limits

import (
	"errors"
	"fmt"
	"reflect"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/clewtrace/clew/internal/configfile"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/storage/tenant"
)

// layer holds overrides for some keys of Limits, parsed from YAML or JSON. Other keys keep their
// defaults.
type layer = *yaml.Node

// parse reads one document.
func parse(b []byte) (layer, error) { return configfile.Parse(b) }

// parseFile reads what a file says of tenants, by name.
func parseFile(b []byte) (map[tenant.ID]layer, error) {
	n, err := parse(b)
	if err != nil || n == nil || null(n) {
		return nil, err
	}
	if n.Kind != yaml.MappingNode {
		return nil, errors.New("want a map from tenant names to their limits")
	}
	out := map[tenant.ID]layer{}
	var errs []error
	for i := 0; i+1 < len(n.Content); i += 2 {
		id, err := tenant.Parse(n.Content[i].Value)
		if err == nil && out[id] != nil {
			err = fmt.Errorf("tenant %s appears twice", id)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("line %d: %w", n.Content[i].Line, err))
			continue
		}
		out[id] = n.Content[i+1]
	}
	return out, errors.Join(errs...)
}

func null(n *yaml.Node) bool { return n.Kind == yaml.ScalarNode && n.Tag == "!!null" }

// apply applies a document's overrides to l. It reports every error, by key.
func apply(l *Limits, n layer) error {
	if n == nil {
		return nil
	}
	a := newApplying(l)
	a.section("", n)
	l.doubts = append(l.doubts, a.doubts...)
	for _, v := range setting.CheckAll(l) {
		if a.seen[v.Key] {
			a.errs = append(a.errs, v)
		}
	}
	return errors.Join(a.errs...)
}

type applying struct {
	fields []setting.Field
	seen   map[string]bool
	values map[string]*yaml.Node
	errs   []error
	doubts []error
}

func newApplying(l *Limits) *applying {
	return &applying{fields: setting.Fields(l), seen: map[string]bool{}, values: map[string]*yaml.Node{}}
}

func (a *applying) fail(key string, n *yaml.Node, format string, args ...any) {
	if key == "" {
		key = "limits"
	}
	a.errs = append(a.errs, fmt.Errorf("line %d: %s: %s", n.Line, key, fmt.Sprintf(format, args...)))
}

// section reads a map of keys below a prefix, which is empty or ends with a dot.
func (a *applying) section(prefix string, n *yaml.Node) {
	if n.Kind == yaml.AliasNode {
		n = n.Alias
	}
	if null(n) {
		return
	}
	if n.Kind != yaml.MappingNode {
		a.fail(strings.TrimSuffix(prefix, "."), n, "want a map of keys")
		return
	}
	for i := 0; i+1 < len(n.Content); i += 2 {
		key, value := prefix+n.Content[i].Value, n.Content[i+1]
		f := a.field(key)
		switch {
		case f == nil:
			a.fail(key, n.Content[i], "there is no such limit; valid limits are %s", strings.Join(a.names(prefix), ", "))
		case a.seen[key]:
			a.fail(key, n.Content[i], "appears twice")
		case f.Section:
			a.seen[key] = true
			a.section(key+".", value)
		default:
			a.seen[key] = true
			a.value(f, value)
		}
	}
}

func (a *applying) value(f *setting.Field, n *yaml.Node) {
	if n.Kind == yaml.AliasNode {
		n = n.Alias
	}
	a.values[f.Key] = n
	if err := set(f.Value, n); err != nil {
		a.fail(f.Key, n, "%v", err)
	} else if doubt := f.Doubt(f.Value, n.Value); doubt != "" {
		a.doubts = append(a.doubts, fmt.Errorf("line %d: %s: %s", n.Line, f.Key, doubt))
	}
}

func (a *applying) field(key string) *setting.Field {
	for i := range a.fields {
		if a.fields[i].Key == key {
			return &a.fields[i]
		}
	}
	return nil
}

// names are the keys right below a prefix.
func (a *applying) names(prefix string) (out []string) {
	for i := range a.fields {
		if rest, ok := strings.CutPrefix(a.fields[i].Key, prefix); ok && !strings.Contains(rest, ".") {
			out = append(out, rest)
		}
	}
	return out
}

// set reads one value: a scalar, or a list or a map of texts.
func set(v reflect.Value, n *yaml.Node) error {
	if v.Kind() == reflect.Map {
		return setMap(v, n)
	}
	if v.Kind() != reflect.Slice {
		if n.Kind != yaml.ScalarNode || null(n) {
			return fmt.Errorf("want a value: %s", setting.TypeOf(v.Type()))
		}
		return setting.SetText(v, n.Value)
	}
	if n.Kind != yaml.SequenceNode {
		return errors.New("want a list")
	}
	list := make([]string, 0, len(n.Content))
	for _, e := range n.Content {
		if e.Kind != yaml.ScalarNode || null(e) {
			return errors.New("want a list of strings; quote any that contain a colon or a brace")
		}
		list = append(list, e.Value)
	}
	v.Set(reflect.ValueOf(list))
	return nil
}

// setMap replaces a map as a whole, because other tenants share the one that v has.
func setMap(v reflect.Value, n *yaml.Node) error {
	if n.Kind != yaml.MappingNode {
		return errors.New("want a map, such as {name: value}")
	}
	m := map[string]string{}
	for i := 0; i+1 < len(n.Content); i += 2 {
		key, value := n.Content[i], n.Content[i+1]
		if value.Kind == yaml.AliasNode {
			value = value.Alias
		}
		if key.Kind != yaml.ScalarNode || value.Kind != yaml.ScalarNode || null(value) {
			return errors.New("want one value for each name")
		}
		if _, twice := m[key.Value]; twice {
			return fmt.Errorf("%.80q appears twice", key.Value)
		}
		m[key.Value] = value.Value
	}
	v.Set(reflect.ValueOf(m))
	return nil
}
