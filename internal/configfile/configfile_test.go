package configfile

import (
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"github.com/clewtrace/clew/internal/setting"
)

type target struct {
	Name    string            `yaml:"name"`
	Series  int               `yaml:"series"`
	Share   float64           `yaml:"share"`
	On      *bool             `yaml:"enabled"`
	Timeout time.Duration     `yaml:"timeout"`
	Tenants []string          `yaml:"tenants"`
	Labels  map[string]string `yaml:"labels"`
}

type targets struct {
	Targets []target `yaml:"targets"`
}

const clean = `targets:
  - name: größe
    series: 1000
    share: 0.5
    enabled: true
    timeout: 24h
    tenants:
      - a
      - b
    labels:
      team: shop
`

func edit(pairs ...string) string { return strings.NewReplacer(pairs...).Replace(clean) }

func inUTF16(s string) string {
	out := []byte{0xff, 0xfe}
	for _, u := range utf16.Encode([]rune(s)) {
		out = append(out, byte(u), byte(u>>8))
	}
	return string(out)
}

func TestSpellingsGiveTheSameResult(t *testing.T) {
	want := targets{[]target{{"größe", 1000, 0.5, new(true), 24 * time.Hour, []string{"a", "b"}, map[string]string{"team": "shop"}}}}
	for name, file := range map[string]string{
		"clean":                    clean,
		"quotes":                   edit("1000", `"1000"`, "0.5", `'0.5'`, "true", `"true"`, "24h", `"24h"`),
		"spaces in quotes":         edit("1000", `" 1000 "`),
		"capitals":                 edit("true", "tRUE"),
		"yes":                      edit("true", `"Yes"`),
		"exponent":                 edit("1000", `"1e3"`),
		"underscore":               edit("1000", "1_000"),
		"leading zero":             edit("1000", "01000"),
		"days":                     edit("24h", "1d"),
		"Windows":                  "\ufeff" + edit("\n", "\r\n"),
		"UTF-16":                   inUTF16(edit("\n", "\r\n")),
		"markers":                  "---\n" + clean + "---\n# the end\n",
		"tab after colon":          edit("series: ", "series:\t"),
		"trailing no-break spaces": edit("größe", "größe\u00a0", "1000", "1000 \u00a0", "shop", "shop\u200b"),
		"merged":                   edit("series: 1000", `<<: [{series: "1000"}]`),
	} {
		var got targets
		if err := Decode([]byte(file), &got, nil); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %+v, %v", name, got, err)
		}
	}
}

func TestErrorsNameTheCause(t *testing.T) {
	for file, want := range map[string]string{
		edit("    share", "\tshare"):                   "line 4: found a tab",
		edit("      team", "    \tteam"):               "line 11: found a tab",
		edit("  - name", "\t- name"):                   "line 2: found a tab",
		edit("share: ", "share:\u00a0"):                "line 4: found a no-break space (U+00A0)",
		edit("share: ", "share: \u202f"):               "line 4: found a no-break space (U+202F)",
		edit("team: ", "team:\u00a0"):                  "line 11: found a no-break space",
		edit("name: ", "name:\u00a0"):                  "line 2: found a no-break space",
		edit("targets:", "targets:\u00a0"):             "line 1: found a no-break space",
		edit("      team", "    \u00a0\u00a0team"):     "line 11: found a no-break space",
		edit("    share", "\u00a0 \u00a0 share"):       "line 4: found a no-break space",
		edit("- b", "-\u00a0b"):                        "line 9: found a no-break space",
		edit("- b", " \u00a0- b"):                      "found a no-break space",
		edit("shop", "shop\u00a0# ours"):               "line 11: found a no-break space",
		edit("shop", "\"shop\"\u00a0"):                 "line 11: found a no-break space",
		edit(" ", "\u00a0"):                            "found a no-break space",
		edit("share", "\u200bshare"):                   "line 4: found an invisible zero-width space",
		edit("      team", "    \u3000team"):           "line 11: found a Unicode space (U+3000)",
		edit("größe", "a\u00a0b", "- b", "-\u00a0b"):   "line 9: found a no-break space",
		edit("größe", "|\n      a\n      \tb") + "]\n": "did not find expected",
		"```yaml\n" + clean + "```\n":                  "line 1: found a Markdown code fence",
		edit("größe", "gr\xf6\xdfe"):                   "line 2: the text is not UTF-8",
		clean + "---\n" + clean:                        "more than one document",
		edit("1000", "1.5"):                            "line 3: targets[0].series: want an integer",
		edit("1000", `""`):                             "line 3: targets[0].series: want an integer",
		edit("1000", "hunter2"):                        "line 3: targets[0].series: want an integer",
		edit("24h", "30"):                              "line 6: targets[0].timeout: want a duration",
		edit("series", "serie"):                        "line 3: unknown key targets[0].serie; did you mean targets[0].series?",
		edit("team: shop", "hunter2"):                  "targets[0].labels: want keys with values",
		edit("share: 0.5", "series: 1"):                "line 4: series appears twice, first in line 3",
		edit("shop", "*hunter2"):                       "line 11: no anchor has the name",
		edit("shop", "!hunter2"):                       "line 11: YAML tags are not supported",
		edit("team: shop", "<<: hunter2"):              "line 11: <<: want an alias",
		edit("share: 0.5", "token:hunter2: 1"):         "line 4: unknown key, or no space after its colon",
		edit("0.5", ".nan"):                            "line 4: targets[0].share: want a number",
		"# nothing\n":                                  ErrEmpty.Error(),
	} {
		err := Decode([]byte(file), new(targets), nil)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: %v, want %q", file, err, want)
		}
	}
}

