package page

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/klauspost/compress/zstd"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/storagetest/effort"
)

// TestEncodings decodes what the encoders make with the decoders of the read
// side, which have their own tests against other writers.
func TestEncodings(t *testing.T) {
	for seed := range uint64(effort.Rounds(t, 400, 1000, 4000)) {
		r := rand.New(rand.NewPCG(seed, 2))
		n := 1 + r.IntN(300)
		if seed%50 == 0 {
			n = 1 + r.IntN(5000)
		}
		// Levels: stretches of one density each.
		present := make([]byte, (n+7)/8)
		share := r.Float64()
		want := 0
		for i := range n {
			if r.IntN(40) == 0 {
				share = []float64{0, 1, r.Float64()}[r.IntN(3)]
			}
			if r.Float64() < share {
				present[i/8] |= 1 << (i % 8)
				want++
			}
		}
		body := AppendLevels(nil, present, n)
		got := storage.NewBitmap(n)
		set, rest, ok := DecodeLevels(got, 0, n, append(body, 7))
		if !ok || set != want || len(rest) != 1 {
			t.Fatalf("seed %d: levels: %d of %d, %d bytes left, %t", seed, set, want, len(rest), ok)
		}
		for i := range n {
			if got.Has(i) != (present[i/8]>>(i%8)&1 != 0) {
				t.Fatalf("seed %d: level %d", seed, i)
			}
		}
		// Codes.
		limit := 1 + int(r.Uint32()>>r.IntN(32)>>1)
		codes := make([]uint32, n)
		c := uint32(0)
		for i := range codes {
			if r.IntN(8) == 0 || share > 0.8 {
				c = r.Uint32N(uint32(limit))
			}
			codes[i] = c
		}
		back := make([]uint32, n)
		for _, width := range []uint{CodeWidth(limit), LooseWidth(CodeWidth(limit))} {
			clear(back)
			if !DecodeCodes(back, AppendCodes(nil, codes, width), limit) {
				t.Fatalf("seed %d: %d codes below %d in %d bits do not decode", seed, n, limit, width)
			}
			for i := range codes {
				if back[i] != codes[i] {
					t.Fatalf("seed %d: code %d in %d bits: %d, want %d", seed, i, width, back[i], codes[i])
				}
			}
		}
		// Deltas of all sizes.
		vals, dec := make([]uint64, n), make([]int64, n)
		shift := r.IntN(64)
		for i := range vals {
			vals[i] = r.Uint64() >> shift
			if r.IntN(200) == 0 {
				shift = r.IntN(64)
			}
		}
		for form, body := range map[string][]byte{"packed": AppendDelta(nil, vals), "loose": AppendLooseDelta(nil, vals)} {
			clear(dec)
			if !DecodeDelta(dec, body) {
				t.Fatalf("seed %d: %d deltas do not decode, %s", seed, n, form)
			}
			for i := range vals {
				if uint64(dec[i]) != vals[i] {
					t.Fatalf("seed %d: delta %d: %d, want %d, %s", seed, i, dec[i], vals[i], form)
				}
			}
		}
	}
}

// TestStored reads zstd frames that hold uncompressed bodies.
func TestStored(t *testing.T) {
	for _, n := range []int{0, 1, 255, 256, 257, 65_791, 65_792, zstdBlock, zstdBlock + 1, 3*zstdBlock + 7} {
		body := make([]byte, n)
		for i := range body {
			body[i] = byte(i * i >> 3)
		}
		frame := AppendStored([]byte("x"), body)
		got, err := Decoder.DecodeAll(frame[1:], make([]byte, 0, n+DecompressSlack))
		if err != nil || !bytes.Equal(got, body) || len(frame) > n+32 {
			t.Errorf("%d bytes: %d in a frame of %d: %v", n, len(got), len(frame), err)
		}
		raw, ok := Stored(frame[1:], &Header{Uncompressed: n})
		if ok && !bytes.Equal(raw, body) || !ok && n >= 3 && n <= zstdBlock {
			t.Errorf("%d bytes: %d without being decompressed: %t", n, len(raw), ok)
		}
		if _, ok := Stored(frame[1:], &Header{Uncompressed: n + 1}); ok {
			t.Errorf("%d bytes pass for one more", n)
		}
		if _, ok := Stored(Compressors.Get().(*zstd.Encoder).EncodeAll(make([]byte, n), nil), &Header{Uncompressed: n}); ok && n > 300 {
			t.Errorf("%d compressed bytes pass for stored ones", n)
		}
	}
}
