// Package words has the English for the facts of a finding, and formats the names and figures in them.
package words

import (
	"os"
	"strconv"
	"strings"
)

// Fact is one thing that a finding says. Kind is a key of Wordings, and Values are the names and figures for its gaps.
type Fact struct {
	Kind   string   `json:"kind"`
	Values []string `json:"values,omitempty"`
}

// Wordings has the English for each kind of fact. A wording has these gaps:
//
//	$1          the first value
//	${q1}       the same in quotes
//	${ from 1}  the same after some words, or nothing if the value is empty
//	${is|was}   the first words while the finding goes on, and the second once it is over
//	$statement  Finding.Statement
//
// Facts are stored. So a wording may change, but a kind keeps the meaning and the order of its values.
var Wordings = map[string]string{
	// Titles, and their parts.
	"asIs":                "$1",
	"inOperation":         " in $1", // only stored incidents have it
	"environmentEnded":    "The environment $1 ended",
	"noEnvironmentSilent": "All services without an environment ${are|were} silent",
	"allSilent":           "All services${ of 1} ${are|were} silent",
	"versionFails":        "$1 ${fails|failed} in version $2", // only stored incidents have it
	"failsInVersion":      "$1 ${fails|failed} in version $2",
	"allCallsFail":        "$1 of all calls from $2 to $3 ${fail|failed}",
	"allConnectionsFail":  "$1 of all attempts to get a connection from $2 to $3 ${fail|failed}",
	"poolFails":           "$1 of the attempts of $2 to get a connection to $3 from its pool ${fail|failed}",
	"poolSlow":            "$1 ${waits|waited} longer for its pool of connections to $2",
	"connectionsFail":     "$1 of the attempts to get a connection${ from 2} to $3 ${fail|failed}",
	"connectionsSlow":     "Getting a connection${ from 1} to $2 ${takes|took} longer",
	"runsFail":            "$1 ${fails|failed} run after run",
	"down":                "$1 ${is|was} down",
	"shareOfCalls":        "$1 of the calls${ from 2} to $3",
	"shareOfSpans":        "$1 of the $2",
	"shareOfRequests":     "$1 of the requests to $2",
	"shareOfMessages":     "$1 of the messages to $2",
	"shareOfRuns":         "$1 of the runs of $2",
	"onTheWay":            " on the way to $1",
	"fail":                " ${fail|failed}",
	"hang":                " ${hang|hung}",
	"getStatus":           " ${get|got} status $1",
	"refused":             " ${are|were} refused",
	"refusedWith":         " ${are|were} refused (status $1)",
	"refusedOrCancelled":  " ${are|were} refused or cancelled",
	"areSlow":             " ${are|were} slow (p95 $1)",
	"takeLonger":          " ${take|took} $1 longer",
	"takeOver":            " ${take|took} over $1",
	"originate":           "The errors ${originate|originated} in $1",
	"notRun":              "$1 ${has|did} not run",
	"takesNothing":        "$1 ${takes|took} nothing from the queue ${q2}",
	"noCalls":             "$1 ${gets|got} no calls",
	"silent":              "$1 ${is|was} silent",
	"fewerCalls":          "$1 ${gets|got} $2 fewer calls",
	"moreCalls":           "$1 ${gets|got} $2 as many calls",
	"lag":                 "$1 ${is|was} $2 behind the queue ${q3}",
	"peakLag":             "$1 ${is|was up to} $2 behind the queue ${q3}",
	"callsMore":           "$1 ${calls|called} $2 $3 as often for each request",
	"waits":               "Calls${ from 1} to $2 ${have|had}${ 3} more network or queue time",
	"slowerAtTimes":       "$1 ${is|was} slower at times${ for 2}",
	"slower":              "$1 ${is|was} $2 slower${ at the 3}${ for 4}",
	"creeps":              "$1 ${has|had} gradually become $2 slower${ at the 3}${ for 4}",

	// Nodes and zones.
	"placeFails":   "Requests to $1 services ${fail|failed}",
	"placeSlow":    "Requests to $1 services ${are|were} slow",
	"placeDown":    "Requests to $1 services ${fail|failed}", // only stored incidents have it
	"inCluster":    "It ${is|was} in the cluster $1.",
	"otherPlaces":  "The same trouble ${is|was} also seen on $1.",
	"failThere":    " ${is|was} at fault: $1 of the calls there ${fail|failed}, and $2 elsewhere.",
	"slowThere":    " ${is|was} at fault: $1 of the calls there ${are|were} slow, and $2 elsewhere.",
	"placeSilent":  " ${is|was} down: its pods ${send|sent} no spans, and calls to their services ${get|got} no answer.",
	"slowAtOnce":   "$1 services ${are|were} slow at the same moment",
	"machineStall": "Calls in $1 slowed down within the same seconds, so a machine that they share seems to have stalled.",

	// Evidence.
	"milder":         "It was milder just before, so it is compared with the normal time before that.",
	"sampled":        "The traffic is sampled, so these are estimates from $1 stored spans.",
	"operations":     "It shows in $1 operations, most clearly in $2.",
	"manyOperations": "It shows in at least $1 operations, most clearly in $2.",

	// The cause.
	"thrown":          "The spans of $1 record an exception but no error status, and their callers ${fail|failed}.",
	"dropped":         "$1 typically ${ends|ended} these requests after $2 without an answer, as when a worker is killed or crashes.",
	"onTop":           "They ${come|came} on top of the usual calls, as those of a crawler do, so no request counts as lost.",
	"unanswered":      "There are no spans of $1 for them: they may not have reached it.",
	"failBetween":     "They fail between $1 and $2, whose own spans do not fail.",
	"lostBetween":     "The time is lost between the spans of $1 and those of $2: in the network, in a proxy, or before $2 accepts the call.",
	"otherVersions":   "The calls of other versions to $1 succeeded at the same time.",
	"notQueries":      "The queries to $1 do not explain it: the pool may be too small, or $2 may hold its connections too long.",
	"notAnswers":      "The answers of $1 do not explain it: the pool may be too small, or $2 may hold its connections too long.",
	"fromPool":        "They take a connection from the pool of $1: either all are in use, or it has trouble opening new ones.",
	"poolDrained":     "As a result, $1 ${waits|waited} for its pool of connections.",
	"temporary":       "It counts as temporary, and other environments still ${send|sent} spans.",
	"othersSend":      "Other environments still ${send|sent} spans, so look at this one and at its collector.",
	"probesAnswered":  "Probes ${are|were} still answered, so look at the network path of the requests.",
	"stalled":         "$1 ${seems|seemed} to stall, as with a blocked event loop or too little CPU. That also ${delays|delayed} its calls to $2.",
	"inProxy":         "It shows in the proxy of $1, and not in the spans of the application.",
	"noSpans":         "No spans ${arrive|arrived} at all, so look at the collector and at the network path to Clew first.",
	"stillCalled":     "Calls to it still ${succeed|succeeded}, so probably only its spans ${are|were} missing.",
	"stillSends":      "It still ${sends|sent} other spans.",
	"period":          "It usually runs every $1.",
	"newOperation":    "Most of the $1 calls ${have|had} the operation $2, which had no calls before.",
	"responseFlags":   "The response flags say that $1.",
	"probesFail":      "The probes of $1 ${keep|kept} failing.",
	"graphQL":         "The GraphQL operations that ${fail|failed} include $1.",
	"timeout":         "Calls ${are|were} cancelled after a timeout, for example after $1.",
	"silentToo":       "Within minutes, $1 fell silent too.",
	"stoppedInTurn":   "They stopped one after another, within $1.",
	"jobFails":        "The job $1 ${fails|failed} run after run.",
	"statement":       "Nearly all of the additional${ 1} calls run $statement.",
	"statementShare":  "About $1 of the additional${ 2} calls run $statement.",
	"statementsAlike": "Nearly all statements of these calls ${are|were} affected alike.",
	"looksSampled":    "As many calls a minute fail or are slow as before, and the others have become fewer. A sampler that writes no weights has this effect.",
	"requestsHang":    "Its requests seem to hang: their child spans arrive, but they never finish.",
	"stepsArrive":     "The requests ${start|started} but ${do|did} not finish: only their child spans ${arrive|arrived}.",
	"podsSilent":      "Some pods of $1 ${finish|finished} no requests, and the others ${do|did} not take those over.",
	"calleeSilent":    "The next step of $1 is a call to $2, which ${answers|answered} nobody.",
	"consumerAbsent":  "Messages were still sent to ${q1}. Either the consumer is stuck, or its spans are lost.",
	"caughtUp":        "The consumer had stopped. Its messages waited in ${q1}, and it took them afterwards.",
	"jobAbsent":       "Either the job does not run, or its spans are lost.",
	"requestsAbsent":  "Either the requests do not reach it, or their spans are lost or dropped by a sampler.",
	"mayHaveMoved":    "The calls may have moved to $1.",

	// Effects, which are always told in the past tense.
	"onlyInVersion":       ", only in version $1",
	"alsoConnectionsFail": "$1 of the attempts of $2 to get a connection to $3 failed",
	"alsoConnectionsSlow": "$1 took longer to get a connection to $2",
	"alsoSlower":          "calls${ from 1} to $2 became slower",
	"alsoTraffic":         "$1 went from $2 to $3",
	"alsoLag":             "$1 fell $2 behind the queue ${q3}",
}

// Voice turns facts into words.
type Voice struct {
	IsPast    bool
	Statement string
}

// Say joins the wordings of some facts.
func (v Voice) Say(facts ...Fact) string {
	var b strings.Builder
	for _, f := range facts {
		b.WriteString(v.Fill(Wordings[f.Kind], f.Values...))
	}
	return b.String()
}

// Fill puts values into the gaps of a wording.
func (v Voice) Fill(wording string, values ...string) string {
	return os.Expand(wording, func(gap string) string { return v.fill(gap, values) })
}

// Sentences returns one for each fact.
func (v Voice) Sentences(facts []Fact) (sentences []string) {
	for _, f := range facts {
		sentences = append(sentences, v.Say(f))
	}
	return sentences
}

func (v Voice) fill(gap string, values []string) string {
	present, past, hasTense := strings.Cut(gap, "|")
	switch {
	case hasTense && v.IsPast:
		return past
	case hasTense:
		return present
	case gap == "statement":
		return v.Statement
	}
	last := len(gap) - 1
	before := gap[:last]
	at := int(gap[last] - '1')
	switch {
	case at < len(values) && before == "q":
		return strconv.Quote(values[at])
	case at < len(values) && values[at] != "":
		return before + values[at]
	}
	return ""
}
