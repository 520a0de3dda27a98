package loadgen

import (
	"math"
	"time"
)

// With Config.Daily, the traffic follows a cosine curve over the day, and work takes longer under higher
// load.
const (
	dailySwing   = 0.6            // amplitude, as a fraction of the mean rate
	dailyPeak    = 15 * time.Hour // UTC
	dailySlowing = 0.25           // 60 % more traffic makes work 15 % longer
	day          = float64(24 * time.Hour)
)

func dayAngle(nanos float64) float64 { return 2 * math.Pi * (nanos - float64(dailyPeak)) / day }

// busy returns the rate at a time, in ns since the Unix epoch, as a multiple of the day's mean.
func busy(at uint64) float64 { return 1 + dailySwing*math.Cos(dayAngle(float64(at))) }

// MeanBusy returns the mean rate between two times with Config.Daily, as a multiple of SpansPerSecond.
func MeanBusy(from, to time.Time) float64 {
	a, b := dayAngle(float64(from.UnixNano())), dayAngle(float64(to.UnixNano()))
	if b-a < 1e-6 {
		return busy(uint64(from.UnixNano()))
	}
	return 1 + dailySwing*(math.Sin(b)-math.Sin(a))/(b-a)
}

// dailyClock tracks the virtual time under a varying rate.
type dailyClock struct {
	now     uint64
	spans   int64   // generated so far
	slowing float64 // current slowdown factor
}

// after returns the time at which the given total number of spans has been generated.
func (c *dailyClock) after(spans int64, meanRate float64) uint64 {
	// Advance by at most a minute at a time: at a low rate, the curve changes during one large trace.
	for left := float64(spans-c.spans) * 1e9 / meanRate; ; left -= float64(time.Minute) {
		b := busy(c.now)
		c.now += uint64(min(left, float64(time.Minute)) / b)
		if left <= float64(time.Minute) {
			c.spans, c.slowing = spans, 1+dailySlowing*(b-1)
			return c.now
		}
	}
}
