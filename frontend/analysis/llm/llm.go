// Package llm describes what language models were asked, said, called and cost. Package genai knows the
// attribute names, and counts the tokens.
//
//	overview    calls, errors, latency, tokens and cost by model, service, user and conversation
//	messages    converts the messages of one span from any convention into one form
//	parts       does the same for the parts of a message
//	transcript  lists the steps of a trace or a conversation
//	history     folds the messages that calls repeat, and joins tool calls with their results
//
// Messages are untrusted text. This package never fetches what they refer to.
package llm

import (
	"time"

	"github.com/clewtrace/clew/frontend/analysis/genai"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant/prices"
	"github.com/clewtrace/clew/storage/trace"
)

// Source is what a request reads from.
type Source struct {
	*genai.Reader
	Prices *prices.List
	// OverrulesOf returns those of a trace in a transcript.
	OverrulesOf func(*trace.Trace) (traffic.Overrules, error)
}

func timeRange(start, end time.Time) storage.TimeRange {
	return storage.TimeRange{Start: uint64(max(1, start.UnixNano())), End: uint64(max(2, end.UnixNano()))}
}

func millis(nanos uint64) int64 { return int64(nanos / 1e6) }

func seconds(s *genai.Span) float64 { return float64(s.End-s.Start) / 1e9 }
