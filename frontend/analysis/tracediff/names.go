package tracediff

import (
	"strings"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/internal/shorten"
	"github.com/clewtrace/clew/storage/derived"
)

// operation is a step of a call path.
type operation struct {
	service, name string
	kind          int32
}

func (tr *Tree) operation(i int) operation {
	return operation{tr.service(i), tr.operations[tr.order[i]], tr.span(i).Kind}
}

// hasPoorName reports whether the operation of a span comes from its attributes, as for a span named "GET".
func (tr *Tree) hasPoorName(i int) bool {
	bare := ptrace.NewSpan()
	bare.SetName(tr.span(i).Name())
	return derived.SpanOperation(tr.rules, bare) != tr.operation(i).name
}

// withoutIDs replaces numbers in a URL, and long IDs anywhere, with {id}. It is for the values of attributes.
func withoutIDs(name string) string {
	if !strings.ContainsAny(name, digits) {
		return name
	}
	var out strings.Builder
	for last := byte(' '); name != ""; {
		end := strings.IndexAny(name, " /?&=:")
		if end < 0 {
			end = len(name)
		}
		word := name[:end]
		if isID(word) || word != "" && (last == '/' || last == '=') && strings.Trim(word, digits) == "" {
			word = "{id}"
		}
		out.WriteString(word)
		if name = name[end:]; name != "" {
			last, name = name[0], name[1:]
			out.WriteByte(last)
		}
	}
	return out.String()
}

const digits = "0123456789"

// isID reports whether s looks like a UUID, a hash or a very long number.
func isID(s string) bool {
	return len(s) >= 12 && strings.ContainsAny(s, digits) && strings.Trim(s, digits+"abcdefABCDEF-") == ""
}

// maxText is the maximum length in bytes of a name or a value in a Diff.
const maxText = 300

func cut(s string) string { return shorten.Bytes(s, maxText) }
