package findings

import (
	"github.com/clewtrace/clew/frontend/incidents/conditions/changes"
	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
)

// This file has the thresholds of the stages in stages.go, and the limits on their work. The subpackages have their own,
// and package tally has those that they share. The thresholds were tuned on recorded and generated faults, so compare
// those scores before and after a change. docs/findings.md quotes many.

// Thresholds that several stages share.

const (
	// majority is the share that a part must exceed to stand for the whole.
	majority = 0.5
	// nearlyAll is a share that leaves room for a few exceptions.
	nearlyAll = 0.9
	// minExplained is the share of some trouble that a cause must account for. It is below half, because retries, queues,
	// incomplete traces and usual outliers add to the trouble.
	minExplained = 1.0 / 3
	// A delay, a cost or a count matters beside a larger one if it is at least minRelevantShare of that.
	minRelevantShare = 0.15
	// No ordinary request takes longSeconds, not even with a cold start.
	longSeconds = 10
	// minComparedSteps is how many steps with calls are enough to compare with. The pause between two faults has too few
	// calls, and may have the backlog of the first.
	minComparedSteps = 5
	// maxChecks limits each kind of further search in one timeline, such as those for paths, versions or nodes.
	maxChecks = 4
)

// Stage read: which services are examined.

const (
	// A fleet of minScreenedServices is screened, because reading all its minutes costs too much.
	minScreenedServices = 300
	// A timeline of minScreenedSteps is screened if it has a tenth of those services. It then has as many points.
	minScreenedSteps = 10 * minSteps
	// screeningMinutes is the length of a step in screening. A longer one would dilute a short fault.
	screeningMinutes = 10
	// A service stands out by clear evidence for more bad calls, or if a count is off by screeningSigmas standard
	// deviations. Both are below what a condition needs, because a false alarm here only costs a read.
	screeningSigmas = 3.5
)

const (
	// A suspect has begun in the last suspectSteps. An older one has been checked already.
	suspectSteps = 10
	// maxSuspects limits the suspects for which traces are read.
	maxSuspects = 3
)

// suspicion is the threshold for a suspect. It is low, because traces must confirm it.
var suspicion = changes.Threshold{Evidence: 4, Bad: 4}

// Stage detect: numbers of calls.

const (
	// The factors by which traffic must rise or fall, and by which the calls for each request must rise. Demand varies
	// within the first two. The last is just below 2, so that a call that is now made twice shows.
	surgeFactor  = 2.5
	fallFactor   = 0.5
	repeatFactor = 1.8
	// One kind of request explains more calls for each request if it has risen by minMixShare as much.
	minMixShare = 0.6
)

const (
	// lateness is how long after its end a span may take to arrive, in seconds. It covers the batches of an SDK and a
	// collector, and a retry.
	lateness = 30
	// minOngoingSilence is for how many steps calls must be missing while they may still arrive.
	minOngoingSilence = 1.5
	// minAllSilent is for how many steps all services must be silent. A shorter gap is often a restart of Clew
	// or of a collector, which sends the spans later.
	minAllSilent = 5
	// longAllSilent is the minutes from which such a silence also counts in longer steps, and is the only finding
	// however thin the traffic. A shorter one in thin traffic may be the death of the entry point.
	longAllSilent = 60
	// The runs of a job need periodDiscount less evidence for being regular than a change does, because chance gets
	// one try in a timeline and not one in each step.
	periodDiscount = 6
)

const (
	// A backlog is the aftermath of a fault if it will be gone catchUpSteps after it. Otherwise somebody has to act.
	catchUpSteps = 30
	// A consumer that takes stalledSeconds for a message may begin none in a whole minute.
	stalledSeconds = 30
)

// Stage detect: streams.

// Streams were cut if nearlyAll of the added failures may have ended within cutSeconds, and half of them had been
// open for longSeconds.
const cutSeconds = 60

// Stage detect: parts, status codes and strays.

// examinedSteps show whether a part or a status code was always different.
const examinedSteps = 90

// These budgets count the spans of all services, so none may decide whether a check runs. Tests lower them.
var (
	// maxScannedSpans limits how far parts are followed back, beyond MaxOnsetSteps. It is 100 minutes of 20,000 spans a second.
	maxScannedSpans = 1.2e8
	// screenedSpans is the same for screening, beyond screeningMinutes. That counts all services, and so costs more.
	screenedSpans = maxScannedSpans / 5
	// examinedSpans limits what the newest changes do not need, and comparedSpans what their causes do not need.
	examinedSpans = 3e6
	comparedSpans = 1e6
)

// minStatusShare is how much the share of a status code must rise. It is above minErrorShare, because clients cause
// some refusals all the time.
const minStatusShare = 0.05