func TestTextKeepsItsCharacters(t *testing.T) {
	for written, want := range map[string]string{
		"5\u00a0s":                        "5\u00a0s",
		"erreur:\u00a0ticket\u00a0#5":     "erreur:\u00a0ticket\u00a0#5",
		"\"\u00a0a\u00a0\"":               "\u00a0a\u00a0",
		"|\n  a\n  \t\u00a0b\n  ```\n":    "a\n\t\u00a0b\n```\n",
		"007":                             "007",
		"&n \"5\"\nseries: *n\nshare: *n": "5",
	} {
		var got target
		if err := Decode([]byte("name: "+written), &got, nil); err != nil || got.Name != want {
			t.Errorf("%q: %q, %v", written, got.Name, err)
		}
	}
}

func TestForeignFiles(t *testing.T) {
	var got target
	if err := errors.Join(DecodeForeign([]byte("other: 1\nseries: '7'"), &got), DecodeForeign(nil, &got)); err != nil || got.Series != 7 {
		t.Errorf("%+v, %v", got, err)
	}
}

// Aliases that would unfold to billions of nodes, or for ever, are refused without unfolding.
func TestAliasesAreBounded(t *testing.T) {
	nested := "targets:\n- &a0 {series: 1}\n"
	for i := range 12 {
		nested += fmt.Sprintf("- &a%d {<<: [%s]}\n", i+1, strings.Repeat(fmt.Sprintf("*a%d, ", i), 9))
	}
	for _, file := range []string{nested, "targets:\n- &a {<<: *a}", "targets: &a [*a]",
		"targets: [{name: &a " + strings.Repeat("x", 1<<20) + ", tenants: [" + strings.Repeat("*a,", 100) + "]}]"} {
		if err := Decode([]byte(file), new(targets), nil); err == nil {
			t.Errorf("%.40q is accepted", file)
		}
	}
}

func TestJSON(t *testing.T) {
	const file = "{\n\t\"a\": \"é\"\n}"
	for _, saved := range []string{file, "\ufeff" + file, inUTF16(strings.ReplaceAll(file, "\n", "\r\n"))} {
		if got, err := JSON([]byte(saved)); err != nil || string(got) != file {
			t.Errorf("%q: %q, %v", saved, got, err)
		}
	}
	for file, want := range map[string]string{
		"{\n\"a\":\u00a01}":   "line 2: found a no-break space",
		"{\"a\": [1,\n]}":     "line 2: found a comma before ]",
		"{\n// why\n}":        "line 2: found a comment",
		"{“a”: 1}":            "line 1: found the quotation mark “",
		"```json\n{}\n```":    "line 1: found a Markdown code fence",
		"{\"a\":\n{\"b\": 1}": "line 2: the JSON ends too early",
		"{\"a\": 1\n\"b\"}":   "line 2: invalid JSON",
		" ":                   "empty",
	} {
		if _, err := JSON([]byte(file)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", file, err, want)
		}
	}
}

