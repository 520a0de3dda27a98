package usage

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/semconv"
)

const (
	// censusSlots limits the slots of time in which a census counts.
	censusSlots = 300
	// spansPerNewName is how many sampled spans pay for one operation that only the census has found. It keeps the
	// size of a profile in proportion to its sample.
	spansPerNewName = 10
)

// census counts all spans of some row groups by stratum and time. That needs few columns, so a span costs about a
// fortieth of a sampled one.
type census struct {
	strata    []*stratum
	stratumOf map[origin]*stratum
	maxStrata int // further operations count as "other"

	grid
	first    int64 // the number of the slot of stratum.normal[0]
	slots    int
	storedAt int64
	classes  [pageClasses]coverage

	numbers [len(stratumFields) + 1][]int32 // scratch
}

// stratum is the spans of one operation of a service in a namespace.
type stratum struct {
	origin
	normal  []float32 // the estimated spans by slot
	wild    float32
	counted [pageClasses]uint32
	sampled bool
	// page and row locate the first counted span.
	page *page
	row  int
	// pageEnds is how many pages end with one of its spans. The larger a span, the more likely it fills its page.
	pageEnds int
}

// stratumFields decide the stratum of a span, together with its operation.
var stratumFields = [...]storage.Field{{Of: storage.OfService}, {Of: storage.OfResource, Key: semconv.K8sNamespace}, {Of: storage.OfResource, Key: semconv.ServiceNamespace}}

// takeCensus counts the row groups of a sample, and adds to the sample what it should not lack. The census has a
// stratum for each origin of the sample.
func takeCensus(ctx context.Context, s *sampler, x *block.Index, sample *counter) (*census, error) {
	c := &census{stratumOf: map[origin]*stratum{}, times: extentOf(s.entry), storedAt: storedAt(s.entry)}
	for starts := startsOf(s.entry); c.slots == 0 || c.slots > censusSlots; {
		c.slotWidth = stepAfter(c.slotWidth)
		c.first = starts.from / c.slotWidth
		c.slots = int((starts.to-1)/c.slotWidth-c.first) + 1
	}
	c.addSampled(sample)
	c.maxStrata = len(c.strata) + min(int(sample.spans)/spansPerNewName, maxOrigins*3/4-len(sample.origins))
	if err := c.count(ctx, s, x); err != nil {
		return nil, err
	}
	return c, c.fillGaps(ctx, s, x, sample)
}

// addSampled marks the strata that a sample has.
func (c *census) addSampled(sample *counter) {
	for i := range sample.origins {
		c.add(sample.origins[i].stratum()).sampled = true
	}
}

// add returns the stratum of an origin, whatever the limits.
func (c *census) add(o origin) *stratum {
	s := c.stratumOf[o]
	if s == nil {
		for _, l := range []*label{&o.service, &o.namespace, &o.operation} {
			l.name = strings.Clone(l.name) // it would keep its column in memory
		}
		s = &stratum{origin: o, normal: make([]float32, c.slots)}
		c.strata = append(c.strata, s)
		c.stratumOf[o] = s
	}
	return s
}

// find returns the stratum in which an origin counts.
func (c *census) find(o origin) *stratum {
	if len(c.strata) >= c.maxStrata && c.stratumOf[o] == nil {
		o.operation = otherLabel
	}
	if len(c.strata) >= c.maxStrata+maxOrigins/4 && c.stratumOf[o] == nil {
		o = summaryOrigin(otherLabel)
	}
	return c.add(o)
}

