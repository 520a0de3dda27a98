package limits

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/clewtrace/clew/storage/derived"
)

// OutcomeRule is an entry of Metrics.Outcomes.
type OutcomeRule struct {
	Service, Operation Glob
	// Was is the span:outcome of the spans that the rule applies to. If it is empty, their codes from FirstCode to LastCode decide.
	Was                 derived.Outcome
	FirstCode, LastCode derived.Code
	Outcome             derived.Outcome
}

// Matches reports whether the rule applies to the spans of its operations that have an outcome and a code.
func (r *OutcomeRule) Matches(outcome derived.Outcome, code derived.Code) bool {
	if r.Was != "" {
		return r.Was == outcome
	}
	return code >= r.FirstCode && code <= r.LastCode
}

// OutcomeRules returns the entries of Outcomes, in their order.
func (m *Metrics) OutcomeRules() []OutcomeRule {
	rules, _ := parseEntries("", m.Outcomes, parseOutcome) // a Source returns only valid limits
	return rules
}

var errOutcomeForm = errors.New(`want "SERVICE | OPERATION | CODE => OUTCOME", such as "checkout | POST /pay | 429 => failed"`)

func parseOutcome(text string) (rule OutcomeRule, err error) {
	subject, outcome, found := cutLast(text, "=>")
	operation, ending, hasEnding := cutLast(subject, "|")
	rule.Service, rule.Operation = parseOperation(operation)
	rule.Outcome = outcomeNamed(outcome)
	switch {
	case !found || !hasEnding:
		return rule, errOutcomeForm
	case rule.Service == "" || rule.Operation == "":
		return rule, errOutcomeForm
	case rule.Outcome == "":
		return rule, fmt.Errorf("there is no outcome %.40q: want ok, failed, refused or cancelled", strings.TrimSpace(outcome))
	}
	err = rule.parseEnding(strings.TrimSpace(ending))
	return rule, err
}

// outcomeNamed returns "" for an unknown name.
func outcomeNamed(name string) derived.Outcome {
	outcome := derived.Outcome(strings.ToLower(strings.TrimSpace(name)))
	switch {
	case outcome == "canceled":
		return derived.OutcomeCancelled
	case slices.Contains(derived.Outcomes, outcome):
		return outcome
	}
	return ""
}

// parseEnding takes an outcome, a code by its number or its name, or a class of HTTP's codes.
func (r *OutcomeRule) parseEnding(text string) error {
	r.Was = outcomeNamed(text)
	if r.Was != "" {
		return nil
	}
	if text == string(derived.OutcomeUnknown) { // the code of gRPC is in upper case
		r.Was = derived.OutcomeUnknown
		return nil
	}
	if code, ok := derived.GRPCCodeNamed(text); ok {
		text = strconv.Itoa(int(code))
	}
	hundreds, isClass := strings.CutSuffix(strings.ToLower(text), "xx")
	first := hundreds
	last := hundreds
	if isClass {
		first += "00"
		last += "99"
	}
	r.FirstCode = codeIn(first)
	r.LastCode = codeIn(last)
	if !r.FirstCode.IsValid() || !r.LastCode.IsValid() {
		return fmt.Errorf("%.40q is neither an outcome nor a code that Clew keeps: "+
			"want a code of HTTP from 300 to 599 except 304, a class such as 4xx, or a code of gRPC such as NOT_FOUND", text)
	}
	return nil
}

// codeIn returns 0 for a text that is no code.
func codeIn(text string) derived.Code {
	n, err := strconv.ParseUint(text, 10, 16)
	if err != nil {
		return 0
	}
	return derived.Code(n)
}
