package findings

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"github.com/clewtrace/clew/frontend/incidents/conditions/changes"
	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
	"github.com/clewtrace/clew/frontend/incidents/findings/parts"
	"github.com/clewtrace/clew/frontend/incidents/findings/words"
	"github.com/clewtrace/clew/internal/figure"
	"github.com/clewtrace/clew/storage/derived"
)

// This file decides what a finding says. Package words has the sentences for it.

// Fact is one thing that a finding says.
type Fact = words.Fact

func fact(kind string, values ...string) Fact { return Fact{Kind: kind, Values: values} }

// Clause is a run of facts that make one statement.
type Clause []Fact

func clause(kind string, values ...string) Clause { return Clause{fact(kind, values...)} }

// first returns a clause without the further ones that release 0.6.0 has stored behind it.
func (c Clause) first() Clause {
	for i, f := range c {
		switch f.Kind {
		case "and", "noCause", "aboveAll", "becauseOf", "drainsPool", "otherCallers":
			return c[:i]
		case "down", "versionFails":
			return c[:i+1]
		}
	}
	return c
}

// Facts are what the sentences of a finding need beyond its other fields. They have no tense and no times, so they stay
// true when the finding ends or gets another start. They quote spans. Copies of a finding share them, so nobody may
// modify them.
type Facts struct {
	// Title is what users lose. Fault is what is wrong with the blamed service or dependency, unless Title says that.
	Title Clause `json:"title"`
	Fault Clause `json:"opening,omitempty"`
	// Figures compares a blamed node or zone with the others. Each fact of Evidence is a sentence.
	Figures  Fact   `json:"figures,omitzero"`
	Evidence []Fact `json:"evidence,omitempty"`
	// Cause has a sentence for each thing that is known of the origin.
	Cause []Fact `json:"cause,omitempty"`
	// Effects are the other changes that the incident has brought.
	Effects []Clause `json:"effects,omitempty"`
	// Measured names the calls that the figures cover, if the service, the operation and the dependency of the finding do not.
	Measured string `json:"measured,omitempty"`
	// Exception is the type of the exception that has the finding's Message, unless that names it.
	Exception string `json:"exception,omitempty"`
	// IsEvent is set if the finding is about a moment, and not a period.
	IsEvent bool `json:"isEvent,omitempty"`
	// OfWaits is set if the harm in the background is that of attempts to fetch work.
	OfWaits bool `json:"ofWaits,omitempty"`

	// IsProrated is set by SoFar.
	IsProrated bool `json:"-"`
}

// factsOf returns the facts of a finding that has a group, its statistics and its causes.
func factsOf(f *Finding) *Facts {
	g := f.group
	if g.site != nil {
		return siteFacts(f)
	}
	facts := &Facts{
		Title:    fault(f),
		Measured: g.measuredWords(f),
		Evidence: evidenceFacts(f),
		Cause:    causeFacts(f),
		Effects:  g.effects(),
		IsEvent:  g.ending == endsAsPlanned,
		OfWaits:  g.lead().apart == derived.RoleWait && !g.lead().isStream(),
	}
	if g.isMachineStall {
		return g.machineStallFacts(facts)
	}
	if loss := g.loss(); loss != nil {
		facts.Title, facts.Fault = loss, facts.Title
	}
	return facts
}

// fault says what is wrong with the calls that a finding measures.
func fault(f *Finding) Clause {
	g := f.group
	n := g.naming()
	if version := g.lead().ownVersion; version != "" { // the share of its calls to a dependency says nothing about users
		return clause("failsInVersion", n.who, version)
	}
	if g.lacksOnlySpans() && g.lead().role != whole {
		return clause("silent", g.lead().service.String())
	}
	return headline(f, n)
}

// measuredWords returns Facts.Measured.
func (g *group) measuredWords(f *Finding) string {
	lead := g.lead()
	n := g.naming()
	switch {
	case lead.everything:
		return "all services"
	case n.spans != "":
		return n.spans
	case lead.connects() || lead.ownPool:
		return fmt.Sprintf("attempts of %s to connect to %s", lead.service, words.DependencyLabel(lead.dependency))
	case lead.blamesCaller():
		return fmt.Sprintf("calls from %s to %s", lead.service, f.Peer)
	case f.Origin == Wait && f.Dependency == "": // several callers wait, and the figures are those of one
		return fmt.Sprintf("calls from %s to %s", lead.service, f.Service)
	case f.Dependency == "" && f.Operation == "":
		return n.who
	}
	return ""
}

