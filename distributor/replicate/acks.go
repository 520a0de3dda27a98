package replicate

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/storage/tenant/reasons"
)

// ackTable records the responses of a portion's owners, and derives the outcome from them.
type ackTable struct {
	quorum      int     // number of owners that must have the portion on disk
	owners      []owner // in rank order; the first is the designated builder
	durable     []int   // ranks of the owners that have the portion, in response order
	builderLate bool    // the current builder has not responded in time
}

// owner is the state of one owner of the portion.
type owner struct {
	portion.Identity
	push, build answer
	receipt     portion.Receipt // set if this owner builds
	err         error           // why it does not have the portion, or does not build it
	missCounted bool            // its miss has already been counted
}

// answer is the state of a push or a promotion.
type answer uint8

const (
	unasked answer = iota
	waiting
	yes
	no
)

func newAckTable(p *portion.Portion, quorum int) *ackTable {
	t := &ackTable{quorum: quorum, owners: make([]owner, 1+len(p.Owners))}
	t.owners[0] = owner{Identity: p.Stream.Builder, push: waiting}
	for i, id := range p.Owners {
		t.owners[i+1] = owner{Identity: id, push: waiting}
	}
	return t
}

// pushEnded records the result of a push to an owner.
func (t *ackTable) pushEnded(rank int, r portion.Receipt, err error) {
	o := &t.owners[rank]
	if err != nil {
		o.push, o.err = no, err
		return
	}
	o.push = yes
	t.durable = append(t.durable, rank)
	if r.Builds {
		o.build, o.receipt = yes, r
	}
}

// promotionEnded records the result of a promotion.
func (t *ackTable) promotionEnded(rank int, r portion.Receipt, err error) {
	o := &t.owners[rank]
	if o.build, o.receipt = yes, r; err != nil {
		o.build, o.err = no, err
	}
}

// builderRefusal returns the designated builder's refusal, or nil if it has not refused.
func (t *ackTable) builderRefusal() *portion.Refusal { return refusal(t.owners[0].err) }

// builder returns the owner that builds the portion, or nil if none has confirmed. mayBuild reports
// whether an owner may still confirm without a further promotion.
func (t *ackTable) builder() (b *owner, mayBuild bool) {
	mayBuild = t.owners[0].push == waiting
	for i := range t.owners {
		switch t.owners[i].build {
		case yes:
			return &t.owners[i], true
		case waiting:
			mayBuild = true
		}
	}
	return nil, mayBuild
}

// nextToPromote returns the rank of the owner to promote now, or -1. If the builder is late or
// unreachable, this is the first owner that has the portion. If that owner is late too, it is the next
// one. A portion that the builder has refused is never promoted (R5).
func (t *ackTable) nextToPromote() int {
	if b, mayBuild := t.builder(); b != nil || mayBuild && !t.builderLate || t.builderRefusal() != nil {
		return -1
	}
	for _, rank := range t.durable {
		if t.owners[rank].build == unasked {
			return rank
		}
	}
	return -1
}

// safe reports whether a quorum has the portion and one of those owners builds it (R4).
func (t *ackTable) safe() bool {
	b, _ := t.builder()
	return b != nil && len(t.durable) >= t.quorum
}

// impossible reports whether the outstanding responses can no longer make the portion safe.
func (t *ackTable) impossible() bool {
	logs, builds := 0, false
	for i := range t.owners {
		if o := &t.owners[i]; o.push != no {
			logs++
			builds = builds || o.build == unasked && t.builderRefusal() == nil
		}
	}
	_, mayBuild := t.builder()
	return logs < t.quorum || !builds && !mayBuild
}

// failure returns the client's error for a portion that was abandoned after the given time.
func (t *ackTable) failure(after time.Duration) error {
	if len(t.owners) == 1 {
		if err := t.owners[0].err; err != nil {
			return err
		}
		return fmt.Errorf("push to ingester %s: %w", t.owners[0].Identity, context.DeadlineExceeded)
	}
	if r := t.builderRefusal(); r != nil {
		return refusedBy(t.owners[0].Identity, r)
	}
	retry := time.Second
	var answers []string
	var cause *portion.Refusal
	for i := range t.owners {
		o := &t.owners[i]
		what := "has them"
		switch {
		case o.build == yes:
			what = "has them, and builds"
		case o.err != nil:
			what = o.err.Error()
			if r := refusal(o.err); r != nil {
				retry, cause = max(retry, r.RetryAfter), r
			}
		case o.push == waiting || o.build == waiting:
			what = fmt.Sprintf("no answer after %s", after.Round(time.Millisecond))
		}
		if name := o.String(); !strings.Contains(what, name) { // network errors already include the name
			what = name + ": " + what
		}
		answers = append(answers, what)
	}
	return &QuorumError{Cause: cause, Refusal: &portion.Refusal{Reason: reasons.Quorum, RetryAfter: retry,
		Detail: fmt.Sprintf("%d ingesters must have the spans on disk, one of which builds their block; %s", t.quorum, strings.Join(answers, "; "))}}
}

// QuorumError is the refusal of a portion that too few owners have accepted.
type QuorumError struct {
	*portion.Refusal
	// Cause is the refusal of one of the owners. It is nil if none has refused.
	Cause *portion.Refusal
}

// Unwrap returns the refusal for the client.
func (e *QuorumError) Unwrap() error { return e.Refusal }

// refusedBy returns a copy of r that names the refusing ingester.
func refusedBy(id portion.Identity, r *portion.Refusal) *portion.Refusal {
	return &portion.Refusal{Reason: r.Reason, Detail: fmt.Sprintf("ingester %s: %s", id, r.Detail), RetryAfter: r.RetryAfter}
}

func refusal(err error) *portion.Refusal {
	var r *portion.Refusal
	errors.As(err, &r)
	return r
}
