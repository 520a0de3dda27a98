// Package apispec has the OpenAPI document of Clew's own API, and the types with which the tables of routes describe
// their entries for it. cmd/internal/openapi generates the document from those tables and from the Go types that they
// name.
package apispec

import _ "embed"

// Document is the OpenAPI document.
//
//go:embed openapi.json
var Document []byte

// Operation describes a route. Its texts are Markdown.
type Operation struct {
	// ID names the function in generated clients.
	ID string
	// Summary is one line, which docs/http-api.md has too.
	Summary, Details string
	// Manual is the path of the page that explains the subject.
	Manual string
	Params []Param
	// Body and Returns name Go types, such as "frontend/ruler/stored.Rule", or "findAnswer" in package clewapi. They are texts
	// because most types are not exported, and some belong to components that a frontend must not import. Returns may
	// have alternatives, with " or " between them. If it is empty, the response is an empty object.
	Body, Returns string
	OptionalBody  bool
	// Also explains the other statuses that come with the response of Returns.
	Also map[int]string
	// Errors explains the statuses that mean something special in this route.
	Errors map[int]string
}

// Param describes a parameter. It is in the path if the route's pattern has its name in braces.
type Param struct {
	Name, Description string
	Required          bool
	Schema            map[string]any
}

// Text is a parameter with any text.
func Text(name, description string) Param {
	return Param{Name: name, Description: description, Schema: map[string]any{"type": "string"}}
}

// Choice is a parameter with one of some values.
func Choice(name, description string, values ...string) Param {
	return Text(name, description).With("enum", values)
}

// Flag is a parameter that is true or false.
func Flag(name, description string) Param {
	return Text(name, description).With("type", "boolean")
}

// Count is a parameter with a whole number from 1.
func Count(name, description string) Param {
	return Text(name, description).With("type", "integer").With("minimum", 1)
}

// Limit is a Count with a default and a maximum.
func Limit(name, description string, otherwise, most int) Param {
	return Count(name, description).With("default", otherwise).With("maximum", most)
}

// Time is a parameter for frontend.TimeParam.
func Time(name, description string) Param {
	return Text(name, description).With("$ref", "#/components/schemas/Time")
}

// Duration is a parameter for frontend.DurationParam.
func Duration(name, description string) Param {
	return Text(name, description).With("$ref", "#/components/schemas/Duration")
}

// Required marks a parameter that a request must have.
func Required(p Param) Param {
	p.Required = true
	return p
}

// With sets a keyword of JSON Schema. It changes the copies of p too, so call it only on a new parameter.
func (p Param) With(keyword string, value any) Param {
	p.Schema[keyword] = value
	return p
}
