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
	// maxElements is the number of distinct elements that are kept of an array, or of a sequence of documents.
	maxElements = 32
)

var (
	// namingKeys name a collection or an index, if they are the first key of a document.
	namingKeys = strings.Fields("aggregate collection count create createIndexes delete distinct drop find findAndModify findandmodify index insert killCursors listIndexes mapReduce update")
	// namingPaths are the keys, each after that of its object, whose values name a collection, an index or a field.
	namingPaths = strings.Fields(`/collection $lookup/from $lookup/localField $lookup/foreignField $graphLookup/from $unionWith/coll
		index/_index create/_index update/_index delete/_index exists/field terms/field avg/field sum/field min/field max/field
		stats/field cardinality/field percentiles/field value_count/field histogram/field date_histogram/field`)
	// typedValue matches a value in MongoDB's extended JSON, whose type can depend on its size.
	typedValue = regexp.MustCompile(`^\{"\$(?:oid|date|uuid|binary|timestamp|number[A-Z]\w+)":`)
	// sessionKeys are added to commands by drivers.
	sessionKeys = strings.Fields("$clusterTime $db $readPreference autocommit comment lsid startTransaction txnNumber")
	// expressionKeys say whether a string with $ below them is the path of a field. Elsewhere it is a value.
	expressionKeys = map[string]bool{
		"pipeline": true, "$addFields": true, "$expr": true, "$group": true, "$project": true, "$replaceRoot": true, "$sortByCount": true,
		"$unwind": true, "$match": false, "$literal": false,
	}
	fieldPath = regexp.MustCompile(`^\$\$?[A-Za-z_][A-Za-z_.]{0,63}$`)
)

// documents returns the structure of a query in JSON: its keys, with ? for each value, and each distinct
// element of an array once. A sequence of documents, as in a bulk request, is read like an array. It does not
// use a JSON parser, because instrumentations cut long texts, and write the notations of Python and of
// MongoDB's shell.
func documents(s string, rules *derived.Rules) string {
	d := documentReader{s: strings.TrimSpace(s), rules: rules}
	var distinct []string
	for strings.HasPrefix(d.s, "{") || strings.HasPrefix(d.s, "[") {
		distinct = d.add(distinct, d.value(0, "", false))
		d.skip(whiteSpace + ",")
	}
	return strings.Join(distinct, " ")
}

type documentReader struct {
	s            string // what is left
	cut          bool   // the text has ended within an object or an array
	inExpression bool
	rules        *derived.Rules
}

// add adds the element that was just read, unless it is known, or incomplete and not the only one.
func (d *documentReader) add(elements []string, element string) []string {
	if elements != nil && (d.cut || len(elements) == maxElements || slices.Contains(elements, element)) {
		return elements
	}
	return append(elements, element)
}

// value reads the value of a key, or an element of an array.
func (d *documentReader) value(depth int, key string, isName bool) string {
	d.skip(whiteSpace)
	switch {
	case depth < maxDepth && strings.HasPrefix(d.s, "{"):
		return d.object(depth, key)
	case depth < maxDepth && strings.HasPrefix(d.s, "["):
		return d.array(depth)
	}
	v := d.scalar(",")
	if text := strings.Trim(v, `"'`); text != v && text != "?" && (isName || d.inExpression && fieldPath.MatchString(text)) {
		return `"` + d.rules.WithoutIDs(text) + `"`
	}
	return "?"
}

func (d *documentReader) object(depth int, key string) string {
	var members []string
	for d.s = d.s[1:]; d.more(); {
		name := strings.Trim(d.scalar(",:"), `"'`)
		if !strings.HasPrefix(d.s, ":") { // the text was cut
			continue
		}
		d.s = d.s[1:]
		isName := depth == 0 && len(members) == 0 && slices.Contains(namingKeys, name) || slices.Contains(namingPaths, key+"/"+name)
		outer := d.inExpression
		inner, changes := expressionKeys[name]
		if changes {
			d.inExpression = inner
		}
		v := d.value(depth+1, name, isName)
		d.inExpression = outer
		if depth > 0 || !slices.Contains(sessionKeys, name) {
			members = append(members, `"`+d.rules.WithoutIDs(name)+`": `+v)
		}
	}
	object := "{" + strings.Join(slices.Compact(members), ", ") + "}"
	if strings.HasPrefix(object, `{"$`) && typedValue.MatchString(head(object)) {
		return "?"
	}
	return object
}

func (d *documentReader) array(depth int) string {
	var elements []string
	for d.s = d.s[1:]; d.more(); {
		isEllipsis := strings.HasPrefix(d.s, `"..."`) // Ruby's instrumentation omits all but the first element
		element := d.value(depth+1, "[]", false)
		d.cut = d.s == ""
		if !isEllipsis {
			elements = d.add(elements, element)
		}
	}
	if elements == nil {
		return "[?]"
	}
	return "[" + strings.Join(elements, ", ") + "]"
}

// more reports whether an object or an array has another item. Otherwise it consumes the closing bracket.
func (d *documentReader) more() bool {
	if d.skip(whiteSpace + ","); d.s == "" {
		d.cut = true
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
