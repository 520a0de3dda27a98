package errorkind

import (
	"cmp"
	"strings"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/rollups/naming"
)

// formerIDs keep the links of earlier releases alive. They are set only if errors had another ID in Grouping 2.
type formerIDs struct {
	// id and family are those of Grouping 2, and peerless is that of Grouping 0.
	id, family, peerless string
	// named is id for a span whose operation was its name. See Span.formerName.
	named string
}

// setFormer takes the kind that the errors had in Grouping 2.
func (k *Kind) setFormer(former Kind) {
	id := former.ID()
	if id == k.ID() {
		return
	}
	k.former = formerIDs{id: id, peerless: former.peerlessID()}
	if former.hasFamily() {
		k.former.family = former.Family().ID()
	}
}

// withFormerCallee returns the span without the attributes of its peer that Grouping 2 did not read. That is s itself if it
// has none.
func (s *Span) withFormerCallee() *Span {
	if s.Callee[naming.Upstream]+s.Callee[naming.DataSource]+s.Callee[naming.DialectDatabase] == "" {
		return s
	}
	former := *s
	former.Callee[naming.Upstream] = ""
	former.Callee[naming.DataSource] = ""
	former.Callee[naming.DialectDatabase] = ""
	return &former
}

// formerPeer is peerOf in Grouping 2.
func (s *Span) formerPeer(message string) peer { return s.withFormerCallee().lastingPeer(message) }

// formerName returns the name of an INTERNAL span if a dialect may have given it another operation, and otherwise "".
func (s *Span) formerName() string {
	if s.Kind != ptrace.SpanKindInternal || s.Name == s.Operation || strings.ContainsAny(s.Name, " /0123456789") {
		return ""
	}
	return s.Name
}

// peerlessID returns the ID that the errors of a peer share with those of other peers in Grouping 0. It is empty for errors
// without a peer.
func (k Kind) peerlessID() string {
	if k.Peer == "" {
		return ""
	}
	k.Mixed = false // a family that has a peer mixes no messages
	k.setPeer(peer{})
	return k.ID()
}

// FormerID returns the last other ID that a release gave to the errors, or "".
func (k Kind) FormerID() string {
	if k.former.id != "" {
		return k.former.id
	}
	return k.peerlessID()
}

// ReleasedID returns the ID that the errors had in Grouping 2.
func (c *Class) ReleasedID() string { return cmp.Or(c.former.id, c.ID) }

// releasedIDs returns the former IDs for errors that were in this class.
func (c *Class) releasedIDs() formerIDs {
	if c.former.id != "" {
		return c.former
	}
	return formerIDs{id: c.ID, family: c.FamilyID, peerless: c.peerlessID(), named: c.former.named}
}

// Succession says how errors belong to an ID. Only those with the highest value do, because an ID of Grouping 0 may be that
// of another group since.
type Succession uint8

// The values of Succession. The zero value stands for another ID.
const (
	SincePeers Succession = 1 + iota // they had the ID in Grouping 0
	SinceCodes                       // they had it in Grouping 2
)

// Succession returns whether an earlier release had the errors in the group with an ID.
func (c *Class) Succession(id string) Succession {
	switch {
	case id == "":
	case id == c.former.id, id == c.former.named, id == c.former.family && id != c.FamilyID:
		return SinceCodes
	case id == c.former.peerless, id == c.FormerID():
		return SincePeers
	}
	return 0
}

// Variant is the key of a class within its group. Classes of one group can differ in their former IDs and in their code.
type Variant struct{ id, former, named, code string }

// Variant returns the key of a class in a list of classes.
func (c *Class) Variant() Variant { return Variant{c.ID, c.former.id, c.former.named, c.Code} }
