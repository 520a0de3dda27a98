package findings

import (
	"cmp"
	"fmt"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/clewtrace/clew/analysis/traffic"
	"github.com/clewtrace/clew/internal/figure"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/semconv"
)

// wordings has the English for each kind of fact. A wording has these gaps:
//
//	$1          the first value
//	${q1}       the same in quotes
//	${ from 1}  the same after some words, or nothing if the value is empty
//	${is|was}   the first words while the finding goes on, and the second once it is over
//	$statement  Finding.Statement
//
// Facts are stored. So a wording may change, but a kind keeps the meaning and the order of its values.
var wordings = map[string]string{
	// Titles, and their parts.
	"asIs":                "$1",
	"inOperation":         " in $1",
	"and":                 "; ",
	"noCause":             "; no cause found",
	"drainsPool":          ", so $1 ${waits|waited} for its pool of connections",
	"environmentEnded":    "The environment $1 ended",
	"noEnvironmentSilent": "All services without an environment ${are|were} silent",
	"allSilent":           "All services${ of 1} ${are|were} silent",
	"versionFails":        "$1 ${fails|failed} in version $2: ",
	"allCallsFail":        "$1 of all calls from $2 to $3 ${fail|failed}",
	"allConnectionsFail":  "$1 of all attempts to get a connection from $2 to $3 ${fail|failed}",
	"poolFails":           "$1 of the attempts of $2 to get a connection to $3 from its pool ${fail|failed}",
	"poolSlow":            "$1 ${waits|waited} longer for its pool of connections to $2",
	"connectionsFail":     "$1 of the attempts to get a connection${ from 2} to $3 ${fail|failed}",
	"connectionsSlow":     "Getting a connection${ from 1} to $2 ${takes|took} longer",
	"runsFail":            "$1 ${fails|failed} run after run",
	"down":                "$1 ${is|was} down: ",
	"shareOfCalls":        "$1 of the calls${ from 2} to $3",
	"shareOfSpans":        "$1 of the $2",
	"shareOfRequests":     "$1 of the requests to $2",
	"shareOfMessages":     "$1 of the messages to $2",
	"shareOfRuns":         "$1 of the runs of $2",
	"onTheWay":            " on the way to $1",
	"fail":                " ${fail|failed}",
	"becauseOf":           " because of $1",
	"getStatus":           " ${get|got} status $1",
	"refused":             " ${are|were} refused",
	"refusedWith":         " ${are|were} refused (status $1)",
	"refusedOrCancelled":  " ${are|were} refused or cancelled",
	"takeOver":            " ${take|took} over $1",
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
	"placeFails":  "Requests to $1 services ${fail|failed} because of $2 $3${ of cluster 4}",
	"placeSlow":   "Requests to $1 services ${are|were} slow because of $2 $3${ of cluster 4}",
	"placeDown":   "Requests to $1 services ${fail|failed} because $2 $3${ of cluster 4} ${is|was} down",
	"failThere":   ": $1 of the calls there ${fail|failed}, and $2 elsewhere.",
	"slowThere":   ": $1 of the calls there ${are|were} slow, and $2 elsewhere.",
	"placeSilent": ": its pods ${send|sent} no spans, and calls to their services ${get|got} no answer.",

	// Figures, and other evidence.
	"noFigures":      ".",
	"ofRuns":         ": $1 of $2 runs failed; $3 $4.",
	"ofCalls":        ", of $1 $2; $3 $4.",
	"ofEntry":        ", of $1; before it was $2.",
	"ofNewEntry":     ", of $1; there is no healthy time to compare with.",
	"rateBefore":     "; before there were $1.",
	"rateExpected":   "; at least $1 were expected.",
	"rates":          ": $1, and before there were $2.",
	"shortestWait":   ": that ${is|was} the shortest wait among its messages.",
	"perRequest":     ": $1 calls, and before it was $2.",
	"durations":      ": the $1 of $2 $3 ${is|was} $4, and $5 $6.",
	"sampled":        "The traffic is sampled, so these are estimates from $1 stored spans.",
	"operations":     "It shows in $1 operations, most clearly in $2.",
	"manyOperations": "It shows in at least $1 operations, most clearly in $2.",

	// The cause.
	"thrown":          "The spans of $1 record an exception but no error status, and their callers ${fail|failed}.",
	"onTop":           "They ${come|came} on top of the usual calls, as those of a crawler do, so no request counts as lost.",
	"unanswered":      "There are no spans of $1 for them: they may not have reached it.",
	"failBetween":     "They fail between $1 and $2, whose own spans do not fail.",
	"lostBetween":     "The time is lost between the spans of $1 and those of $2: in the network, in a proxy, or before $2 accepts the call.",
	"otherVersions":   "The calls of other versions to $1 succeeded at the same time.",
	"notQueries":      "The queries to $1 do not explain it: the pool may be too small, or $2 may hold its connections too long.",
	"notAnswers":      "The answers of $1 do not explain it: the pool may be too small, or $2 may hold its connections too long.",
	"fromPool":        "They take a connection from the pool of $1: either all are in use, or it has trouble opening new ones.",
	"temporary":       "It counts as temporary, and other environments still ${send|sent} spans.",
	"othersSend":      "Other environments still ${send|sent} spans, so look at this one and at its collector.",
	"probesAnswered":  "Probes ${are|were} still answered, so look at the way that requests take.",
	"stalled":         "$1 ${seems|seemed} to stall, as with a blocked event loop or too little CPU. That also ${delays|delayed} its calls to $2.",
	"inProxy":         "It shows in the proxy of $1, and not in the spans of the application.",
	"noSpans":         "No spans ${arrive|arrived} at all, so look at the collector and at the way to Clew first.",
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
	"requestsHang":    "Its requests seem to hang: spans within them arrive, but their own do not.",
	"consumerAbsent":  "Messages were still sent to ${q1}. Either the consumer is stuck, or its spans are lost.",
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

// voice turns facts into words.
type voice struct {
	isPast    bool
	statement string
}

func (v voice) say(facts ...Fact) string {
	var b strings.Builder
	for _, f := range facts {
		b.WriteString(os.Expand(wordings[f.Kind], func(gap string) string { return v.fill(gap, f.Values) }))
	}
	return b.String()
}

// sentences returns one for each fact.
func (v voice) sentences(facts []Fact) (sentences []string) {
	for _, f := range facts {
		sentences = append(sentences, v.say(f))
	}
	return sentences
}

func (v voice) fill(gap string, values []string) string {
	present, past, hasTense := strings.Cut(gap, "|")
	switch {
	case hasTense && v.isPast:
		return past
	case hasTense:
		return present
	case gap == "statement":
		return v.statement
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

// hasWords reports whether this release knows all kinds of some facts, which may be nil. A later one may have stored them.
func (facts *Facts) hasWords() bool {
	if facts == nil {
		return false
	}
	all := slices.Concat(facts.Title, facts.Opening, Clause{facts.Figures}, facts.Evidence, facts.Cause, slices.Concat(facts.Effects...))
	return !slices.ContainsFunc(all, func(f Fact) bool { return wordings[f.Kind] == "" })
}

// Describe writes Title, Summary and Details from the facts and the other fields, for a reader at a time. Call it last,
// before a finding is shown or sent. A finding without facts keeps the sentences that it has.
func (f *Finding) Describe(now time.Time) {
	if !f.Facts.hasWords() {
		return
	}
	v := voice{isPast: f.Until != 0, statement: strconv.Quote(f.Statement)}
	f.Title = v.say(f.Facts.Title...)
	f.ShortDetails = nil
	if f.Facts.isProrated {
		f.Details = append(f.harmSentences(), "Its figures up to the end of this time range are estimated from those of its whole time.")
		f.Summary = fmt.Sprintf("%s %s UTC. %s", f.Title, f.when(time.Time{}), strings.Join(f.Details, " "))
		return
	}
	evidence := f.evidenceSentences(v, now)
	cause := f.originSentences(v)
	impact := f.impactSentences()
	f.Details = slices.Concat(cause, impact)
	f.Summary = strings.Join(slices.Concat(evidence, f.causeSentences(), f.Details, f.sufferingSentences()), " ")
	v.statement = "the statement below"
	if short := f.originSentences(v); !slices.Equal(short, cause) {
		f.ShortDetails = slices.Concat(short, impact)
	}
}

// evidenceSentences says what has changed, when, and by how much.
func (f *Finding) evidenceSentences(v voice, now time.Time) []string {
	opening := cmp.Or(v.say(f.Facts.Opening...), v.say(f.Facts.Title...))
	first := fmt.Sprintf("%s %s UTC%s", opening, f.when(now), v.say(f.Facts.Figures))
	return append([]string{first}, v.sentences(f.Facts.Evidence)...)
}

// when returns the time of a finding in words. Times include the date unless they are on the same day as now.
func (f *Finding) when(now time.Time) string {
	clock := func(ms int64) string {
		t := time.UnixMilli(ms).UTC()
		if t.Format(time.DateOnly) == now.UTC().Format(time.DateOnly) {
			return t.Format("15:04")
		}
		return t.Format("2006-01-02 15:04")
	}
	switch {
	case f.Facts.IsEvent:
		return "at " + clock(f.Since)
	case f.Until != 0:
		return "from " + clock(f.Since) + " to " + clock(f.Until)
	}
	return "since " + clock(f.Since)
}

// causeSentences says what the affected calls have in common: their attributes, and their error.
func (f *Finding) causeSentences() (sentences []string) {
	for _, c := range f.Causes {
		calls := "the " + adjectiveOf(f.Kind) + " calls"
		others := "the others"
		sample := ""
		if c.Operation != "" {
			calls += " to " + operationWords(c.Operation)
		}
		if c.Changed {
			others = "the calls before"
		}
		if c.Minutes > 0 {
			sample = fmt.Sprintf(", in a sample of %d minutes", c.Minutes)
		}
		if c.Flag != "" {
			const words = "The feature flag %q is %q for %s of %s, and for %s of %s, in a sample of %d calls that evaluated it."
			sentences = append(sentences, fmt.Sprintf(words, c.Flag, c.Value, percent(c.Affected), calls, percent(c.Others), others, c.Sampled))
			continue
		}
		share := percent(c.Affected) // may begin with a word
		share = strings.ToUpper(share[:1]) + share[1:]
		sentences = append(sentences, fmt.Sprintf("%s of %s have %s, and %s of %s%s.", share, calls, c.Condition, percent(c.Others), others, sample))
	}
	switch {
	case f.Message == "":
	case f.Provisional:
		sentences = append(sentences, fmt.Sprintf("One of the errors is %q.", f.Message))
	default:
		sentences = append(sentences, fmt.Sprintf("The most common error is %q.", f.Message))
	}
	if f.Message != "" && f.RootCause != "" {
		sentences = append(sentences, fmt.Sprintf("Its root cause is %q.", f.RootCause))
	}
	return sentences
}

// originSentences says where and how a finding arises.
func (f *Finding) originSentences(v voice) []string {
	if f.SaysWhyMinor() {
		return []string{f.WhyMinor.Text}
	}
	return v.sentences(f.Facts.Cause)
}

// SaysWhyMinor reports whether the summary of a finding has the text of WhyMinor.
func (f *Finding) SaysWhyMinor() bool { return f.Provisional && f.WhyMinor != nil && f.Facts != nil }

// impactSentences describes the harm of a finding, and its other effects.
func (f *Finding) impactSentences() []string {
	var effects []string
	for _, effect := range f.Facts.Effects {
		effects = append(effects, voice{isPast: true}.say(effect...))
	}
	if len(effects) == 0 {
		return f.harmSentences()
	}
	return append(f.harmSentences(), fmt.Sprintf("At the same time, %s.", strings.Join(effects, "; ")))
}

func (f *Finding) sufferingSentences() []string {
	if f.Place != nil { // each team looks for its own
		names := slices.Sorted(slices.Values(append([]string{f.Service}, f.Suffering...)))
		return []string{fmt.Sprintf("Services that suffer from it: %s.", strings.Join(names, ", "))}
	}
	if len(f.Suffering) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("Callers that suffer from it: %s.", listOf(f.Suffering))}
}

func (f *Finding) harmSentences() []string {
	if f.Harm == nil {
		return nil
	}
	counted := cmp.Or(f.Counted, &Counts{})
	background := "messages or runs of jobs"
	if f.Facts.OfWaits {
		background = "attempts to fetch work"
	}
	return slices.Concat(f.Harm.sentences(counted, "requests"), f.Harm.Background.sentences(cmp.Or(counted.Background, &Counts{}), background))
}

// sentences describes a harm, which may be nil. what names the things that it counts. A count replaces its estimate
// if the two are within a fifth. Otherwise it includes many calls that go wrong anyway, or misses small delays.
func (h *Harm) sentences(counted *Counts, what string) (sentences []string) {
	number := func(estimate float64, count *int) string {
		if count != nil && math.Abs(float64(*count)-estimate) <= float64(*count)/5+1 {
			return figure.Count(*count)
		}
		return "About " + figure.Rounded(estimate, 2)
	}
	if h != nil && h.Lost > 1 {
		sentences = append(sentences, fmt.Sprintf("%s %s failed because of it.", number(h.Lost, counted.Lost), what))
	}
	if h != nil && h.Delayed > 1 && h.delay() >= minDelay {
		sentences = append(sentences, fmt.Sprintf("%s %s took %s longer.", number(h.Delayed, counted.Delayed), what, roughDuration(h.delay())))
	}
	return sentences
}

// maxNamed is the maximum number of affected services that a summary names.
const maxNamed = 5

var partWords = map[string]string{semconv.ServiceVersion: " in version ", semconv.CloudRegion: " in ", semconv.K8sPod: " on pod ", semconv.HostName: " on host ", revisionKey: " in version "}

func (p part) words() string { return partWords[p.key] + p.value }

func dependencyLabel(n rollups.Node) string {
	return traffic.Service{Name: n.Name, Namespace: n.Namespace}.String()
}

func times(factor float64) string {
	if factor >= 2.95 {
		return fmt.Sprintf("%.0f times", factor)
	}
	return fmt.Sprintf("%g times", math.Round(10*factor)/10)
}

// adjectiveOf returns the word for the affected calls of a kind of finding.
func adjectiveOf(k Kind) string {
	return cmp.Or(map[Kind]string{Errors: "failed", Slow: "slow", Creep: "slow"}[k], "affected")
}

func listOf(names []string) string {
	if len(names) > maxNamed {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:maxNamed], ", "), len(names)-maxNamed)
	}
	return strings.Join(names, ", ")
}

