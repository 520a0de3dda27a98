package differences

import (
	"context"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/clewtrace/clew/storage/semconv"
)

// A cause is something that a person can roll back, restart, block or repair. Many attributes tell the affected calls
// apart only because they follow from the problem: a slow server gets new connections and threads, and a failure has a code.

// equalEvidence is the share of another attribute's evidence with which a preferred one explains the calls as well.
// The rest is a few stray calls.
const equalEvidence = 0.9

// weight orders the candidates that explain the calls. The highest comes first.
func (c *candidate) weight() float64 {
	switch {
	case c.Attribute == "name" || c.Attribute == "span:operation": // a statement or a model may say more
	case slices.Contains(broadest, c.Attribute): // its evidence has the bonus
		return c.evidence / equalEvidence
	case isRoute(c.Attribute) || isCustomer(c.Attribute) || c.Flag != "":
		return (c.evidence + usualSuspect) / equalEvidence
	}
	return c.evidence
}

// customerFirst moves a customer to the front of some candidates, if it has the affected calls of the path that leads.
// The path then only says what that customer does. keys are further span attributes that name a customer.
func customerFirst(all []candidate, keys []string) []candidate {
	if len(all) == 0 || !isPath(all[0].Attribute) {
		return all
	}
	at := slices.IndexFunc(all, func(c candidate) bool {
		namesCustomer := isCustomer(c.Attribute) || slices.Contains(keys, KeyOf(c.Attribute))
		return namesCustomer && len(c.literals) == 1 && c.Affected >= equalEvidence*all[0].Affected
	})
	if at < 0 {
		return all
	}
	return slices.Concat(all[at:at+1], all[:at], all[at+1:])
}

func isPath(attribute string) bool {
	return isRoute(attribute) || slices.Contains(semconv.Target, KeyOf(attribute))
}

func isRoute(attribute string) bool {
	return slices.Contains(semconv.Path, KeyOf(attribute)) || slices.Contains(semconv.Procedure, KeyOf(attribute)) || endsWith(attribute, "route")
}

// isCustomer reports whether an attribute says for whom a call was made. No convention names it.
func isCustomer(attribute string) bool {
	words := []string{"customer", "tenant", "account", "organization", "org", "merchant", "workspace", "user", "enduser"}
	identifies := isID(attribute) || endsWith(attribute, "name")
	return endsWith(attribute, words...) || identifies && hasWord(attribute, words...) && !hasWord(attribute, "agent", "session")
}

// isActionable reports whether a value of an attribute tells a person where to look.
func (d *Differences) isActionable(attribute, value string) bool {
	if value == "" || value == "-" { // the dash is how proxies write that there is none
		return isCustomer(attribute) // calls for nobody are a defect, while an empty query string is ordinary
	}
	if isVerdict(attribute, value) {
		return false
	}
	if hasWord(attribute, "thread", "goroutine", "connection", "conn") && (isID(attribute) || hasWord(attribute, "thread") && endsWith(attribute, "name", "thread")) {
		return false
	}
	_, err := netip.ParseAddrPort(value)
	hasPort := err == nil || endsWith(attribute, "port")
	return !hasPort || !d.isCallersEnd(attribute)
}

// isCallersEnd reports whether an attribute describes the end of a connection that has opened it, whose port the
// operating system picks. The port at the other end can tell replicas apart.
func (d *Differences) isCallersEnd(attribute string) bool {
	kinds := d.compared["kind"]
	// A consumer connects to its broker.
	outgoing := kinds.count("client").plus(kinds.count("producer")).plus(kinds.count("consumer"))
	switch {
	case strings.HasPrefix(attribute, "resource."):
		return false
	case hasWord(attribute, "client", "source", "src"):
		return true
	case 2*outgoing[selected] > d.spans[selected]:
		return hasWord(attribute, "local") || hasWord(attribute, "host") && endsWith(attribute, "port")
	}
	return hasWord(attribute, "peer", "remote")
}

