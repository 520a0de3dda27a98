package usage

import (
	"cmp"
	"context"
	"strings"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage"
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
	// The weights are how many spans of a part each counted one stands for.
	normalWeight, wildWeight float64

	numbers [len(stratumFields) + 1][]int32 // scratch
}

// stratum is the spans of one operation of a service in a namespace.
type stratum struct {
	origin
	normal []uint32 // by slot
	wild   uint32
}

// stratumFields decide the stratum of a span, together with its operation.
var stratumFields = [...]storage.Field{{Of: storage.OfService}, {Of: storage.OfResource, Key: semconv.K8sNamespace}, {Of: storage.OfResource, Key: semconv.ServiceNamespace}}

// takeCensus counts evenly spaced row groups of each part of a block. It has a stratum for each origin of the sample.
func takeCensus(ctx context.Context, s *sampler, sample *counter) (_ *census, err error) {
	c := &census{stratumOf: map[origin]*stratum{}, grid: grid{times: extentOf(s.entry)}, storedAt: storedAt(s.entry)}
	for starts := startsOf(s.entry); c.slots == 0 || c.slots > censusSlots; {
		c.slotWidth = stepAfter(c.slotWidth)
		c.first = starts.from / c.slotWidth
		c.slots = int((starts.to-1)/c.slotWidth-c.first) + 1
	}
	for i := range sample.origins {
		c.add(sample.origins[i].stratum())
	}
	c.maxStrata = len(c.strata) + min(int(sample.spans)/spansPerNewName, maxOrigins*3/4-len(sample.origins))
	if c.normalWeight, err = c.countPart(ctx, s, false); err != nil {
		return nil, err
	}
	if c.wildWeight, err = c.countPart(ctx, s, true); err != nil {
		return nil, err
	}
	return c, nil
}

// add returns the stratum of an origin, whatever the limits.
func (c *census) add(o origin) *stratum {
	s := c.stratumOf[o]
	if s == nil {
		for _, l := range []*label{&o.service, &o.namespace, &o.operation} {
			l.name = strings.Clone(l.name) // it would keep its column in memory
		}
		s = &stratum{origin: o, normal: make([]uint32, c.slots)}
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

func (c *census) countPart(ctx context.Context, s *sampler, wild bool) (weight float64, err error) {
	part, ok := s.block.Part(wild)
	if !ok {
		return 0, nil
	}
	batches, err := part.Batches(ctx)
	if err != nil {
		return 0, err
	}
	var all, counted int
	for _, b := range batches {
		all += b.Rows()
	}
	for _, n := range spread(len(batches), s.rowGroups) {
		if err := c.countBatch(ctx, batches[n], wild); err != nil {
			return 0, err
		}
		counted += batches[n].Rows()
	}
	return ratio(float64(all), float64(counted)), nil
}

func (c *census) countBatch(ctx context.Context, b storage.Batch, wild bool) (err error) {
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
	for row, start := range starts.Ints() {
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
		if wild {
			s.wild++
		} else {
			s.normal[c.indexOf(millis(uint64(start)))]++
		}
	}
	return ctx.Err()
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
	var sum uint32
	for i, n := range s.normal {
		sum += n
		if at := c.first + int64(i); sum > 0 && ((at+1)%merged == 0 || i == c.slots-1) {
			fn(at/merged, float64(sum)*c.normalWeight)
			sum = 0
		}
	}
	if s.wild > 0 {
		fn(c.storedAt/width, float64(s.wild)*c.wildWeight)
	}
}

func (c *census) spansOf(s *stratum) (sum float64) {
	c.eachSlot(s, c.slotWidth, func(_ int64, spans float64) { sum += spans })
	return sum
}
