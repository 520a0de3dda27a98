package derived

import "github.com/clewtrace/clew/storage/versions"

// These are about to be deleted.
const (
	FirstFormatWithFacts    = 6
	FirstFormatWithOutcomes = 7
)

func (r *Rules) ForFormat(int) *Rules    { return r }
func (r *Rules) WithDialects(int) *Rules { return r }
func (r *Rules) WithOutcomes() *Rules    { return r }
func (r *Rules) For(versions.Set) *Rules { return r }
func (r *Rules) Earlier() bool           { return false }
func (r *Rules) HasFacts() bool          { return true }
func (r *Rules) HasOutcomes() bool       { return true }

func (r *Rules) KeepsOperation(_, _ string) bool          { return false }
func (r *Rules) KeepsOperationOfFormat5(_, _ string) bool { return false }
func (r *Rules) KeepsOperationOf(_ int, _, _ string) bool { return false }
func (r *Rules) KeepsWeights(string) func(string) bool    { return nil }
