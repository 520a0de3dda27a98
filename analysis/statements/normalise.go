package statements

import (
	"cmp"
	"regexp"
	"strings"

	"github.com/clewtrace/clew/analysis/spans"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/semconv"
)

// form is the syntax of a statement.
type form uint8

const (
	plainForm form = iota
	sqlForm
	keyForm  // a command of Redis or Memcached, and its key
	pathForm // an HTTP method and a path
)

// textFields returns the TraceQL fields that sourceOf reads.
func textFields(kind rollups.NodeKind) string {
	switch kind {
	case rollups.Queue:
		return "span:operation"
	case rollups.External:
		return semconv.Fields(semconv.HTTPMethod, semconv.URL, semconv.Procedure)
	}
	return semconv.Fields(semconv.DBQuery, semconv.DBSummary, semconv.DBSystem, semconv.DBOperation, semconv.DBCollection, semconv.HTTPMethod, semconv.URL)
}

// source has all that the statement of a span depends on.
type source struct {
	query, summary, system, verb, collection, method, url, operation string
}

func sourceOf(kind rollups.NodeKind, span *spans.Span) source {
	s := source{operation: span.Operation}
	// The calls of procedures all have the same URL, and the operation says more.
	if kind == rollups.Queue || span.Text(semconv.Procedure) != "" && kind == rollups.External {
		return s
	}
	s.query, s.summary, s.system = span.Text(semconv.DBQuery), span.Text(semconv.DBSummary), span.Text(semconv.DBSystem)
	s.verb, s.collection = span.Text(semconv.DBOperation), span.Text(semconv.DBCollection)
	s.method, s.url = span.Text(semconv.HTTPMethod), span.Text(semconv.URL)
	return s
}

// documentStart matches a JSON document, or Python's notation for one, after at most a few words. It does not
// match JDBC's {call f(?)}.
var documentStart = regexp.MustCompile(`^((?:[\w./$-]+[ (]){0,3})(?:\[\s*)?\{\s*(?:["'}]|[\w$.]+\s*:)`)

// Normalise returns a query of an unknown database system without the values that change from call to call.
func Normalise(query string) string {
	text, _ := source{query: query}.normalise(nil)
	return text
}

// normalise returns a statement without the values that change from call to call.
func (s source) normalise(rules *derived.Rules) (string, form) {
	query, system := strings.TrimSpace(s.query), strings.ToLower(s.system)
	switch {
	case query == "":
	case system == "redis" || system == "valkey" || system == "memcached":
		return commands(query, rules)
	case strings.HasPrefix(query, "/") && !strings.HasPrefix(query, "/*"):
		return request(s.method, query, rules), pathForm
	default:
		if m := documentStart.FindStringSubmatch(query[:min(len(query), 512)]); m != nil && !strings.EqualFold(strings.TrimSpace(m[1]), "SELECT") {
			// Some instrumentations record only the filter, and name the command in attributes.
			words := cmp.Or(strings.TrimRight(m[1], " ("), s.verb)
			if !strings.Contains(words, s.collection) {
				words += " " + s.collection
			}
			if words == "" && s.url != "" {
				words = request(s.method, s.url, rules)
			}
			return strings.TrimSpace(rules.WithoutIDs(words) + " " + document(query[len(m[1]):], rules)), plainForm
		}
		if sql := derived.Statement(standardSQL(query, system), system); sql != "" {
			if s.collection != "" && strings.EqualFold(sql, s.verb) { // only the name of a command
				sql += " " + rules.WithoutIDs(s.collection)
			}
			return sql, sqlForm
		}
	}
	switch {
	case s.summary != "":
		return rules.WithoutIDs(s.summary), plainForm
	case s.url != "":
		return request(s.method, s.url, rules), pathForm
	}
	return s.operation, plainForm
}

// request returns the method and the path of a URL. It drops the user, the password and the query string.
func request(method, url string, rules *derived.Rules) string {
	if end := strings.IndexAny(url, "?#"); end >= 0 {
		url = strings.TrimSuffix(url[:end], "{") // a template's {?query}
	}
	if scheme, rest, ok := strings.Cut(url, "://"); ok && !strings.Contains(scheme, "/") {
		_, path, _ := strings.Cut(rest, "/")
		url = "/" + path
	}
	return rules.WithoutIDs(cmp.Or(strings.ToUpper(method), "HTTP") + " " + url)
}
