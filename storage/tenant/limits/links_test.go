package limits

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestLinks(t *testing.T) {
	cfg := DefaultConfig()
	cfg.Links.Span = []string{"All https://example.com/#{spanID}"}
	cfg.File = filepath.Join(t.TempDir(), "limits.yaml")
	write := func(text string) {
		if err := os.WriteFile(cfg.File, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("b:\n  links:\n    trace:\n      - Own https://b.example.com/?q=#{traceID}\n")
	s, err := New(cfg, Options{})
	if err != nil {
		t.Fatal(err)
	}
	if trace, span := s.Of("b").Links.Patterns(); len(trace) != 1 || trace[0].Address[1].Name != "traceID" || len(span) != 1 {
		t.Errorf("b has %v and %v", trace, span)
	}
	for _, l := range []*Limits{s.Of("a"), s.Of("a|b"), s.Of("b|c")} {
		if trace, span := l.Links.Patterns(); len(trace) != 0 || len(span) != 1 {
			t.Errorf("others have %v and %v", trace, span)
		}
	}

	if _, err := s.parse([]byte(`{"links": {"span": [` + strings.Repeat(`"a",`, maxLinks) + `"a"]}}`)); err == nil || !strings.Contains(err.Error(), "at most 50") {
		t.Errorf("too many: %v", err)
	}
	for text, want := range map[string]string{
		"[Code ftp://example.com]":      "links.span: link 1: the address begins with ftp://",
		"[Code: 'https://example.com']": "needs quotes",
	} {
		write("b: {links: {span: " + text + "}}")
		if _, err := New(cfg, Options{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
	cfg.Links.Trace = []string{"Logs"}
	if bad := cfg.Check(); len(bad) != 1 || bad[0].Key != "links.trace" {
		t.Errorf("the configuration: %v", bad)
	}
}
