package conf

import (
	"fmt"
	"reflect"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/clewtrace/clew/internal/setting"
)

// decoder reads nodes into the fields of one struct.
type decoder struct {
	fields  []setting.Field
	keys    map[string]*setting.Field
	file    string // empty for a --set assignment
	env     Lookup // nil: variables are not expanded
	origins Origins
	errs    []error
	doubter Doubter  // may be nil
	doubts  []string // about the key that is being read
}

func newDecoder(dst any, file string) *decoder {
	d := &decoder{fields: setting.Fields(dst), keys: map[string]*setting.Field{}, file: file, origins: Origins{}}
	d.doubter, _ = dst.(Doubter)
	for i := range d.fields {
		d.keys[d.fields[i].Key] = &d.fields[i]
	}
	return d
}

func cutAssignment(s string) (key, value string, ok bool) {
	key, value, ok = strings.Cut(s, "=")
	key = strings.TrimSpace(key)
	return key, value, ok && key != ""
}

// place returns a node's location, for errors and Origins.
func (d *decoder) place(n *yaml.Node) string {
	if d.file == "" {
		return "--set"
	}
	return fmt.Sprintf("%s line %d", d.file, n.Line)
}

func (d *decoder) fail(key string, n *yaml.Node, format string, args ...any) {
	at := d.place(n)
	switch {
	case d.file == "":
		at += " " + key
	case key != "":
		at = key + " in " + at
	}
	d.errs = append(d.errs, fmt.Errorf("%s: %s", at, fmt.Sprintf(format, args...)))
}

// unknown is the error for a key that does not exist.
func (d *decoder) unknown(key string, n *yaml.Node) error {
	err := fmt.Errorf("unknown key %.200s in %s", key, d.place(n))
	if near := nearest(key, d.fields); near != "" {
		return fmt.Errorf("%w; did you mean %s?", err, near)
	}
	section := key[:strings.LastIndexByte(key, '.')+1]
	return fmt.Errorf("%w; valid keys are %s", err, strings.Join(d.names(section), ", "))
}

// names returns the names of the keys in the section with the given prefix.
func (d *decoder) names(prefix string) (out []string) {
	for _, f := range d.fields {
		if name, ok := strings.CutPrefix(f.Key, prefix); ok && !strings.Contains(name, ".") {
			out = append(out, name)
		}
	}
	return out
}

// example returns one key of a section, for error messages.
func (d *decoder) example(section string) string {
	for _, f := range d.fields {
		if !f.Section && strings.HasPrefix(f.Key, section+".") {
			return f.Key
		}
	}
	return section
}

// resolve follows an alias, so that its target is decoded in its place. Decoding terminates because the
// struct has finite depth.
func resolve(n *yaml.Node) *yaml.Node {
	if n.Kind == yaml.AliasNode {
		return n.Alias
	}
	return n
}

func null(n *yaml.Node) bool { return n.Kind == yaml.ScalarNode && n.Tag == "!!null" }

// section reads a mapping into the keys below a prefix, "" or one that ends in
// a dot.
func (d *decoder) section(prefix string, n *yaml.Node) {
	n = resolve(n)
	if null(n) {
		return // a section with nothing in it
	}
	if n.Kind != yaml.MappingNode {
		d.fail(strings.TrimSuffix(prefix, "."), n, "want a section with keys such as %s, not %s", d.names(prefix)[0], describe(n))
		return
	}
	lines := map[string]int{}
	for i := 0; i+1 < len(n.Content); i += 2 {
		k, v := n.Content[i], n.Content[i+1]
		if k.Kind != yaml.ScalarNode || k.Tag == "!!merge" {
			d.fail(strings.TrimSuffix(prefix, "."), k, "%s: want the name of a key", describe(k))
			continue
		}
		key := prefix + k.Value
		if line, twice := lines[k.Value]; twice {
			d.fail(key, k, "the key appears twice, first in line %d", line)
			continue
		}
		lines[k.Value] = k.Line
		f := d.keys[key]
		switch {
		case f == nil:
			d.errs = append(d.errs, d.unknown(key, k))
		case strings.Contains(k.Value, "."):
			d.fail(key, k, "dotted keys work only with --set; in a file, nest each section on its own line")
		default:
			d.value(f, v)
		}
	}
}

