package docs

import (
	"regexp"
	"strings"
	"testing"
	"unicode"
)

// synonyms maps words that the manual avoids to the glossary's terms. Many remain in released names and in the code,
// from where they get into new text.
var synonyms = map[string]string{
	"finding":    "incident",
	"harm":       "impact",
	"harmful":    "impact",
	"objective":  "SLO",
	"echo":       "propagated error",
	"echoes":     "propagated errors",
	"creep":      "gradual slowdown",
	"thinned":    "downsampled",
	"thinning":   "downsampling",
	"slip":       "likely mistake",
	"doubtful":   "likely mistake",
	"wal record": "WAL entry",
	"no problem": "dismissed",
}

// notSynonym matches link targets, the headings of configuration sections, lists of label values, and SLO spelled out.
var notSynonym = regexp.MustCompile(`\]\([^)]*\)|^#+ [a-z_.]+$|by limit: .*|service level objective`)

// TestOneWordForEachThing checks the prose for users. Released names belong in code spans, which are not checked.
func TestOneWordForEachThing(t *testing.T) {
	for _, p := range pages(t) {
		forUsers := p.inManual() || p.name == "README.md" || p.name == "ARCHITECTURE.md" || p.name == changelog
		if !forUsers {
			continue
		}
		p.prose(func(no int, text string) {
			text = strings.ToLower(notSynonym.ReplaceAllString(text, " "))
			words := strings.FieldsFunc(text, func(r rune) bool { return !unicode.IsLetter(r) && r != '_' })
			text = " " + strings.Join(words, " ") + " "
			for word, term := range synonyms {
				if strings.Contains(text, " "+word+" ") || strings.Contains(text, " "+word+"s ") {
					t.Errorf("%s:%d: %q: the glossary's term is %q", p.name, no, word, term)
				}
			}
		})
	}
}

// releaseRow matches a row of the table of releases in upgrade.md.
var releaseRow = regexp.MustCompile(`(?m)^\| (\d+\.\d+\.\d+) \| [0-9a-f]{7,} \|`)

// TestOnlyUpgradeNamesReleases keeps the manual to the present product.
func TestOnlyUpgradeNamesReleases(t *testing.T) {
	const upgrade = "docs/upgrade.md"
	var numbers []string
	for _, m := range releaseRow.FindAllStringSubmatch(read(t, upgrade), -1) {
		numbers = append(numbers, regexp.QuoteMeta(m[1]))
	}
	if len(numbers) < 6 {
		t.Fatalf("only %d releases found in %s", len(numbers), upgrade)
	}
	named := regexp.MustCompile(`(?:^|[^\d.])(` + strings.Join(numbers, "|") + `)\b`)
	for _, p := range pages(t) {
		isAtTop := !strings.Contains(p.name, "/")
		if p.name == upgrade || p.name == changelog || !p.inManual() && !isAtTop {
			continue
		}
		for _, l := range p.lines {
			if m := named.FindStringSubmatch(l.text); m != nil {
				t.Errorf("%s:%d: say what holds for release %s in %s", p.name, l.no, m[1], upgrade)
			}
		}
	}
}
