package derived

import (
	"path"
	"regexp"
	"slices"
	"strings"
)

// Most routes stand for one endpoint. A broad route stands for many, because it ends with a catch-all, as
// /api/** does, or because a placeholder selects the code that runs, as in {controller}/{action}.

// segmentKind says what the part of a route between two slashes matches.
type segmentKind uint8

const (
	literal  segmentKind = iota
	variable             // a value, such as an ID
	selector             // the name of a controller, an action or the like
	catchAll             // the rest of the path
)

type segment struct {
	text     string
	kind     segmentKind
	optional bool
}

// maxSegments limits the work for a route. One with more segments is not broad.
const maxSegments = 32

// broadRoute returns the segments of a broad route, and nil for any other. They are valid until the next call.
func (w *rewriter) broadRoute(route string) []segment {
	if route == w.lastRoute { // an application has few of them
		return w.lastBroad
	}
	if !mayBeBroad(route) && !strings.Contains(route, "(:any)") && !strings.HasSuffix(route, "$default") {
		return nil
	}
	w.lastRoute, w.lastBroad = route, w.parseBroadRoute(route)
	return w.lastBroad
}

func (w *rewriter) parseBroadRoute(route string) []segment {
	_, route = cutMethod(route)
	route = strings.TrimSuffix(strings.TrimPrefix(route, "^"), "(.:format)")
	route, optionalPart, _ := strings.Cut(route, "(/:") // Rails: /:controller(/:action(/:id))
	all := appendSegments(w.segments[:0], route, false)
	if optionalPart != "" {
		all = appendSegments(all, ":"+withoutParentheses.Replace(optionalPart), true)
	}
	w.segments = all
	if len(all) == 0 || len(all) > maxSegments {
		return nil
	}
	last := &all[len(all)-1]
	if isAnyCatchAll(last.text) {
		last.kind, last.optional = catchAll, true
	}
	if !markSelectors(all) && last.kind != catchAll {
		return nil
	}
	return all
}

var withoutParentheses = strings.NewReplacer("(", "", ")", "")

// mayBeBroad spares most routes the parsing.
func mayBeBroad(route string) bool {
	return strings.ContainsAny(route, "*+.") || strings.Contains(route, "path") ||
		strings.Contains(route, "controller") || strings.Contains(route, "action") || strings.Contains(route, "method")
}

func appendSegments(all []segment, route string, optional bool) []segment {
	for from := 0; from < len(route) && len(all) <= maxSegments; {
		end := segmentEnd(route, from)
		if text := route[from:end]; text != "" && text != "$" && text != "?$" {
			s := segment{text: text, optional: optional}
			if isPlaceholder(text) {
				s.kind = variable
				s.optional = optional || strings.ContainsAny(text, "?=") && !strings.Contains(text, "(?")
			}
			all = append(all, s)
		}
		from = end + 1
	}
	return all
}

// segmentEnd returns the end of the segment that begins at i. A slash within brackets, as in [^/]+, ends none.
func segmentEnd(route string, i int) int {
	for depth := 0; i < len(route); i++ {
		switch route[i] {
		case '{', '(', '[':
			depth++
		case '}', ')', ']':
			depth--
		case '/':
			if depth <= 0 {
				return i
			}
		}
	}
	return i
}

func isPlaceholder(segment string) bool {
	return strings.HasPrefix(segment, ":") || strings.ContainsAny(segment, "{<[(*")
}

// isCatchAll reports whether the last segment of a route matches the rest of a path.
func isCatchAll(s string) bool {
	switch {
	case strings.HasPrefix(s, "*"), s == "+": // servlets (/*, *.do), Spring (/**), Gin and Rails (*path), Fiber
		return true
	case strings.HasPrefix(s, "{*"), strings.Contains(s, "{/*"): // ASP.NET ({**path}), Spring, Express 5
		return true
	case strings.Contains(s, "[..."), strings.HasSuffix(s, "...}"): // Next.js and SvelteKit, Go's ServeMux
		return true
	case strings.HasPrefix(s, "<path:"), strings.HasSuffix(s, ":path}"): // Flask and Django, Starlette
		return true
	case strings.Contains(s, ".*"), strings.Contains(s, ".+)"): // but Spring's {name:.+} matches one segment
		return true
	case strings.HasPrefix(s, "{"): // hapi
		return strings.HasSuffix(s, "*}") && !strings.Contains(s, ":")
	}
	return strings.HasSuffix(s, "*") || strings.HasPrefix(s, ":") && strings.HasSuffix(s, "+") // /api*, Koa's :path+
}

// moreCatchAlls are the ends of further catch-alls, such as {proxy+}, <rest..>, <rest:path> and $rest<.+>.
// A further spelling needs no new operationsVersion: a dialect can give its spans the route /*.
var moreCatchAlls = []string{"+}", "..>", ":path>", "<.+>", "(:any)", "$default"}

// namedRest matches a placeholder for any text whose name says that it is more than one segment.
var namedRest = regexp.MustCompile(`((?i:path|catchall|[{_](rest|tail|any|all|proxy|uri|url))|[a-z](Rest|Tail|Any|All|Ur[il]|UR[IL])) *: *\.\+}$`)

