package strict

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// is reports whether err has a text, or is nil if that is empty.
func is(err error, text string) bool {
	if err == nil || text == "" {
		return err == nil && text == ""
	}
	return strings.Contains(err.Error(), text) && !strings.Contains(err.Error(), "secret")
}

func TestJSON(t *testing.T) {
	type inner struct{ Keep bool }
	type request struct {
		DryRun bool              `json:"dryRun,omitempty"`
		Note   string            `json:"note"`
		IDs    []string          `json:"ids"`
		Labels map[string]string `json:"labels"`
		Inner  *inner            `json:"inner"`
		Any    any               `json:"any"`
	}
	for body, want := range map[string]string{
		"\ufeff \r\n{}\r\n":                        "",
		`{"DRYRUN": true, "Note": null}`:           "",
		`{"labels": {"a": "1", "A": "2"}}`:         "",
		`{"any": [{"a": 1}, {"a": 2}], "ids": []}`: "",
		``:                                  "not a JSON object",
		`null`:                              "not a JSON object",
		`["secret"]`:                        "not a JSON object",
		`{"note": "secret"`:                 "EOF",
		"{\"note\": \"secret\xe9\"}":        "UTF-8",
		`{} {}`:                             "more after",
		`{}}`:                               "more after",
		`{"dry_run": true}`:                 "unknown field",
		`{"dryRun": "secret"}`:              "dryRun",
		`{"dryRun": null}`:                  `"dryRun" is null`,
		`{"ids": ["secret", null]}`:         `"ids" is null`,
		`{"labels": {"note": null}}`:        `"labels.note" is null`,
		`{"dryRun": true, "dryrun": false}`: `"dryRun" is given twice`,
		`{"ids": ["1"], "\u0069ds": ["2"]}`: `"ids" is given twice`,
		`{"inner": {"keep": true, "\u212aeep": false}}`: `"inner.Keep" is given twice`,
		`{"any": [{"a": {"b": 1, "b": 2}}]}`:            `"any.a.b" is given twice`,
	} {
		if err := JSON([]byte(body), new(request), "note"); !is(err, want) {
			t.Errorf("%s: %v, want %q", body, err, want)
		}
	}
	var patch map[string]any
	if err := JSON([]byte(`{"a": {"b": null, "c": 9007199254740993}}`), &patch, AnyKey); err != nil || fmt.Sprint(patch) != "map[a:map[b:<nil> c:9007199254740993]]" {
		t.Errorf("%v, %v", patch, err)
	}
}

func TestParams(t *testing.T) {
	for _, c := range []struct {
		check             func(*http.Request, ...string) error
		query, body, want string
	}{
		{Params, "by=", "text", ""},
		{Params, "by=a&by=a", "", "given twice"},
		{Params, "secret=1", "", "other than by"},
		{Params, "BY=a", "", "other than by"},
		{Params, "by=a;secret=1", "", "malformed"},
		{Params, "by=%secret", "", "malformed"},
		{OnlyParams, "by=a", " { }\n", ""},
		{OnlyParams, "", `{"secret": true}`, "no body"},
		{OnlyParams, "", strings.Repeat(" ", 100) + `{"dryRun": true}`, "no body"},
		{OnlyParams, "dryRun", "", "other than by"},
		{Form, "", "by=a", ""},
		{Form, "by=a", "by=b", "given twice"},
		{Form, "", "by=a&dryRun=1", "other than by"},
		{Form, "", "by=a;dryRun=1", "malformed"},
	} {
		r := httptest.NewRequest(http.MethodPost, "/?"+c.query, strings.NewReader(c.body))
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		if err := c.check(r, "by"); !is(err, c.want) {
			t.Errorf("?%s with %q: %v, want %q", c.query, c.body, err, c.want)
		}
	}
}