// headline describes a finding in one clause, by its latest figures.
func headline(f *Finding, n naming) Clause {
	g := f.group
	lead := g.lead()
	who := n.who
	var where Clause
	if lead.part != (parts.Part{}) {
		where = clause("asIs", lead.part.Words())
	}
	switch {
	case g.ending == endsAsPlanned:
		return clause("environmentEnded", g.environment)
	case g.ending == endsAlone && g.environment == "":
		return clause("noEnvironmentSilent")
	case g.ending == endsAlone:
		return clause("allSilent", g.environment)
	case lead.ownPool && f.Kind == Errors:
		return clause("poolFails", words.Percent(f.latest), who, f.Peer)
	case lead.ownPool:
		return clause("poolSlow", who, f.Peer)
	case f.Kind == Errors && lead.connects():
		return clause("connectionsFail", words.Percent(f.latest), n.caller, who)
	case lead.connects():
		return clause("connectionsSlow", n.caller, who)
	case lead.isFailingJob() && f.Dependency == "":
		return clause("runsFail", who)
	case f.Kind == Errors && g.isDead() && f.Dependency != "":
		return clause("down", who)
	case f.Kind == Errors:
		return append(n.share(f.latest, who, fact("fail")), where...)
	case f.Kind == Status:
		return n.share(f.latest, who, lead.statusFact())
	case lead.everything:
		return clause("allSilent")
	case f.Kind == Silent && lead.period > 1:
		return clause("notRun", who)
	case f.Kind == Silent && !f.Down && g.untakenQueue() != "":
		return clause("takesNothing", who, g.untakenQueue())
	case f.Kind == Silent && lead.role == whole && !f.Down:
		return clause("noCalls", who)
	case f.Kind == Silent:
		return clause("silent", who)
	case f.Kind == Traffic && f.latest < f.Before:
		return clause("fewerCalls", who, words.Percent(1-f.latest/f.Before))
	case f.Kind == Traffic:
		return clause("moreCalls", who, words.Times(f.latest/f.Before))
	case f.Kind == Lag:
		return clause("peakLag", who, words.RoughDuration(f.latest), f.Peer)
	case f.Kind == Calls:
		return clause("callsMore", who, cmp.Or(f.Peer, lead.operation), words.Times(f.latest/f.Before))
	case f.Wait != nil && max(f.latest/f.Now, f.Now/f.latest) < changes.MinFactor: // or else its mean is not the present
		return clause("waits", n.caller, who, words.RoughDuration(f.Wait.Now-f.Wait.Before))
	case f.Origin == Wait:
		return clause("waits", n.caller, who)
	case f.Before == 0 || f.latest < (1+minRelevantShare)*f.Before || f.onlyTail && f.latest < changes.MinFactor*f.Before:
		return append(clause("slowerAtTimes", who, n.caller), where...)
	}
	var percentile string
	if f.onlyTail {
		percentile = f.Measure
	}
	if f.Kind == Creep {
		return append(clause("creeps", who, words.Times(f.latest/f.Before), percentile, n.caller), where...)
	}
	return append(clause("slower", who, words.Times(f.latest/f.Before), percentile, n.caller), where...)
}

// failuresOfAllVersions returns the failed share of a service's calls to a dependency.
func failuresOfAllVersions(e *linked, share float64) Fact {
	if e.connects() {
		return fact("allConnectionsFail", words.Percent(share), e.service.String(), words.DependencyLabel(e.dependency))
	}
	return fact("allCallsFail", words.Percent(share), e.service.String(), words.DependencyLabel(e.dependency))
}

// statusFact says what happens to the calls of a condition of the kind Status.
func (e *linked) statusFact() Fact {
	switch code := e.statusCode(); {
	case e.code != 0:
		return fact("getStatus", code)
	case code != "":
		return fact("refusedWith", code)
	}
	return fact("refused")
}

// evidenceFacts says which spans the figures of a finding come from.
func evidenceFacts(f *Finding) (facts []Fact) {
	if f.EstimatedFrom > 0 {
		facts = append(facts, fact("sampled", figure.Count(f.EstimatedFrom)))
	}
	lead := f.group.lead()
	if lead.supersedes {
		facts = append(facts, fact("milder"))
	}
	switch own := len(f.group.own()); {
	case own == 1 || lead.operation == "" || f.Kind == Calls:
	case own == maxOperations:
		facts = append(facts, fact("manyOperations", strconv.Itoa(own), words.OperationWords(lead.operation)))
	default:
		facts = append(facts, fact("operations", strconv.Itoa(own), words.OperationWords(lead.operation)))
	}
	return facts
}

