package traceql

import "testing"

func TestMatchers(t *testing.T) {
	for _, c := range [][2]string{
		{`{ resource.service.name="a" && .x= }`, `{ resource.service.name = "a" }`},
		{`{ resource.service.name="a" && .x=`, `{ resource.service.name = "a" }`},
		{`{ .x= && resource.service.name="a" && status = error }`, `{ resource.service.name = "a" && status = error }`},
		{`{ .a = 1 && .x }`, `{ .a = 1 }`},
		{`{ .a = 1 && .x = "un`, `{ .a = 1 }`},
		{`{ .a = 1 && (.b = 2 || .c = 3) } | select(.d)`, `{ .a = 1 && (.b = 2 || .c = 3) }`},
		{`{ .a = 1 && (.b = 2 || .c`, `{ .a = 1 }`},
		{`{ .a = 1 // && }`, `{ .a = 1 }`},
		{`{ .a = "}" && name =~ "(" }`, `{ .a = "}" }`},
		{`{ .a = 1 || .b = }`, ``},
		{`{ .a = 1 || .b = 2 && .c = 3 }`, `{ .a = 1 || .b = 2 && .c = 3 }`},
		{`{ .a = 1 } && { .b = 2 }`, ``},
		{`{ }`, ``},
		{`{ true }`, ``},
		{`{ .x = `, ``},
		{`{ .x`, ``},
		{`.a = 1`, ``},
		{``, ``},
	} {
		got := ""
		if f := Matchers(c[0]); f != nil {
			got = f.String()
		}
		if got != c[1] {
			t.Errorf("%s\n  got  %s\n  want %s", c[0], got, c[1])
		}
	}
}
