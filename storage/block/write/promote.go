package write

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/dialect"
)

// Promotion is the rule that chooses which span attributes get dedicated columns. Other attributes are
// stored in attrs_rest, which gives the same results but is slower to search. Of the rules measured, the
// default is the only one that keeps all common searches fast without a column for every attribute. With
// MinShare alone, a search for a database system is 30 to 50 times slower.
type Promotion struct {
	// MaxColumns limits the number of promoted attributes. The most frequent attributes win.
	MaxColumns int
	// MinShare is the share of the block's spans from which an attribute is promoted.
	MinShare float64
	// An attribute is also promoted if it is on at least OperationKeyShare of the spans of an operation,
	// and that operation has at least OperationShare of the block's spans.
	OperationShare    float64
	OperationKeyShare float64
	// ConventionShare replaces MinShare for commonly searched keys of the semantic conventions. See
	// searchedKeys.
	ConventionShare float64
}

// DefaultPromotion returns the rule that blocks are written with.
func DefaultPromotion() Promotion {
	return Promotion{MaxColumns: 100, MinShare: 0.05, OperationShare: 0.01, OperationKeyShare: 0.5, ConventionShare: 0.0005}
}

// String returns the rule as meta.json records it.
func (p Promotion) String() string {
	return fmt.Sprintf("share>=%g or on %g of an operation with share>=%g or searched and share>=%g; at most %d",
		p.MinShare, p.OperationKeyShare, p.OperationShare, p.ConventionShare, p.MaxColumns)
}

// searchedKeys lists keys and key prefixes (ending in a dot) that users search for even when few spans
// have them. The outcome of every span depends on the proxy's flags, so most searches for failures read them.
var searchedKeys = []string{
	"http.", "url.", "rpc.", "db.", "messaging.", "error.", "exception.", "user.", "enduser.", "session.", "graphql.", "faas.", "gen_ai.",
	"error", "peer.service", "server.address", "client.address", dialect.ProxyFlags,
}

func searched(key string) bool {
	for _, k := range searchedKeys {
		if key == k || k[len(k)-1] == '.' && strings.HasPrefix(key, k) {
			return true
		}
	}
	return false
}

// maxColumnKey is the maximum length of a key that can become a Parquet column name.
const maxColumnKey = 256

// shapeCounts counts the rows of a Set by operation and shape.
type shapeCounts struct {
	rows   uint64
	counts []opShape
	opRows []uint64 // by operation
	// resources and scopes list the entries that rows use, in order of first use.
	resources, scopes []uint32
}

// rareOperations is the operation of shapeCounts that stands for all rare ones.
const rareOperations = 0

type opShape struct {
	op, shape uint32
	rows      uint64
}

// count visits all rows of the Set in storage order. Operations below a share of the rows, of which there
// may be millions, are counted together.
func (c *shapeCounts) count(set *columns.Set, share float64) {
	n := uint32(set.Len())
	numbers := make([]uint32, set.NumOps()) // by operation of the Set: its rows, then its index in opRows
	for r := range n {
		numbers[set.Row(r).Op]++
	}
	c.rows, c.opRows = uint64(n), []uint64{rareOperations: 0}
	for op, rows := range numbers {
		if numbers[op] = rareOperations; float64(rows) >= share*float64(n) {
			numbers[op], c.opRows = uint32(len(c.opRows)), append(c.opRows, uint64(rows))
		}
	}
	// Consecutive rows of an operation nearly always have the same shape, so cache the last one.
	last := make([]struct{ shape, entry uint32 }, len(c.opRows))
	for i := range last {
		last[i].shape = index.NoRow
	}
	entries := map[[2]uint32]uint32{}
	hasResource, hasScope := make([]bool, set.NumResources()), make([]bool, set.NumScopes())
	for r := range n {
		if set.Replaced(r) {
			continue
		}
		row := set.Row(r)
		if !hasResource[row.Resource] {
			hasResource[row.Resource], c.resources = true, append(c.resources, row.Resource)
		}
		if !hasScope[row.Scope] {
			hasScope[row.Scope], c.scopes = true, append(c.scopes, row.Scope)
		}
		op := numbers[row.Op]
		l := &last[op]
		if l.shape != row.Shape {
			k := [2]uint32{op, row.Shape}
			e, ok := entries[k]
			if !ok {
				e = uint32(len(c.counts))
				entries[k] = e
				c.counts = append(c.counts, opShape{op: op, shape: row.Shape})
			}
			l.shape, l.entry = row.Shape, e
		}
		c.counts[l.entry].rows++
	}
}

