package breakdown

import "github.com/clewtrace/clew/storage"

// Answer is a merged call tree. Durations are seconds, and times are Unix milliseconds.
type Answer struct {
	Selection *Side `json:"selection"`
	Baseline  *Side `json:"baseline,omitempty"`
	// Threshold is the duration that divides the slowest requests from the others, if those were compared. It may be
	// estimated from a sample. The margins refer to the requests on each side of it.
	Threshold *float64 `json:"threshold,omitempty"`
	// MaxTraces and MaxSpans limit what is read for a side.
	MaxTraces int `json:"maxTraces"`
	MaxSpans  int `json:"maxSpans"`
	// Patterns are sorted by the time that they take.
	Patterns []Pattern `json:"patterns"`
	// Nodes are in preorder. Siblings are sorted by their time on the critical path.
	Nodes []Node `json:"nodes"`

	Completeness storage.Completeness `json:"-"`
}

// Side describes the requests of the selection or of the baseline.
type Side struct {
	Query string `json:"query"`
	Start int64  `json:"start"`
	End   int64  `json:"end"`
	// Traces and Requests count what was read.
	Traces   int `json:"traces"`
	Requests int `json:"requests"`
	// Sampled is set if those traces are a sample of the matching ones. Slow and failed requests are more often in
	// it, and count less to make up for that.
	Sampled bool `json:"sampled"`
	// Limit is set if a limit is why no more of them were read: that on the traces, or that on their spans.
	Limit string `json:"limit,omitempty" enum:"traces,spans"`
	// Margin is present for a sample. With 95 % confidence, the share of every node is at most this far from its share
	// among all stored requests: 0.02 means 2 percentage points. It does not cover rare requests with a very large
	// weight from a sampler, nor, if SearchedInPart is set, short bursts and rare, very long requests.
	Margin float64 `json:"margin,omitempty"`
	// SearchedInPart is set if they come from a random part of the stored spans, so that rare requests may be missing.
	SearchedInPart bool `json:"searchedInPart,omitempty"`
	// Weighted is set if a sampler in front of Clew has dropped requests, so that others count for them.
	Weighted bool `json:"weighted"`
	// AllRequests is the number of requests that were made. It is an estimate if Sampled or Weighted is set.
	AllRequests float64 `json:"allRequests"`
	// Duration is the mean duration of a request. The critical times of all nodes add up to it.
	Duration float64 `json:"duration"`
	// ProxyTime is the critical time of the nodes that are in a proxy.
	ProxyTime float64 `json:"proxyTime,omitempty"`
	// Skewed counts the requests in which a span starts before its caller in another service.
	Skewed int `json:"skewed,omitempty"`
	// TooLarge counts the traces that were left out because of their size.
	TooLarge int `json:"tooLarge,omitempty"`
	// Partial counts the traces of which only some spans could be read.
	Partial int `json:"partial,omitempty"`
}

// Node is a call path.
type Node struct {
	// ID is the node's index in the list of nodes. Parent is -1 for a root.
	ID      int    `json:"id"`
	Parent  int    `json:"parent"`
	Service string `json:"service"`
	// ServiceNamespace is present if the tree has services of this name in several namespaces.
	ServiceNamespace *string `json:"serviceNamespace,omitempty"`
	Operation        string  `json:"operation"`
	Kind             string  `json:"kind,omitempty"`
	// Peers has the one peer that was called, if the operation is only a word such as POST, or if HasTwin is set.
	Peers []string `json:"peers,omitempty"`
	// HasTwin is set if the parent calls the same operation of another peer or system.
	HasTwin bool `json:"hasTwin,omitempty"`
	// System is that of the database or the queue, if HasTwin is set.
	System string `json:"system,omitempty"`
	// IsStage marks spans that only prepare a call, or are a part of one.
	IsStage bool `json:"isStage,omitempty"`
	// InProxy marks the spans of a proxy that pass a call on to another span. Their own time includes the network.
	InProxy bool `json:"inProxy,omitempty"`
	// Other marks the entry for the call paths that exceed the limit. All of its time is own time.
	Other bool `json:"other,omitempty"`
	// Selection and Baseline are absent if that side does not have the call path.
	Selection *Figures `json:"selection,omitempty"`
	Baseline  *Figures `json:"baseline,omitempty"`
}

// Figures are the means of a call path over all requests of a side, including those that lack it.
type Figures struct {
	Calls  float64 `json:"calls"`
	Errors float64 `json:"errors,omitempty"`
	// Own is the time in which no child runs, and Waiting is the rest of the spans' durations.
	Own     float64 `json:"own"`
	Waiting float64 `json:"waiting"`
	// Critical is the time that the spans themselves are on the critical path. CriticalTotal includes
	// their descendants, and Share is its share of the request.
	Critical      float64   `json:"critical"`
	CriticalTotal float64   `json:"criticalTotal"`
	Share         float64   `json:"share"`
	Examples      []Example `json:"examples"`
}

// Example is a span in a trace.
type Example struct {
	// Why is "typical", "slowest" or "failed".
	Why      string  `json:"why" enum:"typical,slowest,failed"`
	TraceID  string  `json:"traceId"`
	SpanID   string  `json:"spanId"`
	Duration float64 `json:"duration"`
}

// Pattern is a way in which requests lose time.
type Pattern struct {
	// Kind is Loop, Retry, Sequential or Gap.
	Kind string `json:"kind" enum:"loop,retry,sequential,gap"`
	// Node is the ID of its call path, or of the entry into which that was folded.
	Node int    `json:"node"`
	Text string `json:"text"`
	// Statement is one of the statements of a loop.
	Statement string `json:"statement,omitempty"`
	// Selection and Baseline are absent if that side does not have the pattern.
	Selection *Occurrence `json:"selection,omitempty"`
	Baseline  *Occurrence `json:"baseline,omitempty"`
}

// Occurrence says how much one side has of a pattern.
type Occurrence struct {
	// Share is the share of the requests that have it. Calls and Time are means over those requests.
	Share float64 `json:"share"`
	Calls float64 `json:"calls,omitempty"`
	// Time is spent in a loop, a gap, or failed attempts and their backoff. For sequential calls it is the
	// most that running them at once could save.
	Time    float64 `json:"time"`
	Example Example `json:"example"`
}
