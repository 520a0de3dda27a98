package findings

import (
	"github.com/clewtrace/clew/analysis/findings/changes"
	"github.com/clewtrace/clew/analysis/findings/tally"
)

// This file has the thresholds of the stages in stages.go, and the limits on their work. Packages changes, parts and
// phases have their own. The thresholds were tuned on recorded and generated faults, so compare those scores before and
// after a change. docs/analyses.md quotes many.

// Stage read: which services are examined.

const (
	// A fleet of minScreenedServices is screened, because reading all its minutes costs too much.
	minScreenedServices = 300
	// A timeline of minScreenedSteps is screened if it has a tenth of those services. It then has as many points.
	minScreenedSteps = 10 * minSteps
	// screeningMinutes is the length of a step in screening. A longer one would dilute a short fault.
	screeningMinutes = 10
	// The evidence for more bad calls, and the standard deviations of a count, from which a service stands out. They are
	// below those of an episode, because a false alarm here only costs a read.
	screeningEvidence = 7
	screeningSigmas   = 3.5
)

const (
	// A suspect has begun in the last suspectSteps, and its slow calls have lost suspectDelay seconds. An older one has
	// been checked already, and a shorter delay would hardly page.
	suspectSteps = 10
	suspectDelay = 0.1
	// maxSuspects and maxConfirmed limit the suspects and the places for which traces are read.
	maxSuspects  = 3
	maxConfirmed = 4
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
	// A surge of fewer calls than this strains nothing.
	minSurge = 150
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
	// A probe keeps failing from this share of failures on. In a rollout, the old pods still pass it.
	failingProbeShare = 0.8
)

const (
	// A queue still gets messages if minBacklog are sent to it.
	minBacklog = 5
	// A backlog is the aftermath of a fault if it will be gone catchUpSteps after it. Otherwise somebody has to act.
	catchUpSteps = 30
	// A consumer that takes stalledSeconds for a message may begin none in a whole minute.
	stalledSeconds = 30
)

// Stage detect: streams.

const (
	// Streams were cut if minCutShare of the added failures may have ended within cutSeconds, and half of them had been
	// open for minOpenSeconds.
	minCutShare    = 0.9
	cutSeconds     = 60
	minOpenSeconds = 10
)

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
	// Calls are expected at the median rate of the last levelSteps normal steps, which an earlier surge hardly moves.
	levelSteps = 10
	// A count may be off by levelSigmas standard deviations by chance, and by levelDrift because users come and go.
	levelSigmas = 3
	levelDrift  = 0.2
	// lackSigmas are enough if the number of refused calls agrees with that of the missing ones.
	lackSigmas = 2.5
	// Refused calls have replaced successful ones if replacedShare as many are missing. Their senders may try again.
	replacedShare = 0.5
	// exportDelay is how many seconds the SDKs hold a span back by default.
	exportDelay = 5
	// A sample of sampledPaths traces has every route with minStatusShare of the calls.
	sampledPaths = 200
	// A route is broken if minKnownPaths of the refused calls ask for what used to exist. A scanner hits a few by luck.
	minKnownPaths = 0.25
	// maxPathChecks limits the searches for one timeline.
	maxPathChecks = 4
)

// Stage sift: what is no fault.

// minCalmSteps is how many steps with calls a calm time should have. The pause between two faults has too few calls
// to compare with, and may have the backlog of the first.
const minCalmSteps = 5

const (
	// slackMinutes is how much earlier or later the same thing may have happened on another day. Scheduled work waits
	// for its turn.
	slackMinutes = 10
	// A change is usual if another day had usualShare of it. For silence it is nearly all. A batch varies in size from
	// day to day, but a quiet hour is no silent one.
	usualShare   = 0.7
	usualSilence = 0.95
	// The long view has the hours of longDays days. A fleet with more than largeFleet subjects gets one day.
	longDays   = 7
	largeFleet = 2000
	// minLongHours is how many hours must have data for the long view to add anything.
	minLongHours = 4
)

const (
	// A rise is a burst if half of its calls are in at most maxBurstTraces traces of minBurstCalls calls or more. One
	// export or import is no change of the system.
	maxBurstTraces = 4
	minBurstCalls  = 25
	// maxBurstChecks limits the searches.
	maxBurstChecks = 12
)

const (
	// An episode is ordinary if such spans are minOrdinaryShare of the bad calls that it has added. The rest allows for
	// the error of a sample.
	minOrdinaryShare = 0.7
	// mostlyBackground is the share of messages and runs of jobs that tells background work from a part of requests.
	mostlyBackground = 0.5
	// Cold starts are a fault once they are maxColdShare of a service's requests, take maxColdFactor times as long as
	// before, or add maxColdSeconds to a call. A rollout or scaling stays below these.
	maxColdSeconds = 10
	maxColdShare   = 0.25
	maxColdFactor  = 2.5
)

// Stage trace: the sample, faults in a row, and verdicts.

const (
	// maxReads is the number of episodes for which traces are read, and maxFurtherReads that of the reads which tell
	// faults in a row apart.
	maxReads        = 8
	maxFurtherReads = 6
	// turnSteps is how many steps are read on each side of a time at which the fault may have changed.
	turnSteps = 4
	// A step with less than pauseShare of the share of bad calls in its episode is a pause, and so such a time.
	pauseShare = 0.5
	// An episode is judged by up to maxJudgedCalls of its bad calls. It may borrow them if that gives it minJudgedCalls,
	// and needs no read of its own with twice as many.
	minJudgedCalls = 4
	maxJudgedCalls = 60
	// A step with thinFactor times fewer sampled calls than the mean may hide a milder fault.
	thinFactor = 3
)

