package derived

import (
	"bytes"
	"strconv"
	"strings"
)

// Some attributes declare a part of a span name constant: a route has placeholders for all that varies, and a
// model's name includes its version. No IDs are replaced in such a part.
//
// But some instrumentations put the raw path into http.route, and one span cannot prove that they have not.
// So only a model is trusted as a whole. Elsewhere only short numbers stay, and the fewer the more the text
// looks like a raw path.

// declaration says that the part [from, to) of a text is the value of an attribute.
type declaration struct {
	attribute attribute
	from, to  uint16
}

// declarations has unused entries at its end. Earlier entries take precedence.
type declarations [3]declaration

// declaring lists the attributes that declare constants. A response's model is first because it usually
// extends that of the request.
var declaring = [...]attribute{
	httpRoute, urlTemplate, responseModel, requestModel, openInferenceModel,
	rpcService, rpcMethod, graphqlName, toolName, agentName, destinationTemplate,
}

// hasReplacedIDs reports whether constants could change what a text was rewritten to.
func hasReplacedIDs(text string, rewritten []byte) bool {
	return text != string(rewritten) && bytes.Contains(rewritten, []byte(idText))
}

// findDeclarations returns where a text has the values of declaring attributes.
func findDeclarations(text string, get getter) (found declarations) {
	text = text[:min(len(text), maxMatchedBytes)]
	n := 0
	for _, a := range declaring {
		isRoute := a == httpRoute || a == urlTemplate
		if isRoute && !strings.Contains(text, "/") {
			continue
		}
		value := get(a)
		if value == "" {
			continue
		}
		if isRoute {
			_, value = cutMethod(value)
		}
		from := strings.LastIndex(text, value)
		to := from + len(value)
		if from < 0 || from == to || splitsWord(text, from) || splitsWord(text, to) {
			continue
		}
		found[n] = declaration{a, uint16(from), uint16(to)}
		n++
		if n == len(found) {
			break
		}
	}
	return found
}

// hasConstants reports whether rewriteAround can differ from rewrite. It leaves the last result of those valid.
func (w *rewriter) hasConstants(text string, declared declarations) bool {
	w.matches = w.matches[:0]
	w.keepConstants(text[:queryStart(text)], declared)
	return len(w.matches) > 0
}

// keepConstants adds a match for each constant part of a text that no pattern has matched.
func (w *rewriter) keepConstants(text string, declared declarations) {
	for _, d := range declared {
		from, to := int(d.from), min(int(d.to), len(text))
		if from >= to {
			continue
		}
		switch d.attribute {
		case responseModel, requestModel, openInferenceModel:
			w.addMatch(match{at: []int{from, to}})
		case httpRoute, urlTemplate:
			route := text[from:to]
			w.keepSegments(text[:to], from, isTemplate("/"+route) || route[0] == '^')
		default:
			w.keepSegments(text[:to], from, true)
		}
	}
}

// keepSegments adds a match for each constant segment of text[from:]. trusted says that this is no raw path.
func (w *rewriter) keepSegments(text string, from int, trusted bool) {
	before := ""
	for from < len(text) {
		end := segmentEnd(text, from)
		s := text[from:end]
		isVersion := isDate(s) && (trusted || end < len(text) && !isCollection(before))
		if isVersion || trusted && isWholePlaceholder(s) || hasOnlyConstantNumbers(s, before, trusted) {
			w.addMatch(match{at: []int{from, end}})
		}
		before, from = s, end+1
	}
}

// isWholePlaceholder reports whether the numbers in a segment belong to the router, as in {year:range(1900,2100)}.
func isWholePlaceholder(s string) bool { return s != "" && strings.IndexByte("{<(", s[0]) >= 0 }

// isDate reports whether a segment is a month or a day, as the versions of many APIs are.
func isDate(s string) bool {
	s = strings.TrimSuffix(strings.TrimPrefix(s, "v"), "-preview")
	hasShapeOfDate := len(s) == len("9999-99") && hasShape(s, "9999-99") || len(s) == len("9999-99-99") && hasShape(s, "9999-99-99")
	return hasShapeOfDate && isYear(s[:4])
}

// hasOnlyConstantNumbers reports whether a segment has numbers, all of them constant, and no other ID. before
// is the preceding segment.
func hasOnlyConstantNumbers(s, before string, trusted bool) bool {
	const maxNumbers = 3 // an IP address has four
	if !strings.ContainsAny(s, "0123456789") || strings.ContainsAny(s, "@%") || hasRandomToken(s) {
		return false
	}
	numbers := 0
	for i := 0; i < len(s); i++ {
		end, has := run(s, i, alnum)
		if end == i {
			continue
		}
		word := s[i:end]
		if at, isID := idInWord(word, has); isID {
			if at > 0 {
				before = word[:at]
			}
			if !isConstantNumber(word[at:], before, trusted) {
				return false
			}
			numbers++
		}
		before, i = word, end
	}
	return numbers > 0 && numbers <= maxNumbers
}

func hasRandomToken(s string) bool {
	for i := 0; i < len(s); i++ {
		end, has := run(s, i, alnum|joiner)
		if has&letter == letter && isRandomToken(s[i:end]) {
			return true
		}
		i = end
	}
	return false
}

// isConstantNumber reports whether an ID in a declared part is a constant, judging by the word before it. In
// a raw path it accepts about 200 values, and none after the name of a collection.
func isConstantNumber(id, before string, trusted bool) bool {
	n, err := strconv.Atoi(id)
	switch {
	case err != nil || len(id) > 4:
		return false
	case trusted:
		return len(id) <= 2 || !isCollection(before)
	case isCollection(before), before != "" && isDigit(before[0]):
		return false
	}
	return len(id) <= 2 || isYear(id) || isHTTPStatus(n)
}

func isYear(digits string) bool { return len(digits) == 4 && digits >= "2000" && digits < "2050" }

// isHTTPStatus does not ask net/http, whose list may grow.
func isHTTPStatus(n int) bool {
	return n >= 200 && n <= 206 || n >= 300 && n <= 308 || n >= 400 && n <= 431 || n == 451 || n >= 500 && n <= 511 || n == 100
}

// collections has the exceptions to the rule that the name of a collection ends with s.
var collections = func() map[string]bool {
	m := map[string]bool{}
	for word := range strings.FieldsSeq("account article booking cart category comment company customer employee event group id invoice " +
		"issue item job member message order org people person post product profile project session task team tenant ticket user") {
		m[word] = true
	}
	for word := range strings.FieldsSeq("apis archives codes docs errors forms reports statistics stats status steps taxes terms versions") {
		m[word] = false
	}
	return m
}()

// isCollection reports whether a number after a word usually selects one of many things, as in /users/7.
func isCollection(word string) bool {
	word = strings.ToLower(word)
	is, listed := collections[word]
	return is || !listed && strings.HasSuffix(word, "s")
}
