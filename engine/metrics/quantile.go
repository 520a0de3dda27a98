package metrics

import (
	"context"
	"encoding/binary"
	"math"
	"slices"
	"unsafe"

	"github.com/clewtrace/clew/engine/timeseries"
	"github.com/clewtrace/clew/engine/wire"
	"github.com/clewtrace/clew/query/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
)

// quantile_over_time() has a series for each power of two, as histogram_over_time() does. Each of its cells
// is divided further into slices, which are at most 2.2 % wide. A quantile is the middle of its slice, and
// so within 1.1 % of the true value. No bucket of a rollup straddles two slices, so rollups and spans give
// the same answer.

const slicesPerBucket = 1<<rollups.NativeSchema + 1

// sliceBounds has the bounds of the slices of the bucket (1, 2].
var sliceBounds = func() (out [slicesPerBucket + 1]float64) {
	const from = 1 << 61
	out[0], out[slicesPerBucket] = 1, 2
	for b, n := rollups.BucketOf(from+1), 1; n < slicesPerBucket; b++ {
		if _, longest := b.Range(); b.Native() != (b + 1).Native() {
			out[n], n = float64(longest)/from, n+1
		}
	}
	return out
}()

// firstSlices has the first slice that may hold a number, by the highest bits of its fraction.
var firstSlices = func() (out [128]uint8) {
	for i := range out {
		n, _ := slices.BinarySearch(sliceBounds[1:], 1+float64(i)/float64(len(out)))
		out[i] = uint8(n)
	}
	return out
}()

// sliceOf returns the slice of a number within its bucket.
func sliceOf(v float64) int {
	fraction := math.Float64bits(v) & (1<<52 - 1)
	switch {
	case v <= upperBound(1)/2:
		return 0
	case fraction == 0 || v > upperBound(bucketCount-1):
		return slicesPerBucket - 1
	}
	n, scaled := int(firstSlices[fraction>>45]), math.Float64frombits(fraction|math.Float64bits(1))
	for sliceBounds[n+1] < scaled {
		n++
	}
	return n
}

// middleOf returns the number that stands for a slice of a bucket.
func middleOf(bucket int32, slice int) float64 {
	return upperBound(bucket) / (1/sliceBounds[slice] + 1/sliceBounds[slice+1])
}

// sliceCounts counts the spans of one cell by slice. Most cells have few spans, and need a byte for each
// count.
type sliceCounts struct {
	small [slicesPerBucket]uint8
	large *[slicesPerBucket]float64 // replaces small after a count above 255, or a weight with a fraction
}

const (
	sliceCountsBytes = int64(unsafe.Sizeof(sliceCounts{}))
	largeSlicesBytes = 288
)

func (s *sliceCounts) bytes() int64 {
	switch {
	case s == nil:
		return 0
	case s.large == nil:
		return sliceCountsBytes
	}
	return sliceCountsBytes + largeSlicesBytes
}

func (s *sliceCounts) count(slice int) float64 {
	if s.large != nil {
		return s.large[slice]
	}
	return float64(s.small[slice])
}

// slicesOf returns the slices of a cell, and allocates them if necessary.
func (t *seriesCounter) slicesOf(cell int) *sliceCounts {
	if t.slices[cell] == nil {
		t.slices[cell] = new(sliceCounts)
		t.bytes += sliceCountsBytes
	}
	return t.slices[cell]
}

func (t *seriesCounter) enlarge(s *sliceCounts) {
	if s.large == nil {
		s.large = new([slicesPerBucket]float64)
		for i, n := range s.small {
			s.large[i] = float64(n)
		}
		t.bytes += largeSlicesBytes
	}
}

// addToSlice adds spans of one weight.
func (t *seriesCounter) addToSlice(s *sliceCounts, slice int, spans, weight float64) {
	if n := float64(s.small[slice]) + spans*weight; s.large == nil && n <= math.MaxUint8 && float64(int(weight)) == weight && float64(int(spans)) == spans {
		s.small[slice] = uint8(n)
		return
	}
	t.enlarge(s)
	s.large[slice] += spans * weight
}

// mergeSlices adds the slices of another counter's cell, which may be nil.
func (t *seriesCounter) mergeSlices(cell int, from *sliceCounts) {
	if from == nil {
		return
	}
	to := t.slicesOf(cell)
	if from.large != nil {
		t.enlarge(to)
	}
	for i := range slicesPerBucket {
		if n := from.count(i); n != 0 {
			t.addToSlice(to, i, n, 1)
		}
	}
}

// quantileSeries returns a series for each group and quantile.
func (t *seriesCounter) quantileSeries(ctx context.Context) ([]timeseries.Series, error) {
	if window := t.query.request.QuantileWindow; window > 1 {
		return t.windowQuantileSeries(ctx, window)
	}
	check := storage.NewCancelCheck(ctx)
	var out []timeseries.Series
	for g := range t.groups {
		buckets := t.bucketsOf(g)
		for _, q := range t.Quantiles {
			l := timeseries.Series{Values: make([]float64, t.points)}
			l.Labels = append(t.labels(t.groups[g]), traceql.Attribute{Name: traceql.LabelQuantile, Value: traceql.Value{Type: traceql.Float, F: q}})
			in := make([]int, t.points) // for each point, the series whose bucket contains the quantile
			for p := range l.Values {
				if err := check.Step(1); err != nil {
					return nil, err
				}
				l.Values[p], in[p] = t.quantile(q, buckets, p)
			}
			if t.exemplars != nil { // exemplars come from the bucket that contains the quantile
				for _, s := range buckets {
					l.Exemplars = append(l.Exemplars, t.exemplars.of(s, t.unit, func(point int) bool { return in[point] == s })...)
				}
			}
			out = append(out, l)
		}
	}
	return out, nil
}

