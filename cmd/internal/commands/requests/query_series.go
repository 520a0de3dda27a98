package requests

import (
	"encoding/json"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/clewtrace/clew/cmd/internal/status"
)

// series is a result of a metrics query in either language. It has one value, or points over time.
type series struct {
	Labels map[string]any `json:"labels"`
	Value  *number        `json:"value,omitempty"`
	Points []point        `json:"points,omitempty"`
}

type point struct {
	Time  time.Time `json:"time"`
	Value number    `json:"value"`
}

// number is a float that may be a string in JSON, which has no numbers for NaN and the infinities.
type number float64

// UnmarshalJSON implements json.Unmarshaler.
func (n *number) UnmarshalJSON(b []byte) error {
	f, err := strconv.ParseFloat(strings.Trim(string(b), `"`), 64)
	*n = number(f)
	return err
}

// MarshalJSON implements json.Marshaler.
func (n number) MarshalJSON() ([]byte, error) {
	if math.IsNaN(float64(n)) || math.IsInf(float64(n), 0) {
		return json.Marshal(fmt.Sprint(n))
	}
	return json.Marshal(float64(n))
}

// cell writes seconds as a duration, and rounds others to six significant digits. It keeps the whole part, which may be a count.
func (n number) cell(unit string) status.Cell {
	if unit == unitSeconds && math.Abs(float64(n)) < time.Duration(math.MaxInt64).Seconds() {
		return status.Duration(time.Duration(math.Round(float64(n) * 1e9)))
	}
	text := fmt.Sprintf("%.6g", n)
	if math.Abs(float64(n)) >= 1e5 {
		text = fmt.Sprintf("%.0f", n)
	}
	return status.Cell{Text: text, Number: true}
}
