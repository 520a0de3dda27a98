package main

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/internal/loadgen"
	"github.com/clewtrace/clew/storage/storagetest/effort"
)

// kindsOf lists the kinds of findings that describe each kind of fault.
var kindsOf = map[loadgen.FaultKind][]findings.Kind{
	loadgen.Slow:     {findings.Slow},
	loadgen.Errors:   {findings.Errors},
	loadgen.Delay:    {findings.Slow},
	loadgen.Down:     {findings.Errors, findings.Silent},
	loadgen.Silent:   {findings.Silent},
	loadgen.Traffic:  {findings.Traffic, findings.Lag}, // a consumer that takes fewer messages falls behind
	loadgen.Lag:      {findings.Lag},
	loadgen.Status:   {findings.Status},
	loadgen.NPlusOne: {findings.Calls},
	loadgen.Retries:  {findings.Errors},
	loadgen.Creep:    {findings.Creep, findings.Slow},
}

// misblamed describes what is wrong with the first finding, or returns "".
func misblamed(truth loadgen.Truth, found []*findings.Finding) string {
	if len(found) == 0 {
		return "not found"
	}
	first := found[0]
	switch {
	case cmp.Or(first.Dependency, first.Service) != truth.Blame():
		return "something else is first"
	case !slices.Contains(kindsOf[truth.Kind], first.Kind):
		return "wrong kind"
	case first.Until != 0:
		return "said to be over"
	}
	return ""
}

// afterFault continues a calm world with a fault, and asks for the findings some minutes later.
func (w *shopWorld) afterFault(cfg loadgen.Config, f loadgen.Fault) (loadgen.Truth, []*findings.Finding) {
	now := f.From.Add(5 * time.Minute)
	if f.Kind == loadgen.Creep {
		now = f.From.Add(20 * time.Minute)
	}
	f.Until = now.Add(time.Hour)
	return w.sequel(cfg, now, f).Truth()[0], w.ask(now, true)
}

// CLEW_FINDINGS_KINDS, a list with commas, restricts the kinds of faults.
func TestFindingsOfAllKinds(t *testing.T) {
	effort.Require(t, effort.Soak)
	faults, seed := int(envInt("CLEW_FINDINGS_FAULTS", 110)), envInt("CLEW_FINDINGS_SEED", 1)
	kinds := slices.DeleteFunc(loadgen.FaultKinds(), func(k loadgen.FaultKind) bool {
		only := os.Getenv("CLEW_FINDINGS_KINDS")
		return k == loadgen.Deploy || only != "" && !slices.Contains(strings.Split(only, ","), string(k))
	})
	w, cfg := calmFleet(t, fleetOfCampaign(loadgen.Mesh), seed, envInt("CLEW_FINDINGS_RATE", 300), 40*time.Minute)
	rng := rand.New(rand.NewPCG(uint64(seed), 0))
	right, all, alone := map[loadgen.FaultKind]int{}, 0, 0
	for n := 0; n < faults; {
		f := loadgen.RandomFault(cfg.Fleet, kinds[n%len(kinds)], rng)
		f.From = cfg.Origin.Add(time.Duration(rng.Int64N(int64(time.Minute))))
		truth, found := w.afterFault(cfg, f)
		if truth.Affected == 0 {
			continue
		}
		n++
		fault := fmt.Sprintf("%s of %s %q %s%s, strength %.2f %v, %d affected", f.Kind, f.Service, f.Operation, f.Dependency, f.Callee, f.Factor+f.Share, f.Delay, truth.Affected)
		if why := misblamed(truth, found); why != "" {
			t.Logf("%d: %s: %s%s", n, why, fault, summaries(found))
			continue
		}
		right[f.Kind]++
		if all++; len(found) == 1 {
			alone++
		} else {
			t.Logf("%d: right, and more: %s%s", n, fault, summaries(found))
		}
	}
	t.Logf("%d of %d right, %d of them the only finding: %v", all, faults, alone, right)
	if faults >= 100 && 100*all < 85*faults {
		t.Error("that is less than 85 %")
	}
}

func fleetOfCampaign(usual loadgen.Fleet) loadgen.Fleet {
	return cmp.Or(loadgen.Fleet(os.Getenv("CLEW_FINDINGS_FLEET")), usual)
}
