package blocktest

import (
	"regexp"
)

// DamageErrors matches the errors for corrupt blocks, which must name the object and the location in it.
var DamageErrors = regexp.MustCompile(`^open block 01[0-9A-Z]{24}: (data\.parquet: row group \d+(, column \S+)?|index|bloom-\d+): .+: corrupt block$|^meta\.json: .+: corrupt block$|` +
	`: block needs a newer version of Clew$`)
