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
