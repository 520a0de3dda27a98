package errorgroups

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"github.com/clewtrace/clew/querier/traceql"
)

// Kind is what the errors of a group have in common. Texts may have a Gap.
type Kind struct {
	// Exception is false for spans that failed without one.
	Exception bool `json:"exception"`
	// Type is exception.type, or error.type; Message exception.message, or the message of the status.
	Type    string `json:"type,omitempty"`
	Message string `json:"message,omitempty"`
	// Place is that of the root cause, if there is one.
	Place Place `json:"place,omitzero"`
	Cause Cause `json:"cause,omitzero"`
	// Service and Operation tell apart failed spans that have neither type nor message.
	Service   string `json:"service,omitempty"`
	Operation string `json:"operation,omitempty"`
	// Mixed: the errors have too many different messages for a group of each.
	Mixed bool `json:"mixed,omitempty"`

	typeIs string // condition of TraceQL
}

// id is the same in every process, and for every time.
func (k Kind) id() string {
	text := fmt.Appendf(nil, "%t %q %q %q %q %q %q %t", k.Exception, k.typeIs, k.Message, k.Place.where, k.Place.File, k.Service, k.Operation, k.Mixed)
	sum := sha256.Sum256(append(text, k.Cause.kinds+k.Cause.messages...))
	return hex.EncodeToString(sum[:8])
}

// family is the kind of all errors that differ from k in their messages alone.
func (k Kind) family() Kind {
	k.Message, k.Mixed = "", true
	// Which of several root causes comes first depends on their types, not on their messages.
	k.Cause = Cause{Type: k.Cause.Type, kinds: k.Cause.kinds, typeIs: k.Cause.typeIs, is: k.Cause.typeIs}
	return k
}

// hasMessage reports whether a message sets k apart within its family.
func (k Kind) hasMessage() bool { return k.Message != "" || k.Cause.messages != "" }

// where returns a condition of TraceQL that holds for all errors of the kind. It can hold for others too:
// a Gap stands for anything, and a frame may be anywhere in the stack.
func (k Kind) where() string {
	message := ""
	if k.Exception {
		if k.Message != "" {
			message = matches(messageField, k.Message)
		}
		return cmp.Or(and(k.typeIs, message, k.Cause.is, k.Place.where), "("+hasException+")")
	}
	switch {
	case k.Message != "":
		message = matches("statusMessage", k.Message)
	case k.Mixed:
		message = "statusMessage != nil"
	default:
		message = "statusMessage = nil"
	}
	operation := ""
	if k.Operation != "" {
		operation = matches("name", k.Operation)
	}
	return and("status = error", ofService(k.Service), operation, k.typeIs, message, k.Cause.is, k.Place.where, "event.exception.type = nil && event.exception.message = nil")
}

const messageField, stackField = "event.exception.message", "event.exception.stacktrace"

const hasException = "event.exception.type != nil || event.exception.message != nil"

func ofService(name string) string {
	if name == "" {
		return ""
	}
	return matches("resource.service.name", name)
}

// and joins the conditions that are not empty.
func and(conditions ...string) string {
	return strings.Join(slices.DeleteFunc(conditions, func(c string) bool { return c == "" }), " && ")
}

// kinds finds out of which kind errors are. It remembers the stack traces that it has read.
type kinds map[string]Kind // with Place and Cause alone

func (read kinds) ofException(s *span, e *exception) Kind {
	k, known := read[e.stack]
	if !known {
		k.Place, k.Cause = origin(e.stack, stackField)
		read[e.stack] = k
	}
	k.Exception, k.Type, k.Message = true, clip(e.typ, maxText), template(e.message)
	if k.Type != "" {
		k.typeIs = matches("event.exception.type", k.Type)
	}
	if k.Cause == (Cause{}) {
		k.Cause = causeInMessage(e.typ, e.message, messageField)
	} else if before, _, ok := strings.Cut(k.Message, " ("); ok && (strings.HasSuffix(k.Type, "AggregateException") || strings.HasSuffix(k.Type, "ExceptionGroup")) {
		k.Message = before + Gap // the rest lists or counts the causes
	}
	if k.Place == (Place{}) {
		k.Place = s.place()
	}
	return k
}

func ofFailure(s *span) Kind {
	k := Kind{Message: template(s.statusMessage), Place: s.place(), typeIs: "span.error.type != nil"}
	k.Cause = causeInMessage(s.errorType.S, s.statusMessage, "statusMessage")
	switch t := s.errorType; t.Type {
	case traceql.Nil:
		k.typeIs = "span.error.type = nil"
	case traceql.String:
		k.Type = clip(t.S, maxText)
		k.typeIs = matches("span.error.type", k.Type)
	case traceql.Int: // a status of HTTP, against the conventions
		k.Type = t.String()
		k.typeIs = "span.error.type = " + k.Type
	default:
	}
	if k.Type == "" && k.Message == "" {
		k.Service, k.Operation = clip(s.service, maxText), clip(s.name, maxText)
	}
	return k
}

// place is what the attributes code.* say, in today's names or in those before.
func (s *span) place() (p Place) {
	var conditions []string
	add := func(name, text string) string {
		if text = clip(text, maxText); text != "" {
			conditions = append(conditions, matches("span."+name, text))
		}
		return text
	}
	if p.Function = add("code.function.name", s.functionName); p.Function == "" {
		p.Function = strings.Trim(add("code.namespace", s.namespace)+"."+add("code.function", s.function), ".")
	}
	name, path := "code.file.path", s.filePath
	if path == "" {
		name, path = "code.filepath", s.filepath
	}
	if p.File = clip(baseName(path), maxText); p.File != "" {
		conditions = append(conditions, matches("span."+name, Gap+p.File))
	}
	p.where = and(conditions...)
	return p
}