// choose returns the Set's numbers of the attributes to promote, most frequent first. For a key with
// several types, only the most frequent type can be promoted.
func (p *Promotion) choose(set *columns.Set, c *shapeCounts) []uint32 {
	total := make([]uint64, set.NumAttrs()) // rows in which the attribute could be stored in a column
	regular := make([]bool, set.NumAttrs()) // the attribute satisfies the per-operation rule
	firsts := firstEntries(set)
	slices.SortFunc(c.counts, func(a, b opShape) int {
		return cmp.Or(cmp.Compare(a.op, b.op), cmp.Compare(a.shape, b.shape))
	})
	inOp := map[uint32]uint64{}
	for i := 0; i < len(c.counts); {
		op := c.counts[i].op
		clear(inOp)
		for ; i < len(c.counts) && c.counts[i].op == op; i++ {
			for _, a := range firsts[c.counts[i].shape] {
				inOp[a] += c.counts[i].rows
			}
		}
		rows := c.opRows[op]
		frequent := op != rareOperations
		for a, n := range inOp {
			total[a] += n
			if frequent && float64(n) >= p.OperationKeyShare*float64(rows) {
				regular[a] = true
			}
		}
	}
	return p.Pick(c.rows, total, regular, func(a uint32) (string, columns.ValueType) { return set.Attr(a).Key, set.Attr(a).Type })
}

// Pick returns the numbers of the attributes to promote in a block with the given number of rows, most
// frequent first. For each attribute, total counts the rows in which it could be stored in a column, and
// regular says whether it satisfies the per-operation rule.
func (p *Promotion) Pick(rows uint64, total []uint64, regular []bool, attr func(a uint32) (string, columns.ValueType)) []uint32 {
	best := map[string]uint32{} // by key: the most frequent type
	for a := range uint32(len(total)) {
		key, typ := attr(a)
		if total[a] == 0 || typ == columns.Empty || len(key) > maxColumnKey || !utf8.ValidString(key) {
			continue
		}
		if b, ok := best[key]; !ok || total[a] > total[b] {
			best[key] = a
		}
	}
	var chosen []uint32
	for key, a := range best {
		share := float64(total[a]) / float64(rows)
		if share >= p.MinShare || regular[a] || share >= p.ConventionShare && searched(key) {
			chosen = append(chosen, a)
		}
	}
	slices.SortFunc(chosen, func(a, b uint32) int {
		x, _ := attr(a)
		y, _ := attr(b)
		return cmp.Or(cmp.Compare(total[b], total[a]), cmp.Compare(x, y))
	})
	return chosen[:min(len(chosen), p.MaxColumns)]
}

// firstEntries returns, for each shape, the attributes that are the first occurrence of their key.
func firstEntries(set *columns.Set) [][]uint32 {
	out := make([][]uint32, set.NumShapes())
	seen := map[string]bool{}
	for s := range out {
		sh := set.Shape(uint32(s))
		clear(seen)
		out[s] = make([]uint32, 0, len(sh.Attrs))
		for _, e := range sh.Attrs {
			if k := set.Attr(e.Attr).Key; !seen[k] {
				seen[k] = true
				out[s] = append(out[s], e.Attr)
			}
		}
	}
	return out
}
