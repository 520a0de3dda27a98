package remotewrite

import (
	"encoding/binary"
	"errors"
	"math"

	"github.com/clewtrace/clew/storage/rollups"
)

// stateVersion is the version of the stored ledger; see storage/FORMAT.md. Other histogram buckets need a new
// one.
const stateVersion = 1

func appendText(b []byte, s string) []byte {
	return append(binary.AppendUvarint(b, uint64(len(s))), s...)
}

func (e *entry) allCounters() [tiers + 2]counters {
	return [...]counters{e.tier[lastMinute], e.tier[hours], e.tier[days], e.total, e.sent}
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
	for _, e := range l.entries {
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
			for i, v := range c {
				if isSum(i) {
					b = binary.LittleEndian.AppendUint64(b, math.Float64bits(v))
				} else {
					b = binary.AppendVarint(b, int64(v))
				}
			}
		}
	}
	return b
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

func decodeLedger(data []byte) (*ledger, error) {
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
	for len(d.rest) > 0 {
		subject, inherits, active := rollups.Subject(d.number(uint64(len(shapes)-1))), d.number(1<<tiers-1), d.number(1)
		created, idleSamples := d.number(math.MaxInt64), d.number(math.MaxUint32)
		labels := make([]label, d.number(64))
		for i := range labels {
			labels[i] = label{d.text(), d.text()}
		}
		e := l.add(subject, labels)
		e.inherits, e.active, e.created, e.idleSamples = uint8(inherits), active == 1, int64(created), uint32(idleSamples)
		for _, c := range e.allCounters() {
			for i := range c {
				if !isSum(i) {
					zigzag := d.number(math.MaxUint64)
					c[i] = float64(int64(zigzag>>1) ^ -int64(zigzag&1))
				} else if b := d.take(8); b != nil {
					c[i] = math.Float64frombits(binary.LittleEndian.Uint64(b))
				}
			}
		}
	}
	return l, d.err
}
