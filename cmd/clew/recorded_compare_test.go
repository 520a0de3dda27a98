package main

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
)

// Answers are compared as trees of the types that encoding/json decodes, with json.Number for numbers.

// jsonTree decodes JSON; ok is false for other text.
func jsonTree(b []byte) (tree any, ok bool) {
	d := json.NewDecoder(bytes.NewReader(b))
	d.UseNumber()
	ok = json.Valid(b) && d.Decode(&tree) == nil
	return tree, ok
}

// protoTree decodes a protobuf message without its schema: each field number has a list of values. A value
// with a length is text if it is printable, else a message if it parses as one, else hexadecimal.
func protoTree(b []byte) (tree map[string]any, ok bool) {
	tree = map[string]any{}
	for len(b) > 0 {
		num, kind, n := protowire.ConsumeField(b)
		if n < 0 || num > 1<<14 || kind == protowire.StartGroupType {
			return nil, false
		}
		_, _, tag := protowire.ConsumeTag(b)
		var value any = hex.EncodeToString(b[tag:n])
		switch kind {
		case protowire.VarintType:
			v, _ := protowire.ConsumeVarint(b[tag:n])
			value = json.Number(strconv.FormatUint(v, 10))
		case protowire.BytesType:
			v, _ := protowire.ConsumeBytes(b[tag:n])
			if utf8.Valid(v) && !bytes.ContainsFunc(v, func(r rune) bool { return !unicode.IsPrint(r) }) {
				value = string(v)
			} else if inner, ok := protoTree(v); ok {
				value = inner
			}
		}
		key := strconv.Itoa(int(num))
		list, _ := tree[key].([]any)
		tree[key], b = append(list, value), b[n:]
	}
	return tree, true
}

// typeName stands for a value of which only the type is compared.
func typeName(v any) string {
	switch v.(type) {
	case map[string]any:
		return "<object>"
	case []any, nil: // Go writes an empty list as null
		return "<list>"
	case json.Number:
		return "<number>"
	case bool:
		return "<boolean>"
	}
	return "<string>"
}

// shapeOf returns a tree with the types of its values, and only the first element of each list.
func shapeOf(v any) any {
	switch v := v.(type) {
	case map[string]any:
		replaceMembers(v, shapeOf, slices.Collect(maps.Keys(v))...)
		return v
	case []any:
		if len(v) > 0 {
			return []any{shapeOf(v[0])}
		}
	}
	return typeName(v)
}

// maskMembers replaces the members with the given names by their types, at any depth.
func maskMembers(v any, names ...string) {
	replaceMembers(v, func(member any) any { return typeName(member) }, names...)
}

func replaceMembers(v any, replace func(any) any, names ...string) {
	switch v := v.(type) {
	case map[string]any:
		for name, member := range v {
			if slices.Contains(names, name) {
				v[name] = replace(member)
			} else {
				replaceMembers(member, replace, names...)
			}
		}
	case []any:
		for _, e := range v {
			replaceMembers(e, replace, names...)
		}
	}
}

// difference is one between a recorded and a present answer.
type difference struct {
	what    string // "added", "removed", "changed" or "reordered", and the path
	was, is any
}

func (d difference) String() string {
	return fmt.Sprintf("%s: was %.300s, is %.300s", d.what, compactJSON(d.was), compactJSON(d.is))
}

func compactJSON(v any) string {
	var b strings.Builder
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if err := e.Encode(v); err != nil {
		panic(err)
	}
	return strings.TrimSpace(b.String())
}

// differences compares two trees.
func differences(path string, was, is any) (out []difference) {
	switch was := was.(type) {
	case map[string]any:
		if is, ok := is.(map[string]any); ok {
			return memberDifferences(path+".%s", was, is)
		}
	case []any:
		if is, ok := is.([]any); ok {
			return listDifferences(path, was, is)
		}
	case json.Number, string:
		if typeName(was) == typeName(is) && sameValue(fmt.Sprint(was), fmt.Sprint(is)) {
			return nil
		}
	default:
		if compactJSON(was) == compactJSON(is) {
			return nil
		}
	}
	return []difference{{"changed " + path, was, is}}
}

// sameValue allows for the rounding of fractions, which depends on the order of a sum and on the processor.
func sameValue(a, b string) bool {
	x, errX := strconv.ParseFloat(a, 64)
	y, errY := strconv.ParseFloat(b, 64)
	return a == b || errX == nil && errY == nil && strings.Contains(a+b, ".") && math.Abs(x-y) <= 1e-9*math.Abs(x)
}

