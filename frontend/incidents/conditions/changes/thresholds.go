package changes

import "math"

// A change is measured against a baseline: the last MaxBaselineSteps normal steps before it. The baseline needs
// a minimum number of steps and calls. An hour has enough calls and still follows the daily cycle. The minimums are
// low, so that a new installation is judged soon.
const (
	MaxBaselineSteps = 60
	MinBaselineSteps = 3
	MinBaselineCalls = 20
	// MaxOnsetSteps is the maximum number of steps over which evidence accumulates. A change that needs longer cannot be
	// told from drift.
	MaxOnsetSteps = 30
	// Up to UsualFactor times the usual share of bad calls, a step is not tested. That spares nearly all tests.
	UsualFactor = 1.2
)

// Minimum effect sizes. A smaller change is ignored, however significant it is. In heavy traffic every drift is
// significant, and in thin traffic one retrying client makes a few bad calls.
const (
	MinBadCalls = 5
	// Slow: the increase in the share of slow calls, their slowdown factor, and their added delay in
	// seconds.
	MinSlowShare = 0.02
	MinFactor    = 1.5
	MinDelay     = 0.001
	// Errors: the increase in the error rate. The rate must also grow by ErrorFactor, unless it increases by
	// LargeErrorShare.
	minErrorShare   = 0.01
	ErrorFactor     = 2
	LargeErrorShare = 0.2
)

// Thresholds for the end of a condition.
const (
	// Evidence that calls are back to normal. At seemsOver the condition is reported as over, and at isOver
	// it can no longer be extended. Chance reaches them once in 50 and once in 3,000 times: the first verdict can be
	// undone, and the second cannot.
	seemsOver = 4
	isOver    = 8
	// MaxSilentSteps is how many steps without bad calls a condition survives when there are too few calls
	// to tell.
	MaxSilentSteps = 10
	// MaxGapSteps is the maximum number of consecutive normal steps within a condition. A crash loop or a flapping
	// dependency pauses that long.
	MaxGapSteps = 2
)

// Threshold is the minimum evidence and number of bad calls for a condition.
type Threshold struct{ Evidence, Bad float64 }

// ThresholdFor returns the threshold for testing the given number of subjects. It keeps false findings
// below one per day, whatever the size of the fleet.
func ThresholdFor(subjects int) Threshold {
	return Threshold{11 + math.Log(float64(max(subjects, 20))), MinBadCalls}
}

const (
	// A change has lasted after LastingSteps: the first and the last may have only a few seconds of it.
	LastingSteps = 3
	// A condition is sharply worse once the added time or the added failures of a call grow by SharpFactor. The load on a
	// lasting fault can double them.
	SharpFactor = 3
)

const (
	// creepParts is the number of periods of which each must be slower than the one before. Chance orders five periods
	// that way once in 120 times.
	creepParts = 5
	// minCreepRise is the share of the whole rise that each of them must add. A sudden change is in one or two.
	minCreepRise = 0.08
)

const (
	// A job fails run after run if minFailedRuns have failed in a row, and at most a quarter of the runs before them.
	// That happens by chance at most once in 64 times.
	minFailedRuns = 3
	// minRegularSteps is how many steps with runs show that they are regular, including those with the failed runs. It
	// leaves four before those.
	minRegularSteps = 7
)

// Numbers of calls.
const (
	// Counts are compared with the last CountBaselineSteps normal steps, of which there must be MinCountSteps.
	// The baseline is short, so that it follows the daily cycle. Refusals and nodes need only the last MinCountSteps.
	CountBaselineSteps = 30
	MinCountSteps      = 8
	// A change of a count must last MinShiftSteps, because a late batch of spans distorts one step.
	MinShiftSteps = 2
	// PlentyOfCalls are more than a few senders make. With as many stored calls, a baseline of two steps is enough to
	// tell silence. A surge of fewer strains nothing.
	PlentyOfCalls = 200
	// A job keeps to a habit in MinRegularShare of its runs or steps. Its period may vary by one of periodParts.
	MinRegularShare = 0.75
	periodParts     = 10
	// Up to maxTimerCalls in a step come by a timer if they have exactTimerDispersion of the variance of independent calls,
	// or timerDispersion for longTimerSteps.
	maxTimerCalls        = 60
	exactTimerDispersion = 0.02
	timerDispersion      = 0.2
	longTimerSteps       = 20
)

// Hint is the threshold for a weak condition. Weak conditions of the same part in several operations of a
// service are combined: each further one adds its evidence minus HintCost.
var Hint = Threshold{Evidence: 6, Bad: 2}

// HintCost is the evidence that a weak condition may have by chance.
const HintCost = 4

// SteadyDispersion is the share of the variance of independent calls below which calls come at a fixed pace, so that a
// smaller loss shows. Independent calls hardly ever look that steady for MinCountSteps.
const SteadyDispersion = 0.1

// MinLikeEvidence is low, because traces have already shown the change.
const MinLikeEvidence = 2