// actionable returns those values of an attribute that can be a cause.
func (d *Differences) actionable(attribute string, values []Value) []Value {
	return slices.DeleteFunc(slices.Clone(values), func(v Value) bool { return !d.isActionable(attribute, v.Value) })
}

// findErrorCodes returns the attributes in which a library records how a call has failed, under a name that no
// convention has. It reads earlier calls only if those of the problem's time suggest such an attribute.
func (s *causeSearch) findErrorCodes(ctx context.Context) ([]string, error) {
	if !s.now.outcome {
		return nil, nil
	}
	message, _ := s.now.Message()
	var suspects []string
	for attribute := range s.now.compared {
		mayBeCode := strings.HasPrefix(attribute, "span.") && s.now.mayExplain(&Difference{Attribute: attribute})
		if mayBeCode && s.now.isErrorCode(attribute, message, s.now, true) {
			suspects = append(suspects, attribute)
		}
	}
	if suspects == nil {
		return nil, nil
	}
	earlier, err := s.countEarlier(ctx, s.Calls, s.Bad)
	if err != nil {
		return nil, err
	}
	var codes []string
	for _, attribute := range suspects {
		calls := earlier
		if s.needsOtherOperations(attribute, message, earlier) {
			ofService := "resource.service.name = " + strconv.Quote(s.Service) + " && " + attribute + " != nil"
			if calls, err = s.countEarlier(ctx, ofService, s.Bad); err != nil {
				return nil, err
			}
		}
		if s.now.isErrorCode(attribute, message, calls, true) {
			codes = append(codes, attribute)
		}
	}
	return codes, nil
}

// needsOtherOperations reports whether the earlier calls leave open what an attribute is, because none has failed.
func (s *causeSearch) needsOtherOperations(attribute, message string, earlier *Differences) bool {
	if s.Service == "" || earlier.spans[selected] > 0 || !mayBeVerdict(attribute) {
		return false
	}
	hasSucceeded := func(literal string) bool { return earlier.compared[attribute].count(literal)[rest] > 0 }
	isInput := slices.ContainsFunc(s.now.compared[attribute].literals(selected), hasSucceeded)
	return !isInput && !s.now.isErrorCode(attribute, message, earlier, false)
}

// isErrorCode reports whether an attribute of d's failed calls behaves like the code of their error, compared with
// the successful calls of another comparison. Those have no code, or one that means success. An input that always
// fails looks the same, so the attribute must also be named like a code, be quoted in the error's message, or
// be a boolean that nearly all failed calls have. With byFailures it is enough that nearly all failed calls of both
// comparisons have the value.
func (d *Differences) isErrorCode(attribute, message string, other *Differences, byFailures bool) bool {
	var ofSuccess []string
	if of := other.compared[attribute]; of != nil {
		if of.unlisted[rest] > 0 {
			return false
		}
		ofSuccess = of.literals(rest)
	}
	if len(ofSuccess) > 1 {
		return false
	}
	byFailures = byFailures && !isCustomer(attribute) && !isSwitch(attribute)
	isNamed := endsWith(attribute, "code", "state", "status", "reason", "severity") || hasWord(attribute, "error", "err", "exception", "failure", "fault")
	return slices.ContainsFunc(d.compared[attribute].literals(selected), func(literal string) bool {
		text := strings.Trim(literal, `"`)
		isQuoted := ofSuccess == nil && len(text) >= minQuoted && strings.Contains(message, text) && !isCustomer(attribute)
		marksFailures := byFailures && d.marksSelection(attribute, literal) && other.marksSelection(attribute, literal)
		saysWhether := isBoolean(text) && mayBeVerdict(attribute) && d.marksSelection(attribute, literal)
		isCode := isNamed || isQuoted || marksFailures
		return (isCode || saysWhether) && !slices.Contains(ofSuccess, literal)
	})
}

// marksSelection reports whether there are selected spans, and nearly all have a value.
func (d *Differences) marksSelection(attribute, literal string) bool {
	return d.compared[attribute].count(literal)[selected] >= minEverywhere*max(d.spans[selected], 1)
}

// minQuoted is the length from which a value is not in a message by chance.
const minQuoted = 3
