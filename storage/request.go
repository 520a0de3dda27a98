package storage

import "time"

// RequestError reports an invalid request.
type RequestError struct {
	Field, Reason string
	// Offer, if not 0, is the length of a shorter time range that should not be refused.
	Offer time.Duration
}

func (e *RequestError) Error() string { return e.Field + ": " + e.Reason }

// PlanStep is one step of a query plan, with its estimated and actual reads.
type PlanStep struct {
	Step, On              string
	EstimatedBytes, Bytes int64
	Requests              int64   // to object storage
	Dollars               float64 // cost of the requests
	Spans                 int64
	Nanoseconds           int64
	Note                  string
}
