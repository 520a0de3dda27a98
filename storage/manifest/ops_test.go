package manifest

import (
	"errors"
	"slices"
	"testing"
	"uuid"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/block"
)

func id(n byte) ulid.ULID { return ulid.ULID{15: n} }

func entry(n byte) *Entry { return &Entry{ID: id(n), Blooms: make([]Bloom, n%4)} }

func portions(from, to uint64) []block.Coverage {
	return []block.Coverage{{Boot: uuid.UUID{1}, Builder: "i", Intervals: block.Intervals{{From: from, To: to}}}}
}

func TestOps(t *testing.T) {
	merge := Replace{Job: id(100), Inputs: []ulid.ULID{id(1), id(2)}, Outputs: []*Entry{entry(9)}, Why: Merged}
	for _, c := range []struct {
		name   string
		before []Op
		op     Op
		want   error // nil: done, and done again without effect
		blocks []byte
	}{
		{"add", nil, Add{Block: entry(1)}, nil, []byte{1}},
		{"add between", []Op{Add{Block: entry(1)}, Add{Block: entry(3)}}, Add{Block: entry(2)}, nil, []byte{1, 2, 3}},
		{"add what is partly covered", []Op{Add{Block: entry(1), Coverage: portions(1, 5)}}, Add{Block: entry(2), Coverage: portions(5, 6)}, nil, []byte{1, 2}},
		{"add what is covered", []Op{Add{Block: entry(1), Coverage: portions(1, 5)}}, Add{Block: entry(2), Coverage: portions(2, 5)}, ErrCovered, nil},
		{"add what was aborted", []Op{Abort{Blocks: []Removed{{ID: id(1)}}}}, Add{Block: entry(1)}, ErrAborted, nil},
		{"add what may have been aborted", []Op{Abort{Blocks: []Removed{{ID: id(1)}}}, Forget{Blocks: []ulid.ULID{id(1)}}}, Add{Block: entry(1)}, ErrAborted, nil},
		{"add after that", []Op{Abort{Blocks: []Removed{{ID: id(1)}}}, Forget{Blocks: []ulid.ULID{id(1)}}}, Add{Block: entry(2), BegunAt: 2}, nil, []byte{2}},
		{"add what was merged away", []Op{Add{Block: entry(1)}, Add{Block: entry(2)}, merge}, Add{Block: entry(1)}, nil, []byte{9}},
		{"cover", []Op{Add{Block: entry(1), Coverage: portions(1, 5)}}, Cover{portions(5, 6)}, nil, []byte{1}},
		{"add what needs no block", []Op{Cover{portions(1, 5)}}, Add{Block: entry(1), Coverage: portions(2, 5)}, ErrCovered, nil},
		{"merge", []Op{Add{Block: entry(1)}, Add{Block: entry(2)}, Add{Block: entry(3)}}, merge, nil, []byte{3, 9}},
		{"merge what expired", []Op{Add{Block: entry(1)}, Add{Block: entry(2)}, Expire{Blocks: []ulid.ULID{id(1)}}}, merge, ErrRefused, nil},
		{"merge into what was aborted", []Op{Add{Block: entry(1)}, Add{Block: entry(2)}, Abort{Blocks: []Removed{{ID: id(9)}}}}, merge, ErrAborted, nil},
		{"merge twice", []Op{Add{Block: entry(1)}, Add{Block: entry(2)}, merge}, Replace{Job: id(101), Inputs: []ulid.ULID{id(1)}, Outputs: []*Entry{entry(10)}, Why: Merged}, ErrRefused, nil},
		{"merge whose output was merged", []Op{Add{Block: entry(1)}, Add{Block: entry(2)}, merge, Replace{Job: id(101), Inputs: []ulid.ULID{id(9)}, Outputs: []*Entry{entry(10)}, Why: Merged}}, merge, nil, []byte{10}},
		{"merge into nothing", []Op{Add{Block: entry(1)}}, Replace{Job: id(100), Inputs: []ulid.ULID{id(1)}, Why: Dropped}, nil, nil},
		{"expire", []Op{Add{Block: entry(1)}, Add{Block: entry(2)}, Add{Block: entry(3)}}, Expire{Blocks: []ulid.ULID{id(3), id(1), id(7)}}, nil, []byte{2}},
		{"abort", nil, Abort{Blocks: []Removed{{ID: id(1)}}}, nil, nil},
		{"abort what is live", []Op{Add{Block: entry(1)}}, Abort{Blocks: []Removed{{ID: id(2)}, {ID: id(1)}}}, ErrRefused, nil},
		{"abort what queries may read", []Op{Add{Block: entry(1)}, Expire{Blocks: []ulid.ULID{id(1)}}}, Abort{Blocks: []Removed{{ID: id(1)}}}, ErrRefused, nil},
		{"hide", nil, AddTombstone{ID: id(50)}, nil, nil},
		{"unhide", []Op{AddTombstone{ID: id(50)}}, DropTombstone{Seq: 1}, nil, nil},
		{"hold", nil, AddPin{Name: "copy"}, nil, nil},
		{"release", []Op{AddPin{Name: "copy"}}, DropPin{Name: "copy"}, nil, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := new(State)
			for _, op := range c.before {
				next, err := op.Apply(s)
				if err != nil {
					t.Fatal(err)
				}
				s = next
				s.Version++
			}
			after, err := c.op.Apply(s)
			if c.want != nil {
				if !errors.Is(err, c.want) || !errors.Is(err, ErrRefused) {
					t.Fatalf("got %v, want %v", err, c.want)
				}
				return
			}
			if err != nil {
				t.Fatal(err)
			}
			var got []byte
			for _, e := range after.Blocks {
				got = append(got, e.ID[15])
			}
			if !slices.Equal(got, c.blocks) {
				t.Errorf("blocks %v, want %v", got, c.blocks)
			}
			if again, err := c.op.Apply(after); again != after {
				t.Errorf("done a second time: %+v, %v", again, err)
			}
		})
	}
}
