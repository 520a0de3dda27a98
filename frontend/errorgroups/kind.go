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

// Kind is what the errors of a group have in common. Its strings may contain Gap.
type Kind struct {
	// Exception is false for spans that failed without an exception.
	Exception bool `json:"exception"`
	// Type is exception.type or error.type, or for example "HTTP 503" for a span that has failed only by its
	// HTTP status. Message is exception.message or the status message.
	Type    string `json:"type,omitempty"`
	Message string `json:"message,omitempty"`
	// Place is the code location of the error, or of its root cause if it has one.
	Place Place `json:"place,omitzero"`
	Cause Cause `json:"cause,omitzero"`
	// Service and Operation tell apart failed spans that have neither type nor message.
	Service   string `json:"service,omitempty"`
	Operation string `json:"operation,omitempty"`
	// Mixed is set if the errors have too many distinct messages to give each its own group.
	Mixed bool `json:"mixed,omitempty"`

	typeIs       string // the TraceQL condition for Type
	byHTTPStatus bool   // the spans have no span status
}

// id returns the group ID, which does not depend on the process or the time range.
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

// where returns a TraceQL condition that matches all errors of this Kind. It may match others too, because
// a Gap matches anything and a frame may be anywhere in the stack.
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
		operation = matches("span:operation", k.Operation)
	}
	failed := "status = error"
	if k.byHTTPStatus {
		failed = "kind = server && status = unset"
	}
	return and(failed, ofService(k.Service), operation, k.typeIs, message, k.Cause.is, k.Place.where, "event.exception.type = nil && event.exception.message = nil")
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

// kinds classifies errors. It caches the result for each stack trace that it parses.
type kinds map[string]Kind // only Place and Cause are set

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
	case traceql.Int: // an HTTP status, although the conventions require a string
		k.Type = t.String()
		k.typeIs = "span.error.type = " + k.Type
	default:
	}
	if k.Type == "" && k.Message == "" {
		k.Service, k.Operation = clip(s.service, maxText), clip(s.operation, maxText)
	}
	if s.httpKey != "" {
		k.byHTTPStatus, k.Type = true, cmp.Or(k.Type, "HTTP "+s.httpStatus.Text())
		k.typeIs = and("span."+s.httpKey+" = "+s.httpStatus.String(), k.typeIs)
	}
	return k
}

// place returns the location given by the code.* attributes, under their current or their older names.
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
