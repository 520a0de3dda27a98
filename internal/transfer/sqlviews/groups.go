package sqlviews

import (
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/columns"
)

// group is blocks that one call of read_parquet reads. DuckDB matches their columns by name, ignores case, and
// converts different types to one. So blocks share a group only if their attribute columns agree.
type group struct {
	Files []string // as literals
	// attributes has the columns by their names in lower case, or by their aliases.
	attributes map[string]block.Column
	// Aliases names all columns by position. It is empty unless SQL cannot tell some of their own names apart,
	// or cannot spell one.
	Aliases string
}

// maxGroupColumns limits the attribute columns of a group, each of which costs time for every row.
const maxGroupColumns = 256

// addToGroup adds a block's file to the first group that fits, or to a new one.
func addToGroup(groups []*group, file string, all []block.Column) []*group {
	own := &group{Files: []string{file}, attributes: map[string]block.Column{}}
	byPosition := false
	for _, c := range all {
		if name := strings.ToLower(c.Name); c.Attr {
			_, ambiguous := own.attributes[name]
			own.attributes[name], byPosition = c, byPosition || ambiguous || strings.ContainsFunc(name, unicode.IsControl)
		}
	}
	if byPosition {
		own.useAliases(all)
	}
	for _, g := range groups {
		if g.fits(own) {
			g.Files = append(g.Files, file)
			maps.Copy(g.attributes, own.attributes)
			return groups
		}
	}
	return append(groups, own)
}

func (g *group) useAliases(all []block.Column) {
	clear(g.attributes)
	names := make([]string, len(all))
	for i, c := range all {
		names[i] = c.Name
		if c.Attr {
			names[i] = "attribute_" + strconv.Itoa(i+1)
			g.attributes[names[i]] = c
		}
	}
	g.Aliases = strings.Join(names, ", ")
}

func (g *group) fits(o *group) bool {
	if !g.ByName() || !o.ByName() {
		return g.Aliases == o.Aliases && maps.Equal(g.attributes, o.attributes)
	}
	added := 0
	for name, c := range o.attributes {
		if have, ok := g.attributes[name]; !ok {
			added++
		} else if have != c {
			return false
		}
	}
	return added == 0 || len(g.attributes)+added <= maxGroupColumns
}

// ByName reports whether the files may have different columns.
func (g *group) ByName() bool { return g.Aliases == "" }

// Members returns an expression for each attribute column: a member of a JSON object, or null.
func (g *group) Members() (list []string) {
	for _, name := range slices.Sorted(maps.Keys(g.attributes)) {
		c, value := g.attributes[name], name
		if g.ByName() {
			value = `"` + strings.ReplaceAll(c.Name, `"`, `""`) + `"`
		}
		switch c.Type {
		case columns.String:
			value = "to_json(" + value + ")"
		case columns.Bytes:
			value = "to_json(to_base64(" + value + "))"
		case columns.Double:
			value = "clew_double(" + value + ")"
		} // the text of the other types is JSON already
		list = append(list, literal(jsonKey(c.Key))+" || "+value)
	}
	return list
}

// jsonKey returns the start of a member of a JSON object.
func jsonKey(key string) string {
	quoted, _ := json.Marshal(key) // a string cannot fail
	return string(quoted) + ":"
}
