package simulation

import (
	"fmt"
	"sync/atomic"
	"time"
)

// act is something that may happen. Each run has some of them.
type act struct {
	name   string
	weight int // 0 in a run that goes without it
	do     func(w *world)
}

// work is what happens in each run, and trouble what may.
var (
	work = []act{
		{"push", 60, func(w *world) {
			for range 1 + w.rng.IntN(8) {
				w.push()
			}
		}},
		{"query", 25, func(w *world) { w.ask(w.queriers[w.rng.IntN(len(w.queriers))]) }},
		{"start an ingester", 8, func(w *world) {
			if n := w.idle(); n != nil {
				w.note("start %s", n.name)
				n.start()
			}
		}},
	}
	trouble = []act{
		{"kill", 3, func(w *world) { w.some(func(n *node) { w.note("kill %s", n.name); n.kill(w.rng) }) }},
		{"restart", 3, func(w *world) {
			w.some(func(n *node) {
				w.note("kill %s, and start it at once", n.name)
				n.kill(w.rng)
				n.start()
			})
		}},
		{"power cut of all", 1, func(w *world) {
			w.note("power cut")
			for _, n := range w.up() {
				n.kill(w.rng)
			}
		}},
		{"stop", 2, func(w *world) { w.some(func(n *node) { w.note("stop %s", n.name); n.stop() }) }},
		{"lose a disk", 2, func(w *world) {
			if !w.lost { // of the owners of a span, less than a quorum may lose theirs
				w.some(func(n *node) {
					w.note("%s loses its disk", n.name)
					w.lost = true
					atomic.AddInt64(&w.count.Disks, 1)
					n.kill(w.rng)
					w.observer.loseDisk(n)
				})
			}
		}},
		{"hang", 2, func(w *world) {
			w.some(func(n *node) {
				d := time.Duration(w.rng.Int64N(int64(time.Minute)))
				w.note("%s hangs for %s", n.name, d)
				n.process.hang(d)
			})
		}},
		{"cut", 3, func(w *world) {
			a, b := w.someone(), w.someone()
			w.note("%s does not reach %s", a, b)
			w.net.Lock()
			defer w.net.Unlock()
			w.cut[link{a, b}] = a != b
			if w.rng.IntN(2) == 0 {
				w.cut[link{b, a}] = a != b
			}
		}},
		{"cut a zone off", 1, func(w *world) {
			zone := w.nodes[w.rng.IntN(len(w.nodes))].zone
			w.note("zone %s is cut off", zone)
			w.net.Lock()
			defer w.net.Unlock()
			for _, a := range w.nodes {
				for _, b := range w.names() {
					if o := w.node(b); a.zone == zone && (o == nil || o.zone != zone) {
						w.cut[link{a.name, b}], w.cut[link{b, a.name}] = true, true
					}
				}
			}
		}},
		{"outage", 2, func(w *world) { w.note("outage of the store"); w.outage.Store(true) }},
		{"the store's clock jumps", 1, func(w *world) {
			d := anHour(w.rng)
			w.note("the clock of the store is off by %s", d)
			w.skew.Store(int64(d))
		}},
		{"a clock jumps", 4, func(w *world) {
			h := w.distributors[w.rng.IntN(len(w.distributors))].Load().host
			if up := w.up(); w.rng.IntN(3) > 0 && len(up) > 0 {
				h = up[w.rng.IntN(len(up))].process.host
			}
			d := anHour(w.rng)
			w.note("the clock of %s is off by %s", h.name, d)
			h.off.Store(int64(d))
		}},
		{"loss", 2, func(w *world) {
			n := []int64{0, 5, 50}[w.rng.IntN(3)]
			w.note("%d of 1000 requests are lost", n)
			w.loss.Store(n)
		}},
		{"one comes", 1, func(w *world) {
			if len(w.nodes) < 8 {
				k := len(w.nodes)
				w.note("i%d comes", k)
				w.add(fmt.Sprint("i", k), fmt.Sprint("z", k%3))
			}
		}},
		{"one leaves", 1, func(w *world) { w.some((*node).leave) }},
		{"new distributor", 1, func(w *world) {
			k := w.rng.IntN(len(w.distributors))
			old := w.distributors[k].Load()
			close(old.dead)
			w.distributors[k].Store(w.newDistributor(old.name))
		}},
		{"new querier", 1, func(w *world) {
			k := w.rng.IntN(len(w.queriers))
			close(w.queriers[k].dead)
			w.queriers[k] = w.newAsker(w.queriers[k].name)
		}},
	}
	mends = []act{
		{"mend the network", 6, func(w *world) {
			w.net.Lock()
			defer w.net.Unlock()
			clear(w.cut)
		}},
		{"end the outage", 6, func(w *world) { w.outage.Store(false) }},
		{"end the loss", 4, func(w *world) { w.loss.Store(0) }},
	}
)

// some calls fn for one of the ingesters that run.
func (w *world) some(fn func(*node)) {
	if up := w.up(); len(up) > 0 {
		atomic.AddInt64(&w.count.Troubles, 1)
		fn(up[w.rng.IntN(len(up))])
	}
}

// idle returns an ingester that is to be started, nil if there is none.
func (w *world) idle() *node {
	w.net.Lock()
	defer w.net.Unlock()
	for _, n := range w.nodes {
		if n.process == nil && !n.left {
			return n
		}
	}
	return nil
}

// names are those of all hosts that speak with ingesters.
func (w *world) names() []string {
	names := []string{"distributor0", "distributor1", "querier0", "querier1"}
	for _, n := range w.nodes {
		names = append(names, n.name)
	}
	return names
}

func (w *world) someone() string {
	names := w.names()
	return names[w.rng.IntN(len(names))]
}

func (w *world) node(name string) *node {
	for _, n := range w.nodes {
		if n.name == name {
			return n
		}
	}
	return nil
}

func (w *world) note(format string, args ...any) {
	w.logger("world").Info(fmt.Sprintf(format, args...))
}
