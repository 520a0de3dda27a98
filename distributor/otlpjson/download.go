package otlpjson

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"math/big"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/clewtrace/clew/distributor/lenient"
)

// repair undoes what a program in JavaScript, such as Grafana, does to a field when it saves a trace. It returns
// any other value unchanged.
func repair(v any, f protoreflect.FieldDescriptor) any {
	switch f.Kind() {
	case protoreflect.BytesKind:
		if text, ok := v.(string); ok && text != "" {
			return padID(text, idBytes[f.JSONName()])
		}
	case protoreflect.Fixed64Kind:
		return repairTime(v)
	case protoreflect.MessageKind:
		if value, ok := v.(map[string]any); ok && f.Message().Name() == "AnyValue" {
			repairAnyValue(value)
		}
	}
	return v
}

// padID restores the leading zeros of a hexadecimal ID of n bytes.
func padID(text string, n int) string {
	digits := strings.TrimPrefix(text, "0x")
	missing := hex.EncodedLen(n) - len(digits)
	if missing <= 0 || strings.Trim(digits, "0123456789abcdefABCDEF") != "" {
		return text
	}
	return strings.Repeat("0", missing) + digits
}

// repairTime rounds a time. If a span ends before it starts, its unsigned duration wraps around, and the end
// that is computed from that is too large by 2^64.
func repairTime(v any) any {
	n, ok := lenient.Integer(fmt.Sprint(v), 65, lenient.Nearest)
	if !ok || n.Sign() < 0 {
		return v
	}
	return json.Number(new(big.Int).SetBit(n, 64, 0).String())
}

// repairAnyValue corrects types that were chosen by a value's looks: every whole number is called an integer,
// however large, and every object a string.
func repairAnyValue(value map[string]any) {
	if number, ok := value["intValue"].(json.Number); ok && !isInt64(number) {
		delete(value, "intValue")
		value["doubleValue"] = number
	}
	switch inner := value["stringValue"].(type) {
	case map[string]any, []any:
		var text strings.Builder
		encoder := json.NewEncoder(&text)
		encoder.SetEscapeHTML(false)
		_ = encoder.Encode(inner) // it was decoded from JSON
		value["stringValue"] = strings.TrimSuffix(text.String(), "\n")
	}
}

func isInt64(number json.Number) bool {
	n, ok := lenient.Integer(number.String(), 64, lenient.Nearest)
	f, _ := number.Float64()
	return ok && n.IsInt64() && float64(n.Int64()) == f
}

// hasHugeNumber reports whether JSON may have a number of 20 digits. The Collector's decoder lets some of those
// overflow.
func hasHugeNumber(body []byte) bool {
	const hugeDigits = 20
	digits := 0
	for i, c := range body {
		if c < '0' || c > '9' {
			digits = 0
			continue
		}
		digits++
		if digits == hugeDigits && i >= digits && strings.IndexByte(": -", body[i-digits]) >= 0 {
			return true
		}
	}
	return false
}
