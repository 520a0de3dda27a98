package simulation

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing/synctest"

	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/cluster/roster"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/manifest"
)

// invariants must hold whenever nothing moves. before is the state after the last step.
var invariants = []struct {
	name, sentence string
	broken         func(before, now *state) error // says how; nil: it holds
}{
	{"I1", "what was acknowledged is in a block, or would be in the log of an ingester that queries ask", durable},
	{"I2", "all who hold a portion hold the same bytes", equal},
	{"I3", "what the list of blocks covers is in its blocks", permission},
	{"I4", "when a portion is acknowledged, an owner builds it, and has that on disk", builder},
	{"I5", "an answer that lacks what was acknowledged before says so", silence},
	{"I6", "the list of blocks and its coverage only grow, and nobody answers a query that is older than what he dropped", monotone},
	{"I7", "no clock decides what is lost: blocks leave the list for merged ones alone, and those in it are there", clocks},
	{"I8", "a block is the union of whole portions", whole},
}

// check looks at the cluster when nothing moves.
func (w *world) check() {
	synctest.Wait()
	if w.why.Load() != nil {
		return
	}
	now, err := w.observer.observe()
	if err != nil {
		w.failed("the state cannot be read: %v", err)
		return
	}
	for _, i := range invariants {
		if err := i.broken(w.observer.last, now); err != nil {
			w.failed("%s is broken (%s): %v", i.name, i.sentence, err)
			return
		}
	}
	atomic.AddInt64(&w.count.Checks, 1)
	w.observer.last = now
	if w.count.Checks%gcEvery == 0 {
		w.note(collecting)
		collect()
	}
}

const (
	// gcEvery is after how many steps there is a garbage collection. In a process that leaves
	// nothing to chance there is no other, so that it takes some hundred megabytes.
	gcEvery = 150
	// collecting is logged before each collection. From then on, simultaneous events may have another
	// order.
	collecting = "garbage is collected"
)

func durable(_, now *state) error {
	for id, p := range now.portions {
		if p.by.acked.Load() == 0 || covered(now.list, id) {
			continue
		}
		if !slices.ContainsFunc(now.logs, func(l *logged) bool {
			e := now.roster.Find(l.Identity)
			return l.has[id] != 0 && e != nil && e.State != roster.Lost
		}) {
			return fmt.Errorf("nobody has portion %s with spans %v", name(id), p.spans)
		}
	}
	return nil
}

func equal(_, now *state) error {
	for _, l := range now.logs {
		for id, sum := range l.has {
			if p := now.portions[id]; p == nil || p.sum != sum {
				return fmt.Errorf("%s has portion %s with other bytes than were sent", l.Identity, name(id))
			}
		}
	}
	return nil
}

func permission(before, now *state) error {
	if before.list.Version == now.list.Version {
		return nil
	}
	for id, p := range now.portions {
		if !covered(now.list, id) {
			continue
		}
		for _, s := range p.spans {
			if !now.stored(s) {
				return fmt.Errorf("version %d covers portion %s, and no block has its span %s", now.list.Version, name(id), s)
			}
		}
	}
	return nil
}

// stored reports whether a block in the manifest has a span.
func (s *state) stored(of span) bool {
	for _, c := range s.blocks {
		if c.spans[of] {
			return true
		}
	}
	return false
}

func builder(before, now *state) error {
	for id, p := range now.portions {
		if at := p.by.acked.Load(); at == 0 || at < before.at || covered(now.list, id) {
			continue
		}
		// A disk may be lost while the answer of its ingester is under way. Then a follower takes over.
		if l := now.lostLog; l != nil && l.since >= p.by.began && l.has[id] != 0 && l.mayBuild(id) {
			continue
		}
		// Who was killed since, or started again, goes on when it has read its log.
		if !slices.ContainsFunc(now.logs, func(l *logged) bool {
			return l.has[id] != 0 && l.mayBuild(id) && (l.builds == nil || l.since >= p.by.began || l.builds(id))
		}) {
			return fmt.Errorf("portion %s is acknowledged, and nobody builds it", name(id))
		}
	}
	return nil
}

func silence(_, now *state) error {
	for _, a := range now.told {
		if !a.whole {
			continue
		}
		for _, s := range a.want {
			if !slices.Contains(a.found, s) {
				return fmt.Errorf("%s: trace %d, asked for at %s, lacks span %d, and nothing says so: found %v of %v", a.by, a.trace, a.began, s, a.found, a.want)
			}
		}
	}
	return nil
}

func monotone(before, now *state) error {
	if now.list.Version < before.list.Version || now.roster.Version < before.roster.Version {
		return fmt.Errorf("the list went from version %d to %d, the roster from %d to %d", before.list.Version, now.list.Version, before.roster.Version, now.roster.Version)
	}
	if old := coverage(before.list); !now.list.CoversAll(old) {
		return fmt.Errorf("version %d does not cover all that version %d did", now.list.Version, before.list.Version)
	}
	for id, d := range now.dropped {
		if d > now.list.Version {
			return fmt.Errorf("%s has dropped what is in blocks of version %d, and the list has version %d", id, d, now.list.Version)
		}
	}
	for _, r := range now.recent {
		if r.whole && r.version < r.dropped {
			return fmt.Errorf("%s answered a query of version %d, and had dropped what is in blocks of version %d", r.by, r.version, r.dropped)
		}
	}
	return nil
}

func coverage(s *manifest.State) (out []block.Coverage) {
	for i := range s.Coverage {
		out = append(out, s.Coverage[i].Coverage)
	}
	return out
}

func clocks(_, now *state) error {
	for _, r := range now.list.Removed {
		if r.Why != manifest.Merged {
			return fmt.Errorf("block %s left the list, and no merged one has its spans", r.ID)
		}
	}
	if len(now.lacking) > 0 {
		return fmt.Errorf("the store lacks objects of blocks that are in the list: %v", now.lacking)
	}
	return nil
}

func whole(before, now *state) error {
	for b, c := range now.blocks {
		if before.blocks[b] != nil || len(c.covers) == 0 {
			continue
		}
		all := map[span]bool{}
		for _, of := range c.covers {
			for _, v := range of.Intervals {
				for seq := v.From; seq <= v.To; seq++ {
					id := portion.ID{Stream: streamOf(&of), Seq: seq}
					p := now.portions[id]
					if p == nil {
						return fmt.Errorf("block %s covers portion %s, which nobody sent", b, name(id))
					}
					for _, s := range p.spans {
						if all[s] = true; !c.spans[s] {
							return fmt.Errorf("block %s covers portion %s, and lacks its span %s", b, name(id), s)
						}
					}
				}
			}
		}
		for s := range c.spans {
			if !all[s] {
				return fmt.Errorf("block %s has span %s of a portion that it does not cover", b, s)
			}
		}
	}
	return nil
}
