package rollups

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/column"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups/naming"
)

// This file decides how a call has ended.

const (
	// callOutcomes are the outcomes that a call can have, apart from ok.
	callOutcomes = derived.Failed | derived.Refused | derived.Cancelled
	// edgeFacts are the facts that its calls can give an edge. Failed is not among them, because points count it.
	edgeFacts = derived.ProbeFacts | derived.Blocking | derived.Proxy | derived.Refused | derived.Cancelled | derived.Dropped | derived.Wraps
	// endFacts are those of its own facts that matter in an end of a call.
	endFacts = derived.ProbeFacts | derived.Proxy | derived.OutcomeFacts | derived.CodeFacts | derived.RPC | derived.CarriesRPC | derived.Wraps
)

// factsOfEnd returns the endFacts among those of a row, with Blocking for a wait or a stream. s needs its kind.
func (c *columns) factsOfEnd(all derived.Facts, row int, s *span) derived.Facts {
	facts := all & endFacts
	const mayWait = derived.Blocking | derived.Receive | derived.NoMessage | derived.Stream
	if !all.Has(mayWait) {
		return facts
	}
	class := derived.ClassOf(all, s.kind, c.namesParent(row))
	if class == derived.ClassWait || class == derived.ClassStream {
		facts |= derived.Blocking
	}
	return facts
}

// eitherOutcome returns Failed if either of two sets has it, and otherwise the first outcome that is not ok.
func eitherOutcome(first, second derived.Facts) derived.Facts {
	switch {
	case (first | second).Has(derived.Failed):
		return derived.Failed
	case first.Has(callOutcomes):
		return first & callOutcomes
	}
	return second & callOutcomes
}

// outcomeOfCall returns one of callOutcomes or none, and Dropped. The spans are the same if only one end has a span.
func outcomeOfCall(caller, called *span) derived.Facts {
	switch {
	case called.facts.Has(derived.NoCode) && caller.facts.Code().IsServerError():
		return derived.Failed | derived.Dropped
	case isCaller(caller.kind):
		return eitherOutcome(caller.facts, called.facts)
	}
	return called.facts & callOutcomes
}

// factsOfCall returns the edgeFacts of a call. toItself says that the edge goes from a service to the same.
func factsOfCall(caller, called *span, toItself bool) derived.Facts {
	facts := (caller.facts | called.facts) & (derived.ProbeFacts | derived.Blocking | derived.Wraps)
	if toItself {
		facts |= caller.facts & derived.Proxy
	}
	return facts | outcomeOfCall(caller, called)&edgeFacts
}

// withOutcome replaces the outcome among some facts by one of callOutcomes. They stay as they are for none.
func withOutcome(facts, outcome derived.Facts) derived.Facts {
	if outcome == 0 {
		return facts
	}
	return facts&^derived.OutcomeFacts | outcome
}

// absorb adds the result of another span for the same end of the same call.
func (s *span) absorb(o *span) {
	s.failed = s.failed || o.failed
	s.facts = withOutcome(s.facts, eitherOutcome(s.facts, o.facts))
	if s.facts.Code() == 0 {
		s.facts |= o.facts & derived.CodeFacts
	}
}

// request is a span with which its service begins some work, together with the spans below it up to the next call.
type request struct {
	first         int32 // for each node: the node with which its request begins
	hasFailedCall bool  // for that node
}

// dependOnRequests reports whether judgeRequests may change any of some nodes.
func (e *edgeCounter) dependOnRequests(from int, nodes []node) bool {
	for i, facts := range e.facts[from:][:len(nodes)] {
		if !facts.Has(derived.Failed|derived.Cancelled|derived.Consumes) || e.parents[from+i] == 0 {
			continue
		}
		n := &nodes[i]
		mayBeLayer := n.serves(facts) && n.service == nodes[i-int(e.parents[from+i])].service
		isCancelled := n.kind == kindClient && facts.Has(derived.Cancelled)
		if mayBeLayer || isCancelled || facts.Has(derived.Consumes) {
			return true
		}
	}
	return false
}

func (n *node) serves(facts derived.Facts) bool {
	return n.kind == kindServer || facts.Has(derived.Serves)
}

// judgeRequests applies the rules that depend on the request of a span:
//   - A failure in any of its layers fails a request. One without a code yields to a refusal or a cancellation: frameworks
//     mark the exception behind a 404 as an error.
//   - A cancelled CLIENT span has timed out if its request has failed, and no other call of that request has. See mayBeTimeout.
//   - A span that only stands for a consumer counts nothing within a request that processes a message. It is a layer of it.
func (e *edgeCounter) judgeRequests(from int, nodes []node) {
	requests := e.findRequests(from, nodes)
	for i := range nodes {
		n := &nodes[i]
		first := requests[i].first
		isCancelled := n.kind == kindClient && n.outcome(e.facts[from+i]) == derived.Cancelled
		if !isCancelled || requests[first].hasFailedCall {
			continue
		}
		ofRequest := e.facts[from+int(first)]
		if nodes[first].outcome(ofRequest) == derived.Failed && mayBeTimeout(e.facts[from+i].Code(), ofRequest.Code()) {
			n.impose(derived.Failed)
		}
	}
}

// mayBeTimeout takes the codes of a cancelled call and of its failed request. gRPC has its own code for a deadline, and
// many handlers answer 500 to a client that has left, so a cancelled RPC needs a request that says so.
func mayBeTimeout(call, request derived.Code) bool {
	const (
		deadlineExceeded = 4
		gatewayTimeout   = 504
	)
	return !call.IsGRPC() || request == deadlineExceeded || request == gatewayTimeout
}

