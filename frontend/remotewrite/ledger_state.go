package remotewrite

import (
	"encoding/binary"
	"errors"
	"maps"
	"math"
	"slices"

	"github.com/clewtrace/clew/storage/rollups"
)

// stateVersion is the version of the stored ledger; see storage/FORMAT.md. Other histogram buckets need a new one.
// decodeLedger also reads the earlier ones.
const stateVersion = 3

func appendText(b []byte, s string) []byte {
	return append(binary.AppendUvarint(b, uint64(len(s))), s...)
}

func (e *entry) allCounters() [tiers + 2]*counters {
	return [...]*counters{e.tier[lastMinute], e.tier[hours], e.tier[days], e.total, e.sent}
}

// storedEntries returns all entries in terms of the state object, in which every entry inherits from the
// shared overflow. So the overflows of services surrender their tiers to it, and inherit them again after a load.
func (l *ledger) storedEntries() []*entry {
	out := slices.Clone(l.entries)
	var shared *entry // a copy
	for i, e := range l.entries {
		if e.level != serviceOverflow {
			continue
		}
		if shared == nil {
			shared = newEntry(e.subject, []label{overflowLabel})
			if own := l.byID[shared.id]; own != nil {
				*shared = *own
				out[slices.Index(out, own)] = shared
			} else {
				if own = l.parked[shared.id]; own != nil {
					shared.total, shared.sent, shared.created = own.total, own.sent, own.created
				}
				out = append(out, shared)
			}
		}
		stored := *e
		for tier, c := range e.tier {
			shared.tier[tier], stored.tier[tier] = shared.tier[tier].clone(), newCounters(e.subject)
			if shared.tier[tier].add(c); c.calls() != 0 {
				stored.inherits |= 1 << tier
			}
		}
		out[i] = &stored
	}
	for _, id := range slices.Sorted(maps.Keys(l.parked)) {
		if shared == nil || id != shared.id {
			out = append(out, l.parked[id])
		}
	}
	return out
}

func (l *ledger) encode() []byte {
	b := binary.AppendUvarint(nil, uint64(l.at))
	for _, m := range l.edges {
		b = binary.AppendUvarint(b, uint64(m))
	}
	b = binary.AppendUvarint(b, uint64(len(l.attributes)))
	for _, a := range l.attributes {
		b = appendText(b, a)
	}
	b = appendText(append(b, byte(l.options), byte(l.kinds)), l.rules)
	for _, e := range l.storedEntries() {
		b = e.appendTo(b)
	}
	return b
}

func (e *entry) appendTo(b []byte) []byte {
	var active uint64
	if e.active {
		active = 1
	}
	for _, n := range [...]uint64{uint64(e.subject), uint64(e.inherits), active, uint64(e.created), uint64(e.idleSamples), uint64(len(e.labels))} {
		b = binary.AppendUvarint(b, n)
	}
	for _, l := range e.labels {
		b = appendText(appendText(b, l.name), l.value)
	}
	for _, c := range e.allCounters() {
		switch {
		case c != e.sent:
			b = c.appendTo(b)
		case slices.Equal(c.classic, e.total.classic) && slices.Equal(c.native, e.total.native):
			b = append(b, 0)
		default:
			b = c.appendTo(append(b, 1))
		}
	}
	return b
}

func appendFloat(b []byte, v float64) []byte {
	return binary.LittleEndian.AppendUint64(b, math.Float64bits(v))
}

// appendTo appends a row.
func (c *counters) appendTo(b []byte) []byte {
	for _, v := range c.classic {
		b = appendValue(b, v)
	}
	b = binary.AppendUvarint(b, uint64(len(c.native)))
	next := 0
	for _, cell := range c.native {
		b, next = appendValue(binary.AppendUvarint(b, uint64(cell.key-next)), cell.value), cell.key+1
	}
	return b
}

