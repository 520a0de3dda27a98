package loadgen

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
)

// zoneNames has the zones, of which each has two nodes. Spans name them only if a fault is in a node or a zone.
var zoneNames = []string{"eu-west-1a", "eu-west-1b", "eu-central-1a", "us-east-1a", "ap-south-1a"}

// placeEffects are the values of Fault.Effect.
var placeEffects = []FaultKind{Errors, Slow, Down}

func zoneOf(node int32) int { return int(node) / 2 }

func nodeName(node int32, region string) string { return fmt.Sprintf("node-%02d.%s", node, region) }

func (f *Fault) isOfPlace() bool { return f.Kind == Node || f.Kind == Zone }

// places returns the highest Number.
func (f *Fault) places() int {
	if f.Kind == Zone {
		return len(zoneNames)
	}
	return nodeCount
}

func (f *Fault) checkPlace() error {
	switch {
	case f.Service != "":
		return fmt.Errorf("%s takes no service: it affects all of them", f.Kind)
	case f.Number < 1 || f.Number > f.places():
		return fmt.Errorf("number=%d: want 1 to %d", f.Number, f.places())
	case !slices.Contains(placeEffects, f.Effect):
		return errors.New("want effect=errors, effect=slow or effect=down")
	case f.Effect == Slow && (f.Factor == 1 || !within(f.Factor, 1, maxFactor)):
		return fmt.Errorf("factor=%g: want more than 1, and at most %d", f.Factor, maxFactor)
	}
	return nil
}

// injectInPlace gives each service the effect of a fault, on its pods in a node or a zone.
func (g *Generator) injectInPlace(f *Fault, _ []*operation, truth *Truth) error {
	node := int32(f.Number - 1)
	*truth = Truth{Kind: f.Kind, Operations: []string{}}
	isThere := func(n int32) bool { return n == node }
	if f.Kind == Zone {
		isThere = func(n int32) bool { return zoneOf(n) == f.Number-1 }
		truth.Place = zoneNames[f.Number-1]
	} else {
		truth.Place = nodeName(node, regionNames[regionOf[node]])
	}
	for service := range g.top.services {
		own := &Fault{Kind: f.Effect, Service: g.top.services[service].name, Share: f.Share, Factor: f.Factor, From: f.From, Until: f.Until}
		targets, err := g.top.operationsOf(own)
		if err != nil { // a sidecar only passes calls on
			continue
		}
		operations, err := g.top.placesOf(own, targets)
		if err != nil {
			return err
		}
		in := &injected{period: periodOf(own), Fault: own, truth: truth, fails: chanceOf(f.Share)}
		in.outcome = injectedFailure(&g.top.services[service], own).outcome()
		for i := range g.pods {
			if p := &g.pods[i]; int(p.service) == service && isThere(p.node) {
				in.pods = append(in.pods, int32(i))
			}
		}
		for _, op := range operations {
			op.injected = append(op.injected, in)
		}
	}
	return nil
}

func randomInPlace(kind FaultKind, rng *rand.Rand) Fault {
	k, _ := kindNamed(string(kind)) // both kinds exist
	f := k.defaults
	f.Number = 1 + rng.IntN(f.places())
	f.Effect = placeEffects[rng.IntN(len(placeEffects))]
	return f
}
