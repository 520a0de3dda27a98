package recipes

import (
	"os"
	"slices"
	"strings"
	"testing"
)

// A section holds the code blocks between one heading of a page and the next.
type section struct {
	fenced   map[string]string // by language
	exports  []string          // the indented lines that set variables
	commands []string          // the other indented lines
}

// readPage returns the sections of a page of the manual that have code, by their headings.
func readPage(t *testing.T, name string) map[string]section {
	t.Helper()
	sections := map[string]section{}
	var heading, language string
	for line := range strings.Lines(readFile(t, "../../docs/"+name)) {
		text := strings.TrimSpace(line)
		s, known := sections[heading]
		if !known {
			s.fenced = map[string]string{}
		}
		switch {
		case strings.HasPrefix(line, "```"):
			language = strings.TrimPrefix(text, "```")
		case language != "":
			s.fenced[language] += line
		case strings.HasPrefix(line, "    export "):
			s.exports = append(s.exports, text)
		case strings.HasPrefix(line, "    "):
			s.commands = append(s.commands, text)
		case strings.HasPrefix(line, "#"):
			heading = strings.TrimLeft(text, "# ")
			continue
		default:
			continue
		}
		sections[heading] = s
	}
	return sections
}

// sectionOf returns a section that must have code.
func sectionOf(t *testing.T, page, heading string) section {
	t.Helper()
	s, ok := readPage(t, page)[heading]
	if !ok {
		t.Fatalf("docs/%s has no code under the heading %q", page, heading)
	}
	return s
}

// TestEveryRecipeHasAProgram fails if the manual gains a recipe that the suite does not run.
func TestEveryRecipeHasAProgram(t *testing.T) {
	followed := []string{pythonHeading}
	for _, r := range slices.Concat(javaRecipes, pythonRecipes, []recipe{rustRecipe, nodeRecipe, goRecipe}) {
		sectionOf(t, recipesPage, r.heading)
		followed = append(followed, r.heading)
	}
	for heading := range readPage(t, recipesPage) {
		if !slices.Contains(followed, heading) {
			t.Errorf("no test follows %q of docs/%s", heading, recipesPage)
		}
	}
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
