package redact

import "github.com/clewtrace/clew/storage"

// Completeness redacts the completeness of an answer: the reader learns whether something is missing, but
// not what. The details could reveal hidden values, which influence the size and number of blocks, which
// spans they hold, which blocks are read, and the text of errors.
func (r *Reader) Completeness(c storage.Completeness) storage.Completeness {
	if r == nil {
		return c
	}
	out := storage.Completeness{Replaying: c.Replaying, Estimated: c.Estimated, Outdated: c.Outdated}
	switch { // the reader still learns what to narrow, as it would from a refusal
	case c.HasFailure(storage.FailureHung):
		out.Failed = []storage.FailedSource{storage.Failure("some spans of the time range", storage.ErrHung)}
	case c.OutOfTime():
		out.Failed = []storage.FailedSource{storage.Failure("some spans of the time range", storage.ErrNoTime)}
		out.Failed[0].Offer = c.Offer() // a querier takes it from this reader's request alone
	case c.OverLimit():
		out.Failed = []storage.FailedSource{{Name: "some spans beyond a limit", Reason: storage.AdviceShorterRange, Kind: storage.FailureLimit}}
	case len(c.Failed) > 0:
		out.Failed = []storage.FailedSource{{Name: "some spans", Reason: "the log of Clew says why", Kind: storage.FailureOther}}
	}
	return out
}