// rounded formats a number with some significant digits.
func rounded(value float64, digits int) string {
	value, _ = strconv.ParseFloat(strconv.FormatFloat(value, 'g', digits, 64), 64) // cannot fail on FormatFloat's output
	return strconv.FormatFloat(value, 'f', -1, 64)
}

func rateText(perSecond float64) string {
	switch { // from 2 on, so that the plural is right
	case perSecond >= 2:
		return figure.Rounded(perSecond, 2) + " calls a second"
	case perSecond >= 2.0/60:
		return rounded(60*perSecond, 2) + " calls a minute"
	}
	return rounded(3600*perSecond, 2) + " calls an hour"
}

// roughDuration formats an estimate for a reader.
func roughDuration(seconds float64) string {
	switch {
	case seconds < 0.995:
		return rounded(seconds*1e3, 2) + " ms"
	case seconds < 120:
		return rounded(seconds, 2) + " s"
	case seconds < 7200:
		return rounded(seconds/60, 2) + " minutes"
	}
	return rounded(seconds/3600, 2) + " hours"
}

func roleOf(n rollups.Node) string {
	if n.Kind == rollups.Service || n.Kind == rollups.External {
		return "a dependency"
	}
	return "a " + n.Kind.String()
}

// percent formats a share. It gives 0 % and 100 % only for exactly none and all.
func percent(share float64) string {
	switch p := 100 * share; {
	case p > 0 && p < 0.1:
		return "under 0.1 %"
	case p > 99.5 && p < 100:
		return "over 99 %"
	case p < 3:
		return strconv.FormatFloat(math.Round(10*p)/10, 'f', -1, 64) + " %"
	default:
		return fmt.Sprintf("%.0f %%", p)
	}
}

// durationText formats a TraceQL duration with three significant digits.
func durationText(seconds float64) string {
	value, unit := seconds, "s"
	switch {
	case seconds < 1e-3:
		value, unit = seconds*1e6, "us"
	case seconds < 1:
		value, unit = seconds*1e3, "ms"
	}
	return rounded(value, 3) + unit
}
