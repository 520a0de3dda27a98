package paging

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/semconv"
)

// A pod that is removed leaves its requests to the others, and one whose spans are lost still shows in the spans of its
// callers and callees. A pod that hangs takes its share of the requests out of all of them.

// podKeys name a process, in order of preference.
var podKeys = []string{semconv.K8sPod, semconv.HostName, semconv.ServiceInstance}

var podFields = "resource." + strings.Join(podKeys, ", resource.")

// pod is a value of one of podKeys. The zero value stands for the processes that have none.
type pod struct{ key, name string }

// podOf takes the values of podKeys.
func podOf(values []string) pod {
	if i := slices.IndexFunc(values, func(name string) bool { return name != "" }); i >= 0 {
		return pod{podKeys[i], values[i]}
	}
	return pod{}
}

// podRates has the requests that a pod finishes in a minute, before a fall and during it.
type podRates struct {
	before, during float64
	// expected is the stored requests that it should have during the fall.
	expected float64
	// wasProbed and isProbed are set if it answers probes before the fall, and during it.
	wasProbed, isProbed bool
	// earlier is the rate in the minutes that precede those of before. It is 0 for a new pod.
	earlier float64
}

// isSilent reports whether a pod has lost its steady requests, and not only a burst. typical is the rate of its peers.
func (r podRates) isSilent(typical float64) bool {
	steady := min(r.before, cmp.Or(r.earlier, r.before))
	isBusy := steady > 0 && r.expected*steady/r.before >= minHanging
	return isBusy && r.during <= leftShare*steady && r.during <= typical/2
}

type podCounts map[rollups.Node]map[pod]podRates

// countPods returns the requests and the probes of some services, by pod.
func (h *hangCheck) countPods(ctx context.Context, services []string, in minutes, step uint32) ([]rollups.Series, error) {
	r := rollups.Request{From: in.from, To: in.to, Step: step, By: traffic.ByService | traffic.ByReason, Services: services}
	r.Narrow, r.NoOutgoing, r.MaxBytes = true, true, batchBytes
	for _, key := range podKeys {
		r.Attributes = append(r.Attributes, storage.Field{Of: storage.OfResource, Key: key})
	}
	return h.read(ctx, r)
}

func (h *hangCheck) readPods(ctx context.Context) (podCounts, error) {
	all := podCounts{}
	during := h.whole()
	earlier := minutes{h.before.from - thinMinutes, h.before.from}
	for _, in := range []minutes{earlier, h.before, during} {
		series, isCounted := h.counted[in]
		if !isCounted {
			var err error
			if series, err = h.countPods(ctx, h.services, in, uint32(in.length())); err != nil {
				return nil, err
			}
			h.counted[in] = series
		}
		for i := range series {
			s := &series[i]
			n := traffic.CallerOf(&s.Key)
			p := podOf(s.AttributeValues())
			rates := all[n][p]
			switch stored, _ := s.Points[0].Stored(); {
			case s.Role == derived.RoleProbe && in == during:
				rates.isProbed = true
			case s.Role == derived.RoleProbe && in == h.before:
				rates.wasProbed = true
			case typeOf(&s.Key) != Operation:
				continue
			case in == earlier:
				rates.earlier += s.Points[0].Calls / in.length()
			case in == during:
				rates.during += s.Points[0].Calls / in.length()
			default:
				rates.before += s.Points[0].Calls / in.length()
				rates.expected += stored / in.length() * during.length()
			}
			if all[n] == nil {
				all[n] = map[pod]podRates{}
			}
			all[n][p] = rates
		}
	}
	return all, nil
}

// podLoss has the requests that a minute of a service lacks: in its silent pods, and in the rest.
type podLoss struct {
	Hang
	silent, rest float64
	// left is the requests that the rest still finishes, and taken what its new pods have gained. isFrozen is set if a
	// silent pod has stopped answering probes.
	left, taken float64
	isFrozen    bool
}

func (all podCounts) lossOf(n rollups.Node) podLoss {
	loss := podLoss{Service: n, AreSilent: true}
	typical := all.typicalDuring(n)
	for p, rates := range all[n] {
		if p.name == "" || !rates.isSilent(typical) {
			loss.rest += rates.before - rates.during
			loss.left += rates.during
			if rates.earlier == 0 {
				loss.taken += rates.during - rates.before
			}
			continue
		}
		loss.silent += rates.before - rates.during
		loss.isFrozen = loss.isFrozen || rates.wasProbed && !rates.isProbed
		loss.PodKey = max(loss.PodKey, p.key)
		loss.Pods = append(loss.Pods, p.name)
	}
	slices.Sort(loss.Pods)
	return loss
}

// typicalDuring returns the median rate of a service's pods that have not fallen silent, or 0.
func (all podCounts) typicalDuring(n rollups.Node) float64 {
	var working []float64
	for _, rates := range all[n] {
		if rates.during > leftShare*rates.before {
			working = append(working, rates.during)
		}
	}
	return median(working)
}

// isOfPods reports whether some pods are silent while the others go on as before. If orphans have shown the
// hang already, it is enough that the others have not taken over.
func (l *podLoss) isOfPods(hasOrphans bool) bool {
	goOn := math.Abs(l.rest) <= l.silent/2 && l.taken <= l.silent/2 // in the sum, a dip can hide what a rollout has moved
	return l.Pods != nil && l.left > max(l.rest, 0) && (goOn || hasOrphans && l.rest > -l.silent)
}

// silent returns the loss of the pods that seem to hang, or nil. Without orphans, a service without silent pods must lack
// the same requests. For a callee's pods that is the entry. They must lack at least some requests a minute, because among
// many thin pods one is always silent by chance.
func (all podCounts) silent(entry rollups.Node, hasOrphans bool, least float64) *podLoss {
	own := all.lossOf(entry)
	isSure := hasOrphans
	var worst podLoss
	for _, n := range slices.SortedFunc(maps.Keys(all), rollups.Node.Compare) {
		loss := all.lossOf(n)
		isSure = isSure || loss.Pods == nil && loss.rest >= own.silent/2
		if loss.isOfPods(hasOrphans) && loss.silent > worst.silent {
			worst = loss
		}
	}
	switch {
	case own.isOfPods(hasOrphans) && isSure:
		return &own
	case own.Pods == nil && worst.Pods != nil && (hasOrphans || worst.silent >= least):
		return &worst
	}
	return nil
}
