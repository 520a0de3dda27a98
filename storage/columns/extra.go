package columns

import (
	"github.com/clewtrace/clew/storage/trace"
)

// SplitExtra splits the result of Set.ExtraOf into the wire bytes of the events, of the links and of all
// other fields (trace state, dropped counts and unknown fields), each in the original order. It also
// returns the status message. The results may alias extra.
func SplitExtra(extra []byte) (events, links, rest, statusMessage []byte) {
	// Contiguous fields are not copied.
	var runs [3]struct {
		from, to int
		copied   []byte
	}
	for i := 0; i < len(extra); {
		f, n := trace.NextField(extra, i)
		if n < 0 {
			break
		}
		k := 2
		switch f.Num {
		case 11:
			k = 0
		case 13:
			k = 1
		case 15:
			_, statusMessage, _ = parseStatus(f.Data)
			i = n
			continue
		}
		switch r := &runs[k]; {
		case r.copied != nil:
			r.copied = append(r.copied, extra[i:n]...)
		case r.to == 0:
			r.from, r.to = i, n
		case r.to == i:
			r.to = n
		default:
			r.copied = append(append([]byte(nil), extra[r.from:r.to]...), extra[i:n]...)
		}
		i = n
	}
	var out [3][]byte
	for k := range runs {
		switch r := &runs[k]; {
		case r.copied != nil:
			out[k] = r.copied
		case r.to > 0:
			out[k] = extra[r.from:r.to:r.to]
		}
	}
	return out[0], out[1], out[2], statusMessage
}
