package main

import (
	"slices"
	"testing"
)

// wantRules checks that each statement breaks exactly the given rules.
func wantRules(t *testing.T, want []string, statements ...string) {
	t.Helper()
	for _, statement := range statements {
		findings, err := check("a.go", inFunction("f", statement))
		if err != nil {
			t.Fatalf("%s: %v", statement, err)
		}
		var got []string
		for _, f := range findings {
			got = append(got, f.rule)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s breaks %q, want %q", statement, got, want)
		}
	}
}

// inFunction returns a file whose body starts at line 3.
func inFunction(name, body string) string {
	return "package p\nfunc " + name + "() {\n" + body + "\n}\n"
}

func TestSeveralValues(t *testing.T) {
	wantRules(t, nil,
		"a, b := f()",
		"var a, b = f()",
		"var a, b int",
		"v, ok := m[k]",
		"v, ok := x.(T)",
		"v, ok = <-c",
		"for k, v := range m {}",
		"a, b = b, a",
		"a, b, c = b, c, a",
		"a, b = b, a%b",
		"s[i], s[i+1] = s[i + 1], s[i]",
		"*p, q.x = q.x, *p",
		"node.next, prev, node = prev, node, node.next",
		"for i, j := 0, n; i < j; i, j = i+1, j-1 {}",
	)
	wantRules(t, []string{severalValues},
		"a, b := x, y",
		"a, b = f(), g()",
		"a, b := x,\ny",
		"var a, b = x, y",
		"var (\na, b int = 1, 2\n)",
		"const a, b = 1, 2",
		"a, b = a+1, b+1",
		"prev, node = node, next",
		"a, b, c = b, a, 0",
		"a, b, c = b, a+c, 0",
		"a, b, c, d = b, a, d, c",
		"a, b = x.b, x.a",
		"a, b = T{b: 1}, T{a: 1}",
		"a, b, c = b, a",
		"if a, b := x, y; a < b {}",
		"switch a, b := x, y; {}",
		"for i, j := 0, n; ; { a, b = x, y }",
		"for f := func() { a, b = x, y }; ; {}",
	)
}

func TestEffectInIf(t *testing.T) {
	wantRules(t, nil,
		"if f() {}",
		"if err := f(); err != nil {}",
		"if _, err = f(); err != nil {}",
		"if s.n, err = f(); err != nil || s.n < 1 {}",
		"if closeErr = f(); closeErr == nil {}",
		"if s.err = f(); s.err != nil {}",
		"if err = f(); !errors.Is(err, io.EOF) {}",
		"if v, ok := m[k]; ok {}",
		"if v, found = m[k]; !found {}",
		"if v, known = m[k]; n > 0 && (known || all) {}",
		"if ok = f(); !ok {}",
		"if n := len(x); n > 0 {}",
		"if v, _ := f(); v.n > 0 {}",
	)
	wantRules(t, []string{effectInIf},
		"if n++; n > 3 {}",
		"if x = f(); x > 0 {}",
		"if x = f(); x != nil {}",
		"if done = f(); done {}",
		"if s.a += b; s.a > 0 {}",
		"if f(); cond {}",
		"if c <- v; cond {}",
		"if <-c; cond {}",
		"if _ = f(); cond {}",
		"if a {} else if n--; n == 0 {}",
		"if n := f(); cond {}",
		"if n := f(); s.n > 0 {}",
		"if err := f(); cond {}",
		"if err = f(); cond {}",
		"if err = f(); s.err != nil {}",
		"if x = f(); err != nil {}",
		"if x, err = f(); x > 0 {}",
		"if x, ok = m[k]; x > 0 {}",
		"if x, n = f(); n > 0 {}",
		"if err += f(); err != nil {}",
		"if errs = append(errs, err); len(errs) != 0 {}",
		"if stderr = f(); stderr != nil {}",
		"if errCount = f(); errCount > 3 {}",
		"if found = f(); found != nil {}",
		"if a, b = b, a; b {}",
	)
	wantRules(t, []string{effectInIf, severalValues},
		"if n, err = n+1, f(); err != nil {}",
		"if n, ok = n+1, true; ok {}",
	)
}
