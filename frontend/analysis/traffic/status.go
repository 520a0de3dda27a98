package traffic

import (
	"slices"
	"strconv"

	"github.com/clewtrace/clew/storage/semconv"
)

// StatusKeys are the attributes that hold a status code. The first that a span has counts.
var StatusKeys = slices.Concat(semconv.HTTPStatus, semconv.RPCStatus)

// IsNotableStatus reports whether a status code of HTTP or gRPC means anything but success.
func IsNotableStatus(code string) bool {
	if n, err := strconv.Atoi(code); err == nil {
		return n > 0 && n < 100 || n >= 300 && n < 600 && n != 304
	}
	return code != "" && code != "OK"
}

// IsRedirect reports whether a notable status code is a redirect.
func IsRedirect(code string) bool { return len(code) == 3 && code[0] == '3' }

// HasStatus returns the TraceQL condition for a status code, which may have been sent as a number or as a string.
func HasStatus(key, code string) string {
	is := "span." + key + " = "
	if n, err := strconv.Atoi(code); err == nil {
		return "(" + is + strconv.Itoa(n) + " || " + is + strconv.Quote(code) + ")"
	}
	return is + strconv.Quote(code)
}
