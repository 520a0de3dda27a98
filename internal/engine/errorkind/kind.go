// Package errorkind decides which errors belong together: by their type, their message without numbers and
// IDs, their status code, their root cause, their code location and the peer that was called.
package errorkind

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups/naming"
	"github.com/clewtrace/clew/storage/semconv"
)

// Kind is what the errors of a group have in common. Its strings may contain Gap.
type Kind struct {
	// Exception is false for spans that failed without an exception.
	Exception bool `json:"exception"`
	// Type is exception.type or error.type, or for example "HTTP 503" for a span that has failed only by its
	// code. Message is exception.message, the status message, or what a library or a proxy says instead.
	Type    string `json:"type,omitempty"`
	Message string `json:"message,omitempty"`
	// Code is the status code of the spans, such as "HTTP 503" or "gRPC UNAVAILABLE". A group of exceptions with "HTTP 500"
	// may also have spans without a code.
	Code string `json:"code,omitempty"`
	// Refused is set if Code is that of a refusal.
	Refused bool `json:"refused,omitempty"`
	// Place is the code location of the error, or of its root cause if it has one.
	Place Place `json:"place,omitzero"`
	Cause Cause `json:"cause,omitzero"`
	// Service and Operation distinguish failed spans that have neither a type nor a message of their own.
	Service   string `json:"service,omitempty"`
	Operation string `json:"operation,omitempty"`
	// Peer is the other end of a failed call: its name or address. If only the message has an IP address, it is
	// the port and what was called, as in "<*>:443 (Bank)".
	Peer string `json:"peer,omitempty"`
	// Mixed is set if the errors have too many distinct messages or peers to give each its own group.
	Mixed bool `json:"mixed,omitempty"`

	typeIs         string // the TraceQL condition for Type
	unmarked       bool   // the spans have no exception, and lack the error status
	peerBy, peerIs string // see peer
	codeIs         string // the condition for Code, unless that is implied or not required
	messageIs      string // the condition for Message, if that is not in the usual field
}

// Grouping is the version of the rules by which errors get their IDs. Stored summaries are named by it, so a new version
// has them made again.
const Grouping = 4

// ID returns the group ID, which does not depend on the process or the time range.
func (k Kind) ID() string {
	text := fmt.Appendf(nil, "%t %q %q %q %q %q %q %t", k.Exception, k.typeIs, k.Message, k.Place.where, k.Place.File, k.Service, k.Operation, k.Mixed)
	text = append(text, k.Cause.kinds+k.Cause.messages...)
	if k.Peer != "" {
		text = fmt.Appendf(text, " peer %q %q", k.Peer, k.peerBy)
	}
	if k.codeIs != "" || k.messageIs != "" {
		text = fmt.Appendf(text, " with %q %q", k.codeIs, k.messageIs)
	}
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:8])
}

// setCode shows a code. If it divides, errors with other codes are of other kinds.
func (k *Kind) setCode(code derived.Code, divides bool) {
	k.Code = code.Label()
	k.Refused = code.Outcome() == derived.OutcomeRefused
	if code != 0 && divides {
		k.codeIs = "span:code = " + strconv.Itoa(int(code))
	}
}

func (k *Kind) setPeer(p peer) {
	k.Peer, k.peerBy, k.peerIs = p.name, p.by, p.is
	if p.called != "" {
		k.Peer += " (" + p.called + ")"
	}
}

// PeerAddresses returns the names that the span of a connect may have for Peer, the most exact one first. If only
// its message names the peer, it does not say which instance that is.
func (k *Kind) PeerAddresses() []string {
	address, _, _ := strings.Cut(k.Peer, " (")
	host, port := naming.SplitPort(address)
	switch {
	case isRemoteIP(host) && port != "":
		return []string{address, nameByPort(host, port)}
	case isHostName(host) && host != Gap:
		return []string{address, host, withoutInstance(host)}
	}
	return []string{address}
}

// Family is the kind of all errors that differ from k in their messages and peers alone.
func (k Kind) Family() Kind {
	var peers peer
	if !k.hasMessage() { // such errors stay apart from those that have one
		peers.name = Gap
	}
	k.setPeer(peers)
	k.Message, k.Mixed = "", true
	if field, _, ok := strings.Cut(k.messageIs, " "); ok {
		k.messageIs = field + " != nil"
	}
	// Which of several root causes comes first depends on their types, not on their messages.
	k.Cause = Cause{Type: k.Cause.Type, kinds: k.Cause.kinds, typeIs: k.Cause.typeIs, is: k.Cause.typeIs}
	return k
}

func (k Kind) hasMessage() bool { return k.Message != "" || k.Cause.messages != "" }

// hasFamily reports whether a message or a peer sets k apart from similar kinds.
func (k Kind) hasFamily() bool { return k.hasMessage() || k.Peer != "" }

// Where returns a TraceQL condition that matches all errors of this Kind. It may match others too, because
// a Gap matches anything and a frame may be anywhere in the stack.
func (k Kind) Where() string {
	message := k.messageIs
	if k.Exception {
		if k.Message != "" && message == "" {
			message = matches(k.exceptionMessageField(), k.Message)
		}
		return And(cmp.Or(And(k.typeIs, message, k.Cause.is, k.Place.where), "("+HasException+")"), k.peerIs, k.codeIs)
	}
	switch {
	case message != "":
	case k.Message != "":
		message = matches("statusMessage", k.Message)
	case k.Mixed && k.Peer == "":
		message = "statusMessage != nil"
	default:
		message = "statusMessage = nil"
	}
	operation := ""
	if k.Operation != "" {
		operation = matches("span:operation", k.Operation)
	}
	failed := "status = error"
	switch {
	case strings.HasPrefix(k.typeIs, lacksErrorStatus):
		failed = ""
	case k.unmarked:
		failed = "kind = server && status = unset"
	}
	return And(failed, ofService(k.Service), operation, k.typeIs, message, k.Cause.is, k.Place.where, k.peerIs, k.codeIs, typeField+" = nil && "+messageField+" = nil")
}

// WhereLogged returns a condition for the log records that may have an exception of this Kind. It needs only the
// exported fields, and leaves out what depends on the span.
func (k Kind) WhereLogged() string {
	typ := k.Type
	if strings.HasSuffix(typ, ")") { // see Exception.ShownType
		typ = ""
	}
	return cmp.Or(And(matchesIfAny(typeField, typ), matchesIfAny(messageField, k.Message)), HasException)
}

// At returns a condition for the spans of a service and an operation. An empty name stands for any.
func At(service, operation string) string {
	return And(ofService(service), matchesIfAny("span:operation", operation))
}

// The TraceQL fields of errors.
const (
	typeField      = "event." + semconv.ExceptionType
	messageField   = "event." + semconv.ExceptionMessage
	stackField     = "event." + semconv.ExceptionStack
	errorTypeField = "span." + semconv.ErrorType
)

// HasException is the TraceQL condition for a span with an exception.
const HasException = typeField + " != nil || " + messageField + " != nil"

func ofService(name string) string { return matchesIfAny("resource.service.name", name) }

func matchesIfAny(field, text string) string {
	if text == "" {
		return ""
	}
	return matches(field, text)
}

// And joins the conditions that are not empty.
func And(conditions ...string) string {
	return strings.Join(slices.DeleteFunc(conditions, func(c string) bool { return c == "" }), " && ")
}

// TextBytes returns the size of the strings of k.
func (k Kind) TextBytes() (n int) {
	for _, text := range k.texts() {
		n += len(*text)
	}
	return n
}