// memberDifferences compares values by their names. format makes the path of a name.
func memberDifferences(format string, was, is map[string]any) (out []difference) {
	at := strings.LastIndex(format, "%s")
	pathOf := func(name string) string { return format[:at] + name + format[at+2:] }
	for _, name := range slices.Sorted(maps.Keys(was)) {
		if now, ok := is[name]; ok {
			out = append(out, differences(pathOf(name), was[name], now)...)
		} else {
			out = append(out, difference{"removed " + pathOf(name), was[name], nil})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(is)) {
		if _, ok := was[name]; !ok {
			out = append(out, difference{"added " + pathOf(name), nil, is[name]})
		}
	}
	return out
}

// listDifferences pairs elements by their identities if all have one, so that a new element is one
// difference. Otherwise it pairs them by position.
func listDifferences(path string, was, is []any) []difference {
	index := func(list []any, identity func(int, any) string) (byKey map[string]any, keys []string) {
		byKey = map[string]any{}
		for i, e := range list {
			keys = append(keys, identity(i, e))
			byKey[keys[i]] = e
		}
		delete(byKey, "")
		return byKey, keys
	}
	old, oldKeys := index(was, identityOf)
	now, nowKeys := index(is, identityOf)
	if len(old) < len(was) || len(now) < len(is) {
		position := func(i int, _ any) string { return strconv.Itoa(i) }
		old, oldKeys = index(was, position)
		now, nowKeys = index(is, position)
	}
	out := memberDifferences(path+"[%s]", old, now)
	oldKeys = slices.DeleteFunc(oldKeys, func(k string) bool { _, ok := now[k]; return !ok })
	nowKeys = slices.DeleteFunc(nowKeys, func(k string) bool { _, ok := old[k]; return !ok })
	if !slices.Equal(oldKeys, nowKeys) {
		out = append(out, difference{"reordered " + path, oldKeys, nowKeys})
	}
	return out
}

var withoutPunctuation = strings.NewReplacer(`"`, "", "{", "", "}", "", "[", "", "]", "")

// identityOf names a list element: a text, a sample of PromQL, a link, a series and the like. It is empty
// for other elements.
func identityOf(_ int, element any) string {
	switch e := element.(type) {
	case string:
		return e
	case []any: // a time and a value
		if len(e) == 2 && typeName(e[0]) == "<number>" {
			return fmt.Sprint(e[0])
		}
	case map[string]any:
		if e["parent"] != nil && e["child"] != nil {
			return fmt.Sprint(e["parent"], ">", e["child"])
		}
		if e["1"] != nil && e["2"] != nil && e["3"] != nil && len(e) == 3 && typeName(e["3"].([]any)[0]) == "<number>" { // a link in protobuf
			return fmt.Sprint(e["1"].([]any)[0], ">", e["2"].([]any)[0])
		}
		for _, member := range []string{"name", "id", "key", "metric", "labels", "1"} {
			// Field 1 of a protobuf message often identifies it, unless it is most of the message.
			if id := withoutPunctuation.Replace(compactJSON(e[member])); e[member] != nil && (member != "1" || len(id) <= 100) {
				return id
			}
		}
	}
	return ""
}

func TestDifferences(t *testing.T) {
	for _, c := range []struct{ was, is, want string }{
		{`{"a":[1,{"b":null}],"c":0.30000000000000004}`, `{"c":0.3,"a":[1,{"b":null}]}`, ""},
		{`{"a":1700000000000000001}`, `{"a":1700000000000000002}`, "changed .a"},
		{`{"a":1}`, `{"a":"1"}`, "changed .a"},
		{`{"a":[]}`, `{"a":null}`, "changed .a"},
		{`{"a":null}`, `{"a":[]}`, "changed .a"},
		{`{"a":true}`, `{"b":true}`, "removed .a, added .b"},
		{`[1,2]`, `[1]`, "removed [1]"},
		{`["x","y"]`, `["y","w","x"]`, "added [w], reordered "},
		{`["x"]`, `["x","x"]`, "added [1]"},
		{`[{"parent":"a","child":"c","n":1}]`, `[{"parent":"a","child":"b","n":1},{"parent":"a","child":"c","n":2}]`, "changed [a>c].n, added [a>b]"},
	} {
		was, _ := jsonTree([]byte(c.was))
		is, _ := jsonTree([]byte(c.is))
		var got []string
		for _, d := range differences("", was, is) {
			got = append(got, d.what)
		}
		if strings.Join(got, ", ") != c.want {
			t.Errorf("from %s to %s: %q, want %s", c.was, c.is, got, c.want)
		}
	}
}
