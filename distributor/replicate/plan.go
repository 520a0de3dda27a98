package replicate

import (
	"cmp"
	"slices"
	"time"

	"github.com/clewtrace/clew/cluster/portion"
	"github.com/clewtrace/clew/cluster/ring"
	"github.com/clewtrace/clew/storage/reasons"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// Plan says who owns the traces of one push. It is not for concurrent use.
type Plan struct {
	r      *Replicator
	tenant tenant.ID
	view   *ring.View
	alone  bool // there is one ingester
	small  bool // one ingester builds all of the tenant's blocks
	// variant is the last bit of all tokens: it chooses among the followers of a builder.
	// It changes with each push, not within one, so that a push has one portion for each
	// builder, and followers still share the load.
	variant uint32
	last    trace.ID // that groupOf was asked for
	group   int      // of last
	seen    []ownerGroup
	groups  [][]portion.Identity // owners of each, the builder first
	refusal *portion.Refusal     // of a builder
}

// ownerGroup is a list of owners that the ring has given out for this push.
type ownerGroup struct {
	first **ring.Instance // its first element
	group int
}

// Plan returns the plan of a push. A *portion.Refusal says why there can be none.
func (r *Replicator) Plan(of tenant.ID) (*Plan, error) {
	p := &Plan{r: r, tenant: of, view: r.shard(of)}
	// All lists of a ring are equally long: if one has a quorum, so have all.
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

// shard is the part of a view that a tenant has.
type shard struct{ view, part *ring.View }

// shard returns the ingesters that a tenant may use.
func (r *Replicator) shard(of tenant.ID) *ring.View {
	view := r.to.view()
	if r.cfg.IngestersPerTenant == 0 {
		return view
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.shards[of]
	if s.view != view {
		s = shard{view, view.Shard(string(of), max(r.cfg.IngestersPerTenant, r.to.replicas))}
		r.shards[of] = s
	}
	return s.part
}

// GroupOf returns the function that numbers the lists of owners from 0, in the order in
// which traces need them; nil if there is only one.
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

// Refused returns why a portion of the push would be refused, if its builder has said so
// just now: then nothing is to be sent. It is known when all traces have their groups.
func (p *Plan) Refused() error {
	if p.refusal == nil {
		return nil
	}
	return p.refusal
}

func (p *Plan) stream(builder portion.Identity) portion.Stream {
	return portion.Stream{Tenant: p.tenant, Boot: p.r.boot, Builder: builder}
}

// Portion returns a new portion for the owners of a group: its stream, its number, and
// who owns it. The caller adds the rest.
func (p *Plan) Portion(group int) *portion.Portion {
	owners := p.groups[group]
	s := p.stream(owners[0])
	return &portion.Portion{Stream: s, Seq: p.r.next(s), Owners: owners[1:]}
}
