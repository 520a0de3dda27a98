package replicate

import (
	"cmp"
	"slices"
	"time"

	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/cluster/ring"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/reasons"
	"github.com/clewtrace/clew/storage/trace"
)

// Plan assigns the traces of one push to their owners. It is not safe for concurrent use.
type Plan struct {
	r      *Replicator
	tenant tenant.ID
	view   *ring.View
	alone  bool // there is one ingester
	small  bool // one ingester builds all of the tenant's blocks
	// variant replaces the lowest bit of every token, and so selects one of a builder's follower lists. It
	// alternates between pushes and is fixed within a push. A push therefore has one portion per builder,
	// and the followers still share the load.
	variant uint32
	last    trace.ID // the last ID passed to groupOf
	group   int      // the group of last
	seen    []ownerGroup
	groups  [][]portion.Identity // the owners of each group, builder first
	refusal *portion.Refusal     // a builder's recent refusal
}

// ownerGroup maps a list of owners that the ring returned for this push to its group.
type ownerGroup struct {
	first **ring.Instance // identifies the list by its first element
	group int
}

// Plan returns the plan for a push. The error is a *portion.Refusal.
func (r *Replicator) Plan(of tenant.ID) (*Plan, error) {
	p := &Plan{r: r, tenant: of, view: r.shard(of)}
	// All owner lists of a ring have the same length, so if one has a quorum, all do.
	first, err := p.view.Owners(0, r.to.replicas)
	if err != nil {
		return nil, &portion.Refusal{Reason: reasons.Quorum, Detail: err.Error(), RetryAfter: time.Second}
	}
	if p.alone = len(p.view.Members()) == 1; p.alone {
		p.addGroup(first)
		return p, nil
	}
	p.small = r.small(of)
	r.mu.Lock()
	r.variant ^= 1
	p.variant = r.variant
	r.mu.Unlock()
	return p, nil
}

// shard is a tenant's subset of a ring view.
type shard struct{ view, part *ring.View }

// shard returns the ingesters that a tenant may use. A companion has those of its tenant, so that a flood of log
// records reaches no further than one of spans.
func (r *Replicator) shard(of tenant.ID) *ring.View {
	view := r.to.view()
	if r.cfg.IngestersPerTenant == 0 {
		return view
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.shards[of]
	if s.view != view {
		s = shard{view, view.Shard(string(of.Owner()), max(r.cfg.IngestersPerTenant, r.to.replicas))}
		r.shards[of] = s
	}
	return s.part
}

// GroupOf returns a function that maps a trace to the number of its owner list. Lists are numbered from 0
// in order of first use. GroupOf returns nil if there is only one list.
func (p *Plan) GroupOf() func(trace.ID) int {
	if p.alone {
		return nil
	}
	return p.groupOf
}

func (p *Plan) groupOf(id trace.ID) int {
	if id == p.last {
		return p.group
	}
	place := id
	if p.small {
		place = trace.ID{}
	}
	owners, err := p.view.Owners(ring.Token(p.tenant, place)&^1|p.variant, p.r.to.replicas)
	if err != nil {
		panic(err) // the view had a quorum, and does not change
	}
	p.last = id
	if at := slices.IndexFunc(p.seen, func(m ownerGroup) bool { return m.first == &owners[0] }); at >= 0 {
		p.group = p.seen[at].group
	} else {
		p.group = p.addGroup(owners)
	}
	return p.group
}

// addGroup returns the group of a list of owners. Suspects come last, so that others build.
func (p *Plan) addGroup(list []*ring.Instance) int {
	owners := make([]portion.Identity, len(list))
	for i, o := range list {
		owners[i] = identityOf(o)
	}
	if !p.alone {
		p.r.suspectsLast(owners)
		p.refusal = cmp.Or(p.refusal, p.r.recentRefusal(p.stream(owners[0])))
	}
	group := slices.IndexFunc(p.groups, func(have []portion.Identity) bool { return slices.Equal(have, owners) })
	if group < 0 {
		group = len(p.groups)
		p.groups = append(p.groups, owners)
	}
	p.seen = append(p.seen, ownerGroup{&list[0], group})
	return group
}

// Refused returns a recent refusal from one of the push's builders, if there is one. In that case nothing
// should be sent. Call it after all traces have been assigned to groups.
func (p *Plan) Refused() error {
	if p.refusal == nil {
		return nil
	}
	return p.refusal
}

func (p *Plan) stream(builder portion.Identity) portion.Stream {
	return portion.Stream{Tenant: p.tenant, Boot: p.r.boot, Builder: builder}
}

// Portion returns a new portion for a group, with its stream, sequence number and owners set. The caller
// sets the other fields.
func (p *Plan) Portion(group int) *portion.Portion {
	owners := p.groups[group]
	s := p.stream(owners[0])
	return &portion.Portion{Stream: s, Seq: p.r.next(s), Owners: owners[1:]}
}
