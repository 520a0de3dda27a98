package corrections

import (
	"encoding/binary"
	"hash/fnv"
	"strings"

	"github.com/klauspost/compress/zstd"
	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/derived"
)

// A summary is a partial aggregate of one block's own rows. It is stored like a correction, so that a purge
// erases it too. It depends on no other block, and is therefore computed only once.

// Summaries begins the kinds of summaries. As a kind, it is due as soon as one of them is.
const Summaries Kind = "own-"

// IsSummary reports whether objects of the kind are summaries.
func (k Kind) IsSummary() bool { return strings.HasPrefix(string(k), string(Summaries)) }

// SummaryName returns the name of a block's summary. kindRules identifies what the contents depend on, besides the
// block and the tenant's rules.
func SummaryName(block ulid.ULID, k Kind, tenantRules *derived.Rules, kindRules string) Name {
	h := fnv.New64a()
	h.Write([]byte(tenantRules.ID() + "\n" + tenantRules.Config().EnvironmentAttribute + "\n" + kindRules))
	return Name{Block: block, Kind: k, Digest: h.Sum64()}
}

// Compress returns the stored form of a summary. That is empty if there is none, or if it exceeds MaxBytes. The
// empty object keeps the compactor from trying again.
func Compress(summary []byte) []byte {
	if len(summary) == 0 || len(summary) > MaxBytes {
		return nil
	}
	z, _ := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedBetterCompression), // the options are valid
		zstd.WithEncoderConcurrency(1), zstd.WithEncoderCRC(false), zstd.WithWindowSize(1<<20))
	return z.EncodeAll(summary, binary.AppendUvarint(nil, uint64(len(summary))))
}

// decoder never allocates for output beyond the announced size. Its options are valid.
var decoder, _ = zstd.NewReader(nil, zstd.WithDecodeAllCapLimit(true), zstd.WithDecoderMaxMemory(MaxBytes))

// Decompress undoes Compress. It calls reserve with the size before it allocates, and returns its error.
func Decompress(stored []byte, reserve func(bytes int64) error) ([]byte, error) {
	size, n := binary.Uvarint(stored)
	if n <= 0 || size > MaxBytes {
		return nil, errCorrupt
	}
	if err := reserve(int64(size)); err != nil {
		return nil, err
	}
	summary, err := decoder.DecodeAll(stored[n:], make([]byte, 0, size))
	if err != nil || uint64(len(summary)) != size {
		return nil, errCorrupt
	}
	return summary, nil
}
