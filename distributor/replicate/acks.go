package replicate

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/clewtrace/clew/cluster/portion"
	"github.com/clewtrace/clew/storage/reasons"
)

// ackTable is what the owners of one portion have answered, and what follows from it.
type ackTable struct {
	quorum      int     // owners that must have the portion on disk
	owners      []owner // by rank: the first one is to build
	durable     []int   // ranks of those that have it, in the order of their answers
	builderLate bool    // who is to build has not answered in time
}

// owner is one of them.
type owner struct {
	portion.Identity
	push, build answer
	receipt     portion.Receipt // of who builds
	err         error           // why it does not have the portion, or does not build it
	missNoted   bool            // that it was not in time is noted
}

// answer to a push, or to a promotion.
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

// pushEnded notes how a push to an owner ended.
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

// promotionEnded notes how a promotion ended.
func (t *ackTable) promotionEnded(rank int, r portion.Receipt, err error) {
	o := &t.owners[rank]
	if o.build, o.receipt = yes, r; err != nil {
		o.build, o.err = no, err
	}
}

// builderRefusal returns why the designated builder does not want the portion, if it said so.
func (t *ackTable) builderRefusal() *portion.Refusal { return refusal(t.owners[0].err) }

// builder returns the owner that builds the portion, nil if none has said so. mayBuild
// tells whether one may still do, without being asked.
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

// nextToPromote returns the rank of the owner that must be asked now to build, or -1. R5: it is
// the first one that has the portion, if the builder is late or cannot be reached; if
// that one is late too, the next. What the builder has refused is given to nobody.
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

// safe reports whether a quorum has the portion, one of which builds it: R4.
func (t *ackTable) safe() bool {
	b, _ := t.builder()
	return b != nil && len(t.durable) >= t.quorum
}

// impossible reports whether no answer that may still come can make the portion safe.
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

// failure returns what to tell the client of a portion that is given up after some time.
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
		if name := o.String(); !strings.Contains(what, name) { // errors of the network have it
			what = name + ": " + what
		}
		answers = append(answers, what)
	}
	return &QuorumError{Cause: cause, Refusal: &portion.Refusal{Reason: reasons.Quorum, RetryAfter: retry,
		Detail: fmt.Sprintf("%d ingesters must have the spans on disk, one of which builds their block; %s", t.quorum, strings.Join(answers, "; "))}}
}

// QuorumError is the refusal of a portion that too few owners have taken.
type QuorumError struct {
	*portion.Refusal
	// Cause is the refusal of one of the owners. It is nil if none has refused.
	Cause *portion.Refusal
}

// Unwrap returns what the client is told.
func (e *QuorumError) Unwrap() error { return e.Refusal }

// refusedBy says which ingester has refused.
func refusedBy(id portion.Identity, r *portion.Refusal) *portion.Refusal {
	return &portion.Refusal{Reason: r.Reason, Detail: fmt.Sprintf("ingester %s: %s", id, r.Detail), RetryAfter: r.RetryAfter}
}

func refusal(err error) *portion.Refusal {
	var r *portion.Refusal
	errors.As(err, &r)
	return r
}
