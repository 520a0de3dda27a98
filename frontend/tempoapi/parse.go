package tempoapi

import (
	"errors"
	"fmt"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/querier/traceql"
)

// parse parses the TraceQL query in a parameter.
func parse(name, text string) (*traceql.Query, error) {
	q, err := traceql.Parse(text)
	if at, ok := errors.AsType[*traceql.Error](err); ok {
		return nil, &frontend.SyntaxError{Param: name, At: at}
	}
	return q, err
}

// parseField parses a field name in TraceQL syntax.
func parseField(name string) (*traceql.Field, error) {
	q, err := traceql.Parse("{} | select(" + name + ")")
	if err == nil && q.Pipeline != nil && len(q.Pipeline.Stages) == 2 {
		if s, ok := q.Pipeline.Stages[1].(*traceql.Select); ok && len(s.Fields) == 1 {
			return s.Fields[0], nil
		}
	}
	return nil, fmt.Errorf("%.60q: want a field, such as resource.service.name, .http.method or status", name)
}
