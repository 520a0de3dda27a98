package spans

import (
	"slices"
	"strings"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/semconv"
)

// Customer is a value of a span attribute that names customers. Attribute and Literal are TraceQL.
type Customer struct{ Attribute, Literal, Name string }

// Condition selects the spans that name the customer.
func (c Customer) Condition() string { return c.Attribute + " = " + c.Literal }

// AnyCustomer returns the condition for the spans that have one of some attributes.
func AnyCustomer(keys []string) string {
	conditions := []string{"false"}
	for _, key := range keys {
		conditions = append(conditions, "span."+semconv.Quoted(key)+" != nil")
	}
	return "(" + strings.Join(conditions, " || ") + ")"
}

// CustomersIn returns the first value that any of the spans of a trace has for each of some attributes.
func CustomersIn(trace []Span, keys []string) (named []Customer) {
	for _, key := range keys {
		at := slices.IndexFunc(trace, func(s Span) bool { return s.AsText(key) != "" })
		if at < 0 {
			continue
		}
		v := trace[at].Value(key)
		if v.Type == traceql.Array && len(v.A) > 0 { // instrumentations record a header as an array of one
			v = v.A[0]
		}
		named = append(named, Customer{"span." + semconv.Quoted(key), v.String(), strings.Clone(v.Text())})
	}
	return named
}
