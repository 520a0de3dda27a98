package days

import (
	"encoding/binary"
	"hash/crc32"

	"github.com/klauspost/compress/zstd"

	"github.com/clewtrace/clew/storage/rollups"
)

// ViewOf returns the view in which Encode needs the counts of a day.
func ViewOf(by rollups.Fields) rollups.View {
	v := rollups.Finest
	v.By, v.Step = by, hour
	return v
}

// Encode returns the summary of a day, which begins at a minute. digest is that of its name. sum must be in
// ViewOf(by). A summary without fields answers nothing, and records that the day cannot be summarized.
func Encode(digest uint64, subject rollups.Subject, day rollups.Minute, by rollups.Fields, sum rollups.Packed) []byte {
	var all [pieces]rollups.Packed
	plain := ViewOf(by &^ Details)
	if subject == rollups.Operations {
		all[coarseDetails] = rollups.Reduce(withCoarseHistograms(ViewOf(by)), sum)
		for e := range sum.Entries {
			shard := shardOf(e.Key().Service)
			all[shard] = all[shard].With(e)
		}
		sum = rollups.Reduce(plain, sum)
	}
	all[coarse] = rollups.Reduce(withCoarseHistograms(plain), sum)
	all[counts] = rollups.Reduce(withoutHistograms(plain), all[coarse])
	cellsAndRest(&all, day, plain, sum)

	out := make([]byte, HeadBytes)
	head := binary.LittleEndian.AppendUint32(out[:0], uint32(day))
	head = binary.LittleEndian.AppendUint32(head, uint32(by))
	var body []byte
	encoder, _ := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithEncoderCRC(false), zstd.WithWindowSize(1<<20)) // the options are valid
	for _, piece := range all {
		stored := encoder.EncodeAll(piece, nil)
		if len(stored) >= len(piece) {
			stored = piece
		}
		for _, n := range [...]uint32{uint32(len(stored)), uint32(len(piece)), crc32.Checksum(stored, castagnoli)} {
			head = binary.LittleEndian.AppendUint32(head, n)
		}
		body = append(body, stored...)
	}
	binary.LittleEndian.PutUint32(out[len(head):], checksum(digest, head))
	return append(out, body...)
}

func withCoarseHistograms(v rollups.View) rollups.View {
	v.Percentiles = false
	return v
}

func withoutHistograms(v rollups.View) rollups.View {
	v.Durations, v.Percentiles = false, false
	return v
}

// cellsAndRest divides counts by the hour into cells. Those of other days stay outside. So do the spans that start
// exactly on a minute, because TraceQL needs their hour.
func cellsAndRest(all *[pieces]rollups.Packed, day rollups.Minute, v rollups.View, sum rollups.Packed) {
	level := len(cellLengths) - 1
	for e := range sum.Entries {
		onMinute := e.Key().State&rollups.OnMinute != 0
		for m, point := range e.ByMinute {
			p := outsideOfCells
			if !onMinute && m >= day && m-day < Minutes {
				p = cellOf(level, uint32(m-day))
			}
			all[p] = all[p].With(point)
		}
	}
	all[outsideOfCells] = rollups.Reduce(v, all[outsideOfCells]) // so that each key is there once
	for level--; level >= 0; level-- {
		v.Step = cellLengths[level]
		for minute := uint32(0); minute < Minutes; minute += v.Step {
			first := cellOf(level+1, minute)
			all[cellOf(level, minute)] = rollups.Reduce(v, all[first:][:v.Step/cellLengths[level+1]]...)
		}
	}
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// checksum also covers the digest, so that one summary cannot be mistaken for another.
func checksum(digest uint64, head []byte) uint32 {
	return crc32.Update(crc32.Checksum(binary.LittleEndian.AppendUint64(nil, digest), castagnoli), castagnoli, head)
}
