package replay

import (
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/loadgen"
)

// shopFaults is the kind that has random faults in the traffic of loadgen, whose many services make the blame hard.
const shopFaults = "shop"

// shopKinds are those that can harm requests within minutes.
var shopKinds = []loadgen.FaultKind{loadgen.Slow, loadgen.Errors, loadgen.Delay, loadgen.Down, loadgen.Status, loadgen.NPlusOne, loadgen.Retries}

// placeFaults are the kinds in which a node or a zone of that traffic goes bad.
var placeFaults = []loadgen.FaultKind{loadgen.Node, loadgen.Zone}

// Campaign replays kinds of generated events, each alone, with many seeds.
type Campaign struct {
	// Kinds has names from Kinds, or those of their groups. If it is empty, all run.
	Kinds []string
	// Seed is the first of the seeds. The others count up from it.
	Seed  uint64
	Seeds int
	// Times has the multiples of the usual traffic at which each kind runs.
	Times []int
}

// Trial names one replay of a campaign.
type Trial struct {
	Kind  string
	Seed  uint64
	Times int
}

// Kinds returns the kinds of generated events that have one of some names, or are in a group of that name. Without
// names it returns all.
func Kinds(names ...string) (kinds []string, err error) {
	all := append(slices.Clone(drills), drill{name: shopFaults, group: Faults})
	for _, kind := range placeFaults {
		all = append(all, drill{name: string(kind), group: Faults})
	}
	for _, name := range names {
		if !slices.ContainsFunc(all, func(d drill) bool { return d.name == name || d.group == name }) {
			return nil, fmt.Errorf("no kind of event or group of them is called %q: see --help", name)
		}
	}
	for _, d := range all {
		if len(names) == 0 || slices.Contains(names, d.name) || slices.Contains(names, d.group) {
			kinds = append(kinds, d.name)
		}
	}
	return kinds, nil
}

// Run calls each with the report of every trial. What the function Run says about its test holds here too.
func (c Campaign) Run(t *testing.T, each func(Trial, *Report)) {
	t.Helper()
	kinds, err := Kinds(c.Kinds...)
	if err != nil {
		t.Fatal(err)
	}
	for n := range c.Seeds {
		for _, times := range c.Times {
			var calm *Past
			for _, kind := range kinds {
				trial := Trial{Kind: kind, Seed: c.Seed + uint64(n), Times: times}
				r, o, err := trial.record(&calm)
				if err != nil {
					t.Fatal(err)
				}
				each(trial, Run(t, r, o))
			}
		}
	}
}

// record generates the traffic of a trial. calm is the past that the drills of its seed and traffic share, and is set
// by the first that needs it.
func (tr Trial) record(calm **Past) (r *Recording, o Options, err error) {
	if tr.Kind == shopFaults {
		traffic := NewTraffic(tr.Seed, 34*time.Minute)
		traffic.SpansPerSecond = 16 * float64(tr.Times)
		r, err = traffic.Record(traffic.RandomFaults(2, 15*time.Minute, 6*time.Minute, 3*time.Minute, shopKinds...)...)
		return r, o, err
	}
	if kind := loadgen.FaultKind(tr.Kind); slices.Contains(placeFaults, kind) {
		traffic := NewTraffic(tr.Seed, 25*time.Minute)
		traffic.SpansPerSecond *= float64(tr.Times)
		r, err = traffic.Record(traffic.RandomFaults(1, 15*time.Minute, 6*time.Minute, 0, kind)...)
		return r, o, err
	}
	s := tr.play()
	o = Options{Past: *calm, SkipTitles: true}
	if r, err = s.record(); err != nil {
		return nil, o, err
	}
	switch {
	case s.ownPast:
		o.Past, err = s.past()
	case *calm == nil:
		o.Past, err = tr.scene("").past()
		*calm = o.Past
	}
	return r, o, err
}

// play returns the scene of a drill.
func (tr Trial) play() *scene {
	s := tr.scene(tr.Kind)
	drills[slices.IndexFunc(drills, func(d drill) bool { return d.name == tr.Kind })].play(s)
	return s
}

// scene returns a calm one. The seed decides where in their hour and minute the rounds lie, and the name all else.
func (tr Trial) scene(name string) *scene {
	second := rand.New(rand.NewPCG(tr.Seed, 0)).IntN(3600)
	origin := time.Date(2026, 3, 3, 12, 0, second, 0, time.UTC)
	hash := fnv.New64a()
	fmt.Fprint(hash, name, tr.Times)
	s := &scene{name: name, rng: rand.New(rand.NewPCG(tr.Seed, hash.Sum64())), times: float64(tr.Times), opened: origin.Add(-calmPast), origin: origin}
	s.start = origin.Add(s.between(0.5, 1.5))
	return s
}
