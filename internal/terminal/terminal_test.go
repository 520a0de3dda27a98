package terminal

import (
	"bytes"
	"encoding/json"
	"os"
	"strings"
	"testing"
	"unicode"
)

func TestSafe(t *testing.T) {
	for text, want := range map[string]string{
		"GET /cart":                     "GET /cart",
		"a\tb\r\nc\u2028d\u0085e":       "a b  c d e",
		"\x1b[1;31mfailed\x1b[0m":       "failed",
		"\x1b[2J\x1b]0;title\a":         "\ufffd[2J\ufffd]0;title\ufffd",
		"\x1b\x1b[0m[2J":                "\ufffd[2J",
		"\u009b2J\x9b\x7f\b":            "\ufffd2J\ufffd\ufffd\ufffd",
		"pay\u202etnem\u2066\u200f":     "pay\ufffdtnem\ufffd\ufffd",
		"注文 \U0001f469\u200d\U0001f4bb": "注文 \U0001f469\u200d\U0001f4bb",
	} {
		got := Safe(text)
		if got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

func TestCut(t *testing.T) {
	for _, c := range []struct {
		text    string
		columns int
		want    string
	}{{"abcd", 4, "abcd"}, {"abcde", 4, "abc…"}, {"注文注文", 8, "注文注文"}, {"注文注文", 6, "注文…"}, {"e\u0301e\u0301", 2, "e\u0301e\u0301"}, {"ab", 1, "…"}} {
		got := Cut(c.text, c.columns)
		if got != c.want {
			t.Errorf("%q in %d columns: got %q, want %q", c.text, c.columns, got, c.want)
		}
	}
}

func TestJSON(t *testing.T) {
	const text = "é\x1b\x7f\u009b\u202e\U000e0041"
	var out bytes.Buffer
	err := json.NewEncoder(JSON(&out)).Encode(text)
	if err != nil || strings.ContainsFunc(strings.TrimSpace(out.String()), func(r rune) bool { return !unicode.IsGraphic(r) }) {
		t.Errorf("%q, %v", out.String(), err)
	}
	var back string
	err = json.Unmarshal(out.Bytes(), &back)
	if err != nil || back != text {
		t.Errorf("read back as %q, %v", back, err)
	}
}

func TestPipe(t *testing.T) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	defer w.Close()
	for columns, want := range map[string]int{"": Unlimited, "wide": Unlimited, "0": Unlimited, "60": 60} {
		t.Setenv("COLUMNS", columns)
		got := Of(w)
		if got != (Screen{Columns: want}) {
			t.Errorf("COLUMNS=%s: %+v", columns, got)
		}
	}
}
