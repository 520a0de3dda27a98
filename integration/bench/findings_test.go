package main

import (
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/internal/loadgen"
	"github.com/clewtrace/clew/storage/storagetest/effort"
)

// The campaigns of docs/performance.md.
//
//	CLEW_FINDINGS_RATE    spans a second, default 1,000 as for clew load
//	CLEW_FINDINGS_WEAK    weaker faults, if it is set
//	CLEW_FINDINGS_FLEET   shop or mesh, for TestFindingsOfCalmDay and TestFindingsOfAllKinds
//	CLEW_FINDINGS_SEED    default 1
//	CLEW_FINDINGS_FAULTS  how many, for TestFindingsOfRandomFaults and TestFindingsOfAllKinds

const (
	foundWithin = 2 * time.Minute
	blockTime   = 5 * time.Minute
)

func shopConfig(seed, rate int64, origin time.Time) loadgen.Config {
	cfg := loadgen.DefaultConfig()
	cfg.Seed, cfg.SpansPerSecond, cfg.Origin, cfg.BatchTimeout, cfg.Regions = uint64(seed), float64(rate), origin, time.Second, true
	return cfg
}

// calmWorld stores fault-free traffic in blocks, up to the origin of the config that it returns.
func calmWorld(t testing.TB, seed, rate int64, length time.Duration) (*shopWorld, loadgen.Config) {
	return calmFleet(t, loadgen.Shop, seed, rate, length)
}

func calmFleet(t testing.TB, fleet loadgen.Fleet, seed, rate int64, length time.Duration) (*shopWorld, loadgen.Config) {
	w, end := newShopWorld(t), time.Date(2026, 3, 2, 12, 0, 0, 0, time.UTC)
	cfg := shopConfig(seed, rate, end.Add(-length))
	cfg.Fleet = fleet
	calm := w.traffic(cfg)
	for now := cfg.Origin.Add(blockTime); !now.After(end); now = now.Add(blockTime) {
		w.push(calm, now)
		w.cut(math.MaxInt)
	}
	cfg.Origin = end
	return w, cfg
}

// sequel continues the fault-free traffic with new traffic that has faults, up to the given time.
func (w *shopWorld) sequel(cfg loadgen.Config, until time.Time, faults ...loadgen.Fault) *loadgen.Generator {
	w.dropLive()
	cfg.Sequel, cfg.Faults = uint64(w.sets), faults
	traffic := w.traffic(cfg)
	w.push(traffic, until)
	return traffic.Generator
}

var faultShapes = []string{"operation", "version", "region", "pod", "dependency"}

// randomFault takes shapes and kinds in turn. Every service and dependency is as likely, however few calls it has.
func randomFault(rng *rand.Rand, n int, weak bool) (f loadgen.Fault, shape string) {
	shape = faultShapes[n%len(faultShapes)]
	strength := rng.Float64()
	switch slow := n/len(faultShapes)%2 == 0; {
	case slow && weak:
		f = loadgen.Fault{Kind: loadgen.Slow, Factor: 2 + strength}
	case slow:
		f = loadgen.Fault{Kind: loadgen.Slow, Factor: 3 * math.Pow(10.0/3, strength)}
	case weak:
		f = loadgen.Fault{Kind: loadgen.Errors, Share: 0.1 + 0.2*strength}
	default:
		f = loadgen.Fault{Kind: loadgen.Errors, Share: 0.3 + 0.7*strength}
	}
	var dependencies []loadgen.Target
	var services []string
	operations := map[string][]string{}
	for _, t := range loadgen.Targets() {
		if t.Dependency != "" {
			dependencies = append(dependencies, t)
		} else if operations[t.Service] = append(operations[t.Service], t.Operation); len(operations[t.Service]) == 1 {
			services = append(services, t.Service)
		}
	}
	f.Service = services[rng.IntN(len(services))]
	if shape == "operation" || shape != "pod" && rng.IntN(2) == 0 {
		f.Operation = operations[f.Service][rng.IntN(len(operations[f.Service]))]
	}
	switch shape {
	case "version":
		f.Version, f.Pods = "9.0.0", []int{2, 5, 10}[rng.IntN(3)]
	case "region":
		f.Region = loadgen.Regions()[rng.IntN(len(loadgen.Regions()))]
	case "pod":
		f.Pod = 1 + rng.IntN(10)
	case "dependency":
		t := dependencies[rng.IntN(len(dependencies))]
		f.Service, f.Operation, f.Dependency = t.Service, "", t.Dependency
	}
	return f, shape
}

