package instrumentation

import (
	"context"
	"fmt"
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage/derived"
)

// checkGraphQLNames finds an operation that stands for several, whose names only the spans below it have. A Collector sees one
// span at a time, so no statement can mend that.
func (c *checker) checkGraphQLNames(ctx context.Context) error {
	if c.totals.ofClass(derived.ClassGraphQL) < minRequests {
		return nil
	}
	keys, err := c.keysLike(ctx, func(key keyWords) bool { return key.has("graphql", "gql") && key.names("operation") })
	if err != nil || len(keys) == 0 {
		return err
	}
	hasName, isOperation := anyKey(keys, hasText), traffic.OfClasses(derived.ClassGraphQL)
	unnamed := traffic.And(c.own, isOperation, c.profile.Condition(derived.RoleRequest), "!"+hasName)
	steps := traffic.And(c.own, "kind = internal", "!("+isOperation+")", hasName)
	found, in, err := c.newest(ctx, UnnamedGraphQL, fmt.Sprintf("{ %s } << { %s } | select(span:operation)", steps, unnamed))
	if err != nil || len(found) < minRequests {
		return err
	}
	// A library gives one name to all, so the newest request has it. A span that is named after its operation has one name below it.
	operation := found[0].Operation
	found = slices.DeleteFunc(found, func(s counted) bool { return s.Operation != operation })
	below, _, err := c.newest(ctx, "", fmt.Sprintf("{ %s && %s } >> { %s } | select(%s)", unnamed, traffic.OfOperation(operation), steps, fields(keys)))
	differs := func(s counted) bool { return s.Text(keys) != below[0].Text(keys) }
	if err != nil || len(found) < minRequests || !slices.ContainsFunc(below, differs) {
		return err
	}
	n := c.noticeOf(UnnamedGraphQL, found)
	n.seesFailures = true
	c.report(n, in)
	return nil
}
