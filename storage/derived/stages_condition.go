package derived

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage"
)

// StageCondition returns a TraceQL condition that holds exactly for the spans with one of some stages, or with
// any stage if none is given. It is in parentheses, and uses only stored fields. It does not apply under
// Earlier rules, where no span has a stage.
func StageCondition(stages ...Stage) string {
	wanted := func(s Stage) bool { return len(stages) == 0 || slices.Contains(stages, s) }
	var alternatives []string
	var plainNames []string // of the rules that ask for nothing else, which share one term
	for i, r := range stageRules {
		if !wanted(r.stage) {
			continue
		}
		terms := r.terms()
		for _, earlier := range stageRules[:i] {
			if !wanted(earlier.stage) && earlier.sharesName(r) {
				terms = append(terms, "!"+joined(earlier.terms(), "&&"))
			}
		}
		if len(terms) == 1 {
			plainNames = append(plainNames, r.names...)
		} else {
			alternatives = append(alternatives, joined(terms, "&&"))
		}
	}
	if len(plainNames) > 0 {
		alternatives = slices.Insert(alternatives, 0, nameTerm(plainNames))
	}
	terms := dialectStageTerms(wanted)
	if len(alternatives) > 0 {
		terms = slices.Insert(terms, 0, staged(alternatives))
	}
	if slices.Contains(stages, NoStage) {
		terms = slices.Insert(terms, 0, NoStageCondition())
	}
	switch len(terms) {
	case 0:
		return "(false)"
	case 1:
		return terms[0]
	}
	return joined(terms, "||")
}

// NoStageCondition returns the complement of StageCondition(). It negates the whole, because a missing
// attribute satisfies neither = nor !=.
func NoStageCondition() string { return "(!" + StageCondition() + ")" }

// NoParentStageCondition is NoStageCondition for the parent of a span. It also holds for a span without a parent.
func NoParentStageCondition() string { return toParent.Replace(NoStageCondition()) }

// toParent has every field that the terms of this file use.
var toParent = strings.NewReplacer("name =~ ", "parent.span:name =~ ", "kind = ", "parent.span:kind = ", "status = ", "parent.span:status = ",
	"instrumentation:name = ", "parent.instrumentation:name = ", "(span.", "(parent.span.", " span.", " parent.span.")

// staged returns the condition for the spans that fit one of some rules.
func staged(alternatives []string) string {
	return joined([]string{joined(alternatives, "||"), "!" + neverStaged.term()}, "&&")
}

// terms returns the conditions that a span must all meet to fit the rule.
func (r *stageRule) terms() []string {
	terms := []string{nameTerm(r.names)}
	for m := marks(1); m != 0; m <<= 1 {
		if r.needs&m != 0 {
			terms = append(terms, m.term())
		}
	}
	if r.unless != 0 {
		terms = append(terms, "!"+r.unless.term())
	}
	return terms
}

// sharesName reports whether a span name can belong to both rules.
func (r *stageRule) sharesName(other stageRule) bool {
	for _, a := range r.names {
		for _, b := range other.names {
			if covers(a, b) || covers(b, a) {
				return true
			}
		}
	}
	return false
}

// covers reports whether a name of a rule stands for all that another one does. Names overlap in no other way,
// because each prefix has a space, and no suffix has one.
func covers(name, other string) bool {
	if prefix, ok := strings.CutSuffix(name, "*"); ok {
		return strings.HasPrefix(other, prefix)
	}
	if suffix, ok := strings.CutPrefix(name, "*"); ok {
		return strings.HasSuffix(other, suffix)
	}
	return name == other
}

func nameTerm(names []string) string {
	var patterns []string
	for _, name := range names {
		patterns = append(patterns, strings.Replace(regexp.QuoteMeta(name), `\*`, `[^ ]*`, 1))
	}
	return "name =~ `" + strings.Join(patterns, "|") + "`"
}

// term returns the condition for the spans that have any of the marks.
func (m marks) term() string {
	var terms []string
	for _, t := range markTests {
		if t.mark&m != 0 {
			terms = append(terms, t.term())
		}
	}
	return joined(terms, "||")
}

func (t *markTest) term() string {
	switch {
	case t.field.Of == storage.OfKind:
		return "kind = " + strings.ToLower(ptrace.SpanKind(t.value.Num).String())
	case t.field.Of == storage.OfScopeName:
		return "instrumentation:name = " + strconv.Quote(t.value.Text)
	case t.value.Type == storage.None:
		return "span." + t.field.Key + " != nil"
	}
	return "span." + t.field.Key + " = " + strconv.Quote(t.value.Text)
}

func joined(terms []string, operator string) string {
	return "(" + strings.Join(terms, " "+operator+" ") + ")"
}
