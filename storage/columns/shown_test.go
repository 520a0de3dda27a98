package columns

import (
	"math"
	"testing"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage"
)

// TestListsFitTheirText checks that a list matches the text that clients see for it.
func TestListsFitTheirText(t *testing.T) {
	for name, c := range map[string]struct {
		list []any
		fits []string
		not  []string
	}{
		"a header":       {[]any{"req-77"}, []string{"req-77", `["req-77"]`}, []string{"req-7", `[req-77]`, `["req-77" ]`, ""}},
		"several":        {[]any{"a <b>", int64(7), true, 1e6, nil}, []string{"a <b>", "7", "true", "1e+06", "1000000"}, []string{"a", "7.0", "false", "[]"}},
		"nested":         {[]any{[]any{"x", int64(1)}, []byte("hi")}, []string{"x", "1", `["x",1]`}, []string{"hi", "aGk="}},
		"empty":          {[]any{}, []string{"[]"}, []string{"", "null"}},
		"with an empty":  {[]any{""}, []string{""}, []string{"[]"}},
		"with a map":     {[]any{map[string]any{"k": "v"}, "x"}, []string{"x"}, []string{"v", `[{"k":"v"},"x"]`}},
		"without a text": {[]any{math.NaN(), "x"}, []string{"NaN", "x"}, []string{"[]"}},
	} {
		td := ptrace.NewTraces()
		v := td.ResourceSpans().AppendEmpty().Resource().Attributes().PutEmpty("k")
		if err := v.FromRaw(c.list); err != nil {
			t.Fatal(err)
		}
		if name != "with a map" && name != "without a text" {
			c.fits = append(c.fits, v.AsString())
		}
		raw := marshal(t, td)
		for want, texts := range map[bool][]string{true: c.fits, false: c.not} {
			for _, text := range texts {
				m := CompileTag(storage.Tag{Key: "k", Value: text})
				if got := m.Resource(raw[2:]); got != want { // what is in the first field, of less than 128 bytes
					t.Errorf("%s: %q fits: %t, want %t", name, text, got, want)
				}
				value, ok := ResourceValue(raw[2:], "k")
				if got := m.Fits(&value); !ok || got != want {
					t.Errorf("%s as queries see it: %q fits: %t, want %t", name, text, got, want)
				}
			}
		}
	}
	if v := pcommon.NewValueDouble(1e21); !CompileTag(storage.Tag{Value: v.AsString()}).Value(Double, math.Float64bits(1e21), nil) {
		t.Errorf("%s does not fit itself", v.AsString())
	}
}
