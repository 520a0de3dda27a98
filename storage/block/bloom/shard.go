package bloom

import (
	"github.com/clewtrace/clew/storage/block/meta"
	"github.com/clewtrace/clew/storage/trace"
)

// Shard is the set of traces that one bloom object covers: a range [from, to) of normal traces and a range
// of out-of-window traces, by trace number in the block.
type Shard struct{ Normal, OutOfWindow [2]int }

// NoShard returns the empty shard that precedes the first shard of a block.
func NoShard(normal int) Shard { return Shard{OutOfWindow: [2]int{normal, normal}} }

// Traces returns the number of traces in the shard.
func (s *Shard) Traces() int { return s.Normal[1] - s.Normal[0] + s.OutOfWindow[1] - s.OutOfWindow[0] }

// Next returns the shard of the n traces that follow s in ID order, or of fewer if the block ends. ids
// holds all IDs of the block, and normal is the number of normal traces at its start.
func (s *Shard) Next(ids []trace.ID, normal, n int) Shard {
	at, outOfWindow := s.Normal[1], s.OutOfWindow[1]
	for ; n > 0; n-- {
		if at < normal && (outOfWindow == len(ids) || meta.CompareIDs(&ids[at], &ids[outOfWindow]) < 0) {
			at++
		} else if outOfWindow < len(ids) {
			outOfWindow++
		}
	}
	return Shard{[2]int{s.Normal[1], at}, [2]int{s.OutOfWindow[1], outOfWindow}}
}

// After returns the shard of bloom-n, given that s is the shard of the previous bloom object.
func (s *Shard) After(m *meta.Meta, n int, ids []trace.ID) Shard {
	normal, traces := int(m.Normal.Traces), int(min(m.Blooms[n].Traces, uint64(len(ids))))
	if m.BloomVersion() > 1 {
		return s.Next(ids, normal, traces)
	}
	out := Shard{[2]int{s.Normal[1], s.Normal[1]}, [2]int{s.OutOfWindow[1], s.OutOfWindow[1]}}
	if m.Blooms[n].Wild {
		out.OutOfWindow[1] = min(out.OutOfWindow[1]+traces, len(ids))
	} else {
		out.Normal[1] = min(out.Normal[1]+traces, normal)
	}
	return out
}

// IDs returns the ID range of a non-empty shard.
func (s *Shard) IDs(ids []trace.ID) (r meta.IDRange) {
	first := true
	for _, part := range [][2]int{s.Normal, s.OutOfWindow} {
		if part[0] == part[1] {
			continue
		}
		from, to := &ids[part[0]], &ids[part[1]-1]
		if first || meta.CompareIDs(from, &r.Min) < 0 {
			r.Min = *from
		}
		if first || meta.CompareIDs(to, &r.Max) > 0 {
			r.Max = *to
		}
		first = false
	}
	return r
}

// Missing returns a trace of the shard that cannot be found through its bloom object, or nil if all can.
func (s *Shard) Missing(m *meta.Bloom, f *Filter, t *Tail, ids []trace.ID) *trace.ID {
	for k, part := range [][2]int{s.Normal, s.OutOfWindow} {
		outOfWindow := k == 1
		for n := part[0]; n < part[1]; n++ {
			id := &ids[n]
			if may := f.Holds(m, id, meta.NormalTraces|meta.OutOfWindowTraces); may == 0 || t.IsOutOfWindow(id, may) != outOfWindow || len(t.Groups(id, outOfWindow)) == 0 {
				return id
			}
		}
	}
	return nil
}