// causeFacts says where and how a finding arises.
func causeFacts(f *Finding) (facts []Fact) {
	add := func(kind string, values ...string) { facts = append(facts, fact(kind, values...)) }
	g := f.group
	lead := g.lead()
	callee := words.DependencyLabel(g.lead().blamed())
	service := lead.service.String()
	switch {
	case lead.thrown != "":
		add("thrown", service)
	case lead.stray:
		add("onTop")
	case lead.isUnanswered():
		add("unanswered", callee)
	case f.Origin == Wait && f.Kind == Errors:
		add("failBetween", words.ListOf(g.callers()), callee)
	case f.Origin == Wait:
		add("lostBetween", words.ListOf(g.callers()), callee)
	case lead.ownVersion != "":
		add("otherVersions", f.Peer)
	case lead.ownPool && isStore(lead.dependency):
		add("notQueries", f.Peer, service)
	case lead.ownPool:
		add("notAnswers", f.Peer, service)
	case lead.callStage == derived.PoolWait:
		add("fromPool", service)
	case g.ending == endsAsPlanned:
		add("temporary")
	case g.ending == endsAlone:
		add("othersSend")
	case lead.what() == Silent && lead.role == whole && !lead.probesFail && g.fleet.isProbed(lead.condition):
		add("probesAnswered")
	case lead.wrapper && lead.withProxies != "":
		add("inProxy", service)
	case lead.everything:
		add("noSpans")
	case g.lacksOnlySpans():
		add("stillCalled")
	case f.Kind == Silent && lead.role == whole && !f.Down:
		add("stillSends")
	case lead.period > 1:
		add("period", words.RoughDuration(float64(lead.period)*g.line.seconds()))
	}
	if g.drainsPool() {
		add("poolDrained", service)
	}
	if seconds, ok := lead.droppedAfter(); ok && lead.thrown == "" {
		add("dropped", service, words.RoughDuration(seconds))
	}
	if names := g.stalledCalls(); len(names) > 0 {
		add("stalled", service, words.ListOf(names))
	}
	if name := g.newOperation(); name != "" {
		add("newOperation", f.Adjective(), name)
	}
	if reason := g.proxyReason(); reason != "" {
		add("responseFlags", reason)
	}
	if slices.ContainsFunc(g.conditions(), func(e *linked) bool { return e.probesFail && e.node() == lead.node() }) {
		add("probesFail", words.DependencyLabel(lead.node()))
	}
	if names := g.operationsOfResolvers(); len(names) > 0 {
		add("graphQL", words.ListOf(names))
	}
	if s := g.timeout(); s != nil {
		add("timeout", words.RoughDuration(float64(s.duration)/1e9))
	}
	if names := g.stoppedToo(); g.ending == mayEnd && len(names) > 0 {
		add("silentToo", words.ListOf(names))
	}
	if steps := lead.from - g.since(); lead.everything && steps > 1 {
		add("stoppedInTurn", words.RoughDuration(float64(steps)*g.line.seconds()))
	}
	if at := slices.IndexFunc(g.symptoms, (*linked).isFailingJob); at >= 0 && !lead.isFailingJob() {
		add("jobFails", g.fleet.nameOf(g.symptoms[at]).who)
	}
	if f.Statement != "" && !slices.ContainsFunc(f.Causes, namesStatement) {
		facts = append(facts, statementFact(f))
	}
	if f.statementsAlike {
		add("statementsAlike")
	}
	return append(facts, g.caveats()...)
}

// statementFact says how many of the affected calls run the statement of a finding.
func statementFact(f *Finding) Fact {
	var adjective string
	if f.Kind != Calls {
		adjective = f.Adjective()
	}
	if f.statementShare >= nearlyAll {
		return fact("statement", adjective)
	}
	return fact("statementShare", words.Percent(f.statementShare), adjective)
}

// effects describes the clearest folded condition of each kind other than the finding's own.
func (g *group) effects() (clauses []Clause) {
	add := func(kind string, values ...string) { clauses = append(clauses, clause(kind, values...)) }
	seen := []Kind{g.lead().what()}
	for _, e := range g.symptoms {
		from, to := g.stepsOf(e)
		if from == to || slices.Contains(seen, e.what()) || e.what() == Silent && e.node() == g.lead().node() {
			continue
		}
		seen = append(seen, e.what())
		n := g.fleet.nameOf(e)
		who := n.who + e.part.Words()
		failing := func() float64 {
			during := g.fleet.sumOf(e.points, func(step int) bool { return step >= from && step < to })
			return during.Share(tally.Failed)
		}
		switch {
		case e.ownVersion != "":
			clauses = append(clauses, Clause{failuresOfAllVersions(e, failing()), fact("onlyInVersion", e.ownVersion)})
		case e.connects() && e.what() == Errors:
			add("alsoConnectionsFail", words.Percent(failing()), e.service.String(), e.dependency.Name)
		case e.connects():
			add("alsoConnectionsSlow", e.service.String(), e.dependency.Name)
		case e.as == Status:
			clauses = append(clauses, n.share(failing(), who, e.statusFact()))
		case e.what() == Errors:
			clauses = append(clauses, n.share(failing(), who, fact("fail")))
		case e.what() == Slow:
			add("alsoSlower", n.caller, who)
		case e.what() == Silent:
			add("noCalls", who)
		case e.what() == Traffic:
			add("alsoTraffic", who, words.RateText(e.before), words.RateText(e.now))
		case e.what() == Lag:
			add("alsoLag", who, words.RoughDuration(e.now), e.dependency.Name)
		case e.what() == Calls:
			add("callsMore", who, cmp.Or(words.DependencyLabel(e.dependency), e.operation), words.Times(e.now/e.before))
		}
	}
	return clauses
}
