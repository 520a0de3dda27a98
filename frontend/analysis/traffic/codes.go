package traffic

import (
	"strconv"

	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/semconv"
)

// SentCode stands in for span:code under rules without outcomes. It takes the values of StatusKeys, which may be empty.
func SentCode(values []string) derived.Code {
	for _, text := range values {
		code, _ := derived.GRPCCodeNamed(text)
		n, err := strconv.ParseUint(text, 10, 16)
		if err == nil {
			code = derived.Code(n)
		}
		if code.IsValid() {
			return code
		}
	}
	return 0
}

// OfCodeUnder is OfCode for any rules.
func OfCodeUnder(rules *derived.Rules, code derived.Code) string {
	if rules.HasOutcomes() {
		return OfCode(code)
	}
	var terms []string
	keys := semconv.HTTPStatus
	if code.IsGRPC() {
		keys = semconv.RPCStatus
		terms = append(terms, HasStatus(keys[0], code.String()))
	}
	for _, key := range keys {
		terms = append(terms, HasStatus(key, strconv.Itoa(int(code))))
	}
	return anyOf(terms)
}
