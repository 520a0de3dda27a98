package traceql

import (
	"errors"
	"reflect"
	"testing"
)

// FuzzParse parses anything, and what parses a second time from its canonical text.
func FuzzParse(f *testing.F) {
	for _, c := range canonical {
		f.Add(c[0])
	}
	f.Fuzz(func(t *testing.T, text string) {
		if m := Matchers(text); m != nil {
			if _, err := Parse(m.String()); err != nil {
				t.Fatalf("conditions of %q: %v", text, err)
			}
		}
		q, err := Parse(text)
		if err != nil {
			var e *Error
			if !errors.As(err, &e) || e.Line < 1 || e.Column < 1 || e.Message == "" {
				t.Fatalf("%q: error without a place or a message: %#v", text, err)
			}
			return
		}
		limits := DefaultLimits
		limits.Tokens, limits.Depth = 1<<30, 1<<20 // canonical text may be longer
		again, err := limits.Parse(q.String())
		if err != nil {
			t.Fatalf("%q is %q, which does not parse: %v", text, q, err)
		}
		if !reflect.DeepEqual(q, again) {
			t.Fatalf("%q is %q, which is another query: %q", text, q, again)
		}
	})
}
