package spans

import (
	"math"

	"go.opentelemetry.io/collector/pdata/pcommon"
)

// AsString is v.AsString, except that it does not return "" for a list or a map that holds a NaN or an infinity.
func AsString(v pcommon.Value) string {
	text := v.AsString()
	if text != "" || v.Type() != pcommon.ValueTypeMap && v.Type() != pcommon.ValueTypeSlice {
		return text
	}
	own := pcommon.NewValueEmpty()
	v.CopyTo(own)
	NonFiniteToText(own)
	return own.AsString()
}

// NonFiniteToText replaces NaN and the infinities in a value by their names, because JSON has no such numbers.
func NonFiniteToText(v pcommon.Value) {
	switch v.Type() {
	case pcommon.ValueTypeDouble:
		if d := v.Double(); math.IsNaN(d) || math.IsInf(d, 0) {
			v.SetStr(v.AsString())
		}
	case pcommon.ValueTypeMap:
		for _, inner := range v.Map().All() {
			NonFiniteToText(inner)
		}
	case pcommon.ValueTypeSlice:
		for _, inner := range v.Slice().All() {
			NonFiniteToText(inner)
		}
	default:
	}
}
