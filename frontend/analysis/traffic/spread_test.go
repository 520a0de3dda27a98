package traffic

import "testing"

func TestHome(t *testing.T) {
	for _, c := range []struct {
		spread Spread
		want   bool
	}{
		{nil, false},
		{Spread{"prod": 1}, true},
		{Spread{"prod": 9, "dev": 1}, false},
		{Spread{"prod": 10, "dev": 1}, true},
		{Spread{"prod": 1000, "dev": 3, "": 2}, true},
		{Spread{"prod": 1000, "dev": 3, "": 3}, false},
		{Spread{"prod": 100_000, "dev": 100}, true},
		{Spread{"prod": 100_000, "dev": 101}, false},
	} {
		if c.spread.IsHome("prod") != c.want || c.spread.IsHome("dev") || c.spread.IsHome("") {
			home, _ := c.spread.Home()
			t.Errorf("%v has the home %q", c.spread, home)
		}
	}
}
