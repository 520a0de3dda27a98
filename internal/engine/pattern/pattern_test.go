package pattern

import (
	"context"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// TestPatterns compares the shortcuts with package regexp.
func TestPatterns(t *testing.T) {
	patterns := []string{"", "a", "ab|ba", "a?b", "[ab]c", ".*", ".*ab.*", "ab.*", ".*ab", "a.*b.*c", "a.*a", ".+", ".*a[bc]+.*", "^ab.*$", "^a", "(?i)AB.*", ".*(?i:A)b.*",
		"(a|b)c", "(a|b)*", "a{2}", "a.b", "(?-s:.*)b", "a|.*b", "\\Qa.b\\E", "a\\.b", "é.*", "[^a]", ".", "(?s).*b", "(?:a.*)?b", ".*?b", "a.*$", "(?m)^a$.*", ".*(ab|ba).*", "(ab|b.*)c", "(?i).*ab.*c", "(?i)(ab|.*k).*", ".*(?i:s).*", "(a|b)(a|.*)(b|c.*)", "(^a|b$)", "(?i)[ab]c.*", "a(?i:b)", "\\bab\\b.*", ".*\\Bb", "a$", ".*?[^a]", ".*^[^a]", "[^a]$.*", "[^a]\\.*.*", "\xef\xbf\xbd"}
	rng := rand.New(rand.NewPCG(1, 2))
	letters := []string{"a", "b", "c", "A", "B", ".", "\n", "é", "\xff", "\uFFFD", "K", "ſ", "k"}
	texts := []string{""}
	for range 3000 {
		var s strings.Builder
		for range 1 + rng.IntN(6) {
			s.WriteString(letters[rng.IntN(len(letters))])
		}
		texts = append(texts, s.String())
	}
	for _, p := range patterns {
		machine, err := traceql.Regexp(p)
		if err != nil {
			t.Fatal(err)
		}
		match, err := Compile(p)
		if err != nil {
			t.Errorf("%q: %v", p, err)
			continue
		}
		for _, s := range texts {
			if got, want := match.Match(nil, s), machine.MatchString(s); got != want {
				t.Errorf("%q matches %q: %t, want %t", p, s, got, want)
				break
			}
		}
	}
}

// Printing a negated class takes milliseconds, and would sort its characters.
func TestOpenEndsAreCompiledFromTheText(t *testing.T) {
	for _, text := range []string{`[^/?#]*://.*`, `.*://[^/?#]`, `.*[^/?#].*`} {
		p, err := Compile(text)
		if err != nil {
			t.Fatal(err)
		}
		if got := p.regexp.String(); !strings.Contains(got, `[^/?#]`) || strings.Contains(got, ".*") {
			t.Errorf("%s is compiled as %s", text, got)
		}
	}
}

// TestLongTexts matches strings so long that the match must check the query's context.
func TestLongTexts(t *testing.T) {
	p, err := Compile(`.*[ab].{999}.{999}[cd]b*.`)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	check := storage.NewCancelCheck(ctx)
	for _, text := range []string{strings.Repeat("e", 5000) + "a" + strings.Repeat("\xff", 1998) + "cbb", strings.Repeat("e", 7000) + "c"} {
		if got, want := p.Match(&check, text), p.regexp.MatchString(text); got != want {
			t.Errorf("%d bytes: %t, want %t", len(text), got, want)
		}
	}
	if err := check.Step(0); err != nil {
		t.Error(err)
	}
	cancel()
	if begin := time.Now(); p.Match(&check, strings.Repeat("a", 32<<20)) || time.Since(begin) > 30*time.Second { // minutes, if nobody looks
		t.Errorf("matched, or took %s after the query had ended", time.Since(begin))
	}
	if check.Step(0) == nil {
		t.Error("the answer of a query that has ended counts")
	}
}

func FuzzPattern(f *testing.F) {
	f.Add(".*a[b-d]", "xac")
	f.Add("(?i).*desk(top)?s.*", "\xffDEſ\u212aſ\n")
	f.Add("(?i).*lİmıt.*", "LIMIT")
	f.Add(`(?m).*^\d{3,5}\b(-|é).*`, "a\n1234é")
	f.Fuzz(func(t *testing.T, pattern, text string) {
		machine, err := traceql.Regexp(pattern)
		if err != nil || len(pattern) > 100 {
			return
		}
		match, err := Compile(pattern)
		if err != nil {
			t.Fatalf("%q: %v", pattern, err)
		}
		if err := checkMatch(match, text, machine.MatchString(text)); err != nil {
			t.Fatalf("%q: %v", pattern, err)
		}
	})
}
