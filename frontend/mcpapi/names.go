package mcpapi

import (
	"cmp"
	"encoding/json"
	"errors"
	"net/url"
	"slices"
	"strings"

	"github.com/clewtrace/clew/frontend/misspelt"
	"github.com/clewtrace/clew/querier/traceql"
)

// queryArguments are those that have TraceQL.
var queryArguments = []string{"query", "q", "filter-query", "selection", "baseline"}

// checkNames returns an error if a call names a service that does not exist, because an empty answer would read as
// "nothing is wrong". The warning has the doubts that are no errors.
func (t *tool) checkNames(given map[string]string, get getter) (warning string, err error) {
	names := misspelt.Checker{Start: given["start"], End: given["end"], Get: func(path string, v url.Values, answer any) error {
		got, err := get(path, v)
		if err != nil {
			return err
		}
		return cmp.Or(json.Unmarshal([]byte(got.body), answer), misspelt.Incomplete(got.header))
	}}
	services := []string{given["service"]}
	if given["trace_id"] == "" { // an archived trace may have services that are gone
		for _, argument := range queryArguments {
			services = append(services, serviceOfQuery(given[argument]))
		}
	}
	var warnings []string
	slices.Sort(services)
	for _, service := range slices.Compact(services) {
		err := names.Service(service)
		if errors.Is(err, misspelt.ErrUnsure) {
			warnings = append(warnings, err.Error())
		} else if err != nil {
			return "", err
		}
	}
	if _, ok := given["start"]; ok { // the tool has a time range
		warnings = append(warnings, names.Environment(given["environment"]))
	}
	warnings = append(warnings, names.Operation(given["service"], given["operation"]))
	if t.name == statementsTool.name {
		warnings = append(warnings, names.Dependency(given["name"]))
	}
	return strings.TrimSpace(strings.Join(warnings, "\n")), nil
}

// serviceOfQuery returns the service that the first filter of a TraceQL query requires, or "".
func serviceOfQuery(text string) string {
	const longest = 16 << 10 // this parser runs outside the limits of the API
	if len(text) > longest {
		return ""
	}
	q, err := traceql.Parse(text)
	if err != nil {
		return ""
	}
	pipeline := q.Pipeline
	if metrics, ok := q.Metrics.(*traceql.MetricsPipeline); ok {
		pipeline = metrics.Pipeline
	}
	if pipeline == nil || len(pipeline.Stages) == 0 {
		return ""
	}
	filter, ok := pipeline.Stages[0].(*traceql.Filter)
	if !ok {
		return ""
	}
	return requiredService(filter.Expr)
}

func requiredService(condition traceql.FieldExpr) string {
	b, ok := condition.(*traceql.Binary)
	if !ok {
		return ""
	}
	if b.Op == traceql.OpAnd {
		return cmp.Or(requiredService(b.L), requiredService(b.R))
	}
	field, isField := b.L.(*traceql.Field)
	literal, isLiteral := b.R.(*traceql.Literal)
	if b.Op == traceql.OpEqual && isField && isLiteral && *field == (traceql.Field{Scope: traceql.ScopeResource, Name: "service.name"}) {
		return literal.Value.S
	}
	return ""
}
