package merge

import (
	"encoding/binary"
	"slices"
	"strings"

	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/write"
	"github.com/clewtrace/clew/storage/columns"
)

// mergedTables holds the union of the tables of all inputs, and the columns of the outputs.
type mergedTables struct {
	rows      uint64 // in the inputs
	services  []string
	resources []index.Resource
	service   []uint32 // by resource: index of services
	scopes    [][]byte
	attrs     []mergedAttr
	cols      []index.Column
	first     int // number of the first promoted column
	fixed     index.FixedColumns

	resourceNumber, scopeNumber, keyNumber map[string]uint32
	attrNumber                             map[attrKind]uint32

	seen    []uint32 // by key: stamp of the last shape that had it
	stamp   uint32
	entries []uint32 // scratch of shapes
}

// attrKind is an attribute column: a key with one type of value.
type attrKind struct {
	key string
	typ columns.ValueType
}

type mergedAttr struct {
	attrKind
	number   uint32 // of the key
	column   int32  // of the outputs, or -1
	rows     uint64 // rows in which it is the first occurrence of its key
	promoted uint64 // how many of these rows store it in a column
}

func newMergeTables() *mergedTables {
	return &mergedTables{resourceNumber: map[string]uint32{}, scopeNumber: map[string]uint32{}, keyNumber: map[string]uint32{}, attrNumber: map[attrKind]uint32{}}
}

// number returns the number of b, and whether it is a new one.
func number(m map[string]uint32, b []byte) (n uint32, fresh bool) {
	n, ok := m[string(b)]
	if !ok {
		n = uint32(len(m))
		m[string(b)] = n
	}
	return n, !ok
}

// appendResourceKey appends the key of a resource in mergedTables.resourceNumber.
func appendResourceKey(dst []byte, r *index.Resource) []byte {
	return append(append(binary.AppendUvarint(dst, uint64(len(r.Raw))), r.Raw...), r.Service...)
}

// add adds the resources and scopes of an input and records their new numbers.
func (t *mergedTables) add(in *inputBlock) {
	x := in.x
	t.rows += uint64(x.Rows)
	var key []byte
	for i := range x.Tables.Resources {
		r := &x.Tables.Resources[i]
		key = appendResourceKey(key[:0], r)
		n, fresh := number(t.resourceNumber, key)
		if fresh {
			t.resources = append(t.resources, index.Resource{Raw: slices.Clone(r.Raw), Service: strings.Clone(r.Service)})
		}
		in.resources = append(in.resources, n)
	}
	for _, raw := range x.Tables.Scopes {
		n, fresh := number(t.scopeNumber, raw)
		if fresh {
			t.scopes = append(t.scopes, slices.Clone(raw))
		}
		in.scopes = append(in.scopes, n)
	}
}

// addResource returns the number of a resource, after finish. An input must have its service.
func (t *mergedTables) addResource(r index.Resource) uint32 {
	if t.resourceNumber == nil {
		t.resourceNumber = map[string]uint32{}
		for i := range t.resources {
			number(t.resourceNumber, appendResourceKey(nil, &t.resources[i]))
		}
	}
	n, fresh := number(t.resourceNumber, appendResourceKey(nil, &r))
	if fresh {
		service, _ := slices.BinarySearch(t.services, r.Service)
		t.resources = append(t.resources, index.Resource{Raw: slices.Clone(r.Raw), Service: r.Service})
		t.service = append(t.service, uint32(service))
	}
	return n
}

// addScope returns the number of a scope, after finish.
func (t *mergedTables) addScope(raw []byte) uint32 {
	if t.scopeNumber == nil {
		t.scopeNumber = map[string]uint32{}
		for _, known := range t.scopes {
			number(t.scopeNumber, known)
		}
	}
	n, fresh := number(t.scopeNumber, raw)
	if fresh {
		t.scopes = append(t.scopes, slices.Clone(raw))
	}
	return n
}

func (t *mergedTables) attr(k attrKind) uint32 {
	n, ok := t.attrNumber[k]
	if !ok {
		n = uint32(len(t.attrs))
		k.key = strings.Clone(k.key)
		t.attrNumber[k] = n
		key, fresh := number(t.keyNumber, []byte(k.key))
		if fresh {
			t.seen = append(t.seen, 0)
		}
		t.attrs = append(t.attrs, mergedAttr{attrKind: k, number: key, column: -1})
	}
	return n
}

// finish chooses the columns of the outputs, and orders the services.
func (t *mergedTables) finish(rule *write.Promotion) error {
	t.keyNumber = nil
	for i := range t.resources {
		t.services = append(t.services, t.resources[i].Service)
	}
	slices.Sort(t.services)
	t.services = slices.Compact(t.services)
	for i := range t.resources {
		n, _ := slices.BinarySearch(t.services, t.resources[i].Service)
		t.service = append(t.service, uint32(n))
	}
	chosen := t.choose(rule)
	promoted := make([]index.Column, len(chosen))
	for i, a := range chosen {
		promoted[i] = index.AttrColumn(t.attrs[a].key, t.attrs[a].typ)
	}
	t.cols, t.first = index.WithAttributes(promoted)
	for i, a := range chosen {
		t.attrs[a].column = int32(t.first + i)
	}
	var err error
	t.fixed, err = (&index.Index{Columns: t.cols}).Fixed()
	return err
}

// choose applies the promotion rule to all inputs together. Their indexes do not record attributes per
// operation, so the per-operation rule is approximated: an attribute keeps its column if most of its spans
// already store it in a column and it has at least the minimum frequency that the rule implies.
func (t *mergedTables) choose(rule *write.Promotion) []uint32 {
	total, regular := make([]uint64, len(t.attrs)), make([]bool, len(t.attrs))
	for i := range t.attrs {
		a := &t.attrs[i]
		total[i] = a.rows
		regular[i] = 2*a.promoted >= a.rows && float64(a.rows) >= rule.OperationShare*rule.OperationKeyShare*float64(t.rows)
	}
	return rule.Pick(t.rows, total, regular, func(a uint32) (string, columns.ValueType) { return t.attrs[a].key, t.attrs[a].typ })
}
