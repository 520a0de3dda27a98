package derived

import (
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/dialect"
)

// A GraphQL server answers 200 whatever has happened, and most instrumentations mark only the resolver that has thrown.
// Others mark the operation, but also for the client's errors. So these outcomes depend on the spans around them:
//
//	carrier (the HTTP request) ─► operation ─► steps (resolvers, parsing, validation) ─► calls
//
// "GraphQL" in storage/FORMAT.md has the rules. A failed resolver gets the fact Step if its request has taken the error
// over. Without it, the request is in another batch, and package traffic counts the resolver in its place.

// graphQLSigns are those of which a trace needs one for a jury to change anything.
const graphQLSigns = signs(GraphQLOperation) | hasFieldPath | namedCheck

// unserved has the outcomes of a request that has got no result.
const unserved = Failed | Refused | Cancelled

// jury gives the spans of GraphQL requests their outcomes. Its slices have an element for each span of some traces, in
// the order of storage.Tree.
type jury struct {
	parents       []uint32 // as in storage.Tree
	work, meaning []signs  // as in evidence
	facts         []Facts  // they are changed
	// blameOf returns dialect.Blame for a span of which needsBlame holds.
	blameOf func(row int) storage.Value

	seats []seat
}

// seat is the place of a span in its request.
type seat struct {
	// The nearest ones at or above the span, or noRow. An operation within another is a step of it.
	carrier, operation int32
	// latest is a carrier's latest operation so far, or noRow. Some servers make the resolvers its siblings.
	latest int32
	// trouble is Failed or Refused, as the last call below the span that has not succeeded, if any.
	trouble Facts
	// within has the outcomes of an operation's steps, or of a carrier's operations and of the steps beside them.
	within Facts
}

const noRow = -1

func needsBlame(work signs, facts Facts) bool {
	return work.has(signs(GraphQLOperation)|hasFieldPath|isClient) && hasPlainError(facts)
}

func hasPlainError(f Facts) bool { return f.Has(Failed) && f.Code() == 0 }

func (j *jury) judge() {
	j.seats = make([]seat, len(j.facts))
	for row := range j.seats {
		j.place(row)
	}
	for row := len(j.seats) - 1; row >= 0; row-- {
		j.decide(row)
	}
	for row := range j.seats {
		j.excuse(row)
	}
}

func (j *jury) parentOf(row int) int {
	if distance := int(j.parents[row]); distance != 0 && distance <= row {
		return row - distance
	}
	return noRow
}

// place needs the seat of the span's parent.
func (j *jury) place(row int) {
	s := seat{carrier: noRow, operation: noRow, latest: noRow}
	work := j.work[row]
	isOperation := j.facts[row].Has(GraphQLOperation)
	staysInProcess := !work.has(isClient | isProducer | isConsumer | signs(RemoteParent))
	if up := j.parentOf(row); up != noRow && staysInProcess {
		s = j.seats[up]
	}
	switch {
	case isOperation && s.operation != noRow:
		j.facts[row] &^= GraphQLOperation
	case isOperation:
		s.operation = int32(row)
		if s.carrier != noRow {
			j.seats[s.carrier].latest = int32(row)
		}
	case work.has(hasFieldPath):
		if s.operation == noRow && s.carrier != noRow {
			s.operation = j.seats[s.carrier].latest
		}
	case work.has(isServer):
		s = seat{carrier: int32(row), operation: noRow, latest: noRow}
	}
	j.seats[row] = s
}

// decide needs to have been called for all later rows, and for no earlier one.
func (j *jury) decide(row int) {
	s := &j.seats[row]
	own := j.facts[row]
	switch {
	case j.work[row].has(isClient):
		isConflict := hasPlainError(own) && textIn(j.blameOf(row)) == dialect.Conflict
		s.trouble = troubleOf(own).when(!isConflict)
	case int(s.carrier) == row:
		j.takeFromWithin(row)
		s.trouble = troubleOf(own)
	case int(s.operation) == row:
		j.decideOperation(row)
	case j.work[row].has(graphQLSigns) && hasPlainError(own):
		j.decideStep(row)
	}
	up := j.parentOf(row)
	if s.operation != noRow && up < int(s.operation) && int(s.operation) < row { // it lies beside its operation
		up = int(s.operation)
	}
	if up != noRow && j.seats[up].trouble == 0 {
		j.seats[up].trouble = s.trouble
	}
}

// troubleOf takes a cancelled call for one that has run out of time. If the client has left, the carrier says so.
func troubleOf(call Facts) Facts {
	return Refused.when(call.Has(Refused)) | Failed.when(call.Has(Failed|Cancelled))
}

func (j *jury) takeFromWithin(row int) {
	if within := j.seats[row].within; within != 0 && !j.facts[row].Has(unserved) {
		j.impose(row, within)
	}
}

// decideOperation leaves the last word to the carrier, which knows what the client has got.
func (j *jury) decideOperation(row int) {
	if hasPlainError(j.facts[row]) {
		j.impose(row, j.outcomeOfError(row))
	} else {
		j.takeFromWithin(row)
	}
	carrier := int(j.seats[row].carrier)
	if carrier == noRow || !j.onlyCarries(carrier) {
		return
	}
	if j.facts[carrier].Has(unserved) {
		j.impose(row, j.facts[carrier])
	}
	j.seats[carrier].within |= j.facts[row] & unserved
}

// onlyCarries reports whether a server's span ends as its operations do. A page may run some of its own, and a WebSocket
// outlasts them.
func (j *jury) onlyCarries(row int) bool {
	isPage := j.meaning[row].has(isGet) && !j.facts[row].Has(GraphQLPath)
	return !isPage && !j.facts[row].Has(Stream)
}

func (j *jury) decideStep(row int) {
	outcome := Refused // the document could not be parsed or validated
	if needsBlame(j.work[row], j.facts[row]) {
		outcome = j.outcomeOfError(row)
	}
	j.impose(row, outcome)
	owner := j.seats[row].operation
	if carrier := j.seats[row].carrier; owner == noRow && carrier != noRow && j.onlyCarries(int(carrier)) {
		owner = carrier
	}
	if owner != noRow {
		j.seats[owner].within |= outcome
		j.facts[row] |= Step
	}
}

// outcomeOfError returns Failed, Refused or both. An error that the application has raised on purpose is the client's,
// unless it passes on a failed call. If the span does not show what the error is, it is the server's, unless it passes
// on a refusal.
func (j *jury) outcomeOfError(row int) Facts {
	s := &j.seats[row]
	switch textIn(j.blameOf(row)) {
	case dialect.Unhandled:
		return Failed
	case dialect.Deliberate:
		return Refused | s.trouble
	}
	switch {
	case s.within != 0:
		return s.within
	case s.trouble != 0:
		return s.trouble
	}
	return Failed
}

// impose takes the worst of some outcomes.
func (j *jury) impose(row int, outcomes Facts) {
	j.facts[row] = j.facts[row].WithOutcome(outcomes.Outcome())
}

// excuse refuses a span through which an error has passed on its way to a refusal: a step, or a span within a refused one,
// such as a framework's span of the resolver. It needs to have been called for the spans above.
func (j *jury) excuse(row int) {
	operation := int(j.seats[row].operation)
	if operation == noRow || !hasPlainError(j.facts[row]) || !j.facts[operation].Has(Refused) {
		return
	}
	if j.work[row].has(graphQLSigns) || j.facts[j.parentOf(row)].Has(Refused) {
		j.impose(row, Refused)
	}
}
