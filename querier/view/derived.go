package view

import (
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
)

// DependsOn declares the parts of the rules that the answer depends on. If the tenants of the query differ
// in such a part, only what they share is applied, and the answer says so.
func (s *Set) DependsOn(used derived.Parts) {
	mixed := s.Derived.Mixed()
	if used.Operations && mixed.Operations {
		s.NameMissing(storage.FailedSource{Name: "operation patterns", Kind: storage.FailureOther,
			Reason: "the tenants differ in limits.metrics.operation_patterns, so only the patterns that all of them have were applied: query them one by one"})
	}
	if used.Environments && mixed.Environments {
		s.NameMissing(storage.FailedSource{Name: "environments", Kind: storage.FailureOther,
			Reason: "the tenants differ in limits.metrics.environment_attribute, so the default attributes were used: query them one by one"})
	}
	if used.Weights {
		s.DependsOnWeights(0)
	}
}

// DependsOnWeights is DependsOn for the weights of the spans from a time on.
func (s *Set) DependsOnWeights(start uint64) {
	if s.Derived.LacksHistory() {
		s.NameMissing(storage.FailedSource{Name: "earlier sampling ratios", Kind: storage.FailureOther,
			Reason: "their history could not be read from the store, so all spans have the present ratios: try again, or see Clew's log"})
	}
	if s.Derived.MixesWeightsFrom(start) {
		s.NameMissing(storage.FailedSource{Name: "weights from attributes", Kind: storage.FailureOther,
			Reason: "the tenants differ in limits.metrics.weight_attribute or sampling_ratios, so only thresholds in trace states and what all of them have set were used: query them one by one"})
	}
}
