package statements

import (
	"cmp"
	"regexp"
	"strings"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/internal/engine/callsample"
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
	return semconv.Fields(callsample.Facts[:]...)
}

// source has all that the statement of a span depends on: callsample.Facts, and the operation.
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

var (
	// documentStart matches a JSON document, or Python's notation for one, after at most a few words. It does
	// not match JDBC's {call f(?)}.
	documentStart = regexp.MustCompile(`^((?:[\w./$-]+[ (]){0,3})(?:\[\s*)?\{\s*(?:["'}]|[\w$.]+\s*:)`)
	// requestStart matches the method before a path. Elasticsearch's client for .NET has it in a report.
	requestStart = regexp.MustCompile(`^(?:.* call on )?(GET|HEAD|POST|PUT|PATCH|DELETE):? +`)
	// searchQuery matches the languages of search engines that have their values in quotes.
	searchQuery = regexp.MustCompile(`^(?i:select|show|describe|from|source|search source)[\s=]`)
	// documentID matches the ID in the path of a search engine, which can be any text.
	documentID = regexp.MustCompile(`(/_(?:doc|create|update|source|explain|termvectors|search/scroll)/)[^/]+`)
)

// Normalise returns a query of an unknown database system without the values that change from call to call.
func Normalise(query string) string {
	text, _ := source{query: query}.normalise(nil)
	return text
}

// Fields are the TraceQL fields that Of reads.
var Fields = "span:operation, " + textFields(rollups.Database)

// Of returns the statement of a call to a database or a cache, as Find lists it.
func Of(call *spans.Span, rules *derived.Rules) string {
	text, _ := sourceOf(rollups.Database, call).normalise(rules)
	return text
}

// normalise returns a statement without the values that change from call to call.
func (s source) normalise(rules *derived.Rules) (string, form) {
	s.query = strings.Trim(s.query, whiteSpace+"\uFEFF")
	text, f := s.read(cmp.Or(languages[strings.ToLower(s.system)], unknownLanguage), rules)
	switch {
	case text != "":
		return text, f
	case s.summary != "":
		return rules.WithoutIDs(s.summary), plainForm
	case s.url != "":
		return request(s.method, s.url, rules), pathForm
	}
	return s.operation, plainForm
}

// read normalises the query. It returns "" if that says nothing, or cannot be shown without its values.
func (s source) read(l *language, rules *derived.Rules) (string, form) {
	if l.commands {
		if !l.pipelines {
			s.query = s.query[:lengthBefore(s.query, ";\n")]
		}
		return commands(s.query, rules), keyForm
	}
	if l.documents {
		method, target := s.method, s.query
		m := requestStart.FindStringSubmatch(head(s.query))
		if m != nil {
			method, target = m[1], s.query[len(m[0]):]
		}
		isPath := strings.HasPrefix(target, "/") && (l.search || !strings.HasPrefix(target, "/*"))
		if isPath || m != nil && (l.search || strings.HasPrefix(target, "http")) {
			return requestWithBody(method, target, rules)
		}
		m = documentStart.FindStringSubmatch(head(s.query))
		if m != nil && !strings.EqualFold(strings.TrimSpace(m[1]), "SELECT") {
			return strings.TrimSpace(s.command(m[1], rules) + " " + documents(s.query[len(m[1]):], rules)), plainForm
		}
	}
	if l.search && !searchQuery.MatchString(head(s.query)) {
		return "", plainForm
	}
	sql := l.sql(s.query)
	if sql != "" && s.collection != "" && wordLength(sql) == len(sql) { // only the name of a command
		sql += " " + rules.WithoutIDs(s.collection)
	}
	return sql, sqlForm
}

// head limits the time that is spent on recognising a text.
func head(s string) string { return s[:min(len(s), 512)] }

// command completes the words before a document. Some instrumentations record only the filter or the body,
// and name the command in attributes.
func (s source) command(words string, rules *derived.Rules) string {
	if words == "" && s.url != "" {
		return request(s.method, s.url, rules)
	}
	words = cmp.Or(strings.TrimRight(words, " ("), s.verb)
	if !strings.Contains(words, s.collection) {
		words += " " + s.collection
	}
	return rules.WithoutIDs(words)
}

// requestWithBody normalises a path, and the documents that may follow it.
func requestWithBody(method, target string, rules *derived.Rules) (string, form) {
	path, body := cutWord(target)
	_, reported, isReport := strings.Cut(body, "\n# Request:")
	if isReport {
		body = reported
	}
	body = documents(body, rules)
	if body == "" {
		return request(method, path, rules), pathForm
	}
	return request(method, path, rules) + " " + body, plainForm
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
	line := rules.WithoutIDs(cmp.Or(strings.ToUpper(method), "HTTP") + " " + url)
	return documentID.ReplaceAllString(line, "${1}{id}")
}
