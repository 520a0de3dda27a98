package main

import (
	"fmt"
	"go/types"
	"net/http"
	"strconv"
	"strings"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/clewapi"
	"github.com/clewtrace/clew/storage/tenant"
)

const repository = "https://github.com/clewtrace/clew/blob/main/"

const conventions = "The API that Clew's web app and MCP tools use.\n\n" +
	"- In responses, times are Unix time in milliseconds, and durations are seconds, unless a field says otherwise.\n" +
	"- An optional field is absent if it is zero, false or empty. Later releases may add fields, and values to enumerations.\n" +
	"- An incomplete response has status 200, and says what is missing in `incomplete`.\n" +
	"- Sampled spans count by their weights, and counts are rounded to integers.\n" +
	"- A request that deletes or replaces something gets status 400 if it has an unknown or repeated parameter or field, " +
	"a `null` that would remove a setting, or a body that it does not take."

// completenessHeaders come with the responses that are computed from spans.
var completenessHeaders = map[string]string{
	frontend.CompletenessHeader: "Absent if the response is complete and exact. Otherwise `estimated`, or `incomplete` and some of these, separated by semicolons: " +
		"the numbers of sources `planned=`, `read=`, `pruned=` and `failed=`; `timeout`; `replaying`; `estimated`; and the quoted texts `advice=` and `limit=`.",
	frontend.WarningHeader: "Says that another release has counted some spans, and may have read them differently. Absent otherwise.",
	frontend.ReadsHeader:   "The reads from the store, such as `gets=12; bytes=48213`.",
	frontend.OfferHeader:   "The length of a shorter time range with the same end, such as `3d`, that should fit into the budget which the query has exceeded. Absent otherwise.",
	frontend.AheadHeader:   "How far in the future stored spans may be, because of clock skew, such as `2m0s`. Absent if none are.",
}

// document returns the OpenAPI document of some routes.
func document(src *source, routes []route) (object, error) {
	s := &schemas{src: src, origins: map[string]string{}, components: object{
		"Time":     text("RFC 3339, or Unix time: seconds with an optional fraction, milliseconds, microseconds or nanoseconds."),
		"Duration": text("Such as `1.5s`, `100ms`, `1h` or `2d`."),
		"Error": object{"type": "object", "required": []string{"error"}, "properties": object{
			"error":     text("What is wrong, and what to do."),
			"status":    text("Only the gateway sets this and `errorType`, as in Prometheus's API."),
			"errorType": text("The kind of the gateway's error."),
		}},
	}}
	paths := map[string]object{}
	for _, r := range routes {
		operation, err := s.operation(r)
		if err != nil {
			return nil, fmt.Errorf("%s %s: %w", r.method, r.path, err)
		}
		path := strings.TrimPrefix(r.path, clewapi.Prefix)
		if paths[path] == nil {
			paths[path] = object{}
		}
		paths[path][strings.ToLower(r.method)] = operation
	}
	headers := object{}
	for name, description := range completenessHeaders {
		headers[name] = object{"description": description, "schema": object{"type": "string"}}
	}
	return object{
		"openapi":      "3.1.0",
		"info":         object{"title": "Clew's API", "version": "1", "description": conventions, "license": object{"name": "Apache-2.0", "identifier": "Apache-2.0"}},
		"externalDocs": object{"url": repository + "docs/http-api.md"},
		// A relative URL is right under any prefix, and behind the gateway.
		"servers":  []object{{"url": "../clew", "description": "The Clew that serves this document."}},
		"security": []object{{}, {"gateway": []string{}}},
		"paths":    paths,
		"components": object{
			"schemas": s.components,
			"headers": headers,
			"parameters": object{"Tenant": object{"name": tenant.Header, "in": "header", "schema": object{"type": "string"},
				"description": "The tenant, if multitenancy is on. Behind the gateway, the path names it."}},
			"responses": object{"Error": failure("400 for a wrong request, 401 or 403 for a refused one, 404 for an unknown ID, 413 for too large a body, " +
				"429 if the tenant has too many queries, 503 if something is unavailable, and 504 after a timeout. A request that is refused before it reaches its route may get plain text.")},
			"securitySchemes": object{"gateway": object{"type": "http", "scheme": "bearer", "description": "Only the gateway asks for credentials."}},
		},
	}, nil
}

func (s *schemas) operation(r route) (object, error) {
	if r.ID == "" || r.Summary == "" {
		return nil, fmt.Errorf("give its apispec.Operation an ID and a Summary")
	}
	parameters := []object{}
	for _, p := range r.Params {
		parameter := object{"name": p.Name, "in": "query", "description": p.Description, "required": p.Required, "schema": p.Schema}
		if strings.Contains(r.path, "{"+p.Name+"}") {
			parameter["in"], parameter["required"] = "path", true
		}
		parameters = append(parameters, parameter)
	}
	responses, err := s.responses(r)
	if err != nil {
		return nil, err
	}
	out := object{"operationId": r.ID, "summary": r.Summary, "parameters": append(parameters, reference("parameters", "Tenant")), "responses": responses}
	if r.Details != "" {
		out["description"] = r.Details
	}
	if r.Manual != "" {
		out["externalDocs"] = object{"url": repository + r.Manual}
	}
	if r.Body != "" {
		body, _, err := s.body(r.Body)
		if err != nil {
			return nil, err
		}
		out["requestBody"] = object{"required": !r.OptionalBody, "content": body}
	}
	return out, nil
}

func (s *schemas) responses(r route) (object, error) {
	body, tracked, err := s.body(r.Returns)
	if err != nil {
		return nil, err
	}
	headers := object{}
	for name := range completenessHeaders {
		if tracked {
			headers[name] = reference("headers", name)
		}
	}
	success := func(description string) object {
		return object{"description": description, "headers": headers, "content": body}
	}
	out := object{"200": success(http.StatusText(http.StatusOK)), "default": reference("responses", "Error")}
	for status, description := range r.Also {
		out[strconv.Itoa(status)] = success(description)
	}
	for status, description := range r.Errors {
		out[strconv.Itoa(status)] = failure(description)
	}
	return out, nil
}

// body returns the content for types that are named as in apispec.Operation, and whether they track their completeness.
func (s *schemas) body(names string) (content object, tracked bool, _ error) {
	if names == "" {
		return asJSON(object{"type": "object"}), false, nil
	}
	var alternatives []object
	for name := range strings.SplitSeq(names, " or ") {
		t, err := s.src.named(name)
		if err != nil {
			return nil, false, err
		}
		schema, err := s.of(t)
		if err != nil {
			return nil, false, err
		}
		alternatives = append(alternatives, schema)
		named, isNamed := t.(*types.Named)
		tracked = isNamed && hasMember(named, "addCompleteness")
	}
	if len(alternatives) > 1 {
		return asJSON(object{"oneOf": alternatives}), tracked, nil
	}
	return asJSON(alternatives[0]), tracked, nil
}

func failure(description string) object {
	content := asJSON(reference("schemas", "Error"))
	content["text/plain"] = object{"schema": object{"type": "string"}}
	headers := object{frontend.OfferHeader: reference("headers", frontend.OfferHeader)}
	return object{"description": description, "headers": headers, "content": content}
}

func asJSON(schema object) object { return object{"application/json": object{"schema": schema}} }

func text(description string) object { return object{"type": "string", "description": description} }
