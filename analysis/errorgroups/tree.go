package errorgroups

import (
	"strings"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/engine/errorkind"
	"github.com/clewtrace/clew/storage/trace"
)

// tree decides for which span of a trace each logged exception counts.
//
// A request is what one service does for one call or message: a server or consumer span, or else the service's
// topmost span, with its descendants in that service. An exception is often logged in another span than the one that
// fails, such as that of a middleware.
type tree struct {
	members []member
	byID    map[trace.SpanID]*member
	// events has the exceptions that spans have recorded themselves.
	events map[mention]event
}

// member is a span of a tree.
type member struct {
	*span
	// request is the first span of its request, and owner the nearest failed span up to there, or nil.
	request, owner *member
	// changed is set if a record has changed Exceptions.
	changed bool
	// handled has the exceptions that it has logged without an owner.
	handled []errorkind.Exception
}

// mention is a way to recognize an exception within a request. Loggers and tracers often name its type differently,
// so the type counts only if one of them has no message.
type mention struct {
	request *member
	by      mentionKind
	text    string
}

type mentionKind int

const (
	byMessage mentionKind = iota
	byType
	byTypeWithoutMessage
)

// event is an index in the exceptions of a span.
type event struct {
	of    *member
	index int
}

func newTree(list []span) *tree {
	t := &tree{members: make([]member, len(list)), byID: make(map[trace.SpanID]*member, len(list)), events: map[mention]event{}}
	for i := range list {
		t.members[i].span = &list[i]
		t.byID[list[i].id] = &t.members[i]
	}
	for i := range t.members {
		m := &t.members[i]
		t.link(m)
		for k, e := range m.Exceptions {
			t.events[mention{m.request, byType, e.Type}] = event{m, k}
			if e.Message != "" {
				t.events[mention{m.request, byMessage, e.Message}] = event{m, k}
			} else {
				t.events[mention{m.request, byTypeWithoutMessage, e.Type}] = event{m, k}
			}
		}
	}
	return t
}

// link sets the request and the owner of a span and of its ancestors. A cycle of parents ends where it was entered.
func (t *tree) link(m *member) {
	if m.request != nil {
		return
	}
	m.request = m
	parent := t.byID[m.parent]
	isEntry := m.Kind == ptrace.SpanKindServer || m.Kind == ptrace.SpanKindConsumer
	if !isEntry && parent != nil && parent.Service == m.Service {
		t.link(parent)
		m.request, m.owner = parent.request, parent.owner
	}
	if m.failed {
		m.owner = m
	}
}

// place adds an exception that was logged in a span. Without that span it has neither a weight nor an outcome, and
// is left out.
func (t *tree) place(id trace.SpanID, e errorkind.Exception) {
	m := t.byID[id]
	if m == nil {
		return
	}
	same, isRecorded := t.find(m.request, e)
	switch {
	case isRecorded:
		own := &same.of.Exceptions[same.index]
		if own.Stack == "" && e.Stack != "" {
			own.Stack, same.of.changed = e.Stack, true
		}
	case m.owner != nil:
		m.owner.Exceptions = append(m.owner.Exceptions, e)
		m.owner.changed = true
	default:
		m.handled = append(m.handled, e)
	}
}

// find returns the event that reports the same exception as a record.
func (t *tree) find(request *member, e errorkind.Exception) (event, bool) {
	outer, _, _ := strings.Cut(e.Message, ": ") // some loggers append the messages of the causes
	ways := []mention{{request, byMessage, e.Message}, {request, byMessage, outer}, {request, byTypeWithoutMessage, e.Type}}
	if e.Message == "" {
		ways = []mention{{request, byType, e.Type}}
	}
	for _, way := range ways {
		if same, ok := t.events[way]; ok {
			return same, true
		}
	}
	return event{}, false
}
