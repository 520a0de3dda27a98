package redaction_test

import (
	"strings"
	"testing"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/redaction"
)

func TestParseAttribute(t *testing.T) {
	for text, want := range map[string]redaction.Attribute{
		"user.password":          {Key: "user.password"},
		" user.password\r\n":     {Key: "user.password"},
		".event.name":            {Key: "event.name"},
		`"event.name"`:           {Key: "event.name"},
		"Span.Token":             {Key: "Span.Token"},
		"aws:arn":                {Key: "aws:arn"},
		`."span:name"`:           {Key: "span:name"},
		"event.name":             {Scope: storage.OfEvent, Key: "name"},
		"span.service.name":      {Scope: storage.OfSpan, Key: "service.name"},
		"span.span.kind":         {Scope: storage.OfSpan, Key: "span.kind"},
		`span."a, \"b\" = *"`:    {Scope: storage.OfSpan, Key: `a, "b" = *`},
		`span."\xff"`:            {Scope: storage.OfSpan, Key: "\xff"},
		"resource.host.name":     {Scope: storage.OfResource, Key: "host.name"},
		"link.ключ":              {Scope: storage.OfLink, Key: "ключ"},
		"instrumentation.secret": {Scope: storage.OfScope, Key: "secret"},
	} {
		got, err := redaction.ParseAttribute(text)
		if err != nil || got != want {
			t.Errorf("%q: %+v, %v; want %+v", text, got, err, want)
		}
		if again, err := redaction.ParseAttribute(got.String()); err != nil || again != got {
			t.Errorf("%q is stored as %q, which reads as %+v, %v", text, got, again, err)
		}
	}
	for text, want := range map[string]string{
		"":                        "empty",
		"span.":                   "empty",
		`""`:                      "empty",
		"a,b":                     "one key",
		"http.request.header.*":   "wildcards",
		"password=hunter2":        "without a value",
		`{ span.a = "b" }`:        "one key",
		`span."a`:                 "quotes",
		"span:name":               "built-in",
		"service.name":            "service name",
		"resource.service.name":   "service name",
		strings.Repeat("k", 1025): "1024 bytes",
	} {
		if _, err := redaction.ParseAttribute(text); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%.30q: %v; want an error with %q, and no value", text, err, want)
		}
	}
}