// misjudged describes what is wrong with the first finding. It returns "" if the finding is the fault and
// lists its cause first. A fault of all pods must have no cause. A fault of all operations may be reported
// for the operation in which it shows.
func misjudged(f *loadgen.Fault, g *loadgen.Generator, found []*findings.Finding) string {
	if len(found) == 0 {
		return "not found"
	}
	first, cause := found[0], ""
	if len(first.Causes) > 0 {
		cause = first.Causes[0].Value
	}
	right := cause == f.Version+f.Region
	if f.Pod != 0 { // the last pod alone has a version of its own, which is the same calls
		right = cause == g.PodName(f.Service, f.Pod) || f.Pod == 10 && strings.HasSuffix(cause, "-rc.1")
	}
	switch {
	case string(first.Kind) != string(f.Kind) || first.Service != f.Service || first.Dependency != f.Dependency || f.Operation != "" && first.Operation != f.Operation:
		return "something else is first"
	case first.Until != 0:
		return "said to be over"
	case !right:
		return "wrong cause"
	}
	return ""
}

func summaries(found []*findings.Finding) (text string) {
	for _, f := range found {
		text += "\n\t" + f.Summary
	}
	return text
}

func TestFindingsOfRandomFaults(t *testing.T) {
	effort.Require(t, effort.Soak)
	faults, seed, rate := int(envInt("CLEW_FINDINGS_FAULTS", 200)), envInt("CLEW_FINDINGS_SEED", 1), envInt("CLEW_FINDINGS_RATE", 1000)
	weak := os.Getenv("CLEW_FINDINGS_WEAK") != ""
	w, cfg := calmWorld(t, seed, rate, 30*time.Minute)
	rng := rand.New(rand.NewPCG(uint64(seed), 0))
	right, wrong, all, alone := map[string]int{}, map[string]int{}, 0, 0
	for n := range faults {
		if n > 0 && n%20 == 0 {
			t.Logf("%d of the first %d right", all, n)
		}
		f, shape := randomFault(rng, n, weak)
		f.From = cfg.Origin.Add(time.Duration(rng.Int64N(int64(time.Minute))))
		now := f.From.Add(foundWithin)
		g := w.sequel(cfg, now, f)
		found := w.ask(now, true)
		if why := misjudged(&f, g, found); why != "" {
			wrong[why]++
			t.Logf("%d: %s: %s %s %q %s version %q on %d, region %q, pod %d, strength %.2f%s", n, why, f.Kind, f.Service, f.Operation, f.Dependency, f.Version, f.Pods, f.Region, f.Pod, f.Factor+f.Share, summaries(found))
			continue
		}
		right[shape]++
		if all++; len(found) == 1 {
			alone++
		} else {
			t.Logf("%d: right, and more:%s", n, summaries(found))
		}
	}
	t.Logf("%d of %d right, %d of them the only finding: %v; not right: %v", all, faults, alone, right, wrong)
	if !weak && rate >= 1000 && faults >= 200 && 100*all < 95*faults {
		t.Error("that is less than 95 %")
	}
}

// The day is queried every minute, in two concurrent halves.
func TestFindingsOfCalmDay(t *testing.T) {
	effort.Require(t, effort.Soak)
	hours := map[loadgen.Fleet]int64{loadgen.Shop: 24, loadgen.Mesh: 8}[fleetOfCampaign(loadgen.Shop)]
	var found atomic.Int64
	half := time.Duration(hours) * time.Hour / 2
	t.Run("halves", func(t *testing.T) {
		for n := range int64(2) {
			t.Run(fmt.Sprint(n), func(t *testing.T) {
				t.Parallel()
				from := time.Date(2026, 3, 2, 0, 0, 0, 0, time.UTC).Add(time.Duration(n) * half)
				found.Add(calmFindings(t, shopConfig(2*envInt("CLEW_FINDINGS_SEED", 1)+n, envInt("CLEW_FINDINGS_RATE", 1000), from), half))
			})
		}
	})
	if t.Logf("%d false findings in %d hours", found.Load(), hours); found.Load() > (hours+23)/24 {
		t.Error("that is more than one a day")
	}
}

