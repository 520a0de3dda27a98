package statements

import (
	"regexp"
	"slices"
	"strings"

	"github.com/clewtrace/clew/storage/derived"
)

const (
	// maxDepth is the nesting below which a document is replaced by ?.
	maxDepth = 24
	// maxElements is the number of distinct elements that are kept of an array.
	maxElements = 32
)

var (
	// namingKeys are the fields of a MongoDB command that name a collection.
	namingKeys = strings.Fields("aggregate collection count createIndexes delete distinct drop find findAndModify findandmodify insert listIndexes update")
	// sessionKeys are added to commands by drivers.
	sessionKeys = strings.Fields("$clusterTime $db $readPreference autocommit comment lsid startTransaction txnNumber")
	fieldPath   = regexp.MustCompile(`^\$\$?[A-Za-z_][A-Za-z_.]{0,63}$`)
)

// document returns the structure of a query in JSON: its keys, with ? for each value, and each distinct
// element of an array once. It does not use a JSON parser, because instrumentations cut long texts, and
// write the notations of Python and of MongoDB's shell.
func document(s string, rules *derived.Rules) string {
	d := documentReader{s: s, rules: rules}
	return d.value(0, false)
}

type documentReader struct {
	s     string // what is left
	rules *derived.Rules
}

func (d *documentReader) value(depth int, isName bool) string {
	d.skip(" \t\r\n")
	switch {
	case depth < maxDepth && strings.HasPrefix(d.s, "{"):
		return d.object(depth)
	case depth < maxDepth && strings.HasPrefix(d.s, "["):
		return d.array(depth)
	}
	v := d.scalar(",")
	if text := strings.Trim(v, `"'`); text != v && text != "?" && (isName || fieldPath.MatchString(text)) {
		return `"` + d.rules.WithoutIDs(text) + `"`
	}
	return "?"
}

func (d *documentReader) object(depth int) string {
	var members []string
	for d.s = d.s[1:]; d.more(); {
		name := strings.Trim(d.scalar(",:"), `"'`)
		if !strings.HasPrefix(d.s, ":") { // the text was cut
			continue
		}
		d.s = d.s[1:]
		v := d.value(depth+1, depth == 0 && (len(members) == 0 || name == "collection") && slices.Contains(namingKeys, name))
		if depth > 0 || !slices.Contains(sessionKeys, name) {
			members = append(members, `"`+d.rules.WithoutIDs(name)+`": `+v)
		}
	}
	return "{" + strings.Join(slices.Compact(members), ", ") + "}"
}

func (d *documentReader) array(depth int) string {
	var elements []string
	for d.s = d.s[1:]; d.more(); {
		if v := d.value(depth+1, false); d.s != "" && len(elements) < maxElements && !slices.Contains(elements, v) || elements == nil {
			elements = append(elements, v)
		}
	}
	if elements == nil {
		return "[?]"
	}
	return "[" + strings.Join(elements, ", ") + "]"
}

// more reports whether an object or an array has another item. Otherwise it consumes the closing bracket.
func (d *documentReader) more() bool {
	if d.skip(" \t\r\n,"); d.s == "" {
		return false
	}
	if d.s[0] == '}' || d.s[0] == ']' {
		d.s = d.s[1:]
		return false
	}
	return true
}

func (d *documentReader) skip(set string) { d.s = strings.TrimLeft(d.s, set) }

// scalar consumes a value, such as 7, "a,b" or Date(2020, 1), up to one of some separators or to the end of
// the enclosing object or array.
func (d *documentReader) scalar(separators string) string {
	i, depth, quote := 0, 0, byte(0)
scan:
	for ; i < len(d.s); i++ {
		switch b := d.s[i]; {
		case quote != 0 && b == '\\':
			i++
		case quote != 0:
			if b == quote {
				quote = 0
			}
		case b == '"' || b == '\'':
			quote = b
		case b == '(' || b == '{' || b == '[':
			depth++
		case depth > 0 && (b == ')' || b == '}' || b == ']'):
			depth--
		case depth == 0 && (b == '}' || b == ']' || strings.IndexByte(separators, b) >= 0):
			break scan
		}
	}
	i = min(i, len(d.s))
	v := d.s[:i]
	d.s = d.s[i:]
	return strings.TrimSpace(v)
}
