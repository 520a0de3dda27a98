package linkpattern

import (
	"net/url"
	"reflect"
	"strings"
	"testing"
)

const whole = " Logs of #{ k8s.pod.name }: HTTPS://#{cluster}.example.com:8443/#{file | path}?from=#{starttime | add -1m | epoch_micros_to_date_iso}#/#{traceID|pad_start 32 0|add 5}\n"

func TestParse(t *testing.T) {
	got, err := Parse(whole)
	want := Pattern{
		Text: []Part{{Text: "Logs of "}, {Name: "k8s.pod.name"}},
		Address: []Part{
			{Text: "HTTPS://"}, {Name: "cluster", Place: "host"}, {Text: ".example.com:8443/"},
			{Name: "file", Place: "path", Steps: []Step{{Name: "path"}}}, {Text: "?from="},
			{Name: "startTime", Place: "query", Steps: []Step{{Name: "add", Number: -60e6}, {Name: "iso"}}}, {Text: "#/"},
			{Name: "traceID", Place: "query", Steps: []Step{{Name: "pad_start", Number: 32, Text: "0"}, {Name: "add", Number: 5}}},
		},
	}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v\nwant %+v", got, err, want)
	}
}

func TestRefused(t *testing.T) {
	for pattern, want := range map[string]string{
		"":                                         "want a label and then an address",
		"Logs logs.example.com":                    "want a label and then an address",
		"Logs javascript:void(0)":                  "want a label and then an address",
		"Logs #{url.full}":                         "want a label and then an address",
		"Code vscode://file/#{code.filepath}":      "only http:// and https://",
		"https://example.com/":                     "write the link's label",
		"a https:///x":                             "no valid host",
		"a https://exa mple.com/":                  "no valid host",
		"a https://me:secret@example.com/":         "take the user and password out",
		"a https://#{host}/":                       "could choose the host",
		"a https://example.com#{rest}":             "could choose the host",
		"a https://logs.#{zone}.com./":             "could choose the host",
		"a https://#{host}\\.example.com/":         "backslash",
		"a https://example.com/\nb":                "one line",
		"a https://example.com/#{a":                "lacks its }",
		"a https://example.com/#{a/#{b}":           "lacks its }",
		"a https://example.com/#{}":                "name an attribute",
		"a https://example.com/${__trace.traceId}": "write #{NAME}",
		"a https://example.com/#{a | upper}":       `no step "upper"`,
		"a https://example.com/#{a | add soon}":    "add -5m",
		"a https://example.com/#{a | pad_start 3}": "pad_start 32 0",
		"a https://example.com/#{a | iso json}":    "put a | before json",
		strings.Repeat("a", MaxBytes+1):            "no longer than 4096",
	} {
		if _, err := Parse(pattern); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.80q: %v, want %q", pattern, err, want)
		}
	}
}

// FuzzParse checks that no value can make a link lead to another domain.
func FuzzParse(f *testing.F) {
	f.Add(whole)
	f.Add("a http://localhost:3000?#{a}")
	f.Fuzz(func(t *testing.T, pattern string) {
		p, err := Parse(pattern)
		if err != nil {
			return
		}
		domain := func(value string) string {
			var b strings.Builder
			for _, part := range p.Address {
				if b.WriteString(part.Text); part.Name != "" {
					b.WriteString(value)
				}
			}
			u, err := url.Parse(b.String())
			if err != nil {
				t.Skip() // browsers take more in a path
			}
			labels := strings.Split(u.Hostname(), ".")
			return strings.Join(labels[max(0, len(labels)-2):], ".")
		}
		if a, b := domain("a"), domain("b"); a != b {
			t.Errorf("%q leads to %s or %s", pattern, a, b)
		}
	})
}
