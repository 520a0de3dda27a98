package index

import (
	"reflect"
	"testing"
)

func TestLastMinutes(t *testing.T) {
	var e OperationEncoder
	minutes := make([]MinuteStats, 200)
	for i := range minutes {
		minutes[i] = MinuteStats{Minute: uint32(1000 + 3*i), Errors: 1, DurationSum: 1 << 40, Durations: Histogram{{Exp: 3, Count: 300}, {Exp: 9, Count: 1}}}
	}
	e.Add("pay", "get", 2, minutes)
	e.Add("shop", "put", 3, minutes[:1])
	section := e.Finish()
	want := []OperationStats{{Service: "pay", Name: "get", Kind: 2, Minutes: []MinuteStats{{Minute: 1597}}}, {Service: "shop", Name: "put", Kind: 3, Minutes: []MinuteStats{{Minute: 1000}}}}
	if got, err := LastMinutes(section); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%+v, %v", got, err)
	}
	for n := range section {
		if _, err := LastMinutes(section[:n]); err == nil {
			t.Errorf("%d of %d bytes are accepted", n, len(section))
		}
	}
}

// EachMinute gives the spans of each minute, and allocates nothing for them.
func TestEachMinute(t *testing.T) {
	var e OperationEncoder
	minutes := make([]MinuteStats, 1440)
	want := map[uint32]uint64{}
	for i := range uint32(len(minutes)) {
		minutes[i] = MinuteStats{Minute: 1<<25*(i/1400) + i, Errors: i, DurationSum: 1 << (i % 64), Durations: Histogram{{Exp: 3, Count: i + 1}, {Exp: 63, Count: 2}}}
		want[minutes[i].Minute] = 2 * uint64(i+3)
	}
	e.Add("pay", "get", 2, minutes)
	e.Add("shop", "put", 3, minutes)
	section := e.Finish()
	got := map[uint32]uint64{}
	err := EachMinute(section, func(minute uint32, spans uint64) { got[minute] += spans })
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%v, %v", got, err)
	}
	if n := testing.AllocsPerRun(1, func() { err = EachMinute(section, func(uint32, uint64) {}) }); n > 4 {
		t.Errorf("%v allocations", n)
	}
	for n := 0; n < len(section); n += 97 {
		if EachMinute(section[:n], func(uint32, uint64) {}) == nil {
			t.Errorf("%d of %d bytes are accepted", n, len(section))
		}
	}
}