// findRequests also applies the first and the last rule of judgeRequests. Parents come before their children.
func (e *edgeCounter) findRequests(from int, nodes []node) []request {
	e.requests = e.requests[:0]
	for i := range nodes {
		e.requests = append(e.requests, request{first: int32(i)})
		up := i - int(e.parents[from+i])
		n := &nodes[i]
		facts := e.facts[from+i]
		above := e.requests[up].first
		failed := n.outcome(facts) == derived.Failed
		isCalled := n.paired&asCalled != 0 && !e.isOwnCall(from+up, &nodes[up], n)
		switch {
		case up == i:
		case isCalled:
			e.requests[above].hasFailedCall = e.requests[above].hasFailedCall || failed
		case n.kind == kindConsumer:
			if facts.Has(derived.Consumes) && e.processes(from+int(above), &nodes[above]) {
				n.paired |= asCalled
				e.judged.setRepeat(from + i)
				if failed {
					nodes[above].impose(derived.Failed)
				}
			}
		case !n.serves(facts):
			e.requests[i].first = above
		case nodes[above].serves(e.facts[from+int(above)]):
			e.requests[i].first = above
			isExcused := facts.Code() == 0 && e.facts[from+int(above)].Has(derived.Refused|derived.Cancelled)
			if failed && !isExcused {
				nodes[above].impose(derived.Failed)
			}
		}
		if failed && isCaller(n.kind) {
			e.requests[e.requests[i].first].hasFailedCall = true
		}
	}
	return e.requests
}

func (e *edgeCounter) processes(row int, n *node) bool {
	return n.kind == kindConsumer && e.queueOf(row, n.kind).role == naming.Processes
}

// isOwnCall reports whether a span calls its own process, as a gateway from HTTP to gRPC does. The child is then a layer
// of the same request.
func (e *edgeCounter) isOwnCall(parentRow int, parent, child *node) bool {
	return parent.service == child.service && child.kind == kindServer && factsAt(e.facts, parentRow).Has(derived.CallsOwnHost)
}

// outcomeShift makes callOutcomes fit into node.imposed.
const outcomeShift = 23

// impose gives a node one of callOutcomes, in place of its own.
func (n *node) impose(outcome derived.Facts) { n.imposed = uint8(outcome >> outcomeShift) }

// judged returns the facts of a node's row with the outcome that was imposed.
func (n *node) judged(facts derived.Facts) derived.Facts {
	return withOutcome(facts, derived.Facts(n.imposed)<<outcomeShift)
}

func (n *node) outcome(facts derived.Facts) derived.Facts { return n.judged(facts) & callOutcomes }

// httpStatusFields are the current and the earlier name of the HTTP status.
var httpStatusFields = [...]storage.Field{{Of: storage.OfSpan, Key: "http.response.status_code"}, {Of: storage.OfSpan, Key: "http.status_code"}}

// The value numbers of CallOutcomes.
const (
	okCall        = 0
	failedCall    = 1
	refusedCall   = 2
	cancelledCall = 3
	repeatedCall  = 4
)

var callOutcomeValues = []storage.Value{
	okCall:        {Type: storage.Text, Text: string(derived.OutcomeOK)},
	failedCall:    {Type: storage.Text, Text: string(derived.OutcomeFailed)},
	refusedCall:   {Type: storage.Text, Text: string(derived.OutcomeRefused)},
	cancelledCall: {Type: storage.Text, Text: string(derived.OutcomeCancelled)},
	repeatedCall:  {Type: storage.Text, Text: string(derived.RoleRepeat)},
}

// CallOutcomes returns TraceQL's span:callOutcome: the outcome with which edges count the call that a span makes or
// answers, or "repeat" if another span stands for that call. Only the traces that
// begin in some rows get their values. A nil set has all rows.
func CallOutcomes(ctx context.Context, b storage.Batch, rows storage.Bitmap) (storage.Column, error) {
	rules, err := derived.FromContext(ctx)
	if err != nil {
		return nil, err
	}
	read, err := readEnds(ctx, b, EdgeFields(rules)[len(SpanFields):]...)
	if err != nil {
		return nil, err
	}
	judged, err := read.judgeCalls(func(from, _ int) bool { return rows == nil || rows.Has(from) })
	return column.NewColumn(judged, callOutcomeValues), err
}

// judgements has a value number of CallOutcomes for each row. It is nil while edges are counted.
type judgements []int32

// judgeCalls follows the edges of the traces whose rows are wanted, and counts nothing.
func (c *columns) judgeCalls(wanted func(from, to int) bool) (judgements, error) {
	e, err := c.newEdgeCounter()
	if err != nil {
		return nil, err
	}
	e.judged = make(judgements, c.batch.Rows())
	unused := new(Table)
	err = e.count(func(at int) *Table {
		if wanted(int(e.traces.First[at]), int(e.traces.First[at+1])) {
			return unused
		}
		return nil
	})
	return e.judged, err
}

func (j judgements) set(row int, facts derived.Facts) {
	if j != nil {
		j[row] = int32(1 + slices.Index([]derived.Facts{derived.Failed, derived.Refused, derived.Cancelled}, facts&callOutcomes))
	}
}

func (j judgements) setRepeat(row int) {
	if j != nil {
		j[row] = repeatedCall
	}
}

// judgeNodes gives the nodes that are no repeats their outcomes so far.
func (e *edgeCounter) judgeNodes(from int, nodes []node) {
	for i := range nodes {
		outcome := nodes[i].outcome(e.facts[from+i])
		if outcome != 0 && e.judged[from+i] != repeatedCall {
			e.judged.set(from+i, outcome)
		}
	}
}
