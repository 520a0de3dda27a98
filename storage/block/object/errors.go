package object

import (
	"errors"
	"fmt"
	"hash/crc32"
)

// ErrCorrupt reports that the bytes of a block differ from what was written.
var ErrCorrupt = errors.New("corrupt block")

// ErrChecksum reports a checksum mismatch. It wraps ErrCorrupt.
var ErrChecksum = fmt.Errorf("checksum mismatch: %w", ErrCorrupt)

// Corruptf returns an error that describes the corruption and wraps ErrCorrupt.
func Corruptf(format string, args ...any) error {
	return fmt.Errorf("%s: %w", fmt.Sprintf(format, args...), ErrCorrupt)
}

// ErrNewer reports a block that only newer versions of Clew can read.
var ErrNewer = errors.New("block needs a newer version of Clew")

// Castagnoli is the CRC table for all checksums in a block except page checksums, for which Parquet
// prescribes CRC-32.
var Castagnoli = crc32.MakeTable(crc32.Castagnoli)
