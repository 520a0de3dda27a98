package incidents

import (
	"context"
	"fmt"
	"slices"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// maxTogetherBytes limits the answers that one detection reads for several environments together.
const maxTogetherBytes = 64 << 20

// together is the source of a detection that goes through several environments in turn. Each begins with the same
// requests for the newest rollups of all services, and a request reads the live spans and the attributes of all
// environments, even if it selects one. So those of the first environment are made for all. It is not safe for
// concurrent use.
type together struct {
	frontend.Counter
	// first is the environment whose requests are shared. It has no known incident, which would change them.
	first string
	end   rollups.Minute
	left  int64 // of maxTogetherBytes
	// answers has the answers that nobody has taken yet, by request and environment.
	answers map[string]map[string]*rollups.Answer
	names   []string
	// isJudged is set once the conditions are. Until then requests for some services are shared too, because
	// environments tend to have the same entries.
	isJudged bool
}

// readTogether returns the source for a request in some views, and the order in which to go through them.
func readTogether(q frontend.Counter, views []*view, r findings.Request) (frontend.Counter, []*view) {
	first := slices.IndexFunc(views, func(v *view) bool { return v.isPlain() && !slices.ContainsFunc(r.Ongoing, v.concerns) })
	if first < 0 || len(views) < 2 || r.Count != nil {
		return q, views
	}
	views = slices.Concat(views[first:first+1], views[:first], views[first+1:])
	t := &together{Counter: q, first: views[0].name, end: rollups.Of(r.End), left: maxTogetherBytes, answers: map[string]map[string]*rollups.Answer{}}
	for _, v := range views {
		t.names = append(t.names, v.name)
	}
	return t, views
}

// Rollups implements rollups.Source.
func (t *together) Rollups(ctx context.Context, id tenant.ID, r *rollups.Request) (*rollups.Answer, error) {
	name, selected := frontend.EnvironmentOf(ctx)
	if !selected {
		return t.Counter.Rollups(ctx, id, r)
	}
	key := fmt.Sprintf("%s %#v", id, *r)
	if name == t.first && t.answers[key] == nil && t.left > 0 && (len(r.Services) == 0 || !t.isJudged) && r.To >= t.end {
		t.answers[key] = t.read(ctx, id, *r)
	}
	a := t.answers[key][name]
	if a == nil {
		return t.Counter.Rollups(ctx, id, r)
	}
	delete(t.answers[key], name) // the caller owns it
	return a, nil
}

// read returns the answer to a request in each environment. It returns nil, and ends the sharing, if these could
// differ from the answers to separate requests. Those then report any error.
func (t *together) read(ctx context.Context, id tenant.ID, r rollups.Request) map[string]*rollups.Answer {
	r.By, r.MaxBytes = r.By|rollups.ByEnvironment, t.left
	all, err := t.Counter.Rollups(frontend.AllEnvironments(ctx), id, &r)
	if err != nil || slices.ContainsFunc(all.Series, isFolded) {
		t.left = 0
		return nil
	}
	t.left -= all.Bytes()
	answers := map[string]*rollups.Answer{}
	for _, name := range t.names {
		answers[name] = &rollups.Answer{Completeness: all.Completeness, Rules: all.Rules}
	}
	for _, s := range all.Series {
		if a := answers[s.Environment]; a != nil {
			s.Environment = ""
			a.Series = append(a.Series, s)
		}
	}
	return answers
}

// isFolded reports whether a series stands for several, which one environment alone might have kept apart.
func isFolded(s rollups.Series) bool {
	return !rollups.IsOneEnvironment(s.Environment) || s.Operation == rollups.OtherOperations ||
		s.Client.Name == rollups.OtherPeers || s.Server.Name == rollups.OtherPeers
}
