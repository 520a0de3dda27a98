package frontend

// BreakdownConfig sets the limits of /api/clew/breakdown.
type BreakdownConfig struct {
	// MaxTraces is the maximum number of traces that a breakdown reads for one selection. After a tenth of
	// the limits, it stops as soon as its sample is accurate enough, and states the margin.
	MaxTraces int `yaml:"max_traces" min:"1" max:"1000000"`
	// MaxSpans is the maximum number of spans in those traces. Large traces make the sample smaller.
	MaxSpans int `yaml:"max_spans" min:"1000" max:"100000000"`
	// MaxPaths is the maximum number of call paths in a breakdown. The paths that take the least time
	// are folded into one entry below their caller.
	MaxPaths int `yaml:"max_paths" min:"10" max:"10000"`
}
