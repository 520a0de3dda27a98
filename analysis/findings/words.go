package findings

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/clewtrace/clew/analysis/findings/tally"
	"github.com/clewtrace/clew/analysis/traffic"
	"github.com/clewtrace/clew/internal/figure"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/semconv"
)

// maxNamed is the maximum number of affected services that a summary names.
const maxNamed = 5

var partWords = map[string]string{semconv.ServiceVersion: " in version ", semconv.CloudRegion: " in ", semconv.K8sPod: " on pod ", semconv.HostName: " on host ", revisionKey: " in version "}

func (p part) words() string { return partWords[p.key] + p.value }

func dependencyLabel(n rollups.Node) string {
	return traffic.Service{Name: n.Name, Namespace: n.Namespace}.String()
}

// title names the route that people know. If the figures are those of a span within it, it says so.
func title(f *Finding) string {
	g := f.group
	n := g.naming()
	route := g.route()
	if route == nil {
		return headline(f, n)
	}
	lead := g.lead()
	requests := g.fleet.sumOf(route.points, lead.inBaseline).Calls
	if f.Kind == Errors && !g.fleet.areAll(g.measured(), requests) { // the share is not one of the route's calls
		n.who = fmt.Sprintf("%s (%s, in %s)", dependencyLabel(lead.node()), route.operation, operationWords(lead.operation))
		return headline(f, n)
	}
	n.who = fmt.Sprintf("%s (%s)", dependencyLabel(lead.node()), route.operation)
	return headline(f, n) + " in " + operationWords(lead.operation)
}

// tense returns the first word while a finding is ongoing, and the second once it is over.
func (f *Finding) tense(ongoing, over string) string {
	if f.Until != 0 {
		return over
	}
	return ongoing
}

