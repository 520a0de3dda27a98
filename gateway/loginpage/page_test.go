package loginpage

import (
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"testing"
)

// TestLooksLikeTheApp compares colours, sizes and the choice of the theme with those of the
// web app.
func TestLooksLikeTheApp(t *testing.T) {
	const app = "../../frontend/ui/"
	original, err := os.ReadFile(app + "public/theme.js")
	if err != nil {
		t.Fatal(err)
	}
	if string(original) != theme {
		t.Error("theme.js is not that of the web app")
	}
	tokens, err := os.ReadFile(app + "src/styles/tokens.css")
	if err != nil {
		t.Fatal(err)
	}
	variables := regexp.MustCompile(`(?m)^ *--[a-z0-9-]+: .*;$`)
	blocks, theirs := strings.Split(style, "}\n"), strings.Split(string(tokens), "}\n")
	for i := range 3 { // light, chosen dark, the system's dark
		mine := variables.FindAllString(blocks[i], -1)
		if len(mine) < 10 {
			t.Fatalf("part %d has the variables %q", i, mine)
		}
		for _, v := range mine {
			if !strings.Contains(theirs[i], v+"\n") {
				t.Errorf("part %d: %s is not so in the web app", i, v)
			}
		}
	}
}

// TestTextStaysText has people, issuers and addresses with names that would do harm as markup.
func TestTextStaysText(t *testing.T) {
	const bad = `</title></script><script>alert(1)</script>"'><img src=x onerror=alert(1)>`
	p := Page{Title: bad, Text: []string{bad}, Password: &Password{URL: bad, User: bad, Error: bad}, Actions: []Action{{Label: bad, URL: "javascript:alert(1)"}, {Label: bad, URL: bad, Post: true}}, Facts: []Fact{{bad, bad}}}
	w := httptest.NewRecorder()
	p.Write(w, http.StatusForbidden)
	got := w.Body.String()
	if strings.Contains(got, "<img") || strings.Contains(got, "<script>alert") || strings.Contains(got, "javascript:") || strings.Count(got, "<script>") != 1 {
		t.Errorf("names are markup:\n%s", got)
	}
	if !strings.Contains(got, script) || !strings.Contains(got, style) {
		t.Error("the policy has the hash of another style or script")
	}
}
