package index

import "io"

// TraceTimes holds the start and end times of SectionTraces in encoded form, which allows random access.
type TraceTimes struct {
	base              uint64
	traces            int
	starts, durations []byte // byte planes, without the leading width
	bytes             int
}

// usualFrontBytes is the usual upper bound on the encoded row count, start and duration of one trace.
const usualFrontBytes = 14

// UnpackTimes is like UnpackRows, but for the times. They follow the rows and barely compress.
func (s *SectionPlace) UnpackTimes(stored io.Reader, traces int) (*TraceTimes, error) {
	t := &TraceTimes{traces: traces}
	return t, s.unpackFront(stored, usualFrontBytes*uint64(traces), t.parse)
}

func (t *TraceTimes) parse(front []byte) (whole, ok bool) {
	p := Parser{B: front}
	n, _, base := p.Uvarint(), p.Uvarint(), p.Uvarint()
	for range p.Count(1) {
		p.bytes()
	}
	_, starts, durations := p.bytes(), p.bytes(), p.bytes()
	if p.bad || n != uint64(t.traces) || !arePlanes(starts, t.traces) || !arePlanes(durations, t.traces) {
		return !p.bad, false
	}
	t.base, t.starts, t.durations, t.bytes = base, starts[1:], durations[1:], cap(front)
	return true, true
}

// Cost returns the memory of t in bytes.
func (t *TraceTimes) Cost() int64 { return int64(t.bytes) }

// Read fills starts and ends, which have the same length, with the times of the traces starting at from.
func (t *TraceTimes) Read(from int, starts, ends []uint64) {
	readPlanes(starts, t.starts, t.traces, from)
	readPlanes(ends, t.durations, t.traces, from)
	for i := range starts {
		starts[i] = t.base + uint64(unzigzag(starts[i]))
		ends[i] = starts[i] + uint64(unzigzag(ends[i]))
	}
}

// arePlanes reports whether b is a valid byte-plane encoding of n numbers.
func arePlanes(b []byte, n int) bool { return len(b) > 0 && b[0] <= 8 && len(b)-1 == int(b[0])*n }

// readPlanes decodes len(dst) of the n numbers in planes, starting at from.
func readPlanes(dst []uint64, planes []byte, n, from int) {
	clear(dst)
	for shift := 0; len(planes) > 0; planes, shift = planes[n:], shift+8 {
		for i, c := range planes[from:n][:len(dst)] {
			dst[i] |= uint64(c) << (shift & 63)
		}
	}
}
