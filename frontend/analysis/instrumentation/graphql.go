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
	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/trace"
)

var (
	operationType = patternOf(`(?i:query|mutation|subscription)`)
	// operationTitle is the name of a span, and document the text of a request.
	operationTitle = patternOf(`(query|mutation|subscription) \w+`)
	document       = patternOf(`(?s:\s*(query|mutation|subscription)(\s+\w+)?\s*(\(.*)?\{.*)`)
	graphQLTarget  = patternOf(`(?i:[^?]*/graphql/?(\?.*)?)`)
)

// operationParts takes the type and the name from an operationTitle or a document.
var operationParts = regexp.MustCompile(`^\s*(?P<type>query|mutation|subscription)\s*(?P<name>\w*)`)

// maxNameBytes limits the span names that become patterns. Package regexp refuses a very long one.
const maxNameBytes = 1000

var typeInName = regexp.MustCompile(operationType.text)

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
	if err != nil || len(found) < minRequests {
		return err
	}
	if forwards, err := c.forwardsGraphQL(ctx, requests, found); err != nil || forwards || c.mayLackSpans() {
		return err
	}
	n := c.noticeOf(UnnamedGraphQL, found)
	if c.noRemedies {
		c.report(n, in)
		return nil
	}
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

// forwardsGraphQL reports whether the service passes most of some requests on to a GraphQL server. A gateway answers a few by
// itself, such as those that it refuses.
func (c *checker) forwardsGraphQL(ctx context.Context, requests string, found []counted) (bool, error) {
	calls := traffic.And(c.own, "kind = client", anyKey(semconv.Target, graphQLTarget.comparison()))
	servers := traffic.And(c.visible, "!("+c.profile.Spans()+")", traffic.OfClasses(derived.ClassGraphQLHTTP, derived.ClassGraphQL))
	forwarded, _, err := c.newest(ctx, "", fmt.Sprintf("{ (%s) || (%s) } << { %s && %s }", calls, servers, requests, traffic.OfOperation(found[0].Operation)))
	isForwarded := map[trace.ID]bool{}
	for _, s := range forwarded {
		isForwarded[s.trace] = true
	}
	answered := slices.DeleteFunc(slices.Clone(found), func(s counted) bool { return isForwarded[s.trace] })
	return 2*len(answered) < len(found), err
}

// mendGraphQL returns the statements that make operations and resolvers of the spans of some requests.
func mendGraphQL(list []decoded) (statements []string) {
	operations := slices.DeleteFunc(slices.Clone(list), func(s decoded) bool {
		return len(s.Name()) > maxNameBytes || s.pathKey() != "" || mendOperation(s, true) == nil
	})
	if len(operations) == 0 {
		return nil
	}
	// The spans for parsing and validation may have the same attributes. That of the execution ends after them.
	trace := operations[0].TraceID()
	operations = slices.DeleteFunc(operations, func(s decoded) bool { return s.TraceID() != trace })
	last := slices.MaxFunc(operations, func(a, b decoded) int { return cmp.Compare(a.EndTimestamp(), b.EndTimestamp()) })
	statements = mendOperation(last, !slices.ContainsFunc(list, func(s decoded) bool {
		return s.TraceID() == trace && s.SpanID() != last.SpanID() && mendOperation(s, true) != nil
	}))
	if i := slices.IndexFunc(list, func(s decoded) bool { return s.pathKey() != "" }); i >= 0 && list[i].pathKey() != semconv.GraphQLFieldPath {
		statements = append(statements, copyTo(semconv.GraphQLFieldPath, list[i].pathKey(), inService(list[i].service)))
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

// namesLike returns the pattern for the names that a library gives to a span, whatever the type and the name of its operation.
func namesLike(span, operation string) pattern {
	parts := []string{strings.ToValidUTF8(span, "")}
	if operation != "" {
		parts = strings.Split(parts[0], strings.ToValidUTF8(operation, "?"))
	}
	for i := range parts {
		parts[i] = typeInName.ReplaceAllLiteralString(regexp.QuoteMeta(parts[i]), operationType.text)
	}
	return patternOf(strings.Join(parts, ".*"))
}

// mendOperation returns the statements that make an operation of a span, or nil if it does not say which it is. isAlone says that
// no other span of its request does, so that its name need not tell it from them.
func mendOperation(s decoded, isAlone bool) []string {
	typeKey := s.keyOf(func(_ keyWords, value string) bool { return operationType.whole.MatchString(value) })
	nameKey := s.keyOf(func(key keyWords, value string) bool {
		return key.names("operation", "op") && !operationType.whole.MatchString(value)
	})
	documentKey := s.keyOf(func(_ keyWords, value string) bool { return document.whole.MatchString(value) })
	where := []string{inService(s.service), "span.kind != SPAN_KIND_CLIENT"}
	if !isAlone {
		operation := s.text(nameKey)
		if parts := operationParts.FindStringSubmatch(s.text(documentKey)); parts != nil {
			operation = parts[2]
		}
		where = append(where, isMatch("span.name", namesLike(s.Name(), operation)))
	}
	part := func(source, name string) string {
		return fmt.Sprintf("ExtractPatterns(%s, %s)[%s]", source, literal(operationParts.String()), literal(name))
	}
	var kind, name string
	switch {
	case operationTitle.whole.MatchString(s.Name()):
		where = append(where, isMatch("span.name", operationTitle))
		kind, name = part("span.name", "type"), part("span.name", "name")
	case typeKey != "" && nameKey != "":
		where = append(where, isMatch(attribute(typeKey), operationType))
		kind, name = "ToLowerCase("+attribute(typeKey)+")", attribute(nameKey)
	case documentKey != "":
		where = append(where, isMatch(attribute(documentKey), document))
		kind, name = part(attribute(documentKey), "type"), part(attribute(documentKey), "name")
	default:
		return nil
	}
	// Clew takes a span for an operation only if its name begins with the type.
	isMapped := []string{inService(s.service), isPresent(semconv.GraphQLOperationType)}
	return []string{
		set(attribute(semconv.GraphQLOperationType), kind, where...),
		set(attribute(semconv.GraphQLOperationName), name, where...),
		set("span.name", attribute(semconv.GraphQLOperationType), isMapped...),
		set("span.name", fmt.Sprintf(`Concat([span.name, %s], " ")`, attribute(semconv.GraphQLOperationName)), append(isMapped, isPresent(semconv.GraphQLOperationName), attribute(semconv.GraphQLOperationName)+` != ""`)...),
	}
}
