package deletion

// Purge is the progress of removing the bytes.
type Purge struct {
	Step       string   `json:"step,omitempty"`
	WaitingFor []string `json:"waiting_for,omitempty"`
	Blocks     int      `json:"blocks,omitempty"`
	Spans      uint64   `json:"spans,omitempty"`
	LateSpans  uint64   `json:"late_spans,omitempty"`
	Notes      []string `json:"notes,omitempty"`
}
