package breakdown

import (
	"strings"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/dialect"
	"github.com/clewtrace/clew/storage/rollups/naming"
	"github.com/clewtrace/clew/storage/semconv"
)

// systemCalls has the calls to databases and models in one trace.
type systemCalls struct {
	list    []derived.ClientSpan
	indexes []int // of each in the trace
	// databases has 1 + an index into list for each call to a database, by its nested set number.
	databases map[int]int
}

func (c *systemCalls) add(of *spans.Span, s *spanFields, index int) {
	if s.kind != ptrace.SpanKindClient || s.isStage {
		return
	}
	system := naming.SystemFamily(of.Text(semconv.DBSystem))
	isDatabase := system != ""
	if !isDatabase {
		system = strings.ToLower(of.Text(dialect.LLMProvider))
	}
	if system == "" {
		return
	}
	c.list = append(c.list, derived.ClientSpan{Parent: derived.ParentNumbered(of.ParentLeft), Service: s.service, System: system,
		Scope: of.AsText(scopeName), Start: s.start, End: s.start + uint64(s.duration), IsError: isDatabase && of.Status == ptrace.StatusCodeError})
	c.indexes = append(c.indexes, index)
	if isDatabase {
		c.list[len(c.list)-1].Host = naming.ComparableHost(named(of, naming.Address))
		c.databases[s.left] = len(c.list)
	}
}

// nestRepeats puts each call below the sibling that repeats it, so that its time and its place in a loop count once.
func (c *systemCalls) nestRepeats(all []spanFields) {
	for _, n := range c.databases {
		c.list[n-1].Above = c.databases[all[c.indexes[n-1]].parentLeft]
	}
	for repeat, child := range derived.NestedRepeats(c.list) {
		all[c.indexes[child]].parentLeft = all[c.indexes[repeat]].left
	}
}
