package manifest

import (
	"slices"
	"time"
	"uuid"
)

// versionTime records that a version was written after a given time. The time is in Unix nanoseconds, by
// the store's clock.
type versionTime struct {
	version uint64
	at      int64
}

const (
	versionTimeInterval = int64(time.Hour)
	// idleAfter is how long a distributor process (a boot ID) must be idle before the manifest drops the
	// coverage of its portions. If one of those portions is still in a WAL, its spans are written to a
	// second block, and queries count the duplicates once.
	idleAfter = 7 * 24 * int64(time.Hour)
	// idleTimes is how many later times must have been recorded as well. A clock that jumps adds only one.
	idleTimes = 24
)

// expireIdleStreams records the commit time of a block, at most once per hour, and drops the streams of
// distributors that have been idle for idleAfter.
func (s *State) expireIdleStreams(now int64) {
	if n := len(s.versionTimes); n > 0 && now < s.versionTimes[n-1].at+versionTimeInterval {
		return
	}
	s.versionTimes = append(slices.Clip(s.versionTimes), versionTime{s.Version + 1, now})
	old := 0
	for old+1+idleTimes < len(s.versionTimes) && s.versionTimes[old+1].at <= now-idleAfter {
		old++
	}
	if s.versionTimes = s.versionTimes[old:]; len(s.versionTimes) <= idleTimes || s.versionTimes[0].at > now-idleAfter {
		return
	}
	alive := map[uuid.UUID]bool{}
	for i := range s.Coverage {
		if c := &s.Coverage[i]; c.Version > s.versionTimes[0].version {
			alive[c.Boot] = true
		}
	}
	s.Coverage = slices.DeleteFunc(slices.Clone(s.Coverage), func(c Stream) bool { return !alive[c.Boot] })
}
