package call

import "github.com/clewtrace/clew/internal/engine/callsample"

// SampleCalls samples the calls to a database. It reads summaries and few spans, so one querier answers.
var SampleCalls = Define(Kind[callsample.Request, callsample.Answer]{
	Name:    "SampleCalls",
	Compute: Method(callsample.Source.SampleCalls),
	Fields: func(r *callsample.Request) Fields {
		return Fields{Start: &r.Start, End: &r.End, Environment: &r.Environment}
	},
	Basis: func(a *callsample.Answer) Basis { return Inspected(&a.Completeness, nil) },
})
