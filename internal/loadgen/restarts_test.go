package loadgen

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
)

// TestPodRestarts compares traffic with and without restarts, and follows each replica through its pods.
func TestPodRestarts(t *testing.T) {
	const lifetime = 2 * time.Hour
	cfg := variants()["fleet"]
	cfg.Retried = 0
	plain := generate(t, cfg)
	cfg.PodLifetime = lifetime
	got := generate(t, cfg)
	if len(got.spans) != len(plain.spans) {
		t.Fatalf("%d spans, %d without restarts", len(got.spans), len(plain.spans))
	}

	type life struct {
		replica, name, uid, instance string
		first, last                  uint64 // starts of the requests that entered it
	}
	lives := map[string]*life{}
	for id, s := range got.spans {
		was := plain.spans[id]
		l := life{replica: was.resourceText("k8s.pod.name"), name: s.resourceText("k8s.pod.name"), uid: s.resourceText("k8s.pod.uid"), instance: s.resourceText("service.instance.id")}
		w := got.watched[id]
		if !proto.Equal(s.Span, was.Span) || s.scope != was.scope || w.Pod != l.name || !strings.HasPrefix(l.name, l.replica[:len(l.replica)-5]) {
			t.Fatalf("pod %s, watched as %s:\n got %v\nwant %v", l.name, w.Pod, s, was)
		}
		for _, kv := range was.resource.Attributes {
			if kv.Key != "k8s.pod.name" && kv.Key != "service.instance.id" && s.resourceText(kv.Key) != kv.Value.GetStringValue() {
				t.Fatalf("pod %s has %s=%s, want %v", l.name, kv.Key, s.resourceText(kv.Key), kv.Value)
			}
		}
		if w.Parent != 0 && s.Flags == flagsLocal {
			if parent := got.watched[w.Parent]; parent.Pod != w.Pod {
				t.Fatalf("a span of %s has a local parent in %s", w.Pod, parent.Pod)
			}
			continue
		}
		seen := lives[l.name]
		if seen == nil {
			l.first = w.Start
			seen, lives[l.name] = &l, &l
		}
		if seen.replica != l.replica || seen.uid != l.uid || seen.instance != l.instance {
			t.Fatalf("one name for %+v and %+v", seen, l)
		}
		seen.first, seen.last = min(seen.first, w.Start), max(seen.last, w.Start)
	}

	ids, previous := map[string]bool{}, map[string]*life{}
	edges, begin, end := 0.0, ^uint64(0), uint64(0)
	for _, l := range slices.SortedFunc(maps.Values(lives), func(a, b *life) int { return cmp.Compare(a.first, b.first) }) {
		if len(l.uid) != 36 || ids[l.uid] || ids[l.instance] || l.uid == l.instance {
			t.Fatalf("%+v has no IDs of its own", l)
		}
		ids[l.uid], ids[l.instance] = true, true
		if p := previous[l.replica]; p != nil && p.last >= l.first || time.Duration(l.last-l.first) > 2*lifetime {
			t.Fatalf("%+v follows %+v", l, p)
		}
		previous[l.replica] = l
		if strings.HasPrefix(l.name, "edge-") { // busy enough that nearly all its pods have spans
			edges, begin, end = edges+1, min(begin, l.first), max(end, l.last)
		}
	}
	if want := podsPerService * (1 + float64(end-begin)/float64(lifetime)); edges < 0.85*want || edges > 1.05*want {
		t.Errorf("edge had %v pods in %v, want about %.0f", edges, time.Duration(end-begin), want)
	}
}

// TestRestartsWithinARequest has so many restarts that some fall into running requests, and checks that
// neither the generator nor the decoder accumulates pods.
func TestRestartsWithinARequest(t *testing.T) {
	cfg := DefaultConfig()
	cfg.Spans, cfg.SpansPerSecond, cfg.PodLifetime = 20_000, 1, time.Minute
	got := generate(t, cfg)
	for id, s := range got.spans {
		if w := got.watched[id]; w.Parent != 0 && s.Flags == flagsLocal && got.watched[w.Parent].Pod != w.Pod {
			t.Fatalf("a span of %s has a local parent in %s", w.Pod, got.watched[w.Parent].Pod)
		}
	}
	d := NewDecoder()
	g := each(t, cfg, func(r Request) {
		if _, err := d.Decode(r.Body); err != nil || len(d.resources) > maxResources {
			t.Fatalf("the decoder has %d resources; error %v", len(d.resources), err)
		}
	})
	for _, n := range g.out.nodes {
		if len(n.restarted) > 0 {
			t.Errorf("a node still lists %d pods", len(n.restarted))
		}
	}
}
