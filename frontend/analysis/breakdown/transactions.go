package breakdown

import (
	"cmp"
	"regexp"
	"slices"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/storage/rollups/naming"
)

// The statements of a transaction share a connection and have an order, so they cannot run at once.

// control is what a call does to a transaction.
type control int

const (
	noControl control = iota
	begins
	continues // as a savepoint, which shows that a transaction is open
	ends
)

const (
	// leadingComments may precede the verb of a statement.
	leadingComments = `(?is)^(?:\s|/\*.*?\*/|--[^\n]*\n)*`
	// nothingMore follows a verb that means something else with arguments, such as the BEGIN of a PL/SQL block.
	nothingMore = `\s*(?:;|/\*|--|$)`
	// lastWord matches what precedes the method in a name such as PDO::commit, sql.tx.commit or pg.query:COMMIT shop.
	lastWord = `(?i)(?:^|[.:_ ])`
)

// controlPatterns are tried in order.
type controlPatterns []struct {
	*regexp.Regexp
	control
}

var (
	controlStatements = controlPatterns{
		{regexp.MustCompile(leadingComments + `(?:savepoint|release|save\s+tran\w*|rollback\s+(?:work\s+|transaction\s+)?to)\b`), continues},
		{regexp.MustCompile(leadingComments + `(?:(?:xa\s+)?(?:commit|rollback|abort)\b|(?:end|exec|discard)` + nothingMore +
			`|end\s+(?:work|transaction)\b|\{\s*"(?:commit|abort)Transaction")`), ends},
		{regexp.MustCompile(`(?is);\s*commit\s*;?\s*$`), ends},
		{regexp.MustCompile(leadingComments + `(?:(?:begin|multi)` + nothingMore + `|xa\s+(?:start|begin)\b|start\s+transaction\b|set\s+autocommit\s*=\s*(?:0|off|false)\b` +
			`|begin\s+(?:work|tran|transaction|distributed|isolation|read|deferred|immediate|exclusive)\b)`), begins},
	}
	// controlNames are for the spans of a database that have no statement.
	controlNames = controlPatterns{
		{regexp.MustCompile(lastWord + `(?:commit|rollback|abort)(?:_?(?:tx|transaction))?(?: |$)|^(?-i:EXEC|DISCARD)$`), ends},
		{regexp.MustCompile(lastWord + `(?:begin(?:_?(?:tx|transaction))?|start[_ ]?transaction)(?: |$)|^MULTI$`), begins},
	}
	// A span that names no database may commit something else, such as an order.
	ofTransaction = regexp.MustCompile(`(?i)transaction|(?:^|[._])(?:tx|sql|db|pdo)\b|^(?:begin|commit|rollback)$`)
)

func (patterns controlPatterns) find(text string) control {
	for _, p := range patterns {
		if p.MatchString(text) {
			return p.control
		}
	}
	return noControl
}

// storeCall is a span that sends a statement, or controls a transaction.
type storeCall struct {
	span int32
	// store is the family of its system. It is empty if the span names none.
	store string
	control
}

// storeCallOf returns false for a span that does neither.
func (t *spanTree) storeCallOf(i int32) (storeCall, bool) {
	s := &t.list[i]
	c := storeCall{span: i, store: naming.SystemFamily(s.system)}
	hasStatement := s.statement != "" && (!s.borrows || s.system != "")
	switch {
	case hasStatement:
		c.control = controlStatements.find(s.statement)
	case s.system != "" || ofTransaction.MatchString(s.operation):
		c.control = controlNames.find(s.operation)
	}
	return c, hasStatement || s.system != "" || c.control != noControl
}

// inTransaction reports whether a span is a part of a transaction, and not all of it. Few traces need to know, so the
// first call examines the trace.
func (t *spanTree) inTransaction(s *span) bool {
	if !t.knowsTransactions {
		t.knowsTransactions = true
		for _, root := range t.roots {
			t.markTransactions(root)
		}
	}
	return s.transaction != 0
}

// markTransactions finds the transactions in the work of one request to a service, and in the requests that it makes.
func (t *spanTree) markTransactions(request int32) {
	calls := t.appendStoreCalls(nil, request)
	database := "" // for the calls that name none
	for _, c := range calls {
		if database == "" && !slices.Contains(naming.CacheSystems, c.store) {
			database = c.store
		}
	}
	// Many drivers begin a transaction without a span, so its end claims all calls since the last one.
	pending, isOpen := map[string][]int32{}, map[string]bool{}
	for _, c := range calls {
		store := cmp.Or(c.store, database)
		if c.control == begins && !isOpen[store] {
			pending[store] = nil
		}
		pending[store] = append(pending[store], c.span)
		switch c.control {
		case begins, continues:
			isOpen[store] = true
		case ends:
			t.markTransaction(pending[store], request)
			pending[store], isOpen[store] = nil, false
		}
	}
	for store, members := range pending {
		if isOpen[store] {
			t.markTransaction(members, request)
		}
	}
}

// appendStoreCalls appends the calls in and below a span, in order. It hands other requests to markTransactions.
func (t *spanTree) appendStoreCalls(calls []storeCall, i int32) []storeCall {
	c, isCall := t.storeCallOf(i)
	if isCall && c.control != ends {
		calls = append(calls, c)
	}
	for _, k := range t.list[i].children {
		child := &t.list[k]
		if child.service != t.list[i].service || child.kind == ptrace.SpanKindServer || child.kind == ptrace.SpanKindConsumer {
			t.markTransactions(k)
		} else {
			calls = t.appendStoreCalls(calls, k)
		}
	}
	if isCall && c.control == ends { // a mapper flushes its last statements below its commit
		calls = append(calls, c)
	}
	return calls
}

// markTransaction marks the calls of a transaction, and the spans above them that have only a part of it.
func (t *spanTree) markTransaction(members []int32, request int32) {
	number, first, last := members[0]+1, &t.list[members[0]], &t.list[members[len(members)-1]]
	hasAll := func(s *span) bool { return s.start <= first.start && s.start+uint64(s.duration) > last.start }
	for _, m := range members {
		t.list[m].transaction = number
		for i := t.links.Parent(int(m)); i != spans.None && i != int(request); i = t.links.Parent(i) {
			above := &t.list[i]
			if above.transaction == number || hasAll(above) {
				break
			}
			above.transaction = number
		}
	}
}
