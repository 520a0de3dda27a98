package importer

import (
	"errors"
	"fmt"
	"strings"
	"time"
)

// remedies name what keeps the spans that were left out for a reason.
var remedies = [Reasons]string{
	OutsideRange:  "widen or omit those flags",
	PastRetention: "raise compactor.retention, or the tenant's own retention, both for the import and for the server",
	Future:        "check the clocks of this machine and of the senders",
	Recent:        "run the import again later, or add --include-recent",
}

// Outcome adds up the jobs of one command.
type Outcome struct {
	stored  bool // some spans are in the store, from this run or an earlier one
	leftOut [Reasons]bool
	// age is that of the oldest span that was read and is past retention.
	age time.Duration
}

// Add counts a job that has ended.
func (o *Outcome) Add(j *Job, r *Result) {
	for why := range Reasons {
		o.leftOut[why] = o.leftOut[why] || r.LeftOut[why] > 0 || j.Plan.Skipped[why] > 0
	}
	o.stored = o.stored || r.Imported > 0 || o.leftOut[ImportedBefore] || o.leftOut[Received]
	if old := r.LeftOutTimes[PastRetention]; !old.Empty() {
		o.age = max(o.age, time.Duration(j.filter.now-old.From))
	}
}

// Err returns an error with the remedies if every span was left out. An empty source is no error, and neither is an
// empty time range, which a script that imports day by day may meet.
func (o *Outcome) Err() error {
	if o.stored || o.leftOut == [Reasons]bool{} || o.leftOut == [Reasons]bool{OutsideRange: true} {
		return nil
	}
	var text strings.Builder
	text.WriteString("every span was left out")
	for why := range Reasons {
		if !o.leftOut[why] {
			continue
		}
		text.WriteString("\n" + why.String())
		if remedies[why] != "" {
			text.WriteString(": " + remedies[why])
		}
		if why == PastRetention && o.age > 0 {
			fmt.Fprintf(&text, ". --set compactor.retention=%dd keeps the oldest for another week", o.age/(24*time.Hour)+8)
		}
	}
	return errors.New(text.String())
}