// headline describes a finding in one clause.
func headline(f *Finding, n naming) string {
	g := f.group
	lead := g.lead()
	who, is, fail, where := n.who, f.tense("is", "was"), f.tense("fail", "failed"), lead.part.words()
	if g.drainsPool() {
		where += fmt.Sprintf(", so %s %s for its pool of connections", lead.service, f.tense("waits", "waited"))
	}
	switch {
	case g.ending == endsAsPlanned:
		return fmt.Sprintf("The environment %s ended", g.environment)
	case g.ending == endsAlone && g.environment == "":
		return fmt.Sprintf("All services without an environment %s silent", f.tense("are", "were"))
	case g.ending == endsAlone:
		return fmt.Sprintf("All services of %s %s silent", g.environment, f.tense("are", "were"))
	case lead.ownVersion != "":
		return fmt.Sprintf("%s %s in version %s: %s", who, f.tense("fails", "failed"), lead.ownVersion, failuresOfAllVersions(lead, f.Now, fail))
	case lead.ownPool && f.Kind == Errors:
		return fmt.Sprintf("%s of the attempts of %s to get a connection to %s from its pool %s", percent(f.Now), who, f.Peer, fail)
	case lead.ownPool:
		return fmt.Sprintf("%s %s longer for its pool of connections to %s", who, f.tense("waits", "waited"), f.Peer)
	case f.Kind == Errors && lead.connects():
		return fmt.Sprintf("%s of the attempts to get a connection%s to %s %s", percent(f.Now), n.from(), who, fail)
	case lead.connects():
		return fmt.Sprintf("Getting a connection%s to %s %s longer", n.from(), who, f.tense("takes", "took"))
	case lead.isFailingJob() && f.Dependency == "":
		return fmt.Sprintf("%s %s run after run", who, f.tense("fails", "failed"))
	case f.Kind == Errors && g.isDead() && f.Dependency != "":
		return fmt.Sprintf("%s %s down: %s", who, is, n.share(f.Now, "it", fail))
	case f.Kind == Errors:
		return n.share(f.Now, who, fail) + where
	case f.Kind == Status:
		return n.share(f.Now, who, lead.statusWords(f.tense("get", "got"), f.tense("are", "were")))
	case lead.everything:
		return "All services " + f.tense("are", "were") + " silent"
	case f.Kind == Silent && lead.period > 1:
		return who + f.tense(" has not run", " did not run")
	case f.Kind == Silent && !f.Down && g.untakenQueue() != "":
		return fmt.Sprintf("%s %s nothing from the queue %q", who, f.tense("takes", "took"), g.untakenQueue())
	case f.Kind == Silent && lead.role == whole && !f.Down:
		return fmt.Sprintf("%s %s no calls", who, f.tense("gets", "got"))
	case f.Kind == Silent:
		return fmt.Sprintf("%s %s silent", who, is)
	case f.Kind == Traffic && f.Now < f.Before:
		return fmt.Sprintf("%s %s %s fewer calls", who, f.tense("gets", "got"), percent(1-f.Now/f.Before))
	case f.Kind == Traffic:
		return fmt.Sprintf("%s %s %s as many calls", who, f.tense("gets", "got"), times(f.Now/f.Before))
	case f.Kind == Lag:
		return fmt.Sprintf("%s %s %s behind the queue %q", who, f.tense("is", "was up to"), roughDuration(f.Now), f.Peer)
	case f.Kind == Calls:
		return fmt.Sprintf("%s %s %s %s as often for each request", who, f.tense("calls", "called"), cmp.Or(f.Peer, lead.operation), times(f.Now/f.Before))
	case f.Wait != nil:
		return fmt.Sprintf("Calls%s to %s %s %s more network or queue time", n.from(), who, f.tense("have", "had"), roughDuration(f.Wait.Now-f.Wait.Before))
	case f.Origin == Wait:
		return fmt.Sprintf("Calls%s to %s %s more network or queue time", n.from(), who, f.tense("have", "had"))
	case f.Before == 0 || f.Now < 1.15*f.Before:
		return fmt.Sprintf("%s %s slower at times%s%s", who, is, n.forCaller(), where)
	}
	slower := times(f.Now/f.Before) + " slower"
	if f.onlyTail {
		slower += " at the " + f.Measure
	}
	if f.Kind == Creep {
		return fmt.Sprintf("%s %s gradually become %s%s%s", who, f.tense("has", "had"), slower, n.forCaller(), where)
	}
	return fmt.Sprintf("%s %s %s%s%s", who, is, slower, n.forCaller(), where)
}

// failuresOfAllVersions returns a clause about the failed share of a service's calls to a dependency.
func failuresOfAllVersions(e *episode, share float64, fail string) string {
	calls := "calls"
	if e.connects() {
		calls = "attempts to get a connection"
	}
	return fmt.Sprintf("%s of all %s from %s to %s %s", percent(share), calls, e.service, dependencyLabel(e.dependency), fail)
}

func times(factor float64) string {
	if factor >= 2.95 {
		return fmt.Sprintf("%.0f times", factor)
	}
	return fmt.Sprintf("%g times", math.Round(10*factor)/10)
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
	case f.group != nil && f.group.ending == endsAsPlanned:
		return "at " + clock(f.Since)
	case f.Until != 0:
		return "from " + clock(f.Since) + " to " + clock(f.Until)
	}
	return "since " + clock(f.Since)
}

