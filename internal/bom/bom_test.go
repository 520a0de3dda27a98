package bom

import "testing"

// A request of spans can have many megabytes.
func TestUTF8IsNotCopied(t *testing.T) {
	for _, mark := range []string{"", "\ufeff"} {
		text := []byte(mark + "😀{}")
		if got := Decode(text); &got[0] != &text[len(mark)] {
			t.Errorf("%q was copied", text)
		}
	}
}

func TestDecode(t *testing.T) {
	for in, want := range map[string]string{
		"":                              "",
		"plain":                         "plain",
		"\ufeff":                        "",
		"\ufeffä\ufeff":                 "ä\ufeff",
		"\xff\xfea\x00\xe4\x00":         "aä",
		"\xfe\xff\x00a\xd8\x3d\xde\x00": "a😀",
		"\ufeffa\xff":                   "a\xff",
		"\x1f\x8b\x08\xff\xfe\x00":      "\x1f\x8b\x08\xff\xfe\x00",
		"\xff\xd8\xff\xe0":              "\xff\xd8\xff\xe0",
		"\xff\xfea":                     "\xff\xfea",
		"\xef\xbb":                      "\xef\xbb",
	} {
		if text, b := Decode(in), Decode([]byte(in)); text != want || string(b) != want {
			t.Errorf("%q: %q and %q, want %q", in, text, b, want)
		}
	}
}
