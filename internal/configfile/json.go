package configfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"strings"
	"unicode/utf8"
)

// JSON returns a JSON file as valid JSON in UTF-8, or an error that gives the line and the
// cause of its first syntax error.
func JSON(file []byte) ([]byte, error) {
	text, bad := toUTF8(file)
	if bad != nil {
		return nil, bad
	}
	if len(bytes.TrimSpace(text)) == 0 {
		return nil, explained(0, "the file is empty; want JSON")
	}
	err := json.Unmarshal(text, new(json.RawMessage))
	var syntax *json.SyntaxError
	if !errors.As(err, &syntax) {
		return text, err
	}
	r, size := utf8.DecodeLastRune(text[:syntax.Offset]) // the offset lies after the wrong character
	at := int(syntax.Offset) - size
	line := 1 + bytes.Count(text[:at], []byte("\n"))
	switch {
	case strings.HasPrefix(syntax.Error(), "unexpected end"):
		return nil, explained(line, "the JSON ends too early; a closing bracket or quote is missing")
	case oddSpace.MatchString(string(r)):
		return nil, oddSpaceError(line, string(r))
	case r == '`':
		return nil, explained(line, fenceAdvice)
	case r == '\t':
		return nil, explained(line, `found a tab inside quotes; write \t`)
	case r == '/' || r == '#':
		return nil, explained(line, "found a comment, which JSON does not allow; remove it")
	case strings.ContainsRune("'‘’“”„", r):
		return nil, explained(line, `found the quotation mark %c; JSON needs straight double quotes (")`, r)
	case (r == '}' || r == ']') && bytes.HasSuffix(bytes.TrimSpace(text[:at]), []byte(",")):
		return nil, explained(line, "found a comma before %c, which JSON does not allow; remove it", r)
	}
	return nil, &Error{Line: line, Text: "invalid JSON: " + syntax.Error()}
}
