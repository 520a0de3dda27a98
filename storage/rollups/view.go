package rollups

import "slices"

// View is the resolution of a Table. The fields mean what they do in Request.
type View struct {
	By       Fields
	Services []string
	// Environment is the only one that counts, if OneEnvironment is set. It is no pointer, because caches print views.
	Environment    string
	OneEnvironment bool
	// Steps begin at minute Phase and every Step minutes after it. If Step is 0, all time is one point, at
	// minute 0.
	Step, Phase            uint32
	Durations, Percentiles bool // Percentiles requires Durations
	HTTPErrors             bool
	Weighted               bool // spans of different weights are counted apart
	ExactFacts             bool
	// Only Reduce makes use of these.
	IncomingSuffice, NoOutgoing bool
	// If To is not 0, Reduce may leave out the steps outside [From, To). Both must be where steps begin.
	From, To Minute
}

// Finest is the view from which every other view can be derived.
var Finest = View{By: byEverything, Step: 1, Durations: true, Percentiles: true, HTTPErrors: true, Weighted: true}

// View returns the view of the answer.
func (r *Request) View() View {
	v := View{By: r.By, Services: r.Services, Step: r.Step, Phase: uint32(r.From) % r.Step,
		Durations: r.Durations || r.Percentiles, Percentiles: r.Percentiles, HTTPErrors: r.HTTPErrors, Weighted: r.Weighted}
	needed := ByService | ByKind
	if r.By&ByFacts != 0 {
		needed |= ByNoParent // the class of a span depends on it
		v.ExactFacts = r.ExactFacts
	}
	v.IncomingSuffice = r.IncomingSuffice && r.Subject == Operations && r.By&needed == needed && len(r.Attributes) == 0
	v.NoOutgoing = r.NoOutgoing && r.Subject == Operations && r.By&ByKind != 0
	if r.Environment != nil {
		v.Environment, v.OneEnvironment = *r.Environment, true
	}
	return v
}

// Unfiltered returns the view for counts that have only the wanted services and environment, and may no longer
// name them.
func (v View) Unfiltered() View {
	v.Services, v.Environment, v.OneEnvironment = nil, "", false
	v.IncomingSuffice, v.NoOutgoing = false, false
	return v
}

// Needs returns the fields that counts must have, so that the view can be derived from them.
func (v View) Needs() Fields {
	if v.OneEnvironment {
		return v.By | ByEnvironment
	}
	return v.By
}

func (v *View) hasEnvironment(name string) bool { return !v.OneEnvironment || name == v.Environment }

// StepOf returns the first minute of the step that contains m. ok is false if m is before the first step.
func (v *View) StepOf(m Minute) (first Minute, ok bool) {
	switch {
	case v.Step == 1:
		return m, true
	case v.Step == 0:
		return 0, true
	case uint32(m) < v.Phase:
		return 0, false
	}
	return m - Minute((uint32(m)-v.Phase)%v.Step), true
}

// bucketOf returns the bucket in which the view counts a duration.
func (v *View) bucketOf(duration int64) Bucket {
	if v.Percentiles {
		return BucketOf(duration)
	}
	return coarseBuckets[BucketOf(duration)]
}

// UsesAttributes reports whether operations in this view depend on more than the service, name, kind,
// status and times of spans.
func (v *View) UsesAttributes() bool {
	return v.Needs()&(ByOperation|ByNamespace|ByFormat5|ByFacts) != 0 || v.HTTPErrors || v.Weighted
}

// hasAny reports whether the view includes one of some services.
func (v *View) hasAny(services []string) bool {
	return slices.ContainsFunc(services, func(s string) bool { return len(v.Services) == 0 || slices.Contains(v.Services, s) })
}
