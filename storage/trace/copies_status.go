package trace

import (
	"cmp"
	"slices"
)

// The places of a Status.
var statusText, statusCode = place{num: 2}, place{num: 3}

// copyStatus is the status of one copy.
type copyStatus struct {
	code       uint32
	duration   int64 // of the copy that the code is from, or -1 if the code is unset
	hasMessage bool
}

// mergeStatus merges the Status of each copy. A message belongs to its code: it counts only if no other code has
// overruled its copy, even if a still later copy has that code again.
//
// If no message counts, the result records the least duration from which that of a further copy would.
func (m *copyMerger) mergeStatus(messages [][]byte) []byte {
	textHash := statusText.hash(statusMessage)
	statuses := make([]copyStatus, len(messages))
	for n, b := range messages {
		statuses[n] = m.copies[n].readStatus(b)
	}
	last := slices.MaxFunc(statuses, func(a, b copyStatus) int {
		return cmp.Or(cmp.Compare(a.duration, b.duration), cmp.Compare(a.code, b.code))
	})
	var least int64
	for n, s := range statuses {
		switch {
		case s.code > last.code: // it also overrules the copies that end with it
			least = max(least, s.duration+1)
		case s.code < last.code:
			least = max(least, s.duration)
		case !s.hasMessage:
			least = max(least, m.copies[n].borrowed[textHash])
		}
	}
	counting, hasMessage := slices.Clone(messages), false
	for n, s := range statuses {
		if s.code == last.code && m.copies[n].durationOf(textHash) >= least {
			hasMessage = hasMessage || s.hasMessage
		} else {
			counting[n] = withoutStatusText(messages[n])
		}
	}
	if !hasMessage && least > 0 {
		m.borrowed[textHash] = least
	}
	return m.merge(statusMessage, counting)
}

func (c *mergedCopy) readStatus(b []byte) copyStatus {
	s := copyStatus{duration: -1}
	for i := 0; i < len(b); {
		var f Field
		if f, i = NextField(b, i); i < 0 {
			break
		}
		switch {
		case f.Num == statusCode.num && f.Wire == wireOf[varint32]:
			s.code = uint32(f.Val)
		case f.Num == statusText.num && f.Wire == wireOf[octets]:
			s.hasMessage = len(f.Data) > 0
		}
	}
	if s.code != 0 {
		s.duration = c.durationOf(statusCode.hash(statusMessage))
	}
	return s
}

// withoutStatusText returns the other places of a Status, in any order.
func withoutStatusText(status []byte) (out []byte) {
	for at, v := range placesOf(statusMessage, status) {
		if at != statusText {
			out = append(out, v.fields...)
		}
	}
	return out
}
