package instrumentation

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage/derived"
)

const graphQLType, graphQLName, graphQLPath = "graphql.operation.type", "graphql.operation.name", "graphql.field.path"

var (
	operationType = patternOf(`(?i:query|mutation|subscription)`)
	// operationTitle is the name of a span, and document the text of a request.
	operationTitle = patternOf(`(query|mutation|subscription) \w+`)
	document       = patternOf(`(?s:\s*(query|mutation|subscription)(\s+\w+)?\s*(\(.*)?\{.*)`)
)

// operationParts takes the type and the name from an operationTitle or a document.
const operationParts = `^\s*(?P<type>query|mutation|subscription)\s*(?P<name>\w*)`

// checkGraphQL finds the GraphQL requests of a service in which Clew sees no operation. Their path shows them, or a span has a
// document.
func (c *checker) checkGraphQL(ctx context.Context) error {
	if c.totals.ofClass(derived.ClassGraphQL) > 0 || c.totals.ofClass(derived.ClassGraphQLHTTP)+c.totals.ofClass(derived.ClassCall) < minRequests {
		return nil
	}
	keys, err := c.keysLike(ctx, func(key keyWords) bool {
		return key.has("graphql", "gql", "document", "source", "query") && !key.has("db", "url", "http", "messaging", "sql")
	})
	if err != nil {
		return err
	}
	requests := traffic.And(c.own, "kind = server", c.profile.Condition(derived.RoleRequest))
	var ways []string
	if c.totals.ofClass(derived.ClassGraphQLHTTP) > 0 {
		ways = append(ways, fmt.Sprintf("{ %s && %s }", requests, traffic.OfClasses(derived.ClassGraphQLHTTP)))
	}
	hasDocument := anyKey(keys, document.comparison())
	if len(keys) > 0 {
		ways = append(ways, fmt.Sprintf("{ %[1]s && %[3]s } || ({ %[2]s && kind != client && %[3]s } << { %[1]s })", requests, c.own, hasDocument))
	}
	if ways == nil {
		return nil
	}
	found, in, err := c.newest(ctx, UnnamedGraphQL, "("+strings.Join(ways, " || ")+") | select(span:operation)")
	if err != nil || len(found) < minRequests || c.mayLackSpans() {
		return err
	}
	n := c.noticeOf(UnnamedGraphQL, found)
	steps, _, err := c.newest(ctx, "", fmt.Sprintf("{ %[1]s && %[3]s } || ({ %[1]s && %[3]s } >> { %[2]s && kind != client && kind != producer })",
		requests, c.own, traffic.OfOperation(found[0].Operation)))
	if err != nil {
		return err
	}
	examples, err := c.decode(ctx, steps)
	n.Statements = mendGraphQL(examples)
	c.report(n, in)
	return err
}

// mendGraphQL returns the statements that make operations and resolvers of the spans of some requests.
func mendGraphQL(list []decoded) (statements []string) {
	// The spans for parsing and validation may have the same attributes. That of the execution ends after them.
	operations := slices.DeleteFunc(slices.Clone(list), func(s decoded) bool { return s.pathKey() != "" || mendOperation(s) == nil })
	if len(operations) == 0 {
		return nil
	}
	trace := operations[0].TraceID()
	operations = slices.DeleteFunc(operations, func(s decoded) bool { return s.TraceID() != trace })
	statements = mendOperation(slices.MaxFunc(operations, func(a, b decoded) int { return cmp.Compare(a.EndTimestamp(), b.EndTimestamp()) }))
	for _, s := range list {
		if key := s.pathKey(); key != "" && key != graphQLPath {
			statements = addNew(statements, copyTo(graphQLPath, key, inService(s.service)))
		}
	}
	return statements
}

// pathKey returns the key under which a resolver has its field, or "".
func (d decoded) pathKey() string {
	isOfURL := func(key keyWords) bool { return key.has("url", "http", "file", "code") }
	return cmp.Or(
		d.keyOf(func(key keyWords, value string) bool { return key.endsWith("path") && !isOfURL(key) && value[0] != '/' }),
		d.keyOf(func(key keyWords, _ string) bool { return key.names("field", "resolver") }),
	)
}

// mendOperation returns the statements that make an operation of a span, or nil if it does not say which it is.
func mendOperation(s decoded) []string {
	where := []string{inService(s.service), isNamed(s.Name())}
	typeKey := s.keyOf(func(_ keyWords, value string) bool { return operationType.whole.MatchString(value) })
	nameKey := s.keyOf(func(key keyWords, value string) bool {
		return key.names("operation", "op") && !operationType.whole.MatchString(value)
	})
	documentKey := s.keyOf(func(_ keyWords, value string) bool { return document.whole.MatchString(value) })
	if before, after, found := strings.Cut(s.Name(), s.text(nameKey)); found && nameKey != "" { // each operation has its own span name
		where[1] = isMatch("span.name", patternOf(regexp.QuoteMeta(strings.ToValidUTF8(before, ""))+".*"+regexp.QuoteMeta(strings.ToValidUTF8(after, ""))))
	}
	part := func(source, name string) string {
		return fmt.Sprintf("ExtractPatterns(%s, %s)[%s]", source, literal(operationParts), literal(name))
	}
	var kind, name string
	switch {
	case operationTitle.whole.MatchString(s.Name()):
		where[1] = isMatch("span.name", operationTitle)
		kind, name = part("span.name", "type"), part("span.name", "name")
	case typeKey != "" && nameKey != "":
		where = append(where, isPresent(typeKey))
		kind, name = "ToLowerCase("+attribute(typeKey)+")", attribute(nameKey)
	case documentKey != "":
		where = append(where, isMatch(attribute(documentKey), document))
		kind, name = part(attribute(documentKey), "type"), part(attribute(documentKey), "name")
	default:
		return nil
	}
	// Clew takes a span for an operation only if its name begins with the type.
	isMapped := []string{inService(s.service), isPresent(graphQLType)}
	return []string{
		set(attribute(graphQLType), kind, where...),
		set(attribute(graphQLName), name, where...),
		set("span.name", attribute(graphQLType), isMapped...),
		set("span.name", fmt.Sprintf(`Concat([span.name, %s], " ")`, attribute(graphQLName)), append(isMapped, isPresent(graphQLName), attribute(graphQLName)+` != ""`)...),
	}
}
