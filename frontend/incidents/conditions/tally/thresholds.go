package tally

// Thresholds that package findings shares with its subpackages.
const (
	// Bulk is the share from which a part accounts for the whole. The rest allows for the error of a sample, and for
	// the trouble that happens anyway.
	Bulk = 0.7
	// Less than RareShare of some calls says nothing about them.
	RareShare = 0.05
	// Chance reaches ClearEvidence about once in a thousand times.
	ClearEvidence = 7
	// A count may be off by ChanceSigmas standard deviations by chance.
	ChanceSigmas = 3
)
