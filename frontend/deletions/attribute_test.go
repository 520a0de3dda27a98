package deletions

import "testing"

func TestAttributesThatWouldRemoveNothingAreRefused(t *testing.T) {
	for text, want := range map[string]string{
		"password": ".password", " span.password ": "span.password", ".name": ".name", `span."a b"`: `span."a b"`, "trace.flags": ".trace.flags",
		"Span.password": "", "RESOURCE.host": "", "name": "", "statusMessage": "", "span.a|span.b": "", "span.a&&span.b": "",
		"span.“a”": "", "span.http.": "", "span.a\u00a0span.b": "", "span.a\u200b": "", "span.a.+": "",
	} {
		a, err := parseAttribute(text)
		if (err != nil) != (want == "") || err == nil && a.String() != want {
			t.Errorf("%q: %v, %v; want %q", text, a, err, want)
		}
	}
}
