// Package wiretest checks CBOR messages for compatibility with the recordings of the previous release.
// Processes of adjacent releases decode each other's messages by field name, so a released field must keep
// its name, type and position.
package wiretest

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"hash/fnv"
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/fxamacker/cbor/v2"

	"github.com/clewtrace/clew/storage/storagetest/release"
)

// file holds the recordings of a package. Each line has a name, a tab, and the message in base64.
const file = "testdata/" + release.Commit + ".txt"

// Check compares the current message types with their recordings. messages holds a zero value of
// each type. Check tests both directions: each recording must decode without loss, and each current
// message must contain everything that its recording has.
//
// unused has the ends of the paths, such as ".Part[].g", of fields that the release declares, but neither
// sends to its own kind nor needs.
func Check(t *testing.T, messages map[string]any, unused ...string) {
	t.Helper()
	kept := Recorded(t, func(lines map[string][]byte) {
		for name, m := range messages {
			lines[name] = marshal(t, filled(m))
		}
	})
	for name, old := range kept {
		m := messages[name]
		if m == nil {
			t.Errorf("%s is no message any more: processes of the release before send it", name)
			continue
		}
		read := reflect.New(reflect.TypeOf(m))
		if err := cbor.Unmarshal(old, read.Interface()); err != nil {
			t.Errorf("%s of the release before cannot be read: %v", name, err)
			continue
		}
		for what, v := range map[string]any{"is not read": read.Interface(), "is not sent as it was": filled(m)} {
			for _, lost := range Lost(t, old, marshal(t, v)) {
				if !slices.ContainsFunc(unused, func(end string) bool { return strings.HasSuffix(lost, end) }) {
					t.Errorf("%s%s %s", name, lost, what)
				}
			}
		}
	}
	for name := range messages {
		if kept[name] == nil {
			t.Logf("%s is newer than %s", name, file)
		}
	}
}

// Recorded returns the recordings of the calling package by name. While a release is recorded, it first stores the
// messages that current adds to a map. The name of the calling test must begin with TestKept.
func Recorded(t *testing.T, current func(lines map[string][]byte)) map[string][]byte {
	t.Helper()
	if release.Recording() {
		lines := map[string][]byte{}
		current(lines)
		write(t, lines)
	}
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	out := map[string][]byte{}
	for line := range strings.Lines(string(b)) {
		name, text, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "\t")
		if out[name], err = base64.StdEncoding.DecodeString(text); err != nil {
			t.Fatalf("%s: %s: %v", file, name, err)
		}
	}
	if len(out) == 0 {
		t.Fatalf("%s is empty", file)
	}
	return out
}

// write stores the recordings. It never overwrites an existing file.
func write(t *testing.T, lines map[string][]byte) {
	t.Helper()
	var out bytes.Buffer
	for _, name := range slices.Sorted(maps.Keys(lines)) {
		fmt.Fprintf(&out, "%s\t%s\n", name, base64.StdEncoding.EncodeToString(lines[name]))
	}
	f, err := os.OpenFile(file, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.Write(out.Bytes()); err != nil {
		t.Fatal(err)
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
}

func marshal(t *testing.T, v any) []byte {
	t.Helper()
	b, err := cbor.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// filled returns a message of the same type as m with every field set. Each value is derived from the
// field's path, so two releases give the same values to the fields that they share.
func filled(m any) any {
	v := reflect.New(reflect.TypeOf(m)).Elem()
	fill(v, "", nil)
	return v.Interface()
}

func fill(v reflect.Value, path string, in []reflect.Type) {
	if slices.Contains(in, v.Type()) {
		return // one level of a recursive type is enough
	}
	h := fnv.New64a()
	h.Write([]byte(path))
	n := h.Sum64()%100 + 1
	switch v.Kind() {
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		v.SetInt(int64(n))
	case reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		v.SetUint(n)
	case reflect.Float32, reflect.Float64:
		v.SetFloat(float64(n) + 0.5)
	case reflect.String:
		v.SetString("x" + path)
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem(), path, in)
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0), path+"[]", in)
	case reflect.Map:
		key, value := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
		fill(key, path+"[key]", in)
		fill(value, path+"[]", in)
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(key, value)
	case reflect.Array:
		for i := range v.Len() {
			fill(v.Index(i), fmt.Sprintf("%s[%d]", path, i), in)
		}
	case reflect.Struct:
		in = append(slices.Clip(in), v.Type())
		for i := range v.NumField() {
			f := v.Type().Field(i)
			switch {
			case f.Anonymous:
				fill(v.Field(i), path, in)
			case f.IsExported() && f.Tag.Get("json") != "-":
				fill(v.Field(i), path+"."+f.Name, in)
			}
		}
	default:
		panic("wiretest: " + path + " is a " + v.Kind().String())
	}
}

// Lost returns the paths at which now lacks a value of old, or has a different value.
func Lost(t *testing.T, old, now []byte) (out []string) {
	t.Helper()
	var a, b any
	if err := cbor.Unmarshal(old, &a); err != nil {
		t.Fatal(err)
	}
	if err := cbor.Unmarshal(now, &b); err != nil {
		t.Fatal(err)
	}
	var compare func(a, b any, path string)
	compare = func(a, b any, path string) {
		switch a := a.(type) {
		case map[any]any:
			b, _ := b.(map[any]any)
			for key, v := range a {
				compare(v, b[key], fmt.Sprintf("%s.%v", path, key))
			}
		case []any:
			if b, _ := b.([]any); len(b) == len(a) {
				for i := range a {
					compare(a[i], b[i], path+"[]")
				}
				return
			}
			out = append(out, path)
		default:
			if !reflect.DeepEqual(a, b) {
				out = append(out, path)
			}
		}
	}
	compare(a, b, "")
	return out
}
