package callsample

import (
	"cmp"
	"math"
	"math/bits"
	"slices"
	"strings"

	"github.com/clewtrace/clew/storage/rollups"
)

// The limits of a summary, and the bytes of an Answer.
const summaryCalls, summaryBytes, answerBytes = 8192, 8 << 20, 24 << 20

type stratumKey struct {
	to          rollups.Node
	environment string
	failed      bool
	// These are magnitudes. Calls that stand for very different numbers must not replace each other.
	duration, oneIn int
}

// stratum keeps the calls with the smallest hashes.
type stratum struct {
	key           stratumKey // owns its texts
	kept          []hashed
	maxHash       uint64
	oneIn, weight float64 // the sums of all its calls
}

type hashed struct {
	hash uint64
	size int64 // Call.bytes
	*Call
}

// Sampler draws a sample. It holds up to twice its limits. It is not safe for concurrent use.
type Sampler struct {
	req                *Request // nil for a summary
	maxCalls, maxBytes int64
	strata             map[stratumKey]*stratum
	most               int // calls of each stratum
	calls, bytes       int64
}

// New returns an empty Sampler for a request.
func New(req *Request) *Sampler {
	most := max(req.MaxCalls, 1)
	return &Sampler{req: req, maxCalls: int64(most), maxBytes: answerBytes, most: most, strata: map[stratumKey]*stratum{}}
}

// NewSummarizer returns an empty Sampler for all calls of a block.
func NewSummarizer() *Sampler {
	return &Sampler{maxCalls: summaryCalls, maxBytes: summaryBytes, most: summaryCalls, strata: map[stratumKey]*stratum{}}
}

// Bytes estimates the memory of the Sampler.
func (s *Sampler) Bytes() int64 { return s.bytes }

func (c *Call) key() stratumKey {
	return stratumKey{c.to, c.environment, c.Failed, magnitude(c.Duration), magnitude(uint64(c.OneIn))}
}

func magnitude(n uint64) int { return bits.Len64(n) / 2 }

// hashOf returns the hash of the call with a start and a place.
func (s *Sampler) hashOf(start uint64, ordinal, index uint32) uint64 {
	hash := mix(start + mix(uint64(ordinal)<<32|uint64(index)))
	if s.req != nil { // the calls of a summary were chosen for their small hashes
		return mix(hash)
	}
	return hash
}

// mix is the finalizer of SplitMix64.
func mix(x uint64) uint64 {
	x += 0x9e3779b97f4a7c15
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

func (s *Sampler) stratum(key stratumKey) *stratum {
	found := s.strata[key]
	if found == nil {
		key.to.Name, key.environment = strings.Clone(key.to.Name), strings.Clone(key.environment)
		found = &stratum{key: key, maxHash: math.MaxUint64}
		s.strata[key] = found
	}
	return found
}

// keep takes over a call that the sums of its stratum include. Its hash must be at most maxHash, and its texts must not
// point into a batch or a summary.
func (s *Sampler) keep(to *stratum, hash uint64, c *Call) {
	size := c.bytes()
	to.kept = append(to.kept, hashed{hash, size, c})
	s.calls++
	s.bytes += size
}

// trim shrinks the sample if it has reached twice its limits.
func (s *Sampler) trim() {
	if s.calls > 2*s.maxCalls || s.bytes > 2*s.maxBytes {
		s.shrink()
	}
}

// shrink drops calls until the sample is within its limits, or has only one call of each stratum.
func (s *Sampler) shrink() {
	for _, t := range s.strata {
		slices.SortFunc(t.kept, func(a, b hashed) int { return cmp.Compare(a.hash, b.hash) })
	}
	for s.truncate(); s.overflows() && s.most > 1; s.truncate() {
		s.most = s.most * 7 / 8
	}
}

func (s *Sampler) truncate() {
	for _, t := range s.strata {
		if len(t.kept) <= s.most {
			continue
		}
		for _, dropped := range t.kept[s.most:] {
			s.calls--
			s.bytes -= dropped.size
		}
		t.kept = slices.Delete(t.kept, s.most, len(t.kept))
		t.maxHash = t.kept[s.most-1].hash
	}
}

func (s *Sampler) overflows() bool { return s.calls > s.maxCalls || s.bytes > s.maxBytes }

// Merge adds another sample of the same request, which must not be used afterwards.
func (s *Sampler) Merge(o *Sampler) {
	s.most = min(s.most, o.most)
	for key, from := range o.strata {
		to := s.stratum(key)
		to.kept, to.maxHash = append(to.kept, from.kept...), min(to.maxHash, from.maxHash)
		to.oneIn, to.weight = to.oneIn+from.oneIn, to.weight+from.weight
	}
	s.calls, s.bytes = s.calls+o.calls, s.bytes+o.bytes
	s.trim()
}

// Multiply multiplies the weight of every call.
func (s *Sampler) Multiply(n uint32) {
	for _, t := range s.strata {
		t.weight *= float64(n)
		for _, c := range t.kept {
			c.Weight *= float64(n)
		}
	}
}

// Calls returns the sample, by the places of its calls. The Sampler must not be used afterwards.
func (s *Sampler) Calls() (calls []*Call) {
	s.shrink()
	for _, t := range s.strata {
		var oneIn, weight float64
		for _, c := range t.kept {
			oneIn, weight, calls = oneIn+c.OneIn, weight+c.Weight, append(calls, c.Call)
		}
		for i := 0; i < len(t.kept) && t.maxHash < math.MaxUint64; i++ {
			t.kept[i].OneIn *= t.oneIn / oneIn
			t.kept[i].Weight *= t.weight / weight
		}
	}
	slices.SortFunc(calls, func(a, b *Call) int {
		return cmp.Or(cmp.Compare(a.ordinal, b.ordinal), cmp.Compare(a.index, b.index), cmp.Compare(a.Start, b.Start))
	})
	return calls
}
