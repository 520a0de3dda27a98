package ring

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/storage/versions"
)

// ErrTooOld says that a process cannot join, because the cluster runs a release before versions.OldestRelease.
var ErrTooOld = errors.New("the cluster runs a release before " + versions.OldestRelease)

// refuseTooOld deals with running members that cannot read versions.Oldest. They do not know that they are refused,
// so one of two things happens:
//
//   - A process that finds them when it joins has been put into an old cluster. It does not join, and Run fails.
//   - A process that has joined, or that finds another of its release at work, keeps running, so that a stray old
//     process stops neither a cluster nor its restarts. The old members count as dead, and get no work.
//
// The records of old members that have stopped mean nothing.
func (r *Ring) refuseTooOld(now time.Time) {
	var old []string
	var upgraded bool // another process that applies this rule has been admitted
	for _, i := range r.known {
		switch {
		case i.State == Left || i.member == r.member || !r.isRunning(i, now):
		case i.Reads.TooOld():
			old = append(old, i.Name)
		case i.State != Joining && i.Reads != versions.Oldest:
			upgraded = true
		}
	}
	slices.Sort(old)
	if len(old) > 0 && !r.admitted && !upgraded && r.refusal == nil {
		r.refusal = fmt.Errorf("%w (%s): upgrade every process to %s first, or stop all processes and then start them with this release",
			ErrTooOld, strings.Join(old, ", "), versions.OldestRelease)
	}
	if len(old) > 0 && r.refusal == nil && !slices.Equal(old, r.tooOld) {
		r.log.Error("these members run a release before "+versions.OldestRelease+", and count as dead: stop them, and start them with this release", "members", old)
	}
	r.tooOld = old
	r.admitted = r.admitted || r.complete() && (r.phase == active || r.opts.Roles == 0)
}
