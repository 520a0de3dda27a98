package configfile

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/clewtrace/clew/internal/setting"
)

// Decode reads a file with one YAML document into dst, as [Reader.Decode] does.
func Decode(file []byte, dst any, variables Variables) error {
	return Reader{Variables: variables}.decodeFile(file, dst)
}

// DecodeForeign is [Decode] for the file of another program. It expands no variables and ignores unknown keys, and an
// empty file leaves dst unchanged.
func DecodeForeign(file []byte, dst any) error {
	if err := (Reader{foreign: true}).decodeFile(file, dst); !errors.Is(err, ErrEmpty) {
		return err
	}
	return nil
}

// Reader puts the nodes that [Parse] returns into Go values. The zero Reader expands no variables.
type Reader struct {
	Variables Variables
	// File is the path at whose folder the relative paths among settings start. It may be empty.
	File string
	// Exact is for settings that are stored as they were sent, and that every process must read alike. It accepts
	// no null for a value, and only the spellings of setting.SetText.
	Exact bool

	foreign bool
}

func (r Reader) decodeFile(file []byte, dst any) error {
	root, err := Parse(file)
	if root == nil {
		return cmp.Or(err, ErrEmpty)
	}
	return errors.Join(err, r.Decode(root, dst))
}

// Decode reads a node into dst, a pointer. Only the type of a field determines how a text is read, so "no" stays a
// string, and a number may have quotes. An unknown key is an error. Null is the zero value, and a list of strings or
// structs leaves it out.
//
// Struct fields have yaml tags without the inline option. Variables are not expanded in a field with the tag
// literal:"true", nor in one of type any, which gets YAML's own types, or *yaml.Node, which gets the node.
func (r Reader) Decode(n *yaml.Node, dst any) error {
	d := decoder{Reader: r}
	d.value(n, reflect.ValueOf(dst).Elem(), place{line: n.Line})
	return d.err()
}

// Setting is a key that a document has set.
type Setting struct {
	*setting.Field
	Line int
	Node *yaml.Node // its value as it was written
	// Doubts say why values were replaced by safe ones, as setting.Field.Doubt describes.
	Doubts []string
}

// Settings is Decode for a struct that follows the conventions of package setting, and has its defaults. A key may
// have dots instead of nested sections. Null is an empty list or map, and an error for a single value. It returns the
// keys that were set, also with an error. n may be nil.
func (r Reader) Settings(n *yaml.Node, dst any) ([]Setting, error) {
	if n == nil {
		return nil, nil
	}
	d := decoder{Reader: r, fields: setting.Fields(dst)}
	d.value(n, reflect.ValueOf(dst).Elem(), place{line: n.Line})
	return d.settings, d.err()
}

type decoder struct {
	Reader
	problems
	fields   []setting.Field // nil unless it reads settings
	settings []Setting
}

// place is where a value is.
type place struct {
	line    int
	key     string // with those around it
	literal bool
	setting *Setting // nil outside the value of a setting
}

func (at place) prefix() string { return strings.TrimPrefix(at.key+".", ".") }

func (at place) below(name string, line int) place {
	at.key = at.prefix() + name
	at.line = line
	return at
}

func (d *decoder) fail(at place, format string, args ...any) {
	d.add(at.line, "%s: %s", cmp.Or(at.key, "top level"), fmt.Sprintf(format, args...))
}

func (d *decoder) value(n *yaml.Node, v reflect.Value, at place) {
	switch kind := v.Kind(); {
	case IsNull(n):
		d.null(v, at)
	case v.Type() == reflect.TypeFor[*yaml.Node]():
		v.Set(reflect.ValueOf(n))
	case kind == reflect.Interface:
		if n.Decode(v.Addr().Interface()) != nil { // the error would quote the value
			d.fail(at, "a value does not fit its YAML tag")
		}
	case kind == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		d.value(n, v.Elem(), at)
	case (kind == reflect.Struct || kind == reflect.Map) && n.Kind != yaml.MappingNode:
		d.fail(at, "want keys with values, written as key: value")
	case kind == reflect.Struct:
		for key, value := range Entries(n) {
			at.line = key.Line
			d.member(key.Value, value, v, at)
		}
	case kind == reflect.Map:
		d.dict(n, v, at)
	case kind == reflect.Slice && n.Kind != yaml.SequenceNode:
		d.fail(at, "want a list, as in [a, b], or with a - before each item")
	case kind == reflect.Slice:
		d.list(n, v, at)
	case n.Kind != yaml.ScalarNode:
		d.fail(at, "want a single value; one that begins with { or [ needs quotes")
	default:
		if err := d.scalar(n.Value, v, at); err != nil {
			d.fail(at, "%v", err)
		}
	}
}

func (d *decoder) null(v reflect.Value, at place) {
	switch kind := v.Kind(); {
	case at.setting == nil: // a section of settings keeps its defaults
	case d.Exact, kind != reflect.Slice && kind != reflect.Map:
		d.fail(at, "has no value; want one of type %s", setting.TypeOf(v.Type()))
	case kind == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 0, 0))
	case at.setting.MayBeDoubted() && v.Len() > 0:
		at.setting.Doubts = []string{"has no value, and would drop the earlier entries: write {} for that. Until then, a server keeps them"}
	default:
		v.Set(reflect.MakeMap(v.Type()))
	}
}

