package dialect

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"math"
)

// firstComputedID is above all that a manifest of 0.6.0 can hold. That release takes a higher number for a later table, and
// leaves its blocks alone while a process announces a number that is at least as high as the manifest's.
const firstComputedID = math.MaxUint16 + 1

// ID identifies all of this package on which the counts of blocks depend. It is positive and fits 31 bits. IDs have no order.
func (t *Table) ID() int { return t.id }

func idOf(digest uint64) int { return firstComputedID + int(digest%(math.MaxInt32-firstComputedID)) }

// digestOf covers what some rows do, in their order, and how the callees of proxies are named. It leaves out Library and Shown.
func digestOf(rows []Dialect) uint64 {
	text := fmt.Appendf(nil, "%q\n", []string{ProxyCallee, ProxyFlags, meshPrefix, NoCalleePattern, OwnReplyPattern, gatewayName.String()})
	for _, d := range rows {
		for _, t := range d.When {
			text = fmt.Appendf(text, "when %d %q %q %q %t %t ", t.Field.Of, t.Field.Key, t.Values, t.Above, t.Twice, t.Not)
		}
		for _, m := range d.Means {
			text = fmt.Appendf(text, "means %d %q %d %d %q %q ", m.Field.Of, m.Field.Key, m.Value.Type, m.Value.Num, m.Value.Text, m.Key)
		}
		text = append(text, '\n')
	}
	sum := sha256.Sum256(text)
	return binary.BigEndian.Uint64(sum[:])
}
