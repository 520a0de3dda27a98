// Package strict reads the HTTP requests that remove or replace data. The usual decoders treat null as absent,
// keep one of two values, and ignore what they do not know. Each of those can make a request destroy more than
// its sender meant.
//
// No error of this package quotes a value, which may be a secret.
package strict

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/clewtrace/clew/internal/bom"
)

// AnyKey lets JSON accept null for every key.
const AnyKey = "*"

// JSON decodes one JSON object into a pointer to a struct or a map. It refuses unknown keys, repeated keys, and
// null, except for the keys of the outer object that mayBeNull names. As in package json, the case of a struct's
// keys does not matter. Numbers in interfaces become json.Number.
func JSON(body []byte, into any, mayBeNull ...string) error {
	return JSONFunc(body, into, func(path []string) bool {
		return slices.Contains(mayBeNull, AnyKey) || len(path) == 1 && slices.Contains(mayBeNull, path[0])
	})
}

// JSONFunc is like JSON, but asks mayBeNull about the keys that lead to each null. into is filled by then.
func JSONFunc(body []byte, into any, mayBeNull func(path []string) bool) error {
	body = bytes.TrimSpace(bom.Decode(body))
	if !utf8.Valid(body) {
		return errors.New("the body is not valid UTF-8")
	}
	if !bytes.HasPrefix(body, []byte("{")) {
		return errors.New("the body is not a JSON object")
	}
	d := decoderOf(body)
	d.DisallowUnknownFields()
	if err := d.Decode(into); err != nil {
		return err
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return errors.New("there is more after the first value")
	}
	c := checker{tokens: decoderOf(body), mayBeNull: mayBeNull}
	return c.value(reflect.TypeOf(into))
}

// AbsentFrom lets JSONFunc accept the nulls that remove nothing from old, the JSON object that is replaced. Many
// clients write null for what they have never set. old may be empty.
func AbsentFrom(old []byte) func(path []string) bool {
	var root any
	readable := len(old) == 0 || json.Unmarshal(old, &root) == nil
	return func(path []string) bool {
		value := root
		for _, key := range path {
			members, _ := value.(map[string]any)
			value = members[key]
		}
		return readable && value == nil
	}
}

func decoderOf(body []byte) *json.Decoder {
	d := json.NewDecoder(bytes.NewReader(body))
	d.UseNumber()
	return d
}

// checker looks for nulls and repeated keys in JSON that was decoded, which has also limited its depth.
type checker struct {
	tokens    *json.Decoder
	mayBeNull func(path []string) bool
	path      []string // the keys that lead to the current value
}

// value checks the next value, which was decoded into a t.
func (c *checker) value(t reflect.Type) error {
	token, err := c.tokens.Token()
	if err != nil {
		return err
	}
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	switch token {
	case nil:
		return c.null()
	case json.Delim('{'):
		return c.object(t)
	case json.Delim('['):
		return c.list(t)
	}
	return nil
}

func (c *checker) null() error {
	if c.mayBeNull(c.path) {
		return nil
	}
	return fmt.Errorf("%.100q is null: give it a value, or leave it out", strings.Join(c.path, "."))
}

func (c *checker) object(t reflect.Type) error {
	seen := map[string]bool{}
	for c.tokens.More() {
		token, err := c.tokens.Token()
		if err != nil {
			return err
		}
		key, member := memberOf(t, token.(string))
		c.path = append(c.path, key)
		if seen[key] {
			return fmt.Errorf("%.100q is given twice", strings.Join(c.path, "."))
		}
		seen[key] = true
		if err := c.value(member); err != nil {
			return err
		}
		c.path = c.path[:len(c.path)-1]
	}
	_, err := c.tokens.Token()
	return err
}

func (c *checker) list(t reflect.Type) error {
	for c.tokens.More() {
		if err := c.value(elementOf(t)); err != nil {
			return err
		}
	}
	_, err := c.tokens.Token()
	return err
}

// memberOf returns the canonical spelling of a key of a t, and the type of its value.
func memberOf(t reflect.Type, key string) (string, reflect.Type) {
	if t.Kind() != reflect.Struct {
		return key, elementOf(t)
	}
	for _, f := range reflect.VisibleFields(t) {
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		if name == "" {
			name = f.Name
		}
		if f.IsExported() && strings.EqualFold(name, key) {
			return name, f.Type
		}
	}
	return key, reflect.TypeFor[any]()
}

func elementOf(t reflect.Type) reflect.Type {
	if t.Kind() == reflect.Map || t.Kind() == reflect.Slice {
		return t.Elem()
	}
	return reflect.TypeFor[any]()
}