// isAnyCatchAll is isCatchAll with moreCatchAlls.
func isAnyCatchAll(s string) bool {
	isExpression := strings.HasPrefix(s, "{") && strings.Contains(s, ":") // such as {id:[0-9]+}
	hasEnd := slices.ContainsFunc(moreCatchAlls, func(end string) bool { return strings.HasSuffix(s, end) })
	return isCatchAll(s) || hasEnd && (!isExpression || namedRest.MatchString(s))
}

// markSelectors finds the placeholders that select code, and reports whether there are any.
func markSelectors(all []segment) bool {
	selects := func(s segment) bool {
		name := s.name()
		return name == "controller" || name == "action" || name == "method"
	}
	if !slices.ContainsFunc(all, selects) {
		return false
	}
	for i, s := range all {
		if selects(s) || s.name() == "area" || s.name() == "service" { // alone, these two are data
			all[i].kind = selector
		}
	}
	return true
}

// name returns the name of a variable.
func (s segment) name() string {
	if s.kind != variable {
		return ""
	}
	end, _ := run(s.text, 1, alnum|joiner)
	return s.text[1:end]
}

// defaultValue returns the Index of {action=Index}.
func (s segment) defaultValue() string {
	_, value, _ := strings.Cut(s.text, "=")
	return strings.TrimSuffix(value, "}")
}

// isConventional reports whether a span is named after a route that selects controllers and actions, as
// ASP.NET and Rails name it.
func isConventional(name string) bool {
	if !strings.Contains(name, "{controller") && !strings.Contains(name, "{action=") && !strings.Contains(name, "/:controller") {
		return false
	}
	_, route := cutMethod(name)
	return !strings.Contains(route, " ")
}

// maxPrefixSegments is how many segments a path may have before those of its route. They are the root of
// the application, which many routes leave out.
const maxPrefixSegments = 3

// align splits a path into its segments, and returns the index of the one at which a route begins. ok is
// false if the route does not match. The segments are valid until the next call.
func (w *rewriter) align(route []segment, requested string) (parts []string, first int, ok bool) {
	requested, _, _ = strings.Cut(requested, "?")
	parts = w.parts[:0]
	for part := range strings.SplitSeq(requested[:min(len(requested), maxMatchedBytes)], "/") {
		if part != "" {
			parts = append(parts, part)
		}
	}
	w.parts = parts
	for first := range min(len(parts), maxPrefixSegments) + 1 {
		if matches(route, parts[first:]) {
			return parts, first, true
		}
	}
	return nil, 0, false
}

func matches(route []segment, parts []string) bool {
	for i, s := range route {
		switch {
		case i >= len(parts) && !s.optional:
			return false
		case i < len(parts) && s.kind == literal && !strings.EqualFold(s.text, parts[i]):
			return false
		}
	}
	return len(parts) <= len(route) || route[len(route)-1].kind == catchAll
}

// withSelectors returns a conventional name with the controller and the action from the span's path, or nil.
// They are put in lower case, because ASP.NET accepts any.
func (w *rewriter) withSelectors(name string, get getter) []byte {
	method, text := cutMethod(name)
	route, requested := w.broadRoute(text), get.first(urlPath, oldURLPath)
	if route == nil || requested == "" {
		return nil
	}
	parts, first, ok := w.align(route, requested)
	if !ok {
		return nil
	}
	out := w.beginPath(method)
	for i, s := range route {
		value := ""
		if s.kind == selector && first+i < len(parts) {
			value = parts[first+i]
		} else if s.kind == selector {
			value = s.defaultValue()
		}
		if end, _ := run(value, 0, alnum|joiner); end < len(value) {
			return nil // no code has such a name, so somebody is probing for files
		}
		out = append(out, '/')
		if value == "" {
			out = append(out, s.text...)
		}
		for k := range len(value) {
			out = append(out, toLower(value[k]))
		}
	}
	w.improved = out
	return out
}

// withVariables returns the path of a span name with the variables of its broad route in place of their
// values, or nil if the name is best as it is.
func (w *rewriter) withVariables(method, requested string, route []segment) []byte {
	// People also name such spans after their actions. Only a literal shows that the name is the path.
	hasVariable := slices.ContainsFunc(route, func(s segment) bool { return s.kind == variable })
	if !hasVariable || route[0].kind != literal || !strings.HasPrefix(requested, "/") {
		return nil
	}
	parts, first, ok := w.align(route, requested)
	if !ok {
		return nil
	}
	out := w.beginPath(method)
	for i, part := range parts {
		if k := i - first; k >= 0 && k < len(route) && route[k].kind == variable {
			part = route[k].text
		}
		out = append(append(out, '/'), part...)
	}
	w.improved = out
	return out
}

func (w *rewriter) beginPath(method string) []byte {
	if method == "" {
		return w.improved[:0]
	}
	return append(append(w.improved[:0], method...), ' ')
}

var fileExtensions = strings.Fields(".avif .css .csv .gif .gz .ico .jpeg .jpg .js .map .md .mjs .mp3 .mp4 .pdf .png .svg .ttf .txt .wasm .webp .woff .woff2 .zip")

// isFile reports whether a path names a file that is served as it is. All such files are one endpoint.
func isFile(requested string) bool {
	requested, _, _ = strings.Cut(requested, "?")
	extension := path.Ext(requested)
	return slices.ContainsFunc(fileExtensions, func(e string) bool { return strings.EqualFold(e, extension) })
}