const (
	// Beyond chance, a count may be off by the share levelDrift, because users come and go.
	levelDrift = 0.2
	// exportDelay is how many seconds the SDKs hold a span back by default.
	exportDelay = 5
	// A sample of sampledPaths traces has every route with minStatusShare of the calls.
	sampledPaths = 200
)

// Stage sift: what is no fault.

const (
	// slackMinutes is how much earlier or later the same thing may have happened on another day. Scheduled work waits
	// for its turn.
	slackMinutes = 10
	// The long view has the hours of longDays days. A fleet with more than largeFleet subjects gets one day.
	longDays   = 7
	largeFleet = 2000
)

const (
	// A rise is a burst if half of its calls are in at most maxBurstTraces traces of minBurstCalls calls or more. One
	// export or import is no change of the system.
	maxBurstTraces = 4
	minBurstCalls  = 25
)

// Cold starts are a fault once they are maxColdShare of a service's requests, take strikingFactor times as long as
// before, or add longSeconds to a call. A rollout or scaling stays below these.
const maxColdShare = 0.25

// Stage trace: the sample, faults in a row, and verdicts.

const (
	// maxReads is the number of conditions for which traces are read. As many further reads may tell faults in a row
	// apart, and as many searches may look for bursts.
	maxReads = 8
	// A condition is judged by up to maxJudgedCalls of its bad calls. It may borrow them if that gives it minJudgedCalls,
	// and needs no read of its own with twice as many.
	minJudgedCalls = 4
	maxJudgedCalls = 60
	// A step with thinFactor times fewer sampled calls than the mean may hide a milder fault. A step with
	// thinFactor times fewer bad calls is a pause.
	thinFactor = 3
)

const (
	// A place has slowed down if minSlowed of its spans took twice as long as 90 % did before.
	minSlowed = 0.3
	// The durations of the two spans of a call differ by up to callSlack, for the way and for ending the spans.
	callSlack = 0.1
)

// Stage link: causes, pools and versions.

const (
	// maxConditions limits the work during a widespread outage, because conditions are compared pairwise.
	maxConditions = 500
	// An inner operation explains the entries of its service if its excess is the bulk of theirs, and less than
	// maxInnerShare of it.
	maxInnerShare = 1.5
)

// Queries become a little slower beside an exhausted pool, because the waiting ones are sent in bursts, and whatever holds
// the connections also loads the database. They are the reason for the wait only beyond strikingFactor and these limits.
const (
	// Queries that take drainingFactor times as long drain a pool, if they keep minDrained more connections busy on
	// average, or if each gets an annoying delay.
	drainingFactor = 5
	minDrained     = 1
	// stalled is the test for half a second. A lock holds connections that long, and may hit too few queries for their mean.
	stalled tally.Test = 29 - tally.FirstBound
)

// Stage fold: groups and harm.

// Two operations of a service have a fault each if one stayed healthy for minHeadStart steps of the other's trouble,
// in which it would have had a telling number of bad calls. That is a whole step, less the error of its estimate.
const minHeadStart = 0.75

// A stall of a machine lasts up to a minute, so the middle half of its slow calls takes up to momentSeconds.
const momentSeconds = 30

// A fault reaches an operation if minWitnesses of its sampled calls do. One or two may be its usual failures.
const minWitnesses = 3

const (
	// A request that waits patience seconds longer counts as lost. Users give up after about that long.
	patience = 5.0
	// unfeltWeight is the weight of messages and of the runs of jobs, and of a change in a service whose entry points
	// show none. It is low, so that what users are known to feel ranks first.
	unfeltWeight = 0.1
)

const (
	// A delay of a request below noticeable seconds is no finding, unless the calls have become strikingFactor times
	// slower, which warns of worse. Once it is over, it must also have added up to patience.
	noticeable     = 0.025
	strikingFactor = 2.5
	// A creep is striking sooner, because it goes on.
	strikingCreepFactor = 2
	// People notice a delay of annoying seconds.
	annoying = 0.1
	// outageShare is the share of failed calls from which a user is likelier to fail than not.
	outageShare = 0.5
	// Thin traffic comes from a few senders, whose pauses are not independent. So a fall is a dip until plenty of calls
	// are missing, or it has lasted maxDipMinutes.
	maxDipMinutes = 5
)

// endingMinutes is how long before the last service the first may stop. The end of a temporary environment is an
// ongoing finding for as long.
const endingMinutes = 10

// Stage describe: what a finding may claim.

const (
	// shownBefore is the minimum number of steps that a finding's series shows before the finding starts.
	shownBefore = 15
	// minCallsForTail is the minimum number of stored calls for a meaningful 95th percentile. Two are then above it.
	minCallsForTail = 40
)

// maxOmittedShare is the share of its calls that a figure or a count may leave out.
const maxOmittedShare = 0.02
