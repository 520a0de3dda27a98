package rollout

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/clewtrace/clew/gateway/kube"
)

// frozen is a cluster whose pods do not change. It records what the controller deletes.
type frozen struct {
	sets    map[string]*kube.StatefulSet
	pods    []*kube.Pod
	deleted string
	err     error
}

// freeze reads zones such as "new old! | old old", whose sets are named a, b and c. A pod is "old", "new",
// or "-" if it is missing. Suffixes mark it as not ready (!), terminating (x), younger than the others (y),
// younger than the controller (z), or scaled away (s).
func freeze(zones string) (*frozen, *controller) {
	f := &frozen{sets: map[string]*kube.StatefulSet{}}
	c := &controller{api: f, log: slog.New(slog.DiscardHandler), minReady: 15 * time.Second, started: time.Now()}
	for i, zone := range strings.Split(zones, "|") {
		name := string(rune('a' + i))
		set := &kube.StatefulSet{Metadata: kube.Metadata{Name: name}}
		set.Spec.Replicas = new(len(strings.Fields(zone)) - strings.Count(zone, "s"))
		set.Status.CurrentRevision, set.Status.UpdateRevision = "old", "new"
		f.sets[name] = set
		c.sets = append(c.sets, name)
		for ordinal, word := range strings.Fields(zone) {
			if word == "-" {
				continue
			}
			p := &kube.Pod{Metadata: kube.Metadata{Name: fmt.Sprint(name, "-", ordinal), Labels: map[string]string{"controller-revision-hash": word[:3]}}}
			if !strings.Contains(word, "!") {
				p.Status.Conditions = []kube.Condition{{Type: "Ready", Status: "True"}}
			}
			if strings.Contains(word, "x") {
				p.Metadata.DeletionTimestamp = time.Now()
			}
			if strings.Contains(word, "y") {
				p.Metadata.CreationTimestamp = time.Now()
			}
			if strings.Contains(word, "z") {
				p.Metadata.CreationTimestamp = time.Now().Add(time.Second)
			}
			f.pods = append(f.pods, p)
		}
	}
	return f, c
}

func (f *frozen) StatefulSet(_ context.Context, _, name string) (*kube.StatefulSet, error) {
	return f.sets[name], f.err
}

func (f *frozen) Pods(context.Context, string, string) ([]*kube.Pod, error) { return f.pods, nil }

func (f *frozen) Promote(_ context.Context, _ string, set *kube.StatefulSet) error {
	set.Status.CurrentRevision = set.Status.UpdateRevision
	return nil
}

func (f *frozen) DeletePod(_ context.Context, _ string, p *kube.Pod) error {
	p.Metadata.DeletionTimestamp = time.Now()
	f.deleted += p.Metadata.Name
	return nil
}

func runFor(t *testing.T, c *controller, d time.Duration) {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	defer cancel()
	c.run(ctx)
}

// TestNextPod leaves the controller alone with each state for a quarter of an hour.
func TestNextPod(t *testing.T) {
	for _, tt := range []struct{ name, zones, deleted string }{
		{"the first pod", "old old | old old | old old", "a-1"},
		{"the rest of the zone", "old new | old old | old old", "a-0"},
		{"the next zone", "new new | old old | old old", "b-1"},
		{"a zone that was begun", "old old | old new | new new", "b-0"},
		{"empty zones", "old | | ", "a-0"},
		{"nothing to do", "new | new | new", ""},
		{"the new pod fails", "new!y | old | old", ""},
		{"a later pod fails", "new new | old new!y | old old", ""},
		{"the old pod still stops", "oldx | old | old", ""},
		{"another zone loses a pod during a halt", "new!y | - | old", ""},
		{"another zone loses a pod during a later halt", "new | new!y | -", ""},
		{"a later zone is down", "old | old | new!", ""},
		{"a pod is leaving", "old oldxs | old | old", ""},
		{"another zone fails during a halt", "new!y | old! | old", ""},
		{"another zone fails during a later halt", "new | new!y | old!", ""},
		{"another pod is recreated during a halt", "new! | old!y | old", ""},
		{"another pod is recreated during a later halt", "new | new! | old!z", ""},
		{"the same zone fails during a halt", "old! new!y | old old | old old", ""},
		{"another zone fails while a pod stops", "oldx | old! | old", ""},
		{"a rollback", "old!y | new | new", "a-0"},
		{"a rollback from a later halt", "old old | new old!y | new new", "b-1"},
		{"a rollback while another zone is down", "old!y | new! | new", "a-0"},
		{"a fix", "old | old!y | old", "b-0"},
		{"an installation that never worked", "old! | old! | old!", "a-0"},
	} {
		synctest.Test(t, func(t *testing.T) {
			f, c := freeze(tt.zones)
			runFor(t, c, 15*time.Minute)
			if f.deleted != tt.deleted {
				t.Errorf("%s: deleted %q, want %q", tt.name, f.deleted, tt.deleted)
			}
			for name, set := range f.sets {
				if promoted := set.Status.CurrentRevision == "new"; promoted != (name == kube.SetOf(tt.deleted)) {
					t.Errorf("%s: zone %s promoted: %v", tt.name, name, promoted)
				}
			}
			if complete := c.state.Load().complete; complete != (tt.zones == "new | new | new") {
				t.Errorf("%s: complete: %v", tt.name, complete)
			}
		})
	}
}

