package spanjson

import (
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
)

func field(num protowire.Number, parts ...[]byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(nil, num, protowire.BytesType), slices.Concat(parts...))
}

func text(s string) []byte { return field(1, []byte(s)) }

func double(f float64) []byte {
	return protowire.AppendFixed64(protowire.AppendTag(nil, 4, protowire.Fixed64Type), math.Float64bits(f))
}

func pair(key string, value []byte) []byte { return field(1, text(key), field(2, value)) }

func TestAppendValue(t *testing.T) {
	var many [][]byte
	var want []string
	for i := range 40 {
		many, want = append(many, pair(fmt.Sprint(i), nil)), append(want, fmt.Sprintf(`"%d":null`, i))
	}
	for _, c := range []struct {
		value []byte
		want  string
	}{
		{nil, `null`},
		{text("a\"\\\n\x00\x1f<é"), `"a\"\\\n\u0000\u001f<é"`},
		{text("a\xff\xfeb\xed\xa0\x80"), "\"a\uFFFDb\uFFFD\""},
		{double(2), `2.0`},
		{double(math.Copysign(0, -1)), `-0.0`},
		{double(1e300), `1e+300`},
		{double(math.NaN()), `"NaN"`},
		{double(math.Inf(-1)), `"-Infinity"`},
		{field(7, []byte{0xff, 0}), `"/wA="`},
		{slices.Concat(text("first"), double(0.5)), `0.5`},
		{field(5, field(1, text("[")), field(1), field(1, field(5)), field(1, field(6))), `["[",null,[],{}]`},
		{field(6, pair("k\xff", text("a")), pair("k\xfe", text("b")), pair("", field(6, pair("", nil)))), "{\"k\uFFFD\":\"a\",\"\":{\"\":null}}"},
		{field(6, slices.Concat(many, many)...), "{" + strings.Join(want, ",") + "}"},
	} {
		if got := string(AppendValue(nil, c.value)); got != c.want {
			t.Errorf("%x: %s, want %s", c.value, got, c.want)
		}
	}
}

// FuzzValid checks that any bytes give valid JSON, because a merge encodes what it has not decoded.
func FuzzValid(f *testing.F) {
	deep := text("x")
	for range 2 * maxDepth {
		deep = field(5, field(1, deep))
	}
	attribute := slices.Concat(text("key"), field(2, double(1)))
	for _, seed := range [][]byte{nil, deep, deep[:50], field(11, field(2, []byte("\xff")), field(3, attribute)), field(13, text("id"), field(4, attribute)),
		field(1, field(1, attribute), field(3, attribute))} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, out := range [][]byte{AppendValue(nil, b), AppendResource(nil, b), AppendScope(nil, b), AppendEvents(nil, b, 1), AppendLinks(nil, b)} {
			if !json.Valid(out) || !utf8.Valid(out) {
				t.Errorf("%x gives %q", b, out)
			}
		}
	})
}

// TestPlainTexts puts each byte at each place of a text that has two words and a rest.
func TestPlainTexts(t *testing.T) {
	for c := range 256 {
		want := c >= ' ' && c < utf8.RuneSelf && c != '"' && c != '\\'
		for at := range 19 {
			text := []byte(strings.Repeat("a", 19))
			text[at] = byte(c)
			if isPlain(text) != want {
				t.Errorf("isPlain(%q) is not %t", text, want)
			}
		}
	}
}