// value reads a node into one field.
func (d *decoder) value(f *setting.Field, n *yaml.Node) {
	place := n
	n = resolve(n)
	if n.Style&yaml.TaggedStyle != 0 {
		d.fail(f.Key, place, "YAML tags such as %s are not supported", n.Tag)
		return
	}
	before := len(d.errs)
	d.doubts = nil
	switch v := f.Value; {
	case f.Section:
		d.section(f.Key+".", n)
		return
	case v.Kind() == reflect.Slice:
		d.list(f, n)
	case v.Kind() == reflect.Map:
		d.dict(f, n)
	default:
		if doubt := d.scalar(f, v, n); doubt != "" {
			d.doubts = append(d.doubts, doubt)
		}
	}
	if len(d.errs) == before {
		d.origins[f.Key] = d.place(place)
	}
	if d.doubter != nil {
		d.doubter.Doubt(f.Key, d.doubts)
	}
}

// list decodes a list. Null is an empty list.
func (d *decoder) list(f *setting.Field, n *yaml.Node) {
	if n.Kind != yaml.SequenceNode && !null(n) {
		d.fail(f.Key, n, "want %s such as [a, b], not %s", article(f.Type()), describe(n))
		return
	}
	out := reflect.MakeSlice(f.Value.Type(), len(n.Content), len(n.Content))
	for i, e := range n.Content {
		d.scalar(f, out.Index(i), resolve(e))
	}
	f.Value.Set(out)
}

// dict decodes a map. Null is an empty map, unless it would drop entries that protect data.
func (d *decoder) dict(f *setting.Field, n *yaml.Node) {
	if n.Kind != yaml.MappingNode && !null(n) {
		d.fail(f.Key, n, "want %s such as {name: value}, not %s", article(f.Type()), describe(n))
		return
	}
	if null(n) && f.MayBeDoubted() && f.Value.Len() > 0 {
		d.doubts = append(d.doubts, "has no value, and would drop the earlier entries: write {} for that. Until then, a server keeps them")
		return
	}
	out := reflect.MakeMap(f.Value.Type())
	for i := 0; i+1 < len(n.Content); i += 2 {
		k := n.Content[i]
		if k.Kind != yaml.ScalarNode || k.Tag == "!!merge" {
			d.fail(f.Key, k, "%s: want a name", describe(k))
			continue
		}
		name := reflect.ValueOf(k.Value)
		if out.MapIndex(name).IsValid() {
			d.fail(f.Key, k, "%s appears twice", k.Value)
			continue
		}
		e := reflect.New(out.Type().Elem()).Elem()
		if doubt := d.scalar(f, e, resolve(n.Content[i+1])); doubt != "" {
			d.doubts = append(d.doubts, k.Value+": "+doubt)
		}
		out.SetMapIndex(name, e)
	}
	f.Value.Set(out)
}

// scalar decodes one value. Only the target type determines how the text is parsed, never YAML's own
// typing, so "no" stays a string in a string field. It returns the result of setting.Field.Doubt.
func (d *decoder) scalar(f *setting.Field, v reflect.Value, n *yaml.Node) (doubt string) {
	if n.Kind != yaml.ScalarNode {
		d.fail(f.Key, n, "want %s, not %s", article(setting.TypeOf(v.Type())), describe(n))
		return ""
	}
	if null(n) {
		d.fail(f.Key, n, "has no value; want %s", article(setting.TypeOf(v.Type())))
		return ""
	}
	text := n.Value
	if d.env != nil {
		var err error
		if text, err = expand(text, d.env); err != nil {
			d.fail(f.Key, n, "%v", err)
			return ""
		}
	}
	if err := f.Set(v, text, d.file); err != nil {
		if v.Type() == reflect.TypeFor[setting.Secret]() {
			d.fail(f.Key, n, "%v", err)
			return ""
		}
		d.fail(f.Key, n, "%.80q: %v", setting.HideInValue(text), err)
		return ""
	}
	return f.Doubt(v, text)
}

// describe says in words what a node is.
func describe(n *yaml.Node) string {
	switch n.Kind {
	case yaml.MappingNode:
		return "a section"
	case yaml.SequenceNode:
		return "a list"
	case yaml.AliasNode:
		return "*" + n.Value
	}
	return fmt.Sprintf("%.80q", setting.HideInValue(n.Value))
}

// article prefixes a type name with "a" or "an", except for "bytes".
func article(words string) string {
	switch {
	case words == "bytes":
		return words
	case strings.HasPrefix(words, "i"):
		return "an " + words
	}
	return "a " + words
}
