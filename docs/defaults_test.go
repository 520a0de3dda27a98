package docs

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// A claim is a page's statement that a key has a default.
type claim struct{ key, value string }

const (
	keyInText   = "`([a-z0-9_.]+)`"
	valueInText = "(`[^`]+`|(?:[0-9][0-9,.]*[0-9]|[0-9]|one|an?)(?: ?[A-Za-z]+)?)"
)

// claimForms are the ways in which a sentence names a default.
var claimForms = []*regexp.Regexp{
	regexp.MustCompile(keyInText + ` \((?:default:?|by default) ` + valueInText + `[,;)]`),
	regexp.MustCompile(keyInText + `(?: \(|, | is )` + valueInText + ` by default`),
	regexp.MustCompile(keyInText + `,? (?:which )?defaults to ` + valueInText + `(?:[,;)]|\.(?: |$))`),
	regexp.MustCompile(keyInText + ` \(([0-9][^()` + "`" + `;]*|one [a-z]+)[;)]`),
}

// claims calls fn for each default that the page names: in a sentence, or in a table that has a column
// "default" and one key in a row. It leaves out values that are descriptions, such as "1/8 of the limit".
func (p *page) claims(fn func(no int, c claim)) {
	column := -1 // of the defaults in the current table
	for _, l := range p.lines {
		if l.fenced {
			continue
		}
		var found []claim
		for _, form := range claimForms {
			for _, m := range form.FindAllStringSubmatch(l.text, -1) {
				found = append(found, claim{m[1], m[2]})
			}
		}
		cells := tableCells(l.text)
		switch {
		case column < 0 || len(cells) <= column:
			column = slices.IndexFunc(cells, func(c string) bool { return strings.EqualFold(c, "default") })
		default:
			found = append(found, rowClaims(cells, column)...)
		}
		for _, c := range slices.Compact(found) {
			_, isQuantity := quantity(c.value)
			if isQuantity || onlyCode.MatchString(c.value) {
				fn(l.no, c)
			}
		}
	}
}

// tableCells returns nil for a line that is not in a table.
func tableCells(text string) []string {
	if !strings.HasPrefix(text, "|") {
		return nil
	}
	cells := strings.Split(strings.Trim(text, "|"), "|")
	for i := range cells {
		cells[i] = strings.TrimSpace(cells[i])
	}
	return cells
}

var onlyCode = regexp.MustCompile("^`[^`]+`$")

// rowClaims attributes the value in a row's column to the first other cell that is a single code span.
func rowClaims(cells []string, column int) []claim {
	for i, cell := range cells {
		if i != column && onlyCode.MatchString(cell) {
			return []claim{{strings.Trim(cell, "`"), cells[column]}}
		}
	}
	return nil
}

// An amount is a number of seconds, of bytes, or without a unit.
type amount struct {
	n    float64
	unit string
}

var units = map[string]amount{
	"": {1, ""}, "million": {1e6, ""},
	"KiB": {1 << 10, "B"}, "MiB": {1 << 20, "B"}, "GiB": {1 << 30, "B"},
	"kB": {1e3, "B"}, "KB": {1e3, "B"}, "MB": {1e6, "B"}, "GB": {1e9, "B"},
	"ms": {1e-3, "s"}, "s": {1, "s"}, "m": {60, "s"}, "h": {3600, "s"}, "d": {86400, "s"},
	"second": {1, "s"}, "minute": {60, "s"}, "hour": {3600, "s"}, "day": {86400, "s"}, "week": {7 * 86400, "s"},
	"seconds": {1, "s"}, "minutes": {60, "s"}, "hours": {3600, "s"}, "days": {86400, "s"}, "weeks": {7 * 86400, "s"},
}

var (
	quantityForm = regexp.MustCompile(`^([0-9][0-9,.]*) ?([A-Za-z]*)$`)
	wordForOne   = regexp.MustCompile(`^(?:one|an?) `)
)

// quantity reads a number with an optional unit, as the configuration or a sentence spells it.
func quantity(text string) (amount, bool) {
	text = wordForOne.ReplaceAllString(strings.Trim(text, "`"), "1 ")
	m := quantityForm.FindStringSubmatch(text)
	if m == nil {
		return amount{}, false
	}
	n, err := strconv.ParseFloat(strings.ReplaceAll(m[1], ",", ""), 64)
	unit, known := units[m[2]]
	if err != nil || !known {
		return amount{}, false
	}
	if n == 0 {
		return amount{}, true // zero needs no unit
	}
	return amount{n * unit.n, unit.unit}, true
}

// sameValue compares quantities by their amount, and other values by their text.
func sameValue(a, b string) bool {
	x, aIsQuantity := quantity(a)
	y, bIsQuantity := quantity(b)
	if aIsQuantity && bIsQuantity {
		return x == y
	}
	return strings.Trim(a, "`\"") == strings.Trim(b, "`\"")
}

// TestDefaults compares the defaults that pages name with those in configuration.md, which a test of
// cmd/clew compares with the program's. Names that are not keys, such as flags, are skipped.
func TestDefaults(t *testing.T) {
	const reference = "docs/configuration.md"
	defaults := map[string]string{}
	for _, l := range pageNamed(t, reference).lines {
		cells := tableCells(l.text)
		if len(cells) >= 5 && onlyCode.MatchString(cells[0]) {
			defaults[strings.Trim(cells[0], "`")] = cells[2]
		}
	}
	seen := 0
	for _, p := range pages(t) {
		if p.name == reference {
			continue
		}
		p.claims(func(no int, c claim) {
			want, isKey := defaults[c.key]
			if !isKey {
				return
			}
			seen++
			if !sameValue(c.value, want) {
				t.Errorf("%s:%d: the default of %s is %s, not %s", p.name, no, c.key, want, c.value)
			}
		})
	}
	t.Logf("compared %d defaults", seen)
	if seen < 50 {
		t.Errorf("only %d defaults found", seen)
	}
}

// TestDefaultForms checks that TestDefaults notices a wrong default in each form.
func TestDefaultForms(t *testing.T) {
	for _, text := range []string{
		"Set `a.b` (default `336h`).",
		"Set `a.b` (default `14d`, at least an hour).",
		"Set `a.b` (14 days).",
		"Set `a.b` (2 weeks by default).",
		"Up to `a.b`, 336 hours by default.",
		"`a.b` is 20,160 minutes by default.",
		"`a.b` defaults to 14 days. It can be longer.",
		"| what | key | default |\n|---|---|---|\n| retention | `a.b` | 14 days |",
	} {
		p := &page{}
		for l := range strings.SplitSeq(text, "\n") {
			p.lines = append(p.lines, line{text: l})
		}
		var got []claim
		p.claims(func(_ int, c claim) { got = append(got, c) })
		if len(got) != 1 || got[0].key != "a.b" || !sameValue(got[0].value, "`336h`") || sameValue(got[0].value, "`337h`") {
			t.Errorf("%q claims %q, want 336h for a.b", text, got)
		}
	}
}
