package rollups

import (
	"math"
	"strconv"
	"strings"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups/numbering"
)

// httpStatusFields are the current and the earlier name of the HTTP status. The first that is a number
// counts.
var httpStatusFields = [...]storage.Field{{Of: storage.OfSpan, Key: "http.response.status_code"}, {Of: storage.OfSpan, Key: "http.status_code"}}

// The classes of HTTP statuses.
const noHTTPStatus, httpNoServerError, httpServerError = 0, 1, 2

// httpStatusClass accepts a status as a number or, as Envoy and Zipkin's clients send it, as a string.
func httpStatusClass(v storage.Value, _ bool) int32 {
	var status float64
	switch v.Type {
	case storage.Int:
		status = float64(int64(v.Num))
	case storage.Double:
		status = math.Float64frombits(v.Num)
	case storage.Text:
		n, err := strconv.Atoi(strings.TrimSpace(v.Text))
		if err != nil {
			return noHTTPStatus
		}
		status = float64(n)
	default:
		return noHTTPStatus
	}
	if status >= 500 && status < 600 {
		return httpServerError
	}
	return httpNoServerError
}

// httpFailed reports whether a span has an HTTP status of 500 to 599 and no span status. The columns are
// read on first use.
func (c *columns) httpFailed(row int) bool {
	if c.httpStatus == nil {
		c.httpStatus = []numbering.Column{}
		for _, f := range httpStatusFields {
			if col := c.column(f); col != nil && col.Values() > 0 {
				c.httpStatus = append(c.httpStatus, numbering.NewColumn(col, httpStatusClass))
			}
		}
	}
	for i := range c.httpStatus {
		if class := c.httpStatus[i].At(row); class != noHTTPStatus {
			return class == httpServerError && storage.ValueAt(c.status, row).Num == 0
		}
	}
	return false
}
