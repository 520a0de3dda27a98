package lenient

import (
	"math/big"
	"strings"
)

// These fractions say from where Integer rounds away from zero.
const (
	// Nearest rounds to the nearest integer.
	Nearest = 0.5
	// Almost cuts a fraction off, unless it is an error of floating-point arithmetic: 1.005 ms times 1,000
	// is 1004.9999999999999.
	Almost = 0.999
)

// Integer reads a number in any notation, such as 5, 5.0 or 5e3, whose magnitude is below 2^bits.
func Integer(text string, bits int, roundFrom float64) (n *big.Int, ok bool) {
	const maxDigits, precision = 40, 128
	text = strings.TrimSpace(text)
	if len(text) > maxDigits {
		return nil, false
	}
	f, _, err := big.ParseFloat(text, 10, precision, big.ToZero)
	if err != nil || f.IsInf() || f.MantExp(nil) > bits {
		return nil, false
	}
	n, _ = f.Int(nil)
	fraction, _ := new(big.Float).Sub(f, new(big.Float).SetInt(n)).Float64()
	if max(fraction, -fraction) >= roundFrom {
		n.Add(n, big.NewInt(int64(f.Sign())))
	}
	return n, true
}
