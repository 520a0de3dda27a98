package loadgen

import (
	"bytes"
	"slices"
	"time"
)

// calmFactor is how many times less often the operations of the SmallShop fail than those of the Shop.
const calmFactor = 12

// newSmallShop adapts the Shop, so that the injected faults are all that stands out in little traffic.
func newSmallShop() *topology {
	b := &builder{topology: *newShop()}
	b.fleet = SmallShop
	for i := range b.services {
		b.services[i].noCanary = true
	}
	for _, op := range b.operations {
		op.fails /= calmFactor
		for _, f := range op.faults {
			// The Shop keeps these unfilled templates, because its bytes for a seed are fixed.
			if bytes.Contains(f.status, []byte("{n:")) {
				f.status = newFault(f.kind, "", f.http, f.grpc).status
			}
		}
	}
	// The clock advances by spans, so a batch job of a thousand would silence the shop for a while.
	b.roots = slices.DeleteFunc(b.roots, func(r root) bool { return r.lead >= uint64(time.Minute) })
	customer := compile(tagAttribute, []spec{str("customer.id", "{customer}")})
	for _, r := range b.roots {
		if b.services[r.op.service].gateway {
			r.op.attributes = append(r.op.attributes, customer...)
		}
	}
	b.consumers, b.rootPick = nil, nil
	b.finish()
	return &b.topology
}
