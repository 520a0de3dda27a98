package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"mime"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"

	"github.com/google/jsonschema-go/jsonschema"

	"github.com/clewtrace/clew/frontend/apispec"
	"github.com/clewtrace/clew/frontend/clewapi"
)

// apiDocument is the OpenAPI document, for the validation of requests and responses.
type apiDocument struct {
	// operations are by their patterns in routes.
	operations map[string]apiOperation
	routes     *http.ServeMux
	schemas    map[string]*jsonschema.Schema
	failure    apiMessage

	mu       sync.Mutex
	resolved map[*jsonschema.Schema]*jsonschema.Resolved
}

type apiOperation struct {
	RequestBody apiMessage
	Responses   map[string]apiMessage
}

type apiMessage struct {
	Headers map[string]any
	Content map[string]struct{ Schema *jsonschema.Schema }
}

var theDocument = sync.OnceValue(func() *apiDocument {
	var doc struct {
		Paths      map[string]map[string]apiOperation
		Components struct {
			Schemas   map[string]*jsonschema.Schema
			Responses map[string]apiMessage
		}
	}
	text := strings.ReplaceAll(string(apispec.Document), "#/components/schemas/", "#/$defs/")
	if err := json.Unmarshal([]byte(text), &doc); err != nil {
		panic(err)
	}
	d := &apiDocument{operations: map[string]apiOperation{}, routes: http.NewServeMux(), schemas: doc.Components.Schemas,
		failure: doc.Components.Responses["Error"], resolved: map[*jsonschema.Schema]*jsonschema.Resolved{}}
	for path, methods := range doc.Paths {
		for method, operation := range methods {
			pattern := strings.ToUpper(method) + " " + clewapi.Prefix + path
			d.operations[pattern] = operation
			d.routes.Handle(pattern, http.NotFoundHandler())
		}
	}
	// Clients must accept new fields. Here they would show that a route names the wrong type.
	for _, s := range d.schemas {
		if s.Properties != nil {
			s.AdditionalProperties = &jsonschema.Schema{Not: &jsonschema.Schema{}}
		}
	}
	return d
})

// routeOf returns the pattern of a request's route, under any prefix, or "" if the document has none.
func (d *apiDocument) routeOf(r *http.Request) string {
	_, path, found := strings.Cut(r.URL.Path, clewapi.Prefix+"/")
	if !found || r.Method == http.MethodHead {
		return ""
	}
	_, pattern := d.routes.Handler(&http.Request{Method: r.Method, URL: &url.URL{Path: clewapi.Prefix + "/" + path}})
	return pattern
}

// check returns how a response differs from the document. It accepts any response of another API.
func (d *apiDocument) check(resp *http.Response, body []byte) error {
	route := d.routeOf(resp.Request)
	if route == "" || resp.StatusCode/100 == 3 {
		return nil
	}
	want, listed := d.operations[route].Responses[strconv.Itoa(resp.StatusCode)]
	if !listed && resp.StatusCode >= 400 {
		want = d.failure
	}
	mediaType, _, _ := mime.ParseMediaType(resp.Header.Get("Content-Type"))
	err := d.validate(want, mediaType, body)
	for name := range resp.Header {
		if resp.StatusCode < 400 && strings.HasPrefix(name, "Clew-") && want.Headers[name] == nil {
			err = errors.Join(err, fmt.Errorf("it lacks the header %s", name))
		}
	}
	if err != nil {
		return fmt.Errorf("%s %s: status %d differs from the OpenAPI document (run make api, or correct the response): %w",
			resp.Request.Method, resp.Request.URL.RequestURI(), resp.StatusCode, err)
	}
	return nil
}

func (d *apiDocument) validate(m apiMessage, mediaType string, body []byte) error {
	schema := m.Content[mediaType].Schema
	if schema == nil {
		return fmt.Errorf("it lacks a body of the type %q", mediaType)
	}
	if mediaType != "application/json" {
		return nil
	}
	var value any
	if err := json.Unmarshal(body, &value); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.resolved[schema] == nil {
		resolved, err := (&jsonschema.Schema{AllOf: []*jsonschema.Schema{schema}, Defs: d.schemas}).Resolve(nil)
		if err != nil {
			return err
		}
		d.resolved[schema] = resolved
	}
	return d.resolved[schema].Validate(value)
}
