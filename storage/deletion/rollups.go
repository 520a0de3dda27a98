package deletion

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"iter"
	"slices"
	"sort"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/redaction"
	"github.com/clewtrace/clew/storage/rollups"
)

// The rollups of spans that retention rules have removed hold names, and no trace IDs. Matching therefore
// evaluates the query on their rows, and the tombstone stores keyed hashes of the rows that match. Queries
// apply the tombstone to these rollups until the compactor has rewritten them.

// RollupRow is what a query can test of a row of operations, or of one end of an edge.
type RollupRow struct {
	Subject            rollups.Subject
	Service, Namespace string
	NoServiceName      bool
	Name, Operation    string
	Kind, Status       int32
	Peer               string // the other end of an edge if that is not a service, or the peer of a stage
	Environment        string // empty if it is not known
}

// RowsOf returns the row of an operation, or a row for each end of an edge that is a service.
func RowsOf(subject rollups.Subject, k *rollups.Key) (rows []RollupRow) {
	if subject == rollups.Operations {
		r := RollupRow{Service: k.Service, Namespace: k.Namespace, NoServiceName: k.State&rollups.NoServiceName != 0,
			Name: k.Name, Operation: k.Operation, Kind: k.Kind, Status: k.Status, Peer: k.Server.Name, Environment: knownEnvironment(k)}
		if r.Name == "" { // the names were dropped, and answers show the operation instead
			r.Name = k.Operation
		}
		return []RollupRow{r}
	}
	for _, ends := range [...][2]rollups.Node{{k.Client, k.Server}, {k.Server, k.Client}} {
		if ends[0].Kind == rollups.Service {
			rows = append(rows, rowOfEnd(k, ends[0], ends[1]))
		}
	}
	return rows
}

func knownEnvironment(k *rollups.Key) string {
	if k.Environment == derived.UnknownEnvironment || k.Environment == derived.OtherEnvironments {
		return ""
	}
	return k.Environment
}

func rowOfEnd(k *rollups.Key, service, other rollups.Node) RollupRow {
	r := RollupRow{Subject: rollups.Edges, Service: service.Name, Namespace: service.Namespace, Environment: knownEnvironment(k)}
	if other.Kind != rollups.Service && other.Kind != rollups.User {
		r.Peer = other.Name
	}
	return r
}

// RowFields is a set of the fields of a RollupRow.
type RowFields uint8

// The fields. The numbers are part of the format.
const (
	RowService   RowFields = 1 << 0
	RowNamespace RowFields = 1 << 1
	RowName      RowFields = 1 << 2
	RowOperation RowFields = 1 << 3
	RowKind      RowFields = 1 << 4
	RowStatus    RowFields = 1 << 5
	RowPeer      RowFields = 1 << 6
	// RowEnvironment changes no hash of a row without an environment.
	RowEnvironment RowFields = 1 << 7
)

// RollupSelection is the encoded form of a set of rows, within a time range and within the blocks that were
// stored up to some time. storage/FORMAT.md describes it.
type RollupSelection []byte

// The offsets of the parts of a RollupSelection.
const (
	atVersion = 0
	atFields  = 1
	atFrom    = 2
	atTo      = 6
	atStored  = 10
	atKey     = 18
	atHashes  = atKey + 16
	hashBytes = 8

	selectionVersion = 1
)

// NewRollupSelection returns a selection without rows. It distinguishes rows by the given fields, and covers the
// minutes [from, to) in the blocks that were stored up to a time, in Unix nanoseconds by the store's clock.
func NewRollupSelection(fields RowFields, from, to rollups.Minute, storedUntil int64) RollupSelection {
	s := make(RollupSelection, atHashes)
	s[atVersion], s[atFields] = selectionVersion, byte(fields)
	binary.LittleEndian.PutUint32(s[atFrom:], uint32(from))
	binary.LittleEndian.PutUint32(s[atTo:], uint32(to))
	binary.LittleEndian.PutUint64(s[atStored:], uint64(storedUntil))
	_, _ = rand.Read(s[atKey:]) // never fails
	return s
}

// Check returns an error if the selection cannot be used. Call it before any other method of a stored one.
func (s RollupSelection) Check() error {
	if len(s) < atHashes || s[atVersion] != selectionVersion || (len(s)-atHashes)%hashBytes != 0 {
		return fmt.Errorf("its selection of rollups is from a later release, or %w", ErrDamaged)
	}
	return nil
}

