package errorgroups

import (
	"strings"

	"github.com/clewtrace/clew/internal/engine/errorkind"
)

// A logger may write the exception of a span in another form: only its root cause, with a further wrapper, or with another
// rendering of its message. The stack traces then show that they are the same.

// maxChained limits the exceptions of one trace whose stack traces are compared.
const maxChained = 256

// gist is what the forms of one exception have in common.
type gist struct{ typ, message string }

func gistOf(e errorkind.Exception) gist {
	line, _, _ := strings.Cut(e.Message, "\n")
	return gist{errorkind.ShortType(e.Type), strings.Trim(line, " \r'\"")}
}

// gistsOf returns those of an exception and of all in its stack trace.
func gistsOf(e errorkind.Exception) []gist {
	all := []gist{gistOf(e)}
	for _, link := range errorkind.Chain(e.Stack) {
		if link.Type != "" {
			all = append(all, gistOf(link))
		}
	}
	return all
}

// chained is an exception or a cause within a request.
type chained struct {
	request *member
	gist
}

// isInChains reports whether a span has recorded a logged exception in another form. m is the span of the record.
func (t *tree) isInChains(m *member, logged errorkind.Exception) bool {
	if len(t.recorded) == 0 {
		return false
	}
	if t.inChains == nil {
		t.readChains()
	}
	if _, ok := t.inChains[chained{m.request, gistOf(logged)}]; ok {
		return true
	}
	// A logged wrapper says something new, unless it would count for the span that has its cause.
	if m.owner == nil || len(m.owner.Exceptions) == 0 {
		return false
	}
	for _, g := range gistsOf(logged) {
		if same, ok := t.inChains[chained{m.request, g}]; ok && same.of == m.owner {
			return true
		}
	}
	return false
}

// readChains sets inChains. Of several spans with one exception, the first in the search result counts, which is the outermost.
func (t *tree) readChains() {
	t.inChains = map[chained]event{}
	for _, ev := range t.recorded[:min(len(t.recorded), maxChained)] {
		for _, g := range gistsOf(ev.of.Exceptions[ev.index]) {
			key := chained{ev.of.request, g}
			if _, known := t.inChains[key]; !known {
				t.inChains[key] = ev
			}
		}
	}
}