// member reads a value into the field of a struct that has a name.
func (d *decoder) member(name string, n *yaml.Node, v reflect.Value, at place) {
	head, rest, hasDot := strings.Cut(name, ".")
	var names []string
	for i := range v.NumField() {
		f := v.Type().Field(i)
		tag, _, _ := strings.Cut(f.Tag.Get("yaml"), ",")
		if !f.IsExported() || tag == "-" {
			continue
		}
		key := cmp.Or(tag, strings.ToLower(f.Name))
		switch {
		case key == name:
			at.literal = at.literal || f.Tag.Get("literal") != ""
			d.field(n, v.Field(i), at.below(key, at.line))
			return
		case key == head && hasDot && d.fields != nil && f.Type.Kind() == reflect.Struct:
			d.member(rest, n, v.Field(i), at.below(key, at.line))
			return
		}
		names = append(names, key)
	}
	if d.foreign || len(d.errs) == maxProblems {
		return
	}
	var all []string
	for i := range d.fields {
		all = append(all, d.fields[i].Key)
	}
	d.add(at.line, "%s", unknownKey(at.prefix(), name, names, all))
}

// field is value for a field of a struct, which may be a setting.
func (d *decoder) field(n *yaml.Node, v reflect.Value, at place) {
	if d.fields == nil || v.Kind() == reflect.Struct {
		d.value(n, v, at)
		return
	}
	if i := slices.IndexFunc(d.settings, func(s Setting) bool { return s.Key == at.key }); i >= 0 { // once with dots
		d.add(at.line, "%s appears twice, first in line %d", at.key, d.settings[i].Line)
		return
	}
	i := slices.IndexFunc(d.fields, func(f setting.Field) bool { return f.Key == at.key })
	at.setting = &Setting{Field: &d.fields[i], Line: at.line, Node: n}
	d.value(n, v, at)
	d.settings = append(d.settings, *at.setting)
}

// dict replaces a map as a whole, because others may share the one that v has.
func (d *decoder) dict(n *yaml.Node, v reflect.Value, at place) {
	out := reflect.MakeMap(v.Type())
	for key, value := range Entries(n) {
		element := reflect.New(v.Type().Elem()).Elem()
		d.value(value, element, at.below(shown(key.Value), key.Line))
		out.SetMapIndex(reflect.ValueOf(key.Value).Convert(v.Type().Key()), element)
	}
	v.Set(out)
}

func (d *decoder) list(n *yaml.Node, v reflect.Value, at place) {
	out := reflect.MakeSlice(v.Type(), 0, len(n.Content))
	mayBeNil := slices.Contains([]reflect.Kind{reflect.Pointer, reflect.Map, reflect.Interface}, v.Type().Elem().Kind())
	key := at.key
	for i, item := range n.Content {
		at.key = fmt.Sprintf("%s[%d]", key, i)
		at.line = item.Line
		element := reflect.New(v.Type().Elem()).Elem()
		d.value(item, element, at)
		if mayBeNil || !IsNull(item) {
			out = reflect.Append(out, element)
		}
	}
	v.Set(out)
}

func (d *decoder) scalar(text string, v reflect.Value, at place) (err error) {
	if d.Variables != nil && v.Type() == reflect.TypeFor[setting.Secret]() && foreignVariable.MatchString(text) {
		return errForeignVariable
	}
	if !at.literal {
		if text, err = expand(text, d.Variables); err != nil {
			return err
		}
	}
	if v.Kind() != reflect.String && !d.Exact {
		text = strings.TrimSpace(text)
	}
	switch {
	case v.Kind() == reflect.String && (d.Exact || d.foreign):
		v.SetString(text)
	case at.setting != nil:
		err = at.setting.Set(v, text, d.File)
	default:
		err = setting.SetText(v, text)
	}
	if err != nil && (d.Exact || !setAsYAML(v, text)) {
		return err
	}
	if at.setting != nil {
		at.setting.doubt(v, text, at.key)
	}
	return nil
}

// doubt applies setting.Field.Doubt to the setting, or to its element with a key.
func (s *Setting) doubt(v reflect.Value, text, key string) {
	doubt := s.Doubt(v, text)
	if doubt == "" {
		return
	}
	if name, isElement := strings.CutPrefix(key, s.Key+"."); isElement {
		doubt = name + ": " + doubt
	}
	s.Doubts = append(s.Doubts, doubt)
}

// setAsYAML reads YAML's further spellings of a plain number or a boolean, such as 1e5 or 100_000, and reports whether
// a text is one.
func setAsYAML(v reflect.Value, text string) bool {
	n := &yaml.Node{Kind: yaml.ScalarNode, Value: text}
	if v.Kind() == reflect.String || v.Type().PkgPath() != "" || n.ShortTag() == "!!null" {
		return false
	}
	var f float64
	isFinite := n.Decode(&f) == nil && f-f == 0
	if v.Kind() != reflect.Bool && !isFinite || v.CanInt() && f != math.Trunc(f) { // the library would cut 1.5 down to 1
		return false
	}
	return n.Decode(v.Addr().Interface()) == nil
}
