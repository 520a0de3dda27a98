package main

import (
	"cmp"
	"fmt"
	"go/constant"
	"go/types"
	"reflect"
	"regexp"
	"slices"
	"strings"
)

// field is a member of a JSON object.
type field struct {
	name string
	// in is the struct that declares it, and index its place there.
	in    *types.Struct
	index int
	// depth counts the embedded structs around it.
	depth int
}

func (s *schemas) ofStruct(t *types.Struct) (object, error) {
	fields, err := s.fieldsOf(t, 0)
	if err != nil {
		return nil, err
	}
	slices.SortStableFunc(fields, func(a, b field) int { return a.depth - b.depth })
	properties, required := object{}, []string{}
	for _, f := range fields {
		if properties[f.name] != nil { // an outer field hides it
			continue
		}
		schema, err := s.ofField(f)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", f.name, err)
		}
		properties[f.name] = schema
		if !f.optional() {
			required = append(required, f.name)
		}
	}
	return object{"type": "object", "properties": properties, "required": required}, nil
}

// fieldsOf returns the fields of a struct and of those that it embeds. An embedded pointer must not be nil in a response.
func (s *schemas) fieldsOf(t *types.Struct, depth int) (fields []field, _ error) {
	for i := range t.NumFields() {
		v, name := t.Field(i), tagName(t, i)
		embedded, isNamed := withoutPointer(v.Type()).(*types.Named)
		switch {
		case name == "-" || tag(t, i, "api") == "-":
		case v.Embedded() && name == "" && isNamed && structOf(embedded) != nil:
			_, declared, err := s.src.lookup(embedded.Obj().Pkg().Path(), embedded.Obj().Name())
			if err != nil {
				return nil, err
			}
			inner, err := s.fieldsOf(structOf(declared.Type()), depth+1)
			if err != nil {
				return nil, err
			}
			fields = append(fields, inner...)
		case v.Exported():
			fields = append(fields, field{cmp.Or(name, v.Name()), t, i, depth})
		}
	}
	return fields, nil
}

func (s *schemas) ofField(f field) (object, error) {
	v := f.in.Field(f.index)
	schema, err := s.of(v.Type())
	if err != nil {
		return nil, err
	}
	if values := tag(f.in, f.index, "enum"); values != "" {
		items, isList := schema["items"].(object)
		if !isList {
			items = schema
		}
		items["enum"] = strings.Split(values, ",")
	}
	if mayBeNull(v.Type()) && !f.optional() && tag(f.in, f.index, "api") != "notnull" {
		schema = orNull(schema)
	}
	p, err := s.src.load(v.Pkg().Path())
	if err != nil {
		return nil, err
	}
	// One comment often explains several fields that follow each other.
	comment := p.comments[v.Pos()]
	for i := f.index - 1; i >= 0 && comment == ""; i-- {
		earlier := p.comments[f.in.Field(i).Pos()]
		if slices.Contains(word.FindAllString(earlier, -1), v.Name()) {
			comment = earlier
		}
	}
	missing := "null"
	if f.optional() {
		missing = "absent"
	}
	describe(schema, goNil.ReplaceAllString(comment, missing), p.Scope(), jsonNames(f.in))
	return schema, nil
}

// optional reports whether encoding/json may leave the field out.
func (f field) optional() bool {
	options := strings.Split(tag(f.in, f.index, "json"), ",")[1:]
	_, isStruct := f.in.Field(f.index).Type().Underlying().(*types.Struct)
	return slices.Contains(options, "omitzero") || slices.Contains(options, "omitempty") && !isStruct
}

func tag(t *types.Struct, i int, key string) string { return reflect.StructTag(t.Tag(i)).Get(key) }

func tagName(t *types.Struct, i int) string {
	name, _, _ := strings.Cut(tag(t, i, "json"), ",")
	return name
}

// jsonNames returns the names of a struct's fields in JSON, by their names in Go. t may be nil.
func jsonNames(t *types.Struct) map[string]string {
	names := map[string]string{}
	for i := 0; t != nil && i < t.NumFields(); i++ {
		name := tagName(t, i)
		if name != "" && name != "-" {
			names[t.Field(i).Name()] = name
		}
	}
	return names
}

var (
	// word also matches placeholders such as <other>, which Markdown would take for HTML.
	word  = regexp.MustCompile(`\w+|<[\w*]+>`)
	goNil = regexp.MustCompile(`\bnil\b`)
)

// describe sets the description of a schema to the first paragraph of a Go comment. It replaces names with those that
// clients see, and the constants of the comment's package with their values.
func describe(schema object, comment string, pkg *types.Scope, names map[string]string) {
	if comment == "" {
		return
	}
	comment, _, _ = strings.Cut(comment, "\n\n")
	schema["description"] = word.ReplaceAllStringFunc(strings.Join(strings.Fields(comment), " "), func(w string) string {
		c, isConstant := pkg.Lookup(w).(*types.Const)
		switch {
		case names[w] != "" || w[0] == '<':
			return "`" + cmp.Or(names[w], w) + "`"
		case !isConstant || w == strings.ToLower(w): // an ordinary word
			return w
		case c.Val().Kind() == constant.String:
			return "`" + constant.StringVal(c.Val()) + "`"
		case c.Type() == types.Typ[types.UntypedInt]:
			return c.Val().String()
		}
		return w
	})
}
