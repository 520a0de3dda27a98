package paging

import (
	"math"

	"github.com/clewtrace/clew/frontend/analysis/significance"
)

// This file follows failed, refused and slow requests after a page: whether they go on, get worse, or are over.

const (
	// clearEvidence is high, because harm that lasts for days must not end by chance.
	clearEvidence = 15.0
	// Harm has stopped after so many good requests that minSpared of them would have been harmed.
	minSpared = 3
)

func (h *harmRule) follow(c *Condition, now int) {
	usual := &c.Usual
	one := h.harmIn(now-1, now, usual)
	harmed, _ := h.stored(&one)
	isAsBad := one.harmed >= (c.Share+usual.Harmed)/2*one.Calls && one.isBad(usual, h.clearShare())
	isMilder := harmed >= 2 && one.isBad(usual, h.rows()[lastingRow].share) // a single request may be one of the usual ones
	if isAsBad || isMilder {
		c.noteHarm(h.minute(now-1), h.minute(now-1))
		h.updateShare(c, now)
		c.Critical = c.Critical || h.isClearlyCritical(now, usual)
	} else if c.Share*h.sum(h.index(c.Last)+1, now, storedRequests) >= minSpared {
		c.Recovering = true
	}
}

// updateShare follows a fault that gets worse or milder. A minute that is bad by chance must not lower the share: more
// and more of the usual minutes would then seem as bad as the fault, and the all-clear would never come.
func (h *harmRule) updateShare(c *Condition, now int) {
	since := h.index(c.Since)
	lately := h.harmIn(max(since, now-h.rows()[lastingRow].window), now, &c.Usual)
	if sure, _ := h.evidence(&lately, &c.Usual); sure >= minRestEvidence {
		all := h.harmIn(max(since, now-hour), now, &c.Usual)
		c.Share = max(all.harmed/all.Calls, c.Share/2)
	}
}

// isClearlyCritical needs more than a first page does, because a rise pages again. It judges at least three minutes.
func (h *harmRule) isClearlyCritical(now int, usual *Baseline) bool {
	latest := h.latest(now-hour, now-2, usual)
	newest := h.harmIn(now-2, now, usual)
	latest.add(&newest, 1)
	return significance.AtLeast(h.scaleOf(&latest).Reduce(latest.lost, latest.Calls)) > outageShare
}

// clearShare is half of the lowest share that fires.
func (h *harmRule) clearShare() float64 { return h.rows()[slowBurnRow].share / 2 }

// isClear needs so many requests that the lack of harm is no chance. An entry without any has been removed, or is absent.
func (h *harmRule) isClear(c *Condition, now int) bool {
	last := h.index(c.Last)
	if h.sum(now-hour, now, requests) == 0 && (h.Type != Job || now-last > 3*hour) {
		return now-last > hour
	}
	from := min(now-c.Hold, last+1)
	sum := h.harmIn(from, now, &c.Usual)
	if sum.Calls == 0 || sum.loss/sum.Calls >= c.Usual.Loss+max(h.clearShare(), c.Usual.Loss/2) {
		return false
	}
	// The last bad minutes may have been so by chance. Then the requests before them count too.
	for !h.isClearlyBelow(&sum, c.Share) {
		from--
		if from < max(now-hour, h.index(c.Since)) {
			return false
		}
		earlier := h.harmIn(from, from+1, &c.Usual)
		sum.add(&earlier, 1)
	}
	return true
}

// isClearlyBelow reports whether some requests show that less than a share of them is harmed.
func (h *harmRule) isClearlyBelow(sum *harm, share float64) bool {
	x, n := h.stored(sum)
	share = min(share, 1-math.Exp(-clearEvidence/minSpared)) // so that minSpared good runs of a job are enough
	return x/n < share && significance.LogLikelihood(x, n, x/n)-significance.LogLikelihood(x, n, share)+rounding >= clearEvidence
}