// appendValue appends twice a whole number, or else 1 and a float.
func appendValue(b []byte, v float64) []byte {
	if isWhole(v) {
		return binary.AppendVarint(b, 2*int64(v))
	}
	return appendFloat(binary.AppendVarint(b, 1), v)
}

var errState = errors.New("the remote write state cannot be decoded")

// decoder reads from rest. After an error it is empty and returns zeros.
type decoder struct {
	rest []byte
	err  error
}

// take returns the next n bytes, or nil if there are too few.
func (d *decoder) take(n int) (b []byte) {
	if n < 0 || n > len(d.rest) {
		d.rest, d.err = nil, errState
		return nil
	}
	b, d.rest = d.rest[:n], d.rest[n:]
	return b
}

func (d *decoder) number(most uint64) uint64 {
	v, n := binary.Uvarint(d.rest)
	if n <= 0 || v > most {
		v, n = 0, -1
	}
	d.take(n)
	return v
}

func (d *decoder) text() string { return string(d.take(int(d.number(math.MaxInt32)))) }

func decodeLedger(data []byte, version uint32) (*ledger, error) {
	d, l := &decoder{rest: data}, newLedger(0)
	l.at = int64(d.number(math.MaxInt64))
	newest := uint64(math.MaxUint32)
	for i := range l.edges {
		newest = d.number(newest)
		l.edges[i] = rollups.Minute(newest)
	}
	for range d.number(rollups.MaxAttributes) {
		l.attributes = append(l.attributes, d.text())
	}
	if version > 1 {
		l.options, l.kinds, l.rules = options(d.number(uint64(allOptions))), seriesKinds(d.number(uint64(allKinds))), d.text()
	}
	for len(d.rest) > 0 {
		subject, inherits, active := rollups.Subject(d.number(uint64(len(shapes)-1))), d.number(allTiers), d.number(1)
		created, idleSamples := d.number(math.MaxInt64), d.number(math.MaxUint32)
		labels := make([]label, d.number(64))
		for i := range labels {
			labels[i] = label{d.text(), d.text()}
		}
		e := newEntry(subject, labels)
		e.inherits, e.active, e.created, e.idleSamples = uint8(inherits), active == 1, int64(created), uint32(idleSamples)
		for _, c := range e.allCounters() {
			switch {
			case version == 1:
				d.wholeRow(c)
			case c == e.sent && d.number(1) == 0:
				e.sent = e.total.clone()
			default:
				d.row(c)
			}
		}
		if e.inherits == allTiers && e.isDormant() && e.sent.calls() > 0 {
			l.parked[e.id] = e
		} else {
			l.add(e)
		}
	}
	// Release 0.2.0 has saved a state without the bits that storedEntries sets.
	for _, e := range l.entries {
		if e.level == serviceOverflow {
			l.markInherited(e)
		}
	}
	return l, d.err
}

func (d *decoder) signed() int64 {
	zigzag := d.number(math.MaxUint64)
	return int64(zigzag>>1) ^ -int64(zigzag&1)
}

func (d *decoder) float() float64 {
	if b := d.take(8); b != nil {
		return math.Float64frombits(binary.LittleEndian.Uint64(b))
	}
	return 0
}

func (d *decoder) value() float64 {
	if n := d.signed(); n%2 == 0 {
		return float64(n / 2)
	}
	return d.float()
}

// wholeRow reads a row of version 1.
func (d *decoder) wholeRow(c *counters) {
	for i := range c.classic {
		if isSum(i) {
			c.classic[i] = d.float()
		} else {
			c.classic[i] = float64(d.signed())
		}
	}
}

func (d *decoder) row(c *counters) {
	for i := range c.classic {
		c.classic[i] = d.value()
	}
	const mostKeys = 2 * keysPerHistogram
	for n, next := d.number(mostKeys), 0; n > 0 && d.err == nil; n-- {
		key := next + int(d.number(mostKeys))
		c.native, next = append(c.native, cell{key, d.value()}), key+1
	}
}
