package setting

import "testing"

func TestSizeLimit(t *testing.T) {
	for text, want := range map[string]struct {
		bytes     int64
		lacksUnit bool
	}{
		"500": {0, true}, " 500 ": {0, true}, "500.0": {0, true}, "1": {0, true}, "1024": {0, true}, "1048575": {0, true},
		"0": {}, "0GiB": {}, "1048576": {1 << 20, false}, "500B": {500, false}, "500 b": {500, false}, "1KiB": {1024, false}, "500kB": {500_000, false}, "500Gi": {500 << 30, false},
	} {
		l, err := ParseSizeLimit(text)
		if err != nil || l.Bytes() != want.bytes || l.LacksUnit() != want.lacksUnit {
			t.Errorf("%q: %d bytes, lacks its unit: %t, %v", text, l.Bytes(), l.LacksUnit(), err)
		}
		if again, err := ParseSizeLimit(l.String()); err != nil || again != l {
			t.Errorf("%q is printed as %s, and read back as %s: %v", text, l, again, err)
		}
	}
	for _, text := range []string{"", "-500", "0.5", "5e2", "80%"} {
		if l, err := ParseSizeLimit(text); err == nil {
			t.Errorf("%q is read as %s", text, l)
		}
	}
}
