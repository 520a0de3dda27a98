package main

import (
	"fmt"
	"go/constant"
	"go/types"
	"maps"
	"slices"
	"strings"
)

// object is a JSON object of the document.
type object = map[string]any

// ownEncodings has the schemas of the types that encode or decode themselves, or whose constants are not all their values.
var ownEncodings = map[string]object{
	module + "frontend/analysis/servicemap.Line":           {"type": "array", "items": object{"type": []string{"number", "null"}}},
	module + "frontend/analysis/servicemap.Value":          {"type": []string{"number", "null"}},
	module + "frontend/deletions.Time":                     {"type": []string{"string", "number"}},
	module + "storage/tenant.ID":                           {"type": "string"},
	"time.Time":                                            {"type": "string", "format": "date-time"},
	"github.com/prometheus/prometheus/model/labels.Labels": {"type": "object", "additionalProperties": object{"type": "string"}},
}

// schemas turns Go types into the JSON Schemas of what encoding/json writes for them. A field may have the tags
// enum:"a,b" for its values, api:"notnull" for a pointer that is always set, and api:"-" if no response has it.
type schemas struct {
	src *source
	// components has the schemas of the named structs and enumerations, and origins the Go names of these.
	components object
	origins    map[string]string
}

func (s *schemas) of(t types.Type) (object, error) {
	switch t := types.Unalias(t).(type) {
	case *types.Named:
		return s.ofNamed(t)
	case *types.Pointer:
		return s.of(t.Elem())
	case *types.Slice:
		return s.ofCollection("array", "items", t.Elem())
	case *types.Array:
		return s.ofCollection("array", "items", t.Elem())
	case *types.Map:
		return s.ofCollection("object", "additionalProperties", t.Elem())
	case *types.Struct:
		return s.ofStruct(t)
	case *types.Basic:
		switch info := t.Info(); {
		case info&types.IsBoolean != 0:
			return object{"type": "boolean"}, nil
		case info&types.IsString != 0:
			return object{"type": "string"}, nil
		case info&types.IsInteger != 0:
			return object{"type": "integer", "format": "int64"}, nil
		case info&types.IsFloat != 0:
			return object{"type": "number", "format": "double"}, nil
		}
	}
	return nil, fmt.Errorf("the type %s has no schema: use a more specific one", t)
}

func (s *schemas) ofCollection(kind, keyword string, element types.Type) (object, error) {
	schema, err := s.of(element)
	if err != nil {
		return nil, err
	}
	if mayBeNull(element) {
		schema = orNull(schema)
	}
	return object{"type": kind, keyword: schema}, nil
}

func (s *schemas) ofNamed(t *types.Named) (object, error) {
	origin := t.String()
	if ownEncodings[origin] != nil {
		return maps.Clone(ownEncodings[origin]), nil
	}
	if hasMember(t, "MarshalJSON") || hasMember(t, "MarshalText") {
		return nil, fmt.Errorf("%s encodes itself: add its schema to ownEncodings", origin)
	}
	if !strings.HasPrefix(origin, module) {
		return s.of(t.Underlying())
	}
	p, declared, err := s.src.lookup(t.Obj().Pkg().Path(), t.Obj().Name())
	if err != nil {
		return nil, err
	}
	values := enumeration(declared)
	if structOf(t) == nil && values == nil {
		return s.of(t.Underlying())
	}
	name := componentName(declared)
	switch s.origins[name] {
	case origin:
		return reference("schemas", name), nil
	case "":
		s.origins[name] = origin
	default:
		return nil, fmt.Errorf("%s and %s would both be named %s: rename one", origin, s.origins[name], name)
	}
	schema, err := s.of(declared.Type().Underlying())
	if err != nil {
		return nil, fmt.Errorf("%s: %w", origin, err)
	}
	if values != nil {
		schema["enum"] = values
	}
	names := jsonNames(structOf(t))
	names[declared.Name()] = name
	describe(schema, p.comments[declared.Pos()], p.Scope(), names)
	s.components[name] = schema
	return reference("schemas", name), nil
}

// enumeration returns the constants of a string type.
func enumeration(declared *types.TypeName) (values []string) {
	scope := declared.Pkg().Scope()
	for _, name := range scope.Names() {
		c, ok := scope.Lookup(name).(*types.Const)
		if ok && c.Type() == declared.Type() && c.Val().Kind() == constant.String {
			values = append(values, constant.StringVal(c.Val()))
		}
	}
	slices.Sort(values)
	return slices.Compact(values)
}

// componentName returns ServicemapRow for servicemap.Row, and FindResponse for clewapi.findAnswer.
func componentName(declared *types.TypeName) string {
	title := func(s string) string { return strings.ToUpper(s[:1]) + s[1:] }
	pkg, name := title(declared.Pkg().Name()), title(strings.TrimSuffix(declared.Name(), "JSON"))
	if pkg == "Clewapi" {
		return strings.Replace(name, "Answer", "Response", 1)
	}
	return pkg + name
}

func reference(kind, name string) object { return object{"$ref": "#/components/" + kind + "/" + name} }

func orNull(schema object) object {
	kind, simple := schema["type"].(string)
	if !simple {
		return object{"anyOf": []object{schema, {"type": "null"}}}
	}
	schema["type"] = []string{kind, "null"}
	return schema
}

// mayBeNull is true for a pointer to a plain value. A response must have no other nil: not as a list, a map or a struct.
func mayBeNull(t types.Type) bool { return isPointer(t) && structOf(t) == nil }

func isPointer(t types.Type) bool {
	_, ok := t.Underlying().(*types.Pointer)
	return ok
}

func withoutPointer(t types.Type) types.Type {
	if isPointer(t) {
		t = t.Underlying().(*types.Pointer).Elem()
	}
	return types.Unalias(t)
}

// structOf returns the struct that a type is or points to, or nil.
func structOf(t types.Type) *types.Struct {
	s, _ := withoutPointer(t).Underlying().(*types.Struct)
	return s
}

// hasMember reports whether a named type has a field or a method.
func hasMember(t *types.Named, name string) bool {
	member, _, _ := types.LookupFieldOrMethod(t, true, t.Obj().Pkg(), name)
	return member != nil
}
