package usage

import (
	"cmp"
	"context"
	"slices"

	"github.com/clewtrace/clew/storage/block"
)

const (
	// slotsPerSpan is how many slots a profile may have for each sampled span.
	slotsPerSpan = 2
	// priorSpans is how many sampled spans of a slot count as much for its size as the mean of their stratum does.
	priorSpans = 2
)

// model is what the sample has of one origin.
type model struct {
	origin   int32
	cells    []cellKey // without those of resources
	spans    float64
	received float64
}

func (c *counter) isOfResource(k cellKey) bool {
	return poolOf[c.attributes[k.attribute].scope] == resourceScope
}

// models returns the model of each origin.
func (c *counter) models() []model {
	out := make([]model, len(c.origins))
	for _, k := range c.sortedCells() {
		if c.isOfResource(k) {
			continue
		}
		m := &out[k.origin]
		m.origin = k.origin
		m.cells = append(m.cells, k)
		m.received += c.cells[k].received
		if k.attribute == int32(baseScope) {
			m.spans = c.cells[k].spans
		}
	}
	return out
}

// fillGaps samples one trace each of a few strata whose size impute could miss by far: first those that end pages,
// then those of services that the sample lacks.
func (c *census) fillGaps(ctx context.Context, s *sampler, x *block.Index, sample *counter) error {
	gaps := filter(c.strata, func(g *stratum) bool { return !g.sampled })
	slices.SortStableFunc(gaps, func(a, b *stratum) int {
		return cmp.Or(b.pageEnds-a.pageEnds, cmp.Compare(b.counted[usualPage], a.counted[usualPage]))
	})
	reads := 0
	for _, g := range gaps {
		if reads > s.pages/2 || reads > s.pages/4 && g.pageEnds == 0 {
			break
		}
		if g.sampled || g.pageEnds == 0 && slices.ContainsFunc(sample.origins, func(o origin) bool { return o.owner() == g.owner() }) {
			continue
		}
		reads++
		if err := s.countTraceAt(ctx, x, sample, g.page, g.row); err != nil {
			return err
		}
		c.addSampled(sample)
	}
	return nil
}

// extrapolate scales the cells of a sample to the spans that the census has counted, and to the block's resources.
func (c *census) extrapolate(sample *counter, resources int) {
	models := sample.models()
	sampled := map[*stratum]float64{}
	for i := range models {
		sampled[c.of(sample, i)] += models[i].spans
	}
	factors := make([]float64, len(models))
	for i := range factors {
		factors[i] = ratio(c.spansOf(c.of(sample, i)), sampled[c.of(sample, i)])
	}
	c.impute(sample, models, sampled)
	for k, t := range sample.cells {
		switch {
		case int(k.origin) >= len(factors):
		case factors[k.origin] == 0: // beyond the limits, only one of the two may count it as "other"
			delete(sample.cells, k)
		case sample.isOfResource(k):
			t.add(*t, ratio(float64(resources), float64(sample.resourceCount))-1)
		default:
			t.add(*t, factors[k.origin]-1)
		}
	}
}

// of returns the stratum of an origin of the sample.
func (c *census) of(sample *counter, origin int) *stratum {
	return c.stratumOf[sample.origins[origin].stratum()]
}

// impute adds an origin for each stratum that the sample lacks. Its spans are taken to be like those of its service's
// operation of median size. If the service is missing too, they get the median size of all, and no attributes.
func (c *census) impute(sample *counter, models []model, sampled map[*stratum]float64) {
	slices.SortStableFunc(models, func(a, b model) int { return cmp.Compare(a.received/a.spans, b.received/b.spans) })
	byOwner := map[origin][]model{}
	for _, m := range models {
		owner := sample.origins[m.origin].owner()
		byOwner[owner] = append(byOwner[owner], m)
	}
	for _, s := range c.strata {
		if sampled[s] > 0 {
			continue
		}
		at := int32(len(sample.origins))
		sample.origins = append(sample.origins, s.origin)
		spans := c.spansOf(s)
		alike := byOwner[s.owner()]
		if len(alike) == 0 {
			m := models[len(models)/2]
			sample.tally(at, int32(baseScope)).add(tally{spans: 1, received: m.received / m.spans}, spans)
			continue
		}
		m := alike[len(alike)/2]
		for _, k := range m.cells {
			sample.tally(at, k.attribute).add(*sample.cells[k], spans/m.spans)
		}
	}
}

// timelines divides each origin over time like its stratum. The census gives the spans of a slot, and the sample says
// whether they are larger or smaller than at other times.
func (c *census) timelines(sample *counter) ([]*timeline, grid) {
	g := grid{c.times, c.widthFor(min(slotsPerSpan*int(sample.spans), maxSlots))}
	type place struct {
		*stratum
		slot int64
	}
	const anyTime = -1
	seen := map[place]amount{}
	for k, a := range sample.slots { // sums of whole numbers do not depend on their order
		s := c.of(sample, int(k.origin))
		for _, at := range []place{{s, anyTime}, {s, (2*k.slot + 1) * sample.slotWidth / 2 / g.slotWidth}} {
			sum := seen[at]
			sum.add(a)
			seen[at] = sum
		}
	}
	byStratum := map[*stratum]*timeline{}
	for _, s := range c.strata {
		t := new(timeline)
		all := seen[place{s, anyTime}]
		c.eachSlot(s, g.slotWidth, func(number int64, spans float64) {
			here := seen[place{s, number}]
			size := (ratio(here.received, all.received)*all.spans + priorSpans) / (here.spans + priorSpans)
			t.add(number, spans, spans*size)
		})
		byStratum[s] = t
	}
	out := make([]*timeline, len(sample.origins))
	for i := range out {
		out[i] = byStratum[c.of(sample, i)]
	}
	return out, g
}

// widthFor returns the finest resolution at which the strata fill at most some slots together, or else a few each.
func (c *census) widthFor(limit int) int64 {
	for width := c.slotWidth; ; width = stepAfter(width) {
		filled := 0
		for _, s := range c.strata {
			c.eachSlot(s, width, func(int64, float64) { filled++ })
		}
		if filled <= limit || width >= int64(c.slots)*c.slotWidth {
			return width
		}
	}
}
