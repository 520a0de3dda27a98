package storage

// Numbered is a Batch of live columns, which number what spans have in common. A number means the same in
// all batches of these columns, so what it stands for is looked up once. Answers do not depend on it.
type Numbered interface {
	Batch
	// Numbers returns those of the rows.
	Numbers() RowNumbers
	// Combinations returns what numbers the values that spans have in some attributes together.
	Combinations(keys []string) Combinations
}

// RowNumbers tell which rows of a batch are alike. Do not write.
type RowNumbers struct {
	Source uint64 // as in TraceRows
	// Operations has, by row, a number below OperationCount for its service, name and kind.
	Operations     []uint32
	OperationCount int
	// Flags has, by row, its status in the bits of StatusBits: all of them for one that OTLP does not know.
	Flags []uint8
}

// StatusBits are those of RowNumbers.Flags that have the status.
const StatusBits = 3

// Combinations numbers rows from 0: those with the same number have the same values in some attributes. It
// takes memory for each number. Not for concurrent use.
type Combinations interface {
	// Number fills dst, which is as long as rows. b is a batch of the same columns.
	Number(b Numbered, rows, dst []int32)
	// Len is how many numbers there are.
	Len() int
}