const (
	// minSplitSteps is the length of the shortest episode that can hold two faults.
	minSplitSteps = 3
	// maxCauseChecks limits the pauses around which causes are compared, because that reads all attributes.
	maxCauseChecks = 3
)

const (
	// minVotes is the share of the votes that makes a place the origin. It is below half, because incomplete traces and
	// usual outliers vote for other places.
	minVotes = 0.35
	// A place has slowed down if minSlowed of its spans took twice as long as 90 % did before. It matters to a
	// wait if it lost at least the share minRelevantShare of what that wait did.
	minSlowed        = 0.3
	minRelevantShare = 0.15
	// The spans of a slow call share its whole vote if they explain minLostShare of its delay. Otherwise they may
	// only be more numerous.
	minLostShare = 0.7
)

const (
	// Trouble that fewer than minUsualTrouble of some spans had before is too rare to be a part of their work.
	minUsualTrouble = 0.05
	// A service that keeps less than maxTrafficLeft of its requests has lost more than traffic varies.
	maxTrafficLeft = 0.7
	// The durations of the two spans of a call differ by up to callSlack, for the way and for ending the spans.
	callSlack = 0.1
	// A call is overdue only beyond overduePercentile of the earlier ones, so that a usual tail is no timeout.
	overduePercentile = 90
)

// Stage link: causes, pools and versions.

const (
	// maxEpisodes limits the work during a widespread outage, because episodes are compared pairwise.
	maxEpisodes = 500
	// minExplained is the share of a caller's excess time or errors that a callee must account for to
	// make the caller's episode a symptom. It is below half, because retries and queues in the caller add to what it
	// gets.
	minExplained = 0.4
	// An inner operation explains the entries of its service if its excess is between these shares of theirs.
	minInnerShare = 0.7
	maxInnerShare = 1.5
	// A caller explains the silence of a service if it has silencingFall times fewer calls.
	silencingFall = 10
)

// Queries become a little slower beside an exhausted pool, because the waiting ones are sent in bursts, and whatever holds
// the connections also loads the database. They are the reason for the wait only beyond these limits.
const (
	// A pool has room for queries that take driftFactor times as long.
	driftFactor = 2
	// Queries that take drainingFactor times as long drain a pool, if they keep minDrained more connections busy on
	// average, or if each loses minDrainingDelay seconds.
	drainingFactor   = 5
	minDrained       = 1
	minDrainingDelay = 0.1
	// A pool is blamed for slow calls only if it has more than minPoolShare of their added time, so that the title
	// agrees with the breakdown.
	minPoolShare = 0.5
	// stalled is the test for half a second. A lock holds connections that long, and may hit too few queries for their mean.
	stalled tally.Test = 29 - tally.FirstBound
)

// maxVersionChecks limits those queries in a widespread outage.
const maxVersionChecks = 4

// Stage fold: groups and harm.

const (
	// Two operations of a service have a fault each if one stayed healthy for minHeadStart steps of the other's trouble,
	// in which it would have had minSpared bad calls. That is a whole step, less the error of its estimate.
	minHeadStart = 0.75
	minSpared    = 10
	// Less is enough if their errors differ. It is not zero, because one fault can break each operation in its own way.
	minHeadStartOfOtherError = 0.4
	// A change is abrupt if the steps before it had less than maxForeboding of its added cost.
	maxForeboding = 0.1
)

// A fault reaches an operation if minWitnesses of its sampled calls do. One or two may be its usual failures.
const minWitnesses = 3

const (
	// A request that waits patience seconds longer counts as lost. Users give up after about that long.
	patience = 5.0
	// backgroundWeight is the weight of messages and of the runs of jobs. unseenWeight is that of a change in a
	// service whose entry points show none. Both are low, so that what users are known to feel ranks first.
	backgroundWeight = 0.1
	unseenWeight     = 0.25
	// A call counts as delayed if it has lost minDelayShare of what the slow calls have.
	minDelayShare = 0.2
	// sampleError is the share by which an estimate from sampledTraces traces may be off.
	sampleError = 0.3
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
	// Thin traffic comes from a few senders, whose pauses are not independent. So a fall is a dip until minFallen
	// stored calls are missing, or it has lasted maxDipMinutes.
	minFallen     = 200
	maxDipMinutes = 5
)

const (
	// endingMinutes is how long before the last service the first may stop. The end of a temporary environment is an
	// ongoing finding for as long.
	endingMinutes = 10
	// Another environment has ended too if it has missed minMissedByOthers calls. Chance keeps so many away once in a
	// thousand times.
	minMissedByOthers = 7
)

// Stage describe: what a finding may claim.

const (
	// shownBefore is the minimum number of steps that a finding's series shows before the finding starts.
	shownBefore = 15
	// minCallsForTail is the minimum number of stored calls for a meaningful 95th percentile. Two are then above it.
	minCallsForTail = 40
	// A title quotes a slowdown from minQuotedFactor on, and a sentence says "nearly all" from the share nearlyAll on.
	minQuotedFactor = 1.15
	nearlyAll       = 0.9
)

// maxUnnamedShare is the share of its calls that a figure about a service or a dependency may leave out.
const maxUnnamedShare = 0.02

// minUsualShare is the share of the selected calls from which it matters what the usual ones run.
const minUsualShare = 0.05

// All statements are affected alike if those of alikeShare of the other calls are, and these are minOtherShare of all.
const (
	alikeShare    = 0.8
	minOtherShare = 0.05
)
