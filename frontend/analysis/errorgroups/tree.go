package errorgroups

import (
	"slices"
	"strings"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/internal/engine/errorkind"
)

// tree decides for which span of a trace each logged exception counts.
//
// A request is what one service does for one call or message: a server or consumer span, or else the service's
// topmost span, with its descendants in that service. An exception is often logged in another span than the one that
// fails, such as that of a middleware.
type tree struct {
	members []member
	// ofSpans and ofRequests have the exceptions that spans have recorded themselves.
	ofSpans, ofRequests events
	// recorded lists them. inChains has them by their causes too, once that is needed.
	recorded []event
	inChains map[chained]event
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

// events finds exceptions by how a record may mention them.
type events map[mention]event

// mention is a way to recognize an exception within a span or a request. Loggers and tracers often name its type
// differently, so the type counts only if one of them has no message.
type mention struct {
	within *member
	by     mentionKind
	text   string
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

// newTree arranges some spans. links has them first, and then the records.
func newTree(list []span, links *spans.Tree) *tree {
	t := &tree{members: make([]member, len(list)), ofSpans: events{}, ofRequests: events{}}
	order, _ := links.Preorder()
	for _, i := range order {
		if int(i) < len(list) {
			t.members[i].span = &list[i]
			t.members[i].join(t.at(links.Parent(int(i))))
		}
	}
	for i := range t.members {
		m := &t.members[i]
		for k := range m.Exceptions {
			t.ofSpans.add(m, event{m, k})
			t.ofRequests.add(m.request, event{m, k})
			t.recorded = append(t.recorded, event{m, k})
		}
	}
	return t
}

// at returns the member with an index, or nil for spans.None.
func (t *tree) at(i int) *member {
	if i == spans.None {
		return nil
	}
	return &t.members[i]
}

// join sets the request and the owner of a span. Its parent has them already, or is nil.
func (m *member) join(parent *member) {
	m.request = m
	isEntry := m.Kind == ptrace.SpanKindServer || m.Kind == ptrace.SpanKindConsumer
	if !isEntry && parent != nil && parent.Service == m.Service {
		m.request, m.owner = parent.request, parent.owner
	}
	if m.failed {
		m.owner = m
	}
}

// place adds an exception that was logged in a span. Without that span it has neither a weight nor an outcome, and
// is left out. onlyStack says that its type and message are those in its stack trace, and no attributes of the record.
func (t *tree) place(m *member, e errorkind.Exception, onlyStack bool) {
	if m == nil {
		return
	}
	same, isRecorded := t.ofSpans.find(m, e) // the attempts of a call often have the same message
	if !isRecorded {
		same, isRecorded = t.ofRequests.find(m.request, e)
	}
	if !isRecorded && t.isInChains(m, e) {
		return
	}
	switch {
	case isRecorded:
		own := &same.of.Exceptions[same.index]
		if own.Stack == "" && e.Stack != "" {
			same.addStack(e, onlyStack)
		} else if own.LacksCausesOf(e.Stack) {
			for _, ev := range t.copiesOf(same) {
				ev.addStack(e, onlyStack)
			}
		}
	case m.owner != nil:
		m.owner.Exceptions = append(m.owner.Exceptions, e)
		m.owner.changed = true
		m.owner.unlikeRecord = m.owner.unlikeRecord || onlyStack
	default:
		m.handled = append(m.handled, e)
	}
}

// addStack gives a recorded exception the stack trace with which it was logged. See place for onlyStack.
func (ev event) addStack(logged errorkind.Exception, onlyStack bool) {
	own := &ev.of.Exceptions[ev.index]
	own.Stack = logged.Stack
	ev.of.changed = true
	ev.of.unlikeRecord = ev.of.unlikeRecord || onlyStack || own.Type != logged.Type || own.Message != logged.Message
}

// copiesOf returns an event, and those of the spans that its exception has passed through. They must stay one group.
func (t *tree) copiesOf(ev event) []event {
	all := []event{ev}
	for _, other := range t.recorded[:min(len(t.recorded), maxChained)] {
		overlaps := other.of.request == ev.of.request && other.of.Start < ev.of.end && ev.of.Start < other.of.end
		if other != ev && overlaps && other.of.Exceptions[other.index] == ev.of.Exceptions[ev.index] {
			all = append(all, other)
		}
	}
	return all
}

func (all events) add(within *member, ev event) {
	e := &ev.of.Exceptions[ev.index]
	all[mention{within, byType, e.Type}] = ev
	if e.Message != "" {
		all[mention{within, byMessage, e.Message}] = ev
	} else {
		all[mention{within, byTypeWithoutMessage, e.Type}] = ev
	}
}

// find returns the event that reports the same exception as a record.
func (all events) find(within *member, e errorkind.Exception) (event, bool) {
	if e.Message == "" {
		same, ok := all[mention{within, byType, e.Type}]
		return same, ok
	}
	for _, message := range withoutCauses(e.Message) {
		if same, ok := all[mention{within, byMessage, message}]; ok {
			return same, true
		}
	}
	same, ok := all[mention{within, byTypeWithoutMessage, e.Type}]
	return same, ok
}

// maxColons is the number of places in a message at which causes may begin.
const maxColons = 16

// withoutCauses returns what a logged message may have been, the longest first. Some loggers append the message of
// each cause after a colon, and a message may have colons of its own.
func withoutCauses(message string) []string {
	var all []string
	for from := 0; len(all) < maxColons; {
		at := strings.Index(message[from:], ": ")
		if at < 0 {
			break
		}
		all = append(all, message[:from+at])
		from += at + 1
	}
	all = append(all, message)
	slices.Reverse(all)
	return all
}