// summary describes a finding in full sentences.
func summary(f *Finding, now time.Time) string {
	lead := f.group.lead()
	n := f.group.naming()
	switch {
	case f.Dependency != "" && n.caller == "":
		n.who = fmt.Sprintf("%s (%s of %s)", dependencyLabel(lead.blamed()), roleOf(lead.blamed()), lead.service)
	case f.Operation != "" && !lead.blamesCaller() && (lead.role != whole || f.Kind != Silent):
		n.who = fmt.Sprintf("%s (%s)", dependencyLabel(lead.node()), operationWords(f.Operation))
	}
	var b strings.Builder
	fmt.Fprintf(&b, "%s %s UTC%s", headline(f, n), f.when(now), figures(f))
	if f.EstimatedFrom > 0 {
		fmt.Fprintf(&b, " The traffic is sampled, so these are estimates from %s stored spans.", figure.Count(f.EstimatedFrom))
	}
	if own := len(f.group.own()); own > 1 && lead.operation != "" && f.Kind != Calls {
		count := strconv.Itoa(own)
		if own == maxOperations {
			count = "at least " + count
		}
		fmt.Fprintf(&b, " It shows in %s operations, most clearly in %s.", count, operationWords(lead.operation))
	}
	b.WriteString(causeSentences(f, adjectiveOf(f.Kind)))
	if f.Message != "" {
		fmt.Fprintf(&b, " The most common error is %q.", f.Message)
	}
	for _, sentence := range f.Details {
		b.WriteString(" " + sentence)
	}
	return b.String() + sufferingSentence(f)
}

// sufferingSentence returns the end of a summary, with a space before it.
func sufferingSentence(f *Finding) string {
	if len(f.Suffering) == 0 {
		return ""
	}
	return fmt.Sprintf(" Callers that suffer from it: %s.", listOf(f.Suffering))
}

// causeSentences describes the causes of a finding, with a space before each sentence. adjective describes the
// affected calls, as "slow" does.
func causeSentences(f *Finding, adjective string) string {
	var b strings.Builder
	for _, c := range f.Causes {
		calls, others, sample := "the "+adjective+" calls", "the others", ""
		if c.Operation != "" {
			calls += " to " + operationWords(c.Operation)
		}
		if c.Changed {
			others = "the calls before"
		}
		if c.Minutes > 0 {
			sample = fmt.Sprintf(", in a sample of %d minutes", c.Minutes)
		}
		share := percent(c.Affected) // may begin with a word
		fmt.Fprintf(&b, " %s of %s have %s, and %s of %s%s.", strings.ToUpper(share[:1])+share[1:], calls, c.Condition, percent(c.Others), others, sample)
	}
	return b.String()
}