func TestMergeKeys(t *testing.T) {
	const file = `
targets:
- &a {name: a, series: 1, labels: &l {team: shop, zone: x}}
- &b {<<: *a, name: b, share: 0.5}
- series: 3
  <<: [*b, {name: late, timeout: 1s}]
  labels: {zone: y, <<: *l}
`
	shop := map[string]string{"team": "shop", "zone": "x"}
	want := []target{
		{Name: "a", Series: 1, Labels: shop},
		{Name: "b", Series: 1, Share: 0.5, Labels: shop},
		{Name: "b", Series: 3, Share: 0.5, Timeout: time.Second, Labels: map[string]string{"team": "shop", "zone": "y"}},
	}
	var got targets
	if err := Decode([]byte(file), &got, nil); err != nil || !reflect.DeepEqual(got.Targets, want) {
		t.Errorf("%+v, %v", got, err)
	}
}

func TestVariables(t *testing.T) {
	t.Setenv("SECRET", "hunter2\nseries: 5 ${SECRET}")
	t.Setenv("N", "7")
	for written, want := range map[string]string{
		"${SECRET}":                     "hunter2\nseries: 5 ${SECRET}",
		"a${N}$${N}${UNSET:-b} # ${X}":  "a7${N}b",
		"$2a$10$N9qo8uLOickgx2ZMRZo$":   "$2a$10$N9qo8uLOickgx2ZMRZo$",
		"^(a)$ => ${1}x$${2}":           "^(a)$ => ${1}x${2}",
		"(?P<N>a)(?<id>b) => ${N}${id}": "(?P<N>a)(?<id>b) => ${N}${id}",
		"Logs https://h/?q=$#{traceID}": "Logs https://h/?q=$#{traceID}",
	} {
		var got target
		if err := Decode([]byte("name: "+written), &got, Environment); err != nil || got.Name != want || got.Series != 0 {
			t.Errorf("%s: %+v, %v", written, got, err)
		}
	}
	for file, want := range map[string]string{
		"\nlabels:\n  a: ${UNSET}": "line 3: labels.a: the environment variable UNSET is not set",
		"series: ${SECRET}":        "line 1: series: want an integer",
		"labels: {a: x ${N}}":      `put a value with a variable in quotes`,
		"tenants: [${N}]":          `put a value with a variable in quotes`,
		"name: a${hunter2-}":       "line 1: name: ${…} is not ${NAME}",
	} {
		if err := Decode([]byte(file), new(target), Environment); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: %v, want %q", file, err, want)
		}
	}
}

func TestNameOfVariableIsNoSecret(t *testing.T) {
	t.Setenv("ODD", "$ECRET")
	var got struct{ Key setting.Secret }
	for _, written := range []string{"$KEY", "$cookie_secret", "$cookieSecret", "%cookie_secret%", "Bearer $API_KEY2", "$(KEY)", "%KEY%", "{{ .Values.key }}"} {
		if err := Decode([]byte("key: '"+written+"'"), &got, Environment); err == nil || !strings.Contains(err.Error(), "line 1: key: looks like a variable") {
			t.Errorf("%s: %v", written, err)
		}
	}
	for written, want := range map[string]setting.Secret{"${ODD}": "$ECRET", "$ecr3t": "$ecr3t", "pa$WORD": "pa$WORD", "$Xk3f9Q": "$Xk3f9Q"} {
		if err := Decode([]byte("key: "+written), &got, Environment); err != nil || got.Key != want {
			t.Errorf("%s: %q, %v", written, string(got.Key), err)
		}
	}
}

func TestNothingIsExpandedUnasked(t *testing.T) {
	t.Setenv("SECRET", "hunter2")
	const text = "${SECRET} $${SECRET} ${UNSET} ${"
	file := []byte("name: " + text)
	var plain, foreign target
	var tagged struct {
		Name string `literal:"true"`
	}
	err := errors.Join(Decode(file, &plain, nil), DecodeForeign(file, &foreign), Decode(file, &tagged, Environment))
	if err != nil || plain.Name != text || foreign.Name != text || tagged.Name != text {
		t.Errorf("%q, %q, %q, %v", plain.Name, foreign.Name, tagged.Name, err)
	}
}
