package pattern

import (
	"fmt"
	"math/rand/v2"
	"regexp/syntax"
	"strings"
	"sync"
	"testing"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// oddLetters include the Kelvin sign, the long s, the Angstrom sign, the three sigmas, and pieces of UTF-8.
// The Turkish ı and İ change to ASCII in the other case, but do not match it.
var oddLetters = []string{"a", "b", "k", "K", "s", "S", "1", "7", "_", " ", "\n", "\u212a", "ſ", "é", "É", "å", "\u212b",
	"i", "I", "ı", "İ", "σ", "ς", "Σ", "п", "😀", "\uFFFD", "\xff", "\xc5", "\xbf", "\xe2\x84"}

func pick[T any](rng *rand.Rand, list ...T) T { return list[rng.IntN(len(list))] }

func randomText(rng *rand.Rand, letters int) string {
	var text strings.Builder
	for range letters {
		text.WriteString(oddLetters[rng.IntN(1+rng.IntN(len(oddLetters)))])
	}
	return text.String()
}

func randomExpression(rng *rand.Rand, depth int) string {
	sub := func() string { return randomExpression(rng, depth-1) }
	switch n := rng.IntN(3 + 7*min(depth, 1)); n {
	case 0, 1:
		return strings.ToValidUTF8(randomText(rng, 1+rng.IntN(pick(rng, 3, 8, 50))), "x")
	case 2:
		return pick(rng, `\d`, `[a-k]`, `[ks]`, `\w`, `[^a]`, `[aé]`, `[éσ]`, `[é😀]`, `\pL`, `.`, `(?-s:.)`, `.*`, `\b`, `\B`, `^`, `$`, `(?m:^)`, `(?m:$)`)
	case 3, 4:
		return sub() + sub() + sub()
	case 5:
		return "(" + sub() + "|" + sub() + ")"
	case 6:
		return "(?i:" + sub() + ")"
	}
	return "(?:" + sub() + ")" + pick(rng, "?", "*", "+", "+?", "{2}", "{0,2}", "{2,}", "{3,5}", "{0}", "{34}")
}

// nearMatch returns a text that matches an expression, unless its anchors prevent that.
func nearMatch(rng *rand.Rand, re *syntax.Regexp) (text string) {
	times := 1
	switch re.Op {
	case syntax.OpLiteral:
		for _, r := range re.Rune {
			text += string(pick(rng, casesOf(r, re.Flags)...))
		}
	case syntax.OpCharClass:
		return string(pick(rng, re.Rune...))
	case syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		return randomText(rng, 1)
	case syntax.OpAlternate:
		return nearMatch(rng, pick(rng, re.Sub...))
	case syntax.OpQuest:
		times = rng.IntN(2)
	case syntax.OpStar, syntax.OpPlus:
		times = rng.IntN(6)
	case syntax.OpRepeat:
		times = re.Min + rng.IntN(2)
	}
	for range times {
		for _, sub := range re.Sub {
			text += nearMatch(rng, sub)
		}
	}
	return text
}

// checkMatch compares each way of matching with a result of package regexp.
func checkMatch(p *Pattern, text string, want bool) error {
	if got := p.Match(nil, text); got != want {
		return fmt.Errorf("matches %q: %t, want %t", text, got, want)
	}
	if p.automaton != nil && p.automaton() != nil {
		if got, ok := p.automaton().match(text); ok && got != want {
			return fmt.Errorf("the automaton matches %q: %t, want %t", text, got, want)
		}
	}
	for before := 0; want && p.Needle() != nil && before <= maxRunLength; before++ {
		for _, after := range []string{"", "\x00\x00\x00\x00" + text} {
			at := p.Needle().Index(strings.Repeat("\x00", before) + text + after)
			if at < 0 || at >= before+len(text) {
				return fmt.Errorf("the needle is at %d, with %q at %d", at, text, before)
			}
		}
	}
	return nil
}

func TestRandomExpressions(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	matches := 0
	for range effort.Rounds(t, 500, 3000, 100_000) {
		text := pick(rng, "", "(?i)") + pick(rng, "", ".*") + randomExpression(rng, rng.IntN(4)) + pick(rng, "", ".*")
		oracle, err := traceql.Regexp(text)
		if err != nil {
			continue // too large
		}
		p, err := Compile(text)
		if err != nil {
			t.Fatalf("%q: %v", text, err)
		}
		re, _ := syntax.Parse(text, syntax.Perl|syntax.DotNL)
		for range 12 {
			s := nearMatch(rng, re)
			if at := rng.IntN(2*len(s) + 1); at < len(s) {
				s = s[:at] + randomText(rng, rng.IntN(2)) + s[at+rng.IntN(2):]
			}
			want := oracle.MatchString(s)
			if err := checkMatch(p, s, want); err != nil {
				t.Fatalf("%q: %v", text, err)
			}
			if want {
				matches++
			}
		}
	}
	if matches < 1000 {
		t.Errorf("only %d texts match", matches)
	}
}

// TestUsualSearchesAreFast checks which way decides, for texts that match and for texts that do not.
func TestUsualSearchesAreFast(t *testing.T) {
	other := strings.Repeat("SELECT sku, “title” FROM products WHERE id = 123456789012 AND name = 'Ошибок нет'; ", 3)
	for _, c := range []struct {
		pattern, match string
		stride         int
	}{
		{`.*deadlock.*`, "a deadlock", 6},
		{`(?i).*pg_sleep.*`, "PG_ſleep(1)", 6},
		{`(?i).*ошибка.*`, "ОШИБКА", 8},
		{`.*[0-9]{13,16}.*`, "card 4111111111111111", 11},
		{`.*\b\d{3}-\d{2}-\d{4}\b.*`, "is 123-45-6789.", 9},
		{`(?i).*(timeout|refused|reset by).*`, "Refused", 5},
		{`.*/(users|products?)/[0-9]*7777`, "/product/17777", 5},
		{`.*\w+@\w+\.[a-z]{2,}.*`, "to ann@example.org", 2},
		{`.*(\d[ -]?){13,16}.*`, "4111 1111 1111 1111", 0},
	} {
		p, err := Compile(c.pattern)
		if err != nil {
			t.Fatal(err)
		}
		if n := p.Needle(); c.stride > 0 && n.stride < c.stride {
			t.Errorf("%s tests one byte in %d, want one in %d", c.pattern, n.stride, c.stride)
		}
		if c.stride > 2 && p.Needle().Index(other) >= 0 {
			t.Errorf("%s: the needle is at %d of another text", c.pattern, p.Needle().Index(other))
		}
		if p.regexp == nil {
			continue
		}
		for text, want := range map[string]bool{other: false, other + c.match: true} {
			if got, ok := p.automaton().match(text); !ok || got != want {
				t.Errorf("%s: the automaton decides: %t; it matches: %t, want %t", c.pattern, ok, got, want)
			}
		}
	}
}

// TestAutomatonIsBounded shares an automaton that would need a million states.
func TestAutomatonIsBounded(t *testing.T) {
	p, err := Compile(`.*a[ab]{20}`)
	if err != nil {
		t.Fatal(err)
	}
	seed := testseed.New(t)
	var wg sync.WaitGroup
	for stream := range uint64(4) {
		wg.Go(func() {
			rng := rand.New(rand.NewPCG(seed, stream))
			for range 300 {
				text := ""
				for range 40 {
					text += pick(rng, "a", "b")
				}
				if got := p.Match(nil, text); got != (text[19] == 'a') {
					t.Errorf("%s matches: %t", text, got)
				}
			}
		})
	}
	wg.Wait()
	a := p.automaton()
	if bytes := 4*len(*a.table.Load()) + 64*len(a.states); !a.isFull.Load() || bytes > maxAutomatonBytes {
		t.Errorf("%d states in %d bytes; full: %t", len(a.states), bytes, a.isFull.Load())
	}
}

func BenchmarkSearch(b *testing.B) {
	rng := rand.New(rand.NewPCG(1, 2))
	var all strings.Builder
	for range 7000 {
		fmt.Fprintf(&all, "SELECT warehouse, quantity FROM stock WHERE sku = 'SKU-%d' AND quantity > 0\n", rng.IntN(1e6))
	}
	for _, text := range []string{`.*1041409.*`, `(?i).*pg_sleep.*`, `.*\d{13,16}.*`, `.*zq9.*`, `.*(\d[ -]?){13,16}.*`} {
		p, _ := Compile(text)
		b.Run(text, func(b *testing.B) {
			b.SetBytes(int64(all.Len()))
			for b.Loop() {
				if p.Needle().Index(all.String()) >= 0 {
					p.Match(nil, all.String())
				}
			}
		})
	}
}
