package status

import (
	"bytes"
	"testing"
)

func TestPrint(t *testing.T) {
	v := &View{Data: map[string]int{"a": 1}, Sections: []Section{
		{Title: "Title", Facts: []Fact{{"Name", Count(5)}, {"Longer name", Text("x")}}},
		{Table: &Table{Columns: []string{"Key", "N"}, Rows: [][]Cell{{Code("é\x1b[2J\n"), Count(1234)}, {Code("b"), Count(5)}, {Text("more")}}}},
		{Note: "Note.", Table: &Table{Empty: "None."}},
	}}
	var out bytes.Buffer
	if err := v.Print(&out); err != nil {
		t.Fatal(err)
	}
	const want = `Title
Name         5
Longer name  x

Key         N
é�[2J   1,234
b           5
more

Note.
None.
`
	if out.String() != want {
		t.Errorf("got\n%s\nwant\n%s", out.String(), want)
	}
	out.Reset()
	if err := v.PrintJSON(&out); err != nil || out.String() != "{\n  \"a\": 1\n}\n" {
		t.Errorf("%q, %v", out.String(), err)
	}
}
