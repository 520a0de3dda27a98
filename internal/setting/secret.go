package setting

import (
	"fmt"
	"io"
	"log/slog"
)

// hidden is what is shown of a secret.
const hidden = "<hidden>"

// Secret is a string that fmt, JSON, YAML and slog print as <hidden>. An empty Secret prints as empty.
// Convert it to a string to get the value. fmt does not call methods on unexported struct fields, so keep
// secrets in exported fields.
type Secret string

// String hides the secret.
func (s Secret) String() string {
	if s == "" {
		return ""
	}
	return hidden
}

// Format implements fmt.Formatter for all verbs.
func (s Secret) Format(f fmt.State, verb rune) {
	switch verb {
	case 'q', 'x', 'X':
		fmt.Fprintf(f, fmt.FormatString(f, verb), s.String())
	case 'v':
		if f.Flag('#') {
			fmt.Fprintf(f, "%q", s.String())
			return
		}
		fallthrough
	default:
		_, _ = io.WriteString(f, s.String())
	}
}

// MarshalText implements encoding.TextMarshaler, for JSON and YAML.
func (s Secret) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// LogValue implements slog.LogValuer.
func (s Secret) LogValue() slog.Value { return slog.StringValue(s.String()) }
