package incidents

import (
	"crypto/sha256"
	"fmt"
	"strconv"
	"time"

	"github.com/clewtrace/clew/frontend/incidents/findings"
)

// An ID is the minute in which an incident began and a hash of its place, each in 8 hexadecimal digits. So the
// history and a detection on demand give the same, and an ID that is not in the history says where to look.
const idDigits = 16

// newID returns an ID for a finding that no incident has.
func (s *state) newID(f *findings.Finding) string {
	place := placeOf(f)
	for minute := uint32(f.Since / time.Minute.Milliseconds()); ; minute++ {
		id := fmt.Sprintf("%08x%s", minute, place)
		if s.find(func(r *incident) bool { return r.ID == id }) == nil {
			return id
		}
	}
}

// placeOf returns the second half of the ID for a finding.
func placeOf(f *findings.Finding) string {
	hash := sha256.Sum256(fmt.Appendf(nil, "%s %s", f.Incident, f.Environment))
	return fmt.Sprintf("%x", hash[:4])
}

// sinceOf returns the time in an ID.
func sinceOf(id string) (since time.Time, ok bool) {
	if len(id) != idDigits {
		return since, false
	}
	minute, err := strconv.ParseUint(id[:idDigits/2], 16, 32)
	return time.Unix(int64(minute)*60, 0), err == nil && minute > 24*60
}

// rename gives an ID to the incident in its place that began nearest to its time.
func (s *state) rename(id string) {
	since, _ := sinceOf(id)
	var best *incident
	least := sameStart
	for _, r := range s.Incidents {
		own, _ := sinceOf(r.ID)
		if apart := own.Sub(since).Abs(); r.ID[idDigits/2:] == id[idDigits/2:] && apart <= least && r.PartOf == "" {
			best, least = r, apart
		}
	}
	if best == nil {
		return
	}
	for _, r := range s.Incidents {
		if r.PartOf == best.ID {
			r.PartOf = id
		}
	}
	best.ID, best.Finding.IncidentID = id, id
}
