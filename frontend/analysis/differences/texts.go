package differences

import (
	"cmp"
	"math"
	"slices"
	"strconv"

	"github.com/clewtrace/clew/storage/semconv"
)

// KeyWith returns the first of keys whose span attribute equals text in all compared spans, or "".
func (d *Differences) KeyWith(keys []string, text string) string {
	for _, key := range keys {
		if of := d.compared["span."+key]; of != nil {
			if n := of.values[strconv.Quote(text)]; n != nil && math.Abs(n[selected]+n[rest]-d.spans[selected]-d.spans[rest]) < 0.5 {
				return key
			}
		}
	}
	return ""
}

// Message returns the most common error message in the selection. It falls back to the error type if the
// messages all differ. condition selects the spans that have the message.
func (d *Differences) Message() (best, condition string) {
	most := 0.0
	for _, attribute := range []string{"event." + semconv.ExceptionMessage, "statusMessage", "event." + semconv.ExceptionType, "span." + semconv.ErrorType} {
		of := d.compared[attribute]
		if of == nil {
			continue
		}
		text, n := "", 0.0
		for value, s := range of.texts {
			if m := of.values[value][selected]; cmp.Or(cmp.Compare(m, n), cmp.Compare(text, s)) > 0 {
				text, n = s, m
			}
		}
		if n > 2*most {
			best, condition, most = text, attribute+" = "+strconv.Quote(text), n
		}
	}
	return best, condition
}

// HaveMessages reports whether most selected spans say why they failed. An error type such as "500" does not.
func (d *Differences) HaveMessages() bool {
	return slices.ContainsFunc([]string{"event." + semconv.ExceptionMessage, "statusMessage"}, func(attribute string) bool {
		of := d.compared[attribute]
		return of != nil && (of.overflowed() || 2*(of.total[selected]-of.count(`""`)[selected]) > d.spans[selected])
	})
}
