package derived

import (
	"context"

	"github.com/clewtrace/clew/storage"
)

// Ends says how the spans of a batch have ended. Only OutcomeFacts and CodeFacts are sure to be right. Do not modify it.
type Ends struct {
	// Facts has those of each row, unless Numbers has an index into it for each row. It is nil if no span has any.
	Facts   []Facts
	Numbers []int32
}

// At returns the facts of a row.
func (e *Ends) At(row int) Facts {
	switch {
	case e.Facts == nil:
		return 0
	case e.Numbers != nil:
		return e.Facts[e.Numbers[row]]
	}
	return e.Facts[row]
}

// ReadOutcomes is like ReadFacts, but needs few columns and less memory. The rules must have outcomes.
func ReadOutcomes(ctx context.Context, b storage.Batch) (Ends, error) {
	if _, isLive := b.(keeper); isLive {
		facts, err := ReadFacts(ctx, b)
		return Ends{Facts: facts}, err
	}
	return keptIn(ctx, b, factSlots-1, anyKind, (*signReader).readOutcomes)
}

func (r *signReader) readOutcomes(ctx context.Context) (_ Ends, bytes int, _ error) {
	if err := r.readMeaning(ctx, outcomeTests); err != nil {
		return Ends{}, 0, err
	}
	ends := Ends{Facts: []Facts{0}, Numbers: make([]int32, len(r.byRow))}
	numbers := map[Facts]int32{0: 0}
	var recent [256]struct { // a batch has few distinct sets of signs
		signs  signs
		number int32
	}
	for row, s := range r.byRow {
		e := &recent[s*0x9e3779b97f4a7c15>>56]
		if e.signs != s {
			facts := s.meaning(0) & (OutcomeFacts | CodeFacts)
			if _, known := numbers[facts]; !known {
				numbers[facts] = int32(len(ends.Facts))
				ends.Facts = append(ends.Facts, facts)
			}
			e.signs = s
			e.number = numbers[facts]
		}
		ends.Numbers[row] = e.number
	}
	return ends, 8*len(ends.Facts) + 4*len(ends.Numbers), nil
}
