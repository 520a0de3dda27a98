package ring

import (
	"errors"
	"fmt"
	"strings"
)

// joinProblem describes why joining has failed so far, and what to do.
func (r *Ring) joinProblem() string {
	if r.joinErr == nil {
		return fmt.Sprintf("this member is alone: none of ring.join (%s) has answered yet", strings.Join(r.cfg.Join, ", "))
	}
	reasons := []error{r.joinErr}
	if all, ok := errors.AsType[interface {
		error
		WrappedErrors() []error
	}](r.joinErr); ok {
		reasons = all.WrappedErrors()
	}
	const most = 3
	var parts []string
	for _, err := range reasons {
		if len(parts) == most {
			parts = append(parts, fmt.Sprintf("and %d more", len(reasons)-most))
			break
		}
		parts = append(parts, r.explain(err))
	}
	return "this member is alone: no other was found through ring.join: " + strings.Join(parts, "; ")
}

// explain adds the likely cause to a memberlist error. It matches the error text, because memberlist
// returns nothing more specific.
func (r *Ring) explain(err error) string {
	text := err.Error()
	for _, e := range []struct{ has, means string }{
		{"EOF", fmt.Sprintf("it rejects this member: its cluster is not %s, or ring.keys differ", r.opts.Cluster)},
		{"reset by peer", fmt.Sprintf("it rejects this member: its cluster is not %s, or ring.keys differ", r.opts.Cluster)},
		{"no installed keys", "ring.keys differ"},
		{"encryption is not configured", "it has ring.keys, and this one has none"},
		{"encryption is configured but", "it has no ring.keys, and this one has"},
	} {
		if strings.Contains(text, e.has) {
			return text + " (" + e.means + ")"
		}
	}
	return text
}
