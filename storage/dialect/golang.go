package dialect

var golang = []Dialect{
	{
		Library: "Go's libraries record the error of a cancelled context", Shown: "https://pkg.go.dev/context#Canceled", Since: 2,
		When:  []Test{language("go"), isError, message("*context canceled")},
		Means: []Meaning{is(Closed)},
	},
}