// TestAbsentPods has pods that Kubernetes refuses to create. Only one zone at a time may try the newest
// revision, but one must, or a rollback would never take effect.
func TestAbsentPods(t *testing.T) {
	for zones, want := range map[string]string{
		"- | old | old":             "a",
		"- | - | -":                 "a",
		"new | - | new":             "b",
		"old - | old - | old old":   "a",
		"new new | new - | old old": "b",
	} {
		synctest.Test(t, func(t *testing.T) {
			f, c := freeze(zones)
			runFor(t, c, 15*time.Minute)
			promoted := ""
			for _, name := range c.sets {
				if f.sets[name].Status.CurrentRevision == "new" {
					promoted += name
				}
			}
			if promoted != want || f.deleted != "" || c.state.Load().complete {
				t.Errorf("%s: promoted %q, want %q; deleted %q; %+v", zones, promoted, want, f.deleted, c.state.Load())
			}
		})
	}
}

// TestRestart finds a zone that an earlier controller promoted. Any other would be a second zone at risk.
func TestRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, c := freeze("old | old | old")
		f.sets["b"].Status.CurrentRevision = "new"
		runFor(t, c, time.Minute)
		if f.deleted != "b-0" {
			t.Errorf("deleted %q", f.deleted)
		}
	})
}

// TestRemovedZone waits for the pods of a removed zone while they stop, but not if they were left running.
func TestRemovedZone(t *testing.T) {
	for zones, want := range map[string]string{"old | old | oldx": "", "old | old | old": "a-0"} {
		synctest.Test(t, func(t *testing.T) {
			f, c := freeze(zones)
			c.sets = c.sets[:2]
			runFor(t, c, time.Minute)
			if f.deleted != want {
				t.Errorf("%s: deleted %q, want %q", zones, f.deleted, want)
			}
		})
	}
}

// TestInterruptions checks that each of these halts the rollout, and that the ingesters must then be ready
// for the whole of --min-ready again.
func TestInterruptions(t *testing.T) {
	for name, interrupt := range map[string]func(*frozen){
		"a new pod that crashes": func(f *frozen) { f.pods[0].Status.Conditions = nil },
		"an API server error":    func(f *frozen) { f.err = errors.New("down") },
		"a stale status":         func(f *frozen) { f.sets["c"].Metadata.Generation++ },
		"half-applied manifests": func(f *frozen) { f.sets["c"].Metadata.Annotations = map[string]string{checksumAnnotation: "other"} },
	} {
		synctest.Test(t, func(t *testing.T) {
			f, c := freeze("new | old | old")
			runFor(t, c, 10*time.Second)
			interrupt(f)
			runFor(t, c, time.Minute)
			healed, _ := freeze("new | old | old")
			c.api = healed
			runFor(t, c, 10*time.Second)
			if f.deleted+healed.deleted != "" {
				t.Errorf("%s: deleted %s", name, f.deleted+healed.deleted)
			}
			runFor(t, c, 10*time.Second)
			if healed.deleted != "b-0" {
				t.Errorf("%s: deleted %q afterwards", name, healed.deleted)
			}
		})
	}
}

// TestComplete follows what /ready reports.
func TestComplete(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, c := freeze("new | new | new")
		for _, tt := range []struct {
			zones    string
			complete bool
		}{{"new | new | new!", false}, {"new | new | new", true}, {"new! | new | new", true}, {"old | old | old", false}} {
			c.api, _ = freeze(tt.zones)
			runFor(t, c, 10*time.Second)
			if state := c.state.Load(); state.complete != tt.complete {
				t.Errorf("%s: %+v", tt.zones, state)
			}
		}
	})
}
