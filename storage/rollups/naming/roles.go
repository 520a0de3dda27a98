package naming

import (
	"slices"
	"strings"

	"github.com/clewtrace/clew/storage"
)

// Role is what a span does with messages. Only a span that names a queue has one.
type Role uint8

const (
	NoRole Role = iota
	Creates
	Sends
	Receives
	Processes
	Settles
)

// Produces and Consumes report whether the role is on the sending or the receiving side of a queue.
func (r Role) Produces() bool { return r == Creates || r == Sends }
func (r Role) Consumes() bool { return r >= Receives }

// OperationWords has the values of messaging.operation.type for each role, followed by older values and by
// values of messaging.operation.name.
var OperationWords = [...][]string{
	Creates:   {"create"},
	Sends:     {"send", "publish"},
	Receives:  {"receive", "poll", "pull"},
	Processes: {"process", "deliver", "consume"},
	Settles:   {"settle", "ack", "nack", "modack", "reject", "commit", "checkpoint", "complete", "abandon", "dead_letter", "defer", "delete"},
}

// OperationOf returns the current name of a messaging operation.
func OperationOf(v storage.Value) string {
	word := strings.ToLower(StringOf(v))
	for _, words := range OperationWords {
		if slices.Contains(words, word) {
			return words[0]
		}
	}
	return ""
}
