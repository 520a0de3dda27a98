// Package harmless adds ordinary life to any traffic, generated or recorded: probes, sidecars, idle workers and other
// things that hurt no user, and that should therefore change no verdict.
//
// The original spans keep their IDs, names, outcomes, attributes and services, unless the comment of a Change says
// otherwise. What happens at a certain time happens after the first 40 % of the traffic, which give a detector its
// baseline. The traffic is held in memory, and the package is not part of the product's binary.
package harmless

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// Change is one part of ordinary life.
type Change string

// The changes. If several arrangements of sidecars are given, the services are divided among them.
const (
	// NewEnvironment adds an environment that appears and stays.
	NewEnvironment Change = "new-environment"
	// Preview adds an environment that comes and goes.
	Preview Change = "preview"
	// ColdStarts makes one service a function. A few of its requests start cold, and they and their callers take longer.
	ColdStarts Change = "cold-starts"
	// IdlePolls adds workers that wait for jobs, and later wait longer.
	IdlePolls Change = "idle-polls"
	// Probes adds health checks to some services, which roll out, scale in and scale out. Their requests move to the
	// pods that are ready, so a fault of one pod becomes that of several.
	Probes Change = "probes"
	// NestedServers adds a framework's server span below that of the HTTP server.
	NestedServers Change = "nested-servers"
	// SidecarsSameName adds Istio's sidecars, under the names of their applications.
	SidecarsSameName Change = "sidecars-same-name"
	// SidecarsOwnName adds them as services of their own, such as reviews.shop.
	SidecarsOwnName Change = "sidecars-own-name"
	// SidecarsOnly is like SidecarsOwnName, but removes the spans and log records of the applications, except functions.
	SidecarsOnly Change = "sidecars-only"
	// RenamedEnvironment gives the busiest environment another name, service by service.
	RenamedEnvironment Change = "renamed-environment"
	// Shift makes everything happen 1 to 59 seconds later.
	Shift Change = "shift"
)

// Changes lists all changes.
var Changes = []Change{
	NewEnvironment, Preview, ColdStarts, IdlePolls, Probes, NestedServers,
	SidecarsSameName, SidecarsOwnName, SidecarsOnly, RenamedEnvironment, Shift,
}

// Parse reads names of changes that are separated by commas.
func Parse(text string) ([]Change, error) {
	var changes []Change
	for name := range strings.SplitSeq(text, ",") {
		changes = append(changes, Change(strings.TrimSpace(name)))
	}
	return changes, validate(changes)
}

func validate(changes []Change) error {
	for _, c := range changes {
		if !slices.Contains(Changes, c) {
			return fmt.Errorf("no change %q: want one of %v", c, Changes)
		}
	}
	return nil
}

// Push is one OTLP request.
type Push struct {
	Received time.Time
	// OTLP is an ExportTraceServiceRequest in protobuf, or with Logs an ExportLogsServiceRequest.
	OTLP []byte
	Logs bool
}

// Options say what to change.
type Options struct {
	// Changes may be in any order.
	Changes []Change
	// Seed determines the services, times and IDs. The same pushes and options give the same bytes.
	Seed uint64
	// CalmUntil is the start of the first fault, or zero. Added environments repeat only what happened before it.
	CalmUntil time.Time
}

// Result is the changed traffic, and what a list of its faults must be corrected by.
type Result struct {
	// Pushes are in the order of their arrival, and cover the same period as before, plus Shift.
	Pushes []Push
	Shift  time.Duration
	// Renaming is nil without RenamedEnvironment.
	Renaming *Renaming
}

// Renaming says that the services of an environment took a new name between Start and End, which do not include
// Result.Shift. Old is empty if they named no environment.
type Renaming struct {
	Old, New   string
	Start, End time.Time
}

// A step makes those of its changes that were asked for.
type step struct {
	changes []Change
	run     func(*traffic, dice) error
}

// steps are in the order in which their causes wrap each other: a new environment also gets probes, a probe also passes
// the framework, and the sidecar is outside both.
var steps = []step{
	{[]Change{NewEnvironment}, addEnvironment},
	{[]Change{Preview}, addPreview},
	{[]Change{ColdStarts}, addColdStarts},
	{[]Change{IdlePolls}, addWorkers},
	{[]Change{Probes}, addProbes},
	{[]Change{NestedServers}, nestServers},
	{arrangements, addSidecars},
	{[]Change{RenamedEnvironment}, renameEnvironment},
	{[]Change{Shift}, shift},
}

// Apply changes traffic. It does not modify the pushes, which must be in the order of their arrival. It returns an error
// if a change finds nothing to work on, so that no test passes on unchanged traffic.
func Apply(pushes []Push, o Options) (*Result, error) {
	if err := validate(o.Changes); err != nil {
		return nil, err
	}
	t, err := decode(pushes)
	if err != nil {
		return nil, err
	}
	t.options = o
	for _, s := range steps {
		asked := o.among(s.changes)
		if len(asked) == 0 {
			continue
		}
		t.link()
		if err := s.run(t, newDice(o.Seed, s.changes[0])); err != nil {
			return nil, fmt.Errorf("apply %s: %w", asked[0], err)
		}
	}
	t.result.Pushes, err = t.encode()
	if err != nil {
		return nil, err
	}
	result := t.result // a copy, which does not keep the decoded spans alive
	return &result, nil
}

// among returns those of some changes that were asked for.
func (o *Options) among(changes []Change) []Change {
	return slices.DeleteFunc(slices.Clone(changes), func(c Change) bool { return !slices.Contains(o.Changes, c) })
}
