package integration

import (
	"encoding/json"
	"errors"
	"math"
	"os"
	"slices"
)

// queueTruth has the seconds from when each job was due until its first attempt began, as the program has measured them.
type queueTruth struct {
	Name     string
	Runs     int
	P50, Max float64
}

// lagsBeyondSpans has how the lag of a program's queue may differ from the truth.
var lagsBeyondSpans = map[string]struct {
	runs    int     // how many more have a lag
	seconds float64 // beyond lagTolerance
}{
	// Nothing says for how long the 5 delayed jobs were delayed, so they are left out.
	"bullmq/mails":   {runs: -5},
	"bullmq-5/mails": {runs: -5},
	"dramatiq/mails": {runs: -5},
	// Each of the 5 retries says when it was due. These times are rounded down to seconds.
	"river/river":       {runs: 5, seconds: 1},
	"river-links/river": {runs: 5},
	// Each retry is published again.
	"rq/mails": {runs: 5},
}

// lagTolerance is in seconds. A program measures a little outside of its spans.
const lagTolerance = 0.3

// checkQueues compares the queues of the map with those of a program that has measured their lag. No other edge may lead
// to their workers, unless the truth has it.
func (r programPages) checkQueues(truthFile string) {
	var truth struct {
		Queues []queueTruth
		Edges  []graphEdge
	}
	text, err := os.ReadFile(truthFile)
	if err := errors.Join(err, json.Unmarshal(text, &truth)); err != nil {
		r.Fatal(err)
	}
	if len(truth.Queues) == 0 {
		return
	}
	graph := askProgram[struct {
		Nodes []graphNode
		Edges []graphEdge
	}](r, "graph")
	for _, got := range graph.Edges {
		if !slices.ContainsFunc(truth.Edges, func(e graphEdge) bool { return e.From == got.From && e.To == got.To }) {
			r.Errorf("the program has no edge %+v", got)
		}
	}
	for _, want := range truth.Queues {
		miss := lagsBeyondSpans[r.program+"/"+want.Name]
		isNear := func(got, want float64) bool { return math.Abs(got-want) <= lagTolerance+miss.seconds }
		if !slices.Contains(graph.Nodes, graphNode{want.Name, "queue"}) {
			r.Errorf("the map has %v, and no queue %s", graph.Nodes, want.Name)
		}
		got := askProgram[struct {
			Lag struct {
				Now struct {
					Calls    int
					P50, Max float64
				}
			}
		}](r, "statements", "name", want.Name, "kind", "queue").Lag.Now
		if got.Calls != want.Runs+miss.runs || !isNear(got.P50, want.P50) || !isNear(got.Max, want.Max) {
			r.Errorf("the lag is %+v, want %+v with %+v", got, want, miss)
		}
	}
}
