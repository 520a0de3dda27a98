package configfile

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/clewtrace/clew/internal/setting"
)

// maxErrors is how many mistakes of one file are reported.
const maxErrors = 20

// Decode reads a file with one YAML document into dst, a pointer. Struct fields have yaml tags
// without the inline option. An unknown key is an error. Numbers, booleans and durations are
// read as in the main configuration, with or without quotes.
func Decode(file []byte, dst any) error { return decode(file, dst, true) }

// DecodeForeign is [Decode] for the file of another program. It ignores unknown keys, and an
// empty file leaves dst unchanged.
func DecodeForeign(file []byte, dst any) error {
	if err := decode(file, dst, false); !errors.Is(err, ErrEmpty) {
		return err
	}
	return nil
}

func decode(file []byte, dst any, strict bool) error {
	root, err := Parse(file)
	if err != nil {
		return err
	}
	if root == nil {
		return ErrEmpty
	}
	c := converter{strict: strict, done: map[conversion]*yaml.Node{}}
	root = c.convert(root, reflect.TypeOf(dst), "")
	if len(c.errs) > 0 {
		return errors.Join(c.errs...)
	}
	err = root.Decode(dst)
	if typeErr := (*yaml.TypeError)(nil); errors.As(err, &typeErr) {
		return errors.New(strings.Join(typeErr.Errors[:min(len(typeErr.Errors), maxErrors)], "; "))
	} else if err != nil {
		return errors.New(strings.TrimPrefix(err.Error(), "yaml: "))
	}
	return nil
}

// converter checks nodes against Go types and rewrites scalars into the form that the YAML
// library wants. It works on copies, because aliases can use one node as different types.
type converter struct {
	strict bool
	done   map[conversion]*yaml.Node // keeps the work linear however often aliases repeat a node
	errs   []error
}

type conversion struct {
	node *yaml.Node
	to   reflect.Type
}

func (c *converter) fail(n *yaml.Node, path, format string, args ...any) {
	if len(c.errs) < maxErrors {
		c.errs = append(c.errs, explained(n.Line, "%s: %s", cmp.Or(path, "top level"), fmt.Sprintf(format, args...)))
	}
}

// convert returns n in a form that decodes into t. The path names n in errors.
func (c *converter) convert(n *yaml.Node, t reflect.Type, path string) *yaml.Node {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if isNull(n) || t.Kind() == reflect.Interface {
		return n
	}
	if out := c.done[conversion{n, t}]; out != nil {
		return out
	}
	out := new(*n)
	out.Content = slices.Clone(n.Content)
	c.done[conversion{n, t}] = out
	switch {
	case n.Kind == yaml.AliasNode:
		out.Alias = c.convert(n.Alias, t, path)
	case t.Kind() == reflect.Struct || t.Kind() == reflect.Map:
		c.mapping(out, t, path)
	case t.Kind() == reflect.Slice && n.Kind == yaml.SequenceNode:
		for i, item := range n.Content {
			out.Content[i] = c.convert(item, t.Elem(), fmt.Sprintf("%s[%d]", path, i))
		}
	case t.Kind() == reflect.Slice:
		c.fail(n, path, "want a list, with a - before each item")
	case n.Kind != yaml.ScalarNode:
		c.fail(n, path, "want a single value; one that begins with { or [ needs quotes")
	case t.Kind() != reflect.String:
		c.scalar(out, t, path)
	}
	return out
}

// mapping converts the values of n in place.
func (c *converter) mapping(n *yaml.Node, t reflect.Type, path string) {
	if n.Kind != yaml.MappingNode {
		c.fail(n, path, "want keys with values, written as key: value")
		return
	}
	keys, types := structKeys(t)
	for pair := range slices.Chunk(n.Content, 2) {
		key := pair[0]
		below := strings.TrimPrefix(fmt.Sprintf("%s.%.80s", path, key.Value), ".")
		switch i := slices.Index(keys, key.Value); {
		case key.Tag == "!!merge" && pair[1].Kind == yaml.SequenceNode:
			pair[1] = c.convert(pair[1], reflect.SliceOf(t), path)
		case key.Tag == "!!merge":
			pair[1] = c.convert(pair[1], t, path)
		case t.Kind() == reflect.Map:
			pair[1] = c.convert(pair[1], t.Elem(), below)
		case i >= 0:
			pair[1] = c.convert(pair[1], types[i], below)
		case c.strict:
			c.fail(key, path, "field %.80s not found; the keys here are %s", key.Value, strings.Join(keys, ", "))
		}
	}
}

// structKeys returns the keys of a struct and their types.
func structKeys(t reflect.Type) (keys []string, types []reflect.Type) {
	if t.Kind() != reflect.Struct {
		return nil, nil
	}
	for f := range t.Fields() {
		if name, _, _ := strings.Cut(f.Tag.Get("yaml"), ","); f.IsExported() && name != "-" {
			keys, types = append(keys, cmp.Or(name, strings.ToLower(f.Name))), append(types, f.Type)
		}
	}
	return keys, types
}

// scalar rewrites a number, a boolean or a duration in place.
func (c *converter) scalar(n *yaml.Node, t reflect.Type, path string) {
	v := reflect.New(t).Elem()
	n.Value, n.Tag, n.Style = strings.TrimSpace(n.Value), "", 0
	err := setting.SetText(v, n.Value)
	switch {
	case err == nil && t == reflect.TypeFor[time.Duration]():
		n.Value = time.Duration(v.Int()).String()
	case err == nil && v.CanInt():
		n.Value = fmt.Sprint(v.Int())
	case err == nil:
		n.Value = setting.Text(v)
	case n.ShortTag() == "!!null" || !yamlReads(n, v):
		c.fail(n, path, "%v", err)
	}
}

// yamlReads reports whether n is one of YAML's further spellings of a value for v, such as 1e5
// or 100_000. The library would cut 1.5 down to an integer; that does not count.
func yamlReads(n *yaml.Node, v reflect.Value) bool {
	var f float64
	if v.CanInt() && (n.Decode(&f) != nil || f != math.Trunc(f)) {
		return false
	}
	return n.Decode(v.Addr().Interface()) == nil
}