// sameStart is how far the start of a finding may move, as more data arrives, before it counts as a new
// finding.
const sameStart = 2 * time.Minute

// calmFindings counts the findings in traffic with a daily curve and a harmless new version each hour. It
// fails if one would notify.
func calmFindings(t *testing.T, cfg loadgen.Config, length time.Duration) int64 {
	cfg.Daily, cfg.Fleet = true, fleetOfCampaign(loadgen.Shop)
	rng := rand.New(rand.NewPCG(cfg.Seed, 1))
	for at := 17 * time.Minute; at < length; at += time.Hour {
		f, _ := randomFault(rng, slices.Index(faultShapes, "version"), false)
		if cfg.Fleet != loadgen.Shop {
			f.Service = loadgen.RandomFault(cfg.Fleet, loadgen.Slow, rng).Service
		}
		cfg.Faults = append(cfg.Faults, loadgen.Fault{Kind: loadgen.Deploy, Service: f.Service, Version: fmt.Sprintf("9.%d.0", at/time.Hour), Pods: f.Pods, From: cfg.Origin.Add(at)})
	}
	w := newShopWorld(t)
	traffic, seen := w.traffic(cfg), map[string]time.Time{} // when each began
	var found int64
	for passed := time.Minute; passed <= length; passed += time.Minute {
		now := cfg.Origin.Add(passed - time.Duration(rng.IntN(60))*time.Second)
		w.push(traffic, now)
		for _, f := range w.ask(now, true) {
			if f.Severity != findings.Minor {
				t.Errorf("at %s, this would notify: %s", now.Format(time.TimeOnly), f.Summary)
			}
			if began, ok := seen[f.ID]; !ok || time.UnixMilli(f.Since).Sub(began).Abs() > sameStart {
				seen[f.ID] = time.UnixMilli(f.Since)
				found++
				t.Logf("at %s: %s", now.Format(time.TimeOnly), f.Summary)
			}
		}
		if passed%blockTime == 0 {
			w.cut(int(2*time.Hour/blockTime) + 1)
		}
		if passed%time.Hour == 0 {
			t.Logf("%v, %d spans", passed, traffic.Stats().Spans)
		}
	}
	return found
}

// TestFindingsOfFaults has plain faults of each shape, in little traffic.
func TestFindingsOfFaults(t *testing.T) {
	faults := []string{
		"slow service=catalog operation=GetProduct version=9.0.0 factor=6",
		"errors service=pricing version=9.0.0 pods=all share=0.5",
		"errors service=cart region=us-east-1 share=0.9",
		"slow service=identity pod=3 factor=10",
		"slow dependency=pg-inventory.data.svc service=inventory factor=10",
	}
	if !effort.AtLeast(t, effort.Full) {
		faults = faults[:1]
	}
	w, cfg := calmWorld(t, 1, 100, 2*blockTime)
	now := cfg.Origin.Add(foundWithin)
	w.sequel(cfg, now)
	if found := w.ask(now, true); len(found) > 0 {
		t.Errorf("all is calm:%s", summaries(found))
	}
	for _, text := range faults {
		f, err := loadgen.ParseFault(text+" from=now", cfg.Origin)
		if err != nil {
			t.Fatal(err)
		}
		g := w.sequel(cfg, now, f)
		found := w.ask(now, true)
		if f.Operation != "" {
			f.Operation = "shop.v1.Catalog/" + f.Operation
		}
		if why := misjudged(&f, g, found); why != "" || len(found) != 1 || found[0].Example == nil || found[0].Normal == nil {
			t.Errorf("%s: %s, want one finding with examples:%s", text, why, summaries(found))
		}
		t.Log(summaries(found))
	}
}
