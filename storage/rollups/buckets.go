package rollups

import (
	"math/big"
	"math/bits"
	"slices"
)

// A Bucket is a range of durations: those above the bound of the previous bucket, up to its own. Bucket 0
// holds the duration 0. The bounds are part of the block format. They are the union of
//
//   - the bounds of Prometheus's native histograms of schema 5, which are 2.2 % apart,
//   - the powers of two of nanoseconds, which are the bounds of Clew's classic histograms, and
//   - the round durations that people use as thresholds, each also less 1 ns, so that both "at most" and
//     "less than" are exact.
type Bucket uint16

// NativeSchema is the schema of the native histograms whose bounds are among those of the buckets.
const NativeSchema = 5

const nativePerOctave = 1 << NativeSchema

var (
	// nativeBounds[i] is the bound of the native bucket firstNative+i, in whole nanoseconds.
	nativeBounds = makeNativeBounds()
	bounds       = makeBounds()
	// guesses has, for the bit length and the next guessBits bits of a duration, the first bucket that may
	// hold it.
	guesses = makeGuesses()
	// coarseBuckets maps each bucket to the bucket in the middle of its power of two.
	coarseBuckets = makeCoarseBuckets()
)

// The native buckets that can hold a whole number of nanoseconds are in these octaves of seconds.
const (
	firstOctave, lastOctave = -30, 33
	firstNative             = firstOctave * nativePerOctave
)

// makeNativeBounds uses big numbers, because the math package rounds differently on different CPUs.
func makeNativeBounds() (out []uint64) {
	root := big.NewFloat(2).SetPrec(256)
	for range NativeSchema {
		root.Sqrt(root)
	}
	var largest [nativePerOctave]uint64
	bound := new(big.Float).SetPrec(256).SetUint64(1e9 << lastOctave)
	for i := range largest {
		largest[i], _ = bound.Uint64()
		bound.Mul(bound, root)
	}
	for octave := firstOctave; octave <= lastOctave; octave++ {
		for _, b := range largest {
			out = append(out, b>>(lastOctave-octave))
		}
	}
	return out
}

func makeBounds() []uint64 {
	all := slices.DeleteFunc(slices.Clone(nativeBounds), func(b uint64) bool { return b > 1<<63 })
	for e := range 64 {
		all = append(all, 1<<e)
	}
	round := func(d uint64) { all = append(all, d-1, d) }
	for decade := uint64(1e5); decade <= 1e12; decade *= 10 {
		for _, percent := range []uint64{100, 120, 125, 140, 150, 200, 250, 300, 350, 400, 450, 500, 600, 700, 750, 800, 900} {
			round(decade / 100 * percent)
		}
	}
	for e := range 15 {
		round(1e6 << e) // the buckets of Tempo's span metrics
	}
	for e := range 8 {
		round(1e8 << e) // the buckets of Tempo's service graph
	}
	slices.Sort(all)
	return slices.Compact(all)
}

const guessBits = 7

func guessOf(d uint64) int {
	n := bits.Len64(d)
	return n<<guessBits | int(d<<(65-n)>>(64-guessBits))
}

func makeGuesses() (out *[64 << guessBits]Bucket) {
	out = new([64 << guessBits]Bucket)
	b := Bucket(0)
	for i := 1 << guessBits; i < len(out); i++ {
		smallest := (1<<63 | uint64(i)<<(64-guessBits)>>1) >> (64 - i>>guessBits)
		for bounds[b] < smallest {
			b++
		}
		out[i] = b
	}
	return out
}

func makeCoarseBuckets() []Bucket {
	out := make([]Bucket, len(bounds))
	for b := 1; b < len(out); b++ {
		out[b] = OfExponent(Bucket(b).Exponent())
	}
	return out
}

// BucketOf returns the bucket of a duration in nanoseconds. Negative durations count as 0.
func BucketOf(duration int64) Bucket {
	if duration <= 0 {
		return 0
	}
	b := guesses[guessOf(uint64(duration))]
	for bounds[b] < uint64(duration) {
		b++
	}
	return b
}

// Buckets returns the number of buckets.
func Buckets() int { return len(bounds) }

// Range returns the shortest and the longest duration of the bucket, in nanoseconds.
func (b Bucket) Range() (shortest, longest uint64) {
	if b == 0 {
		return 0, 0
	}
	return bounds[b-1] + 1, bounds[b]
}

// Middle returns the nanoseconds that stand for the bucket. They are within 1.1 % of each of its durations.
func (b Bucket) Middle() float64 {
	shortest, longest := b.Range()
	if shortest == longest {
		return float64(longest)
	}
	return 2 / (1/float64(shortest) + 1/float64(longest))
}

// Exponent returns the smallest e for which the bucket's durations are at most 2^e nanoseconds.
func (b Bucket) Exponent() uint8 { return uint8(bits.Len64(max(bounds[b], 1) - 1)) }

// OfExponent returns the bucket that stands for all durations d with 2^(e-1) < d <= 2^e nanoseconds in a
// coarse histogram.
func OfExponent(e uint8) Bucket {
	longest := uint64(1) << e
	return BucketOf(int64(longest - longest/4))
}

// Native returns the index of the native histogram bucket that contains the bucket, which must not be 0.
func (b Bucket) Native() int {
	i, _ := slices.BinarySearch(nativeBounds, bounds[b])
	return firstNative + i
}