func (c *census) count(ctx context.Context, s *sampler, x *block.Index) error {
	var batches []storage.Batch
	rows := 0
	for _, wild := range []bool{false, true} {
		if part, ok := s.block.Part(wild); ok {
			own, err := part.Batches(ctx)
			if err != nil {
				return err
			}
			batches = append(batches, own...)
		}
	}
	for _, b := range batches {
		rows += b.Rows()
	}
	if rows != int(x.Rows) {
		return s.block.IndexError(fmt.Errorf("%d rows, but the block's parts have %d", x.Rows, rows))
	}
	pages := listPages(x, batches, s.classes)
	for class := range pageClasses {
		c.classes[class] = c.cover(filter(pages, func(p *page) bool { return p.class == class }), s.chosen)
	}
	pages = filter(pages, func(p *page) bool { return p.counted })
	for len(pages) > 0 {
		own := filter(pages, func(p *page) bool { return p.batch == pages[0].batch })
		if err := c.countBatch(ctx, batches[own[0].batch], own); err != nil {
			return err
		}
		pages = pages[len(own):]
	}
	for _, s := range c.strata {
		for class, counted := range s.counted {
			c.classes[class].addElsewhere(s, counted)
		}
	}
	return nil
}

func (c *census) countBatch(ctx context.Context, b storage.Batch, pages []*page) (err error) {
	ctx, done := memory.Step(ctx)
	defer done()
	var columns [len(c.numbers)]storage.Column
	for i := range columns {
		if i < len(stratumFields) {
			columns[i], err = b.Column(ctx, stratumFields[i])
		} else {
			columns[i], err = derived.Operations(ctx, b)
		}
		if err != nil {
			return err
		}
		c.numbers[i] = append(c.numbers[i][:0], make([]int32, b.Rows())...)
		columns[i].Numbers(c.numbers[i])
	}
	starts, err := b.Column(ctx, storage.Field{Of: storage.OfStart})
	if err != nil {
		return err
	}
	known := map[[len(columns)]int32]*stratum{}
	stratumAt := func(row int) *stratum {
		var key [len(columns)]int32
		for i := range key {
			key[i] = c.numbers[i][row]
		}
		s := known[key]
		if s == nil {
			text := func(i int) string { return textOf(columns[i], key[i]) }
			s = c.find(origin{service: nameLabel(text(0)), namespace: nameLabel(cmp.Or(text(1), text(2))), operation: nameLabel(text(3))})
			known[key] = s
		}
		return s
	}
	for _, p := range pages {
		c.countPage(p, starts.Ints(), stratumAt)
	}
	return ctx.Err()
}

func (c *census) countPage(p *page, starts []int64, stratumAt func(row int) *stratum) {
	weight := c.classes[p.class].weight
	for row, start := range starts[p.first:][:p.rows] {
		s := stratumAt(p.first + row)
		if s.page == nil {
			s.page = p
			s.row = row
		}
		s.counted[p.class]++
		if p.class == wildPage {
			s.wild += weight
		} else {
			s.normal[c.indexOf(millis(uint64(start)))] += weight
		}
	}
	stratumAt(p.first+p.rows-1).pageEnds++
}

// indexOf returns the place of a time in stratum.normal.
func (c *census) indexOf(at int64) int {
	return int(min(max(at/c.slotWidth-c.first, 0), int64(c.slots-1)))
}

// textOf returns a value of a column, or "" if it is missing or no text.
func textOf(c storage.Column, number int32) string {
	if number < 0 {
		return ""
	}
	if v := c.Value(int(number)); v.Type == storage.Text {
		return v.Text
	}
	return ""
}

// eachSlot calls fn with the spans of a stratum in those slots of a width that have some. The width is a multiple of
// that of the census.
func (c *census) eachSlot(s *stratum, width int64, fn func(number int64, spans float64)) {
	merged := width / c.slotWidth
	var sum float32
	for i, n := range s.normal {
		sum += n
		if at := c.first + int64(i); sum > 0 && ((at+1)%merged == 0 || i == c.slots-1) {
			fn(at/merged, float64(sum))
			sum = 0
		}
	}
	if s.wild > 0 {
		fn(c.storedAt/width, float64(s.wild))
	}
}

func (c *census) spansOf(s *stratum) (sum float64) {
	c.eachSlot(s, c.slotWidth, func(_ int64, spans float64) { sum += spans })
	return sum
}
