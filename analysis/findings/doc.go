// Package findings detects what has gone wrong in a fleet, where it arises, when it started, and whom it harms. It
// keeps no state: package incidents records what it finds.
//
// # Stages
//
// stages.go lists the steps from read to fold, and thresholds.go has their numbers. [Find] then describes the groups.
//
//	read      makes subjects of rollups         subjects.go roles.go connections.go screen.go
//	detect    finds their episodes              detector.go counts.go silence.go parts.go status.go baselines.go
//	sift      drops those that are no fault     moves.go ordinary.go calm.go
//	trace     splits them, and gives verdicts   sampling.go traces.go split.go victims.go origins.go failures.go
//	link      gives each symptom its cause      anchors.go links.go connections.go versions.go
//	fold      makes groups, and ranks them      fold.go harm.go severity.go environment.go
//	describe  makes a finding of each group     describe.go measure.go explain.go quotes.go requests.go words.go
//
// The stages run once for each timeline. windows.go chooses the timelines so that a finding does not depend on the
// range of the request.
//
// # Terms
//
// What is measured:
//
//   - A timeline is a series of steps, which are usually minutes. A fleet has the rollups of all services in one.
//   - A subject is a set of calls: those of an operation or a service, or from a service to a dependency.
//   - A part is the calls of an operation in one version, region or pod.
//   - A call stage is a span that prepares a call, such as the wait for a pool.
//   - An edge is the calls between two nodes of the service graph.
//   - A reply is an outcome that is no failure, such as a refusal, with or without its code.
//   - A test says which calls are bad: the failed ones, or those above a duration. Package tally counts them.
//   - Evidence is a logarithm of how unlikely a change is by chance.
//
// What has changed:
//
//   - An episode is a period in which a subject differs from its baseline. A count is one about the number of calls.
//   - A baseline is the normal steps before an episode. It skips unrest, which is the times of other episodes.
//   - A suspect is an episode that is large but not significant. It is dropped unless traces confirm it.
//   - A stray is a call that comes on top of the usual ones and is rightly refused, as a crawler's is.
//
// Where it arises:
//
//   - A place is the own work of a service, its calls to dependencies, or the way from it to a callee.
//   - A verdict names the place in which the sampled bad calls of an episode fail or lose their time.
//   - The causes of a span are the chain that package origin gives it.
//   - A clue is what one such call says. A phase is a run of clues that agree.
//   - A spell is a run of clues without a pause. A handover is a pause after which the bad calls share another value.
//   - A piece is the episode that is made of a phase. Its cuts are the times at which it was parted from the others.
//   - An anchor is the episode that measures the place of a verdict best.
//   - A symptom is an episode that another explains, which is its cause. A [Cause] of a finding is an attribute instead.
//
// What is reported:
//
//   - A group has the episodes of one finding: its members, which have no cause, and their symptoms.
//   - The lead is the first member, which gives the finding its kind and its blame.
//   - Harm is the requests, messages and runs of jobs that failed or waited. It decides the severity.
//   - A standing is a position in the answer: a class such as ongoing or ended, and then the harm.
//   - A sighting is a group that only tells when something has happened.
//   - A window is the minutes of a sighting. An incident that has ended is described from the timeline of its window.
package findings
