package errorkind

import (
	"encoding/binary"
	"strconv"
	"strings"
	"sync"

	"github.com/clewtrace/clew/querier/traceql"
)

// Class is a Kind with its IDs. It is immutable.
type Class struct {
	Kind
	ID string
	// FamilyID is the ID of Kind.Family, or empty if the kind has neither message nor peer.
	FamilyID string
}

// Variant is the key of a class in a list of classes. Those of one group can differ in their code.
type Variant struct{ id, code string }

// Variant returns the key of a class.
func (c *Class) Variant() Variant { return Variant{c.ID, c.Code} }

func classOf(k Kind) *Class {
	c := &Class{Kind: k, ID: k.ID()}
	if k.hasFamily() {
		c.FamilyID = k.Family().ID()
	}
	return c
}

// Classifier finds the kinds of many errors. It parses a stack trace only once for errors that differ in the
// numbers and IDs of their messages. The zero value is ready, and safe for concurrent use.
type Classifier struct {
	mu     sync.RWMutex
	byText map[string]*Class // by the texts of an error, see Worker
	byKind map[Kind]*Class
	bytes  int
}

// maxClassifierBytes bounds a Classifier. When it is full, it starts again.
const maxClassifierBytes = 8 << 20

// Worker is one goroutine's access to a Classifier.
type Worker struct {
	shared *Classifier
	key    []byte
}

// Worker returns a new Worker.
func (c *Classifier) Worker() *Worker { return &Worker{shared: c} }

// OfException returns the class of the kind that the function OfException returns.
func (w *Worker) OfException(s *Span, e *Exception) *Class {
	message, templated := essence(e.Message)
	before, after := e.Stack, ""
	if templated {
		before, after = cutMessage(e.Stack, e.Message)
	}
	w.begin(s, 'e', templated, e.Type, message, before, after)
	w.key = append(w.key, byte(e.source))
	w.addPeer(s.peerOf(e.Message))
	if said := s.messageFor(e); said.Text != "" {
		w.add(said.Field, template(said.Text), template(said.Sent))
	}
	return w.classify(func() Kind { return OfException(s, e) })
}

// OfFailure returns the class of the kind that the function OfFailure returns.
func (w *Worker) OfFailure(s *Span) *Class {
	said := s.Message()
	message, templated := essence(said.Text)
	w.begin(s, 'f', templated, message, said.Field, s.Said.Type().Text, s.Service, s.Operation, s.HTTPKey, strconv.FormatBool(s.Unmarked))
	if said.Sent != said.Text {
		w.add(said.Sent)
	}
	w.addPeer(s.peerOf(said.Sent))
	for _, v := range [...]*traceql.Value{&s.ErrorType, &s.HTTPStatus} {
		if w.key = append(w.key, byte(v.Type)); v.Type != traceql.Nil {
			w.add(v.Text())
		}
	}
	return w.classify(func() Kind { return OfFailure(s) })
}

// essence returns the template of a message if a kind depends on nothing else in it but the peer, and otherwise
// the message. See causeInMessage.
func essence(message string) (text string, templated bool) {
	if len(message) > MaxText || lineEnd(message) >= 0 {
		return message, false
	}
	return template(message), true
}

// cutMessage returns the parts of a stack trace around the place where it repeats the message of its exception:
// the end of its first or its last line. Whichever exception that line belongs to, only the template of its
// message counts. That is not so for a leading number, which the words before it may make a status code.
func cutMessage(stack, message string) (before, after string) {
	if message == "" || !strings.Contains(message, " ") || hasDigit(message[:min(len(message), 4)]) {
		return stack, ""
	}
	for _, end := range [...]int{lineEnd(stack), len(strings.TrimRight(stack, "\r\n"))} {
		if end < 0 {
			continue
		}
		if before, ok := strings.CutSuffix(stack[:end], message); ok && strings.HasSuffix(before, ": ") {
			return before, stack[end:]
		}
	}
	return stack, ""
}

func (w *Worker) begin(s *Span, form byte, templated bool, texts ...string) {
	if w.key = append(w.key[:0], form, 0); templated {
		w.key[1] = 1
	}
	w.key = binary.AppendUvarint(w.key, uint64(s.Answer))
	w.add(texts...)
	w.add(s.Code[:]...)
}

func (w *Worker) addPeer(p peer) { w.add(p.name, p.called, p.by) }

func (w *Worker) add(texts ...string) {
	for _, text := range texts {
		w.key = append(binary.AppendUvarint(w.key, uint64(len(text))), text...)
	}
}

// classify returns the class for w.key, and calls parse if it is not known.
func (w *Worker) classify(parse func() Kind) *Class {
	c := w.shared
	c.mu.RLock()
	class := c.byText[string(w.key)]
	c.mu.RUnlock()
	if class != nil {
		return class
	}
	kind := parse()
	c.mu.RLock()
	class = c.byKind[kind]
	c.mu.RUnlock()
	size := 64 + len(w.key)
	if class == nil {
		class, size = classOf(kind), size+600+kind.TextBytes()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.bytes += size; c.byText == nil || c.bytes > maxClassifierBytes {
		c.byText, c.byKind, c.bytes = map[string]*Class{}, map[Kind]*Class{}, size
	}
	c.byText[string(w.key)], c.byKind[class.Kind] = class, class
	return class
}