// Len returns the number of rows that differ in the selection's fields.
func (s RollupSelection) Len() int { return (len(s) - atHashes) / hashBytes }

// Minutes returns the time range [from, to).
func (s RollupSelection) Minutes() (from, to rollups.Minute) {
	return rollups.Minute(binary.LittleEndian.Uint32(s[atFrom:])), rollups.Minute(binary.LittleEndian.Uint32(s[atTo:]))
}

// Covers reports whether a block has rollups of removed spans to which the selection may apply.
func (s RollupSelection) Covers(e *manifest.Entry) bool {
	from, to := s.Minutes()
	overlaps := func(p *manifest.Part) bool {
		return p.MaxEnd > 0 && rollups.OfNanos(p.MinStart) < to && rollups.OfNanos(p.MaxStart) >= from
	}
	return e.RollupsOnly() && e.Committed <= int64(binary.LittleEndian.Uint64(s[atStored:])) && (overlaps(&e.Normal) || overlaps(&e.OutOfWindow))
}

// Hash returns the keyed hash of a row.
func (s RollupSelection) Hash(r *RollupRow) uint64 {
	service := "=" + r.Service
	if r.NoServiceName {
		service = ""
	}
	b := []byte{byte(r.Subject)}
	for bit, text := range [...]string{service, r.Namespace, r.Name, r.Operation, fmt.Sprint(r.Kind), fmt.Sprint(r.Status), r.Peer} {
		if s[atFields]&(1<<bit) != 0 {
			b = append(binary.AppendUvarint(b, uint64(len(text))), text...)
		}
	}
	if RowFields(s[atFields])&RowEnvironment != 0 && r.Environment != "" {
		b = append(binary.AppendUvarint(b, uint64(len(r.Environment))), r.Environment...)
	}
	h := hmac.New(sha256.New, s[atKey:atHashes])
	h.Write(b)
	return binary.LittleEndian.Uint64(h.Sum(nil))
}

func (s RollupSelection) hashAt(i int) uint64 {
	return binary.LittleEndian.Uint64(s[atHashes+i*hashBytes:])
}

// With returns a selection that also has the rows with some hashes.
func (s RollupSelection) With(hashes []uint64) RollupSelection {
	all := slices.Clone(hashes)
	for i := range s.Len() {
		all = append(all, s.hashAt(i))
	}
	slices.Sort(all)
	out := slices.Clone(s[:atHashes])
	for _, h := range slices.Compact(all) {
		out = binary.LittleEndian.AppendUint64(out, h)
	}
	return out
}

func (s RollupSelection) has(r RollupRow) bool {
	h := s.Hash(&r)
	i := sort.Search(s.Len(), func(i int) bool { return s.hashAt(i) >= h })
	return i < s.Len() && s.hashAt(i) == h
}

// PendingInRollups yields the tombstones that may change the rollups of removed spans in a block, and that the
// compactor has not applied to it.
func PendingInRollups(tombstones []manifest.Tombstone, e *manifest.Entry) iter.Seq[*manifest.Tombstone] {
	return func(yield func(*manifest.Tombstone) bool) {
		for i := len(tombstones) - 1; i >= 0 && tombstones[i].Seq > e.AppliedTombstones && e.RollupsOnly(); i-- {
			t := &tombstones[i]
			if s := RollupSelection(t.Rollups); len(s) > 0 && (s.Check() != nil || s.Covers(e)) && !yield(t) {
				return
			}
		}
	}
}

// RollupEdit returns what the pending tombstones change in a block's rollups of removed spans, or nil if there
// are none.
func RollupEdit(tombstones []manifest.Tombstone, e *manifest.Entry, rules *derived.Rules) (rollups.Edit, error) {
	var edits []rollups.Edit
	for t := range PendingInRollups(tombstones, e) {
		edit, err := EditOf(t.Rollups, t.Attribute, rules)
		if err != nil {
			return nil, fmt.Errorf("tombstone of deletion %s: %w", t.ID, err)
		}
		edits = append(edits, edit)
	}
	if len(edits) == 0 {
		return nil, nil
	}
	return func(info *rollups.Info, subject rollups.Subject, k rollups.Key) (changes []rollups.Change) {
		for _, edit := range edits {
			changes = append(changes, edit(info, subject, k)...)
		}
		return changes
	}, nil
}

