package remotewrite

import (
	"strings"

	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/promnames"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// basis is everything besides the spans that the counts of a minute depend on. Counts of different bases
// cannot be compared, so a change makes all minutes final; see ledger.settle.
type basis struct {
	attributes []string
	options    options
	// rules identifies the tenant's rules for operations, weights and environments, as far as the options use them.
	rules string
}

// options is a set of choices. Without any, series have exact span names.
type options uint8

// The numbers are stored, so they must not change.
const (
	withoutSpanName options = 1 << 0
	withOperation   options = 1 << 1
	withNamespaces  options = 1 << 2
	withWeights     options = 1 << 3
	withNative      options = 1 << 4
	withEnvironment options = 1 << 5

	allOptions options = 1<<6 - 1

	// operationAsName is withoutSpanName without withOperation: the label span_name then has the operation. It has no bit
	// of its own, because 0.6.0 would take the state for damaged.
	operationAsName = withoutSpanName
)

// optionOfLabel has the option that adds each optional label.
var optionOfLabel = map[string]options{
	promnames.LabelOperation:       withOperation,
	promnames.LabelNamespace:       withNamespaces,
	promnames.LabelClientNamespace: withNamespaces,
	promnames.LabelServerNamespace: withNamespaces,
	promnames.LabelEnvironment:     withEnvironment,
}

func (o options) has(one options) bool { return o&one != 0 }

// optionsOf returns the options of a target for a tenant.
func optionsOf(t *Target, m *limits.Metrics) options {
	o := t.labelOptions()
	if m.Weighted {
		o |= withWeights
	}
	if histogramKinds[t.Histograms]&nativeHistograms != 0 {
		o |= withNative
	}
	return o
}

// labels returns the labels of a subject's series, without attributes.
func (o options) labels(s rollups.Subject) []promnames.Label {
	var out []promnames.Label
	for _, l := range promnames.Labels(s) {
		if l.Field != rollups.ByName || !o.has(withoutSpanName) {
			out = append(out, l)
		} else if !o.has(withOperation) {
			out = append(out, promnames.Label{Name: l.Name, Field: rollups.ByService | rollups.ByOperation, Value: func(k *rollups.Key) string { return k.Operation }})
		}
	}
	for _, l := range promnames.OptionalLabels(s) {
		if o.has(optionOfLabel[l.Name]) {
			out = append(out, l)
		}
	}
	return out
}

// usedRules returns basis.rules for a derived.Rules.ID.
func (o options) usedRules(id string) (used string) {
	operations, rest, _ := strings.Cut(id, "/")
	weights, environments, _ := strings.Cut(rest, "/")
	if o.has(withOperation | operationAsName) {
		used = operations
	}
	if o.has(withWeights) {
		used += "/" + weights
	}
	if o.has(withEnvironment) {
		used += "//" + environments
	}
	return used
}