// statusWords says what happens to the calls of an episode of the kind Status, with one of two verbs.
func (e *episode) statusWords(get, are string) string {
	switch code := e.statusCode(); {
	case e.code != 0:
		return get + " status " + code
	case code != "":
		return are + " refused (status " + code + ")"
	}
	return are + " refused"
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

// figures completes the first sentence of a summary.
func figures(f *Finding) string {
	lead, is := f.group.lead(), f.tense("is", "was")
	calls := "calls"
	if lead.callStage != derived.NoStage {
		calls = lead.operation + " spans"
	}
	before := "before it was"
	if lead.supersedes { // its baseline is older than the milder episode
		before = "it was milder just before, and is normally"
	}
	if lead.isFailingJob() && f.Dependency == "" {
		return figure.Sprintf(": %.0f of %d runs failed; %s %s.", f.Now*float64(f.Calls), f.Calls, before, percent(f.Before))
	}
	switch f.Kind {
	case Errors, Status:
		return figure.Sprintf(", of %d %s; %s %s.", f.Calls, calls, before, percent(f.Before))
	case Silent:
		if lead.period > 1 {
			return "."
		}
		return fmt.Sprintf("; before there were %s.", rateText(f.Before))
	case Traffic:
		return fmt.Sprintf(": %s, and before there were %s.", rateText(f.Now), rateText(f.Before))
	case Lag:
		return fmt.Sprintf(": that %s the shortest wait among its messages.", is)
	case Calls:
		return fmt.Sprintf(": %s calls, and before it was %s.", rounded(f.Now, 2), rounded(f.Before, 2))
	}
	if f.Origin == Wait && lead.role != answered {
		calls = fmt.Sprintf("%s spans of %s", lead.operation, lead.service)
	} else if f.Origin == Wait {
		calls += " from " + lead.service.String()
	}
	return figure.Sprintf(": the %s of %d %s %s %s, and %s %s.", f.Measure, f.Calls, calls, is, figure.Duration(f.Now*1e9), before, figure.Duration(f.Before*1e9))
}

// details returns the sentences about the origin of a finding, its harm and its other effects.
func details(f *Finding) (sentences []string) {
	add := func(format string, args ...any) { sentences = append(sentences, fmt.Sprintf(format, args...)) }
	g := f.group
	lead, callee := g.lead(), dependencyLabel(g.lead().blamed())
	switch {
	case lead.thrown != "":
		add("The spans of %s record an exception but no error status, and their callers %s.", lead.service, f.tense("fail", "failed"))
	case lead.stray:
		add("They %s on top of the usual calls, as those of a crawler do, so no request counts as lost.", f.tense("come", "came"))
	case lead.isUnanswered():
		add("There are no spans of %s for them: they may not have reached it.", callee)
	case f.Origin == Wait && f.Kind == Errors:
		add("They fail between %s and %s, whose own spans do not fail.", listOf(g.callers()), callee)
	case f.Origin == Wait:
		add("The time is lost between the spans of %s and those of %s: in the network, in a proxy, or before %s accepts the call.", listOf(g.callers()), callee, callee)
	case lead.ownVersion != "":
		add("The calls of other versions to %s succeeded at the same time.", f.Peer)
	case lead.ownPool:
		calls := "queries to"
		if !isStore(lead.dependency) {
			calls = "answers of"
		}
		add("The %s %s do not explain it: the pool may be too small, or %s may hold its connections too long.", calls, f.Peer, lead.service)
	case lead.callStage == derived.PoolWait:
		add("They take a connection from the pool of %s: either all are in use, or it has trouble opening new ones.", lead.service)
	case g.ending == endsAsPlanned:
		add("It counts as temporary, and other environments still %s spans.", f.tense("send", "sent"))
	case g.ending == endsAlone:
		add("Other environments still %s spans, so look at this one and at its collector.", f.tense("send", "sent"))
	case lead.what() == Silent && lead.role == whole && !lead.probesFail && g.fleet.isProbed(lead):
		add("Probes %s still answered, so look at the way that requests take.", f.tense("are", "were"))
	case lead.wrapper && lead.withProxies != "":
		add("It shows in the proxy of %s, and not in the spans of the application.", lead.service)
	case lead.everything:
		add("No spans %s at all, so look at the collector and at the way to Clew first.", f.tense("arrive", "arrived"))
	case lead.stillCalled:
		add("Calls to it still %s, so probably only its spans %s missing.", f.tense("succeed", "succeeded"), f.tense("are", "were"))
	case f.Kind == Silent && lead.role == whole && !f.Down:
		add("It still %s other spans.", f.tense("sends", "sent"))
	case lead.period > 1:
		add("It usually runs every %s.", roughDuration(float64(lead.period)*g.line.seconds()))
	}
	if name := g.newOperation(); name != "" {
		add("Most of the %s calls %s the operation %s, which had no calls before.", adjectiveOf(f.Kind), f.tense("have", "had"), name)
	}
	if reason := g.proxyReason(); reason != "" {
		add("The response flags say that %s.", reason)
	}
	if slices.ContainsFunc(g.episodes(), func(e *episode) bool { return e.probesFail && e.node() == lead.node() }) {
		add("The probes of %s %s failing.", dependencyLabel(lead.node()), f.tense("keep", "kept"))
	}
	if names := g.hidingOperations(); len(names) > 0 {
		add("The GraphQL operations that %s include %s.", f.tense("fail", "failed"), listOf(names))
	}
	if s := g.timeout(); s != nil {
		add("Calls %s cancelled after a timeout, for example after %s.", f.tense("are", "were"), roughDuration(float64(s.duration)/1e9))
	}
	if names := g.stoppedToo(); g.ending == mayEnd && len(names) > 0 {
		add("Within minutes, %s fell silent too.", listOf(names))
	}
	if steps := lead.from - g.since(); lead.everything && steps > 1 {
		add("They stopped one after another, within %s.", roughDuration(float64(steps)*g.line.seconds()))
	}
	if at := slices.IndexFunc(g.symptoms, (*episode).isFailingJob); at >= 0 && !lead.isFailingJob() {
		add("The job %s %s run after run.", g.fleet.nameOf(g.symptoms[at]).who, f.tense("fails", "failed"))
	}
	if f.Statement != "" && !slices.ContainsFunc(f.Causes, namesStatement) {
		sentences = append(sentences, statementSentence(f))
	}
	if f.statementsAlike {
		add("Nearly all statements of these calls %s affected alike.", f.tense("are", "were"))
	}
	sentences = append(sentences, g.caveats()...)
	sentences = append(sentences, f.harmSentences()...)
	if effects := g.effects(); len(effects) > 0 {
		add("At the same time, %s.", strings.Join(effects, "; "))
	}
	return sentences
}

func (f *Finding) harmSentences() []string {
	if f.Harm == nil {
		return nil
	}
	counted := cmp.Or(f.Counted, &Counts{})
	background := "messages or runs of jobs"
	const ofWaits = "attempts to fetch work"
	if f.group != nil && f.group.lead().apart == derived.RoleWait && !f.group.lead().isStream() || strings.Contains(f.Summary, ofWaits) { // a copy has no group
		background = ofWaits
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

// maxEffects is the number of other kinds of change that a finding mentions.
const maxEffects = 3

// effects describes the clearest folded episode of each kind other than the finding's own.
func (g *group) effects() (clauses []string) {
	seen := []Kind{g.lead().what()}
	for _, e := range g.symptoms {
		from, to := g.stepsOf(e)
		if from == to || slices.Contains(seen, e.what()) || len(clauses) == maxEffects || e.what() == Silent && e.node() == g.lead().node() {
			continue
		}
		seen = append(seen, e.what())
		n := g.fleet.nameOf(e)
		who := n.who + e.part.words()
		failing := func() float64 {
			during := g.fleet.sumOf(e.points, func(step int) bool { return step >= from && step < to })
			return during.Share(tally.Failed)
		}
		switch {
		case e.ownVersion != "":
			clauses = append(clauses, failuresOfAllVersions(e, failing(), "failed")+", only in version "+e.ownVersion)
		case e.connects() && e.what() == Errors:
			clauses = append(clauses, fmt.Sprintf("%s of the attempts of %s to get a connection to %s failed", percent(failing()), e.service, e.dependency.Name))
		case e.connects():
			clauses = append(clauses, fmt.Sprintf("%s took longer to get a connection to %s", e.service, e.dependency.Name))
		case e.as == Status:
			clauses = append(clauses, n.share(failing(), who, e.statusWords("got", "were")))
		case e.what() == Errors:
			clauses = append(clauses, n.share(failing(), who, "failed"))
		case e.what() == Slow:
			clauses = append(clauses, fmt.Sprintf("calls%s to %s became slower", n.from(), who))
		case e.what() == Silent:
			clauses = append(clauses, who+" got no calls")
		case e.what() == Traffic:
			clauses = append(clauses, fmt.Sprintf("%s went from %s to %s", who, rateText(e.before), rateText(e.now)))
		case e.what() == Lag:
			clauses = append(clauses, fmt.Sprintf("%s fell %s behind the queue %q", who, roughDuration(e.now), e.dependency.Name))
		case e.what() == Calls:
			clauses = append(clauses, fmt.Sprintf("%s called %s %s as often for each request", who, cmp.Or(dependencyLabel(e.dependency), e.operation), times(e.now/e.before)))
		}
	}
	return clauses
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
