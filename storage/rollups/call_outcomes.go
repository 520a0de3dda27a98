package rollups

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/column"
	"github.com/clewtrace/clew/storage/derived"
)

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
// answers, or "repeat" if another span stands for that call. The rules of ctx must have outcomes. Only the traces that
// begin in some rows get their values. A nil set has all rows.
func CallOutcomes(ctx context.Context, b storage.Batch, rows storage.Bitmap) (storage.Column, error) {
	read, err := readEnds(ctx, b, EdgeFields(ctx)[len(SpanFields):]...)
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
