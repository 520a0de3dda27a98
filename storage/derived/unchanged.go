package derived

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"github.com/clewtrace/clew/storage/dialect"
)

// KeepsOperation reports whether every span that has a name, and an operation under the earlier generation, is known
// to have the same operation under r, which is of the newest. Rollups that have only such pairs need no new count.
// An empty name stands for any.
func (r *Rules) KeepsOperation(name, operation string) bool {
	w := r.rewriter()
	class := w.classify(name)
	switch {
	case name == "" || class == conventional:
		return false
	case class == good:
		rewritten := w.rewrite(name)
		return string(rewritten) == operation && !w.hasReplacedIDs(name, rewritten)
	case len(w.patterns) > 0: // they may overrule the attributes
		return false
	case strings.Contains(operation, idText): // attributes may declare the ID a constant
		return false
	case class == meaningless || class == bareMethod || class == rawPath: // a route that has changed the name may be broad
		return operation == name && len(name) < maxOperationBytes/2
	}
	// The newest generation knows more literals, and the operation may have been made of an attribute that has one.
	return hasSameLiterals(name) && string(w.rewrite(operation)) == operation
}

// KeepsOperationOfFormat5 is like KeepsOperation, for an operation of version 2 and the rules of version 3.
func (r *Rules) KeepsOperationOfFormat5(name, operation string) bool {
	if operation == Other {
		return true
	}
	if len(r.orDefaults().patterns) > 0 && strings.Contains(operation, ":{") {
		return false // a pattern may have replaced the host
	}
	return !mayHavePort(operation) && !isUnnamedExecution(cmp.Or(name, operation))
}

// hasSameLiterals reports whether both generations find the same literals in a statement.
func hasSameLiterals(s string) bool {
	earlier, newest := rewriter{earlier: true}, rewriter{}
	return bytes.Equal(earlier.appendSQL(nil, s), newest.appendSQL(nil, s))
}

// KeepsOperationOf is like KeepsOperation, for an operation of version 3 or later, and rules with outcomes.
// dialects is the version of the table by which it was made, or 0 for version 3.
func (r *Rules) KeepsOperationOf(dialects int, name, operation string) bool {
	hasCatchAll := slices.ContainsFunc(moreCatchAlls, func(end string) bool { return strings.Contains(operation, end) })
	switch {
	case operation == Other:
		return true
	case dialects > dialect.Newest:
		return false
	case dialects == 0 && hasCatchAll && name != operation: // the route has replaced a name
		return false
	}
	name = cmp.Or(name, operation)
	if !dialectMayRename(name, dialects, r.Dialects()) {
		return true
	}
	w := r.rewriter()
	return w.classify(name) == good && !w.hasReplacedIDs(name, w.rewrite(name))
}
