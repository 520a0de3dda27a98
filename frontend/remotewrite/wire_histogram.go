package remotewrite

import (
	"math"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/clewtrace/clew/storage/rollups"
)

// histogram is a native histogram of rollups.NativeSchema. Its zero bucket has only the duration 0.
type histogram struct {
	sum, zero float64
	buckets   []nativeBucket // in the order of their indexes
}

type nativeBucket struct {
	index int
	count float64
}

// appendTo appends the fields of the message Histogram that both protocol versions have. It is an integer
// histogram, which costs a receiver less, unless weights have given a count a fraction.
func (h *histogram) appendTo(b []byte, at int64) []byte {
	count, whole := h.zero, isWhole(h.zero)
	for _, bucket := range h.buckets {
		count += bucket.count
		whole = whole && isWhole(bucket.count)
	}
	if whole = whole && isWhole(count); whole {
		b = appendVarint(appendVarint(b, 1, uint64(count)), 6, uint64(h.zero))
	} else {
		b = appendDouble(appendDouble(b, 2, count), 7, h.zero)
	}
	b = appendVarint(appendDouble(b, 3, h.sum), 4, protowire.EncodeZigZag(rollups.NativeSchema))
	b = h.appendSpans(b)
	var packed []byte
	var previous int64
	for _, bucket := range h.buckets {
		if whole {
			packed = protowire.AppendVarint(packed, protowire.EncodeZigZag(int64(bucket.count)-previous))
			previous = int64(bucket.count)
		} else {
			packed = protowire.AppendFixed64(packed, math.Float64bits(bucket.count))
		}
	}
	if whole {
		b = appendBytes(b, 12, packed)
	} else {
		b = appendBytes(b, 13, packed)
	}
	return appendVarint(b, 15, uint64(at))
}

// appendSpans appends a BucketSpan for each run of consecutive buckets. Its offset is the gap after the
// previous run, or the first index.
func (h *histogram) appendSpans(b []byte) []byte {
	var span []byte
	for rest, end := h.buckets, 0; len(rest) > 0; {
		first, n := rest[0].index, 1
		for n < len(rest) && rest[n].index == first+n {
			n++
		}
		span = appendVarint(appendVarint(span[:0], 1, protowire.EncodeZigZag(int64(first-end))), 2, uint64(n))
		b, rest, end = appendBytes(b, 11, span), rest[n:], first+n
	}
	return b
}
