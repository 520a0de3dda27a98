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
