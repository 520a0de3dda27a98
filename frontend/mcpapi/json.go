package mcpapi

import (
	"encoding/json"
	"strings"
)

// value is a JSON value that keeps the order of members and the digits of numbers.
type value struct {
	name string // of the member that it is, if any
	// token is a scalar, or the delimiter that opens a list or an object.
	token json.Token
	items []*value
}

const (
	openList   = json.Delim('[')
	openObject = json.Delim('{')
)

// parseObject returns nil if a text is not a JSON object.
func parseObject(text string) *value {
	if !strings.HasPrefix(text, "{") || !json.Valid([]byte(text)) { // which also limits the depth
		return nil
	}
	d := json.NewDecoder(strings.NewReader(text))
	d.UseNumber()
	return readValue(d, "")
}

// readValue needs valid JSON.
func readValue(d *json.Decoder, name string) *value {
	v := &value{name: name}
	v.token, _ = d.Token()
	if v.token != openList && v.token != openObject {
		return v
	}
	for d.More() {
		member := ""
		if v.token == openObject {
			key, _ := d.Token()
			member, _ = key.(string)
		}
		v.items = append(v.items, readValue(d, member))
	}
	_, _ = d.Token() // the closing delimiter
	return v
}

// get returns a member, or null.
func (v *value) get(name string) *value {
	for _, item := range v.items {
		if item.name == name {
			return item
		}
	}
	return &value{}
}

// number returns 0 for what is not a number.
func (v *value) number() float64 {
	digits, _ := v.token.(json.Number)
	n, _ := digits.Float64()
	return n
}

// text returns "" for what is not a string.
func (v *value) text() string {
	s, _ := v.token.(string)
	return s
}

// eachList calls visit for all lists in a value.
func (v *value) eachList(visit func(*value)) {
	if v.token == openList {
		visit(v)
	}
	for _, item := range v.items {
		item.eachList(visit)
	}
}

// encode returns the JSON of a value that has one. It leaves the & and > of TraceQL as they are.
func encode(v any) string {
	var out strings.Builder
	e := json.NewEncoder(&out)
	e.SetEscapeHTML(false)
	_ = e.Encode(v)
	return strings.TrimSuffix(out.String(), "\n")
}

// withMember puts a member first in the JSON of an object. Any other text stays as it is.
func withMember(object, name string, v any) string {
	rest, ok := strings.CutPrefix(object, "{")
	if !ok {
		return object
	}
	if !strings.HasPrefix(rest, "}") {
		rest = "," + rest
	}
	return "{" + encode(name) + ":" + encode(v) + rest
}