// EditOf returns the edit that drops the selected rows. With an attribute, it keeps their counts, and removes
// the names that may have come from the attribute.
func EditOf(s RollupSelection, attribute string, rules *derived.Rules) (rollups.Edit, error) {
	if err := s.Check(); err != nil {
		return nil, err
	}
	from, to := s.Minutes()
	if attribute == "" {
		return func(_ *rollups.Info, subject rollups.Subject, k rollups.Key) []rollups.Change {
			if slices.ContainsFunc(RowsOf(subject, &k), s.has) {
				return []rollups.Change{{From: from, To: to}}
			}
			return nil
		}, nil
	}
	a, err := redaction.ParseAttribute(attribute)
	if err != nil {
		return nil, err
	}
	ofAnyBlock := namesFrom(a)
	return func(info *rollups.Info, subject rollups.Subject, k rollups.Key) (changes []rollups.Change) {
		names := ofAnyBlock
		names.environment = NamesEnvironments(a, info)
		add := func(rename func(*rollups.Key)) {
			changes = append(changes, rollups.Change{From: from, To: to, Rename: rename})
		}
		if subject == rollups.Operations {
			if s.has(RowsOf(subject, &k)[0]) {
				add(func(k *rollups.Key) { names.removeFromOperation(k, rules) })
			}
			return changes
		}
		if k.Client.Kind == rollups.Service && s.has(rowOfEnd(&k, k.Client, k.Server)) {
			add(func(k *rollups.Key) { names.removeFromEdge(k, &k.Client, &k.Server) })
		}
		if k.Server.Kind == rollups.Service && s.has(rowOfEnd(&k, k.Server, k.Client)) {
			add(func(k *rollups.Key) { names.removeFromEdge(k, &k.Server, &k.Client) })
		}
		return changes
	}, nil
}

// derivedNames says which names in rollups may come from an attribute. Rollups do not record which attribute
// has given a name.
type derivedNames struct {
	namespace, environment, revision bool
	operationKey                     string
	peers                            []rollups.NodeKind
}

// namesFrom leaves out the environment, whose attribute differs between blocks.
func namesFrom(a redaction.Attribute) (n derivedNames) {
	n.namespace = a.Is(storage.Field{Of: storage.OfResource, Key: "service.namespace"})
	n.revision = a.In(storage.OfSpan) && derived.IsRevisionKey(a.Key)
	if a.In(storage.OfSpan) {
		if n.peers = rollups.PeerKindsNamedBy(a.Key); derived.IsOperationKey(a.Key) {
			n.operationKey = a.Key
		}
	}
	return n
}

// NamesRollups reports whether the names in rollups that were counted by some rules may come from an attribute.
func NamesRollups(a redaction.Attribute, subject rollups.Subject, rules *derived.Rules) bool {
	n := namesFrom(a)
	n.environment = a.In(storage.OfResource) && slices.Contains(rules.EnvironmentKeys(), a.Key)
	return n.namespace || n.environment || len(n.peers) > 0 || subject == rollups.Operations && (n.operationKey != "" || n.revision)
}

// NamesEnvironments reports whether the environments in a block's rollups may come from an attribute. The tenant may
// have named another one since.
func NamesEnvironments(a redaction.Attribute, info *rollups.Info) bool {
	return a.In(storage.OfResource) && derived.NamesEnvironments(a.Key, info.EnvironmentsID)
}

func (n *derivedNames) removeFromOperation(k *rollups.Key, rules *derived.Rules) {
	if n.namespace {
		k.Namespace = ""
	}
	if n.environment {
		k.Environment = ""
	}
	if n.revision {
		k.Revision = ""
	}
	n.removeFromPeer(&k.Server)
	switch {
	case k.Operation == rollups.OtherOperations || !derived.MayShow(k.Name, n.operationKey):
	case k.Name == "":
		k.Operation = rollups.RedactedName
	default:
		k.Operation = rules.OperationOfName(k.Name)
	}
}

func (n *derivedNames) removeFromEdge(k *rollups.Key, service, other *rollups.Node) {
	if n.namespace {
		service.Namespace = ""
	}
	if n.environment && (service == &k.Client || k.Client.Kind != rollups.Service) { // the edge has the environment of this end
		k.Environment = ""
	}
	n.removeFromPeer(other)
}

func (n *derivedNames) removeFromPeer(peer *rollups.Node) {
	if slices.Contains(n.peers, peer.Kind) && peer.Name != rollups.OtherPeers {
		peer.Name = rollups.RedactedName
	}
}
