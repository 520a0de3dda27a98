package indexer

import (
	"math/bits"
	"slices"

	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/columns"
)

// peerAttributes lists the attributes that name a peer. If several supply the same kind of name, the first
// in this list wins.
var peerAttributes = [...]struct {
	key  string
	name index.PeerName
}{
	{"peer.service", index.PeerService}, {"service.peer.name", newerService},
	{"db.namespace", index.PeerDatabase}, {"db.name", index.PeerDatabase}, {"db.instance", index.PeerDatabase},
	{"db.system.name", index.PeerSystem}, {"db.system", index.PeerSystem}, {"db.type", index.PeerSystem}, {"messaging.system", index.PeerSystem}, {"rpc.system", index.PeerSystem},
	{"messaging.destination.name", index.PeerDestination}, {"messaging.destination", index.PeerDestination}, {"message_bus.destination", index.PeerDestination},
	{"server.address", index.PeerAddress}, {"net.peer.name", index.PeerAddress}, {"peer.hostname", index.PeerAddress},
}

// newerService is a kind of name that SectionPeers does not store. See index.MorePeers.
const newerService index.PeerName = index.PeerNames

// nameNumbers holds one name of each kind, as its number in peerNames. 0 means none.
type nameNumbers [newerService + 1]uint32

// peerNames reads the names of peers.
type peerNames struct {
	l       *Layout
	numbers map[string]uint32 // of texts, from 1
	texts   []string
	columns [len(peerAttributes)]int // promoted attributes, or -1
	shapes  []*peerShape             // by number in the tables; nil: not analyzed yet

	byRow  []nameNumbers // of the rows that were read
	rank   [][newerService + 1]uint8
	codes  []uint32 // by code of a dictionary: number of its text, or 0
	inRow  []uint16 // peerShape.columns
	before []uint32 // Presence.ranks of the current column
}

// peerShape says where the spans of a shape store their peer names.
type peerShape struct {
	columns uint16     // a bit for each of peerAttributes that has a column
	rest    []restPart // attributes without a column, up to the last one that names a peer
}

// restPart is an attribute of a shape whose value is in attrs_rest.
type restPart struct {
	typ  columns.ValueType
	from int // in peerAttributes, or -1
}

func newPeerNames(l *Layout) peerNames {
	n := peerNames{l: l, numbers: map[string]uint32{}}
	for k := range peerAttributes {
		n.columns[k] = slices.IndexFunc(l.Columns, func(c index.Column) bool { return c.Attr && c.Type == columns.String && c.Key == peerAttributes[k].key }) - l.FirstAttribute
	}
	return n
}

func (n *peerNames) text(number uint32) string {
	if number == 0 {
		return ""
	}
	return n.texts[number-1]
}

// numberOf returns the number of a text; 0 if it is empty.
func (n *peerNames) numberOf(text []byte) uint32 {
	if len(text) == 0 {
		return 0
	}
	i, ok := n.numbers[string(text)]
	if !ok {
		n.texts = append(n.texts, string(text))
		i = uint32(len(n.texts))
		n.numbers[n.texts[i-1]] = i
	}
	return i
}

// read fills byRow with the names of some rows of a row group.
func (n *peerNames) read(g *RowGroup, rows []uint32) error {
	n.byRow, n.rank = slices.Grow(n.byRow[:0], len(rows))[:len(rows)], slices.Grow(n.rank[:0], len(rows))[:len(rows)]
	clear(n.byRow)
	clear(n.rank)
	n.inRow = n.inRow[:0]
	all, rest := uint16(0), false
	for _, row := range rows {
		s := n.shape(n.l.ShapeNumber[g.Rows[row].Shape])
		n.inRow = append(n.inRow, s.columns)
		all, rest = all|s.columns, rest || len(s.rest) > 0
	}
	for from, i := range n.columns {
		if all>>from&1 == 0 {
			continue
		}
		v, err := g.Attribute(i)
		if err != nil {
			return err
		}
		n.column(v, rows, from)
	}
	if rest {
		n.rest(g, rows)
	}
	return nil
}

// set records a row's value for peerAttributes[from], unless the row has a name of higher priority.
func (n *peerNames) set(row, from int, text uint32) {
	name := peerAttributes[from].name
	if rank := uint8(len(peerAttributes) - from); text != 0 && rank > n.rank[row][name] {
		n.byRow[row][name], n.rank[row][name] = text, rank
	}
}

// column reads a promoted attribute.
func (n *peerNames) column(v *AttrValues, rows []uint32, from int) {
	n.codes = slices.Grow(n.codes[:0], v.Dict.Len())[:v.Dict.Len()]
	clear(n.codes)
	n.before = v.Present.ranks(n.before[:0])
	for k, has := range n.inRow {
		if has>>from&1 == 0 {
			continue
		}
		row := rows[k]
		w := v.Present.word(row >> 6)
		if w>>(row&63)&1 == 0 {
			continue
		}
		code := v.Codes[n.before[row>>6]+uint32(bits.OnesCount64(w&(1<<(row&63)-1)))]
		if n.codes[code] == 0 {
			n.codes[code] = n.numberOf(v.Dict.Value(code))
		}
		n.set(k, from, n.codes[code])
	}
}

// rest reads attributes that have no column.
func (n *peerNames) rest(g *RowGroup, rows []uint32) {
	k := 0
	for i, row := range g.Rest.Rows {
		for k < len(rows) && rows[k] < row {
			k++
		}
		if k == len(rows) {
			return
		}
		if rows[k] != row {
			continue
		}
		b := g.Rest.Vals[i]
		for _, p := range n.shape(n.l.ShapeNumber[g.Rows[row].Shape]).rest {
			_, val, left, ok := index.NextRestValue(b, p.typ)
			if !ok {
				break // readers of the column report the corruption
			}
			if b = left; p.from >= 0 {
				n.set(k, p.from, n.numberOf(val))
			}
		}
	}
}

// shape returns the peerShape of the shape with the given number in the tables.
func (n *peerNames) shape(number uint32) *peerShape {
	if int(number) < len(n.shapes) && n.shapes[number] != nil {
		return n.shapes[number]
	}
	for int(number) >= len(n.shapes) { // the tables grow during a merge
		n.shapes = append(n.shapes, nil)
	}
	s, last := new(peerShape), 0
	var seen [len(peerAttributes)]bool // only the first occurrence of a key counts, whatever its type
	for _, a := range n.l.Tables.Shapes[number].Attrs {
		from := -1
		for k := range peerAttributes {
			if peerAttributes[k].key == a.Key && !seen[k] {
				if seen[k] = true; a.Type == columns.String {
					from = k
				}
			}
		}
		if a.Column >= 0 {
			if from >= 0 {
				s.columns |= 1 << from
			}
			continue
		}
		if s.rest = append(s.rest, restPart{a.Type, from}); from >= 0 {
			last = len(s.rest)
		}
	}
	s.rest = s.rest[:last]
	n.shapes[number] = s
	return s
}