// bucketsOf returns the series of a group in ascending bucket order.
func (t *seriesCounter) bucketsOf(group int) (series []int) {
	for _, s := range t.buckets[group] {
		if s > 0 {
			series = append(series, int(s-1))
		}
	}
	return series
}

// quantile returns a quantile at one point, and the series that contains it. It returns NaN and -1 if
// there are no spans.
func (t *seriesCounter) quantile(q float64, buckets []int, point int) (float64, int) {
	all := 0.0
	for _, s := range buckets {
		all += t.count(s*t.points + point)
	}
	left := rollups.Rank(q, all)
	for _, s := range buckets {
		cell := s*t.points + point
		if own := t.count(cell); own == 0 || own < left {
			left -= own
			continue
		}
		slice := 0
		for i := range slicesPerBucket {
			if n := t.slices[cell].count(i); n > 0 {
				if slice, left = i, left-n; left <= 0 {
					break
				}
			}
		}
		return t.unit(middleOf(t.series[s].bucket, slice)), s
	}
	return math.NaN(), -1
}

// appendSlices encodes the slices of the cells that have spans, for wire.CounterPart.Slices. Each cell has a
// bitmap of the slices with spans, with a further bit if it is large, and then their counts.
func (t *seriesCounter) appendSlices(check *storage.CancelCheck) ([]byte, error) {
	// The result is allocated once. Growing it would copy many megabytes without a check for cancellation.
	var b, cell []byte
	size := 0
	for _, s := range t.slices {
		if err := check.Step(1); err != nil {
			return nil, err
		}
		cell = s.appendTo(cell[:0])
		size += len(cell)
	}
	if size > 0 {
		b = make([]byte, 0, size)
	}
	for _, s := range t.slices {
		if err := check.Step(1); err != nil {
			return nil, err
		}
		b = s.appendTo(b)
	}
	return b, nil
}

// appendTo encodes one cell. A cell without spans is nil, and takes no bytes.
func (s *sliceCounts) appendTo(b []byte) []byte {
	if s == nil {
		return b
	}
	var present uint64
	for i := range slicesPerBucket {
		if s.count(i) != 0 {
			present |= 1 << i
		}
	}
	if s.large != nil {
		present |= largeBit
	}
	b = binary.AppendUvarint(b, present)
	for i := range slicesPerBucket {
		switch {
		case present>>i&1 == 0:
		case s.large == nil:
			b = append(b, s.small[i])
		default:
			b = binary.LittleEndian.AppendUint64(b, math.Float64bits(s.large[i]))
		}
	}
	return b
}

const largeBit = 1 << slicesPerBucket

// loadSlices decodes the result of appendSlices. An earlier release sends none, and its spans are then
// spread evenly over their buckets.
func (t *seriesCounter) loadSlices(check *storage.CancelCheck, b []byte) error {
	t.slices = make([]*sliceCounts, len(t.spans))
	sent := len(b) > 0
	for cell, spans := range t.spans {
		if spans == 0 {
			continue
		}
		if err := check.Step(1); err != nil {
			return err
		}
		s := t.slicesOf(cell)
		if !sent {
			t.coarse = true
			for i := range slicesPerBucket {
				t.addToSlice(s, i, t.count(cell), math.Log2(sliceBounds[i+1]/sliceBounds[i]))
			}
			continue
		}
		present, n := binary.Uvarint(b)
		if n <= 0 {
			return wire.ErrBadPart
		}
		if b = b[n:]; present&largeBit != 0 {
			t.enlarge(s)
		}
		for i := range slicesPerBucket {
			switch {
			case present>>i&1 == 0:
			case s.large == nil && len(b) >= 1:
				s.small[i], b = b[0], b[1:]
			case s.large != nil && len(b) >= 8:
				s.large[i], b = math.Float64frombits(binary.LittleEndian.Uint64(b)), b[8:]
			default:
				return wire.ErrBadPart
			}
		}
	}
	if len(b) > 0 {
		return wire.ErrBadPart
	}
	return nil
}

const coarseQuantiles = "some queriers run an earlier release, so quantiles may be between half and twice the true value: upgrade the queriers"

// lacksSlices reports whether a process of an earlier release has counted quantiles.
func (m *Aggregator) lacksSlices(part wire.MetricsPart) bool {
	for i := range min(len(part), len(m.query.pipelines)) {
		if m.query.pipelines[i].Func == traceql.QuantileOverTime && len(part[i].Series) > 0 && len(part[i].Slices) == 0 {
			return true
		}
	}
	return false
}
