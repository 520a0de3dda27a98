package usage

import (
	"math"
	"strings"
	"unsafe"

	"github.com/clewtrace/clew/internal/engine/packing"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage/manifest"
)

// meanSize is the stored size of a slot whose spans are as large as the mean of their timeline.
const meanSize = 16

func rounded(f float64) uint64 { return uint64(math.Round(f)) }

// encode returns the profile of a block as storage/FORMAT.md describes it. Lists are stored by column, which
// compresses better.
func (p *profile) encode(e *manifest.Entry) []byte {
	var w packing.Writer
	writeLabels := func(labels ...label) {
		for _, l := range labels {
			w.Text(l.name)
			w.Bool(l.summary)
		}
	}
	w.Uint(p.sampled)
	w.Uint(uint64(p.times.from))
	w.Uint(uint64(p.times.to))
	w.Uint(uint64(p.slotWidth))
	w.Uint(uint64(len(p.attributes)))
	writeLabels(p.attributes...)
	numbers := map[*timeline]int{}
	w.Uint(uint64(len(p.timelines)))
	for i, t := range p.timelines {
		o := &p.origins[i]
		writeLabels(o.service, o.namespace, o.operation)
		w.Text(o.healthCheck)
		w.Bool(o.failed)
		w.Uint(uint64(numbers[t]))
		if numbers[t] == 0 {
			numbers[t] = 1 + i
			t.encode(&w, p.grid)
		}
	}
	w.Uint(uint64(len(p.cells)))
	for _, column := range []func(cell) float64{
		func(c cell) float64 { return float64(c.origin) },
		func(c cell) float64 { return float64(c.attribute) },
		func(c cell) float64 { return c.spans * float64(e.Rows()) },
		func(c cell) float64 { return c.received * float64(e.Rows()) },
		func(c cell) float64 { return c.stored * float64(e.Bytes()) },
	} {
		for _, c := range p.cells {
			w.Uint(rounded(column(c)))
		}
	}
	return w.Bytes()
}

func (t *timeline) encode(w *packing.Writer, g grid) {
	w.Uint(uint64(len(t.slots)))
	previous := g.times.from / g.slotWidth
	for _, s := range t.slots {
		w.Uint(uint64(s.number - previous))
		previous = s.number
	}
	for _, s := range t.slots {
		w.Uint(rounded(float64(s.spans)))
	}
	for _, s := range t.slots {
		share := t.share(s)
		w.Uint(max(1, rounded(meanSize*ratio(share.received, share.spans))))
	}
}

// decodeProfile accepts only a profile that divides all of a block, and within its times. Those can change when a
// manifest is rebuilt. The memory stays charged to the account, which may be nil.
func decodeProfile(encoded []byte, e *manifest.Entry, account *memory.Account) (*profile, error) {
	r := &profileReader{packing.NewReader(encoded, account), map[string]string{}}
	p := &profile{sampled: r.Uint()}
	p.times = interval{int64(r.Uint()), int64(r.Uint())}
	p.slotWidth = int64(r.Uint())
	if all := extentOf(e); p.times.from < all.from || p.times.to > all.to || p.times.to <= p.times.from || p.slotWidth <= 0 || p.slotWidth > math.MaxInt64/2 {
		return nil, packing.ErrCorrupt
	}
	p.attributes = make([]label, r.List(2, int64(unsafe.Sizeof(label{}))))
	for i := range p.attributes {
		p.attributes[i] = r.label()
	}
	if !r.origins(p) || !r.cells(p, e) {
		return nil, packing.ErrCorrupt
	}
	p.addUp()
	p.measure()
	return p, nil
}

type profileReader struct {
	*packing.Reader
	clones map[string]string // a text of the Reader would keep the whole summary in memory
}

func (r *profileReader) text() (s string) {
	r.Text(&s)
	if r.clones[s] == "" {
		r.clones[s] = strings.Clone(s)
	}
	return r.clones[s]
}

func (r *profileReader) label() label { return label{r.text(), r.Bool()} }

func (r *profileReader) origins(p *profile) (ok bool) {
	p.origins = make([]origin, r.List(9, int64(unsafe.Sizeof(origin{})+unsafe.Sizeof(timeline{})+unsafe.Sizeof(amount{}))))
	p.timelines = make([]*timeline, len(p.origins))
	for i := range p.origins {
		p.origins[i] = origin{r.label(), r.label(), r.label(), r.text(), r.Bool()}
		if shared, _ := r.Index(1 + i); shared > 0 {
			p.timelines[i] = p.timelines[shared-1]
		} else if p.timelines[i], ok = r.timeline(p.grid); !ok {
			return false
		}
	}
	return true
}

func (r *profileReader) timeline(g grid) (t *timeline, ok bool) {
	slots := make([]slot, r.List(3, int64(unsafe.Sizeof(slot{}))))
	first := g.times.from / g.slotWidth
	last := (g.times.to - 1) / g.slotWidth
	number := first
	for i := range slots {
		number += int64(r.Uint())
		if number < first || number > last {
			return nil, false
		}
		slots[i].number = number
	}
	for i := range slots {
		slots[i].spans = float32(uint32(r.Uint()))
	}
	t = &timeline{slots: slots[:0]}
	for _, s := range slots {
		t.add(s.number, float64(s.spans), float64(s.spans)*float64(r.Uint()))
	}
	return t, true
}

// cells turns the rounded amounts into fractions that add up again.
func (r *profileReader) cells(p *profile, e *manifest.Entry) (ok bool) {
	p.cells = make([]cell, r.List(5, int64(unsafe.Sizeof(cell{}))))
	index := func(limit int) int32 {
		n, _ := r.Index(limit)
		return int32(n)
	}
	for _, column := range []func(*cell){
		func(c *cell) { c.origin = index(len(p.origins)) },
		func(c *cell) { c.attribute = index(len(p.attributes)) },
		func(c *cell) { c.spans = float64(r.Uint()) },
		func(c *cell) { c.received = float64(r.Uint()) },
		func(c *cell) { c.stored = float64(r.Uint()) },
	} {
		for i := range p.cells {
			column(&p.cells[i])
		}
	}
	if r.Close() != nil {
		return false
	}
	var spans, stored float64
	for _, c := range p.cells {
		if p.timelines[c.origin].bytes == 0 {
			return false
		}
		if p.attributes[c.attribute] == baseLabel {
			spans += c.spans
		}
		stored += c.stored
	}
	for i := range p.cells {
		p.cells[i].amount = p.cells[i].times(amount{1 / spans, 1 / float64(e.Rows()), 1 / stored})
	}
	return spans > 0 && stored > 0
}
