package traceql

import (
	"reflect"
	"strings"
	"testing"
)

// canonical has queries, and what String makes of them if that is not the same.
var canonical = [][2]string{
	{`{}`, `{ }`},
	{`{true}`, `{ }`},
	{`{ !true }`},
	{`{span.a}`, `{ span.a }`},
	{`{ resource.service.name="shop"&&name=~"GET .*" }`, `{ resource.service.name = "shop" && name =~ "GET .*" }`},
	{`{ span:name = "a" }`, `{ name = "a" }`},
	{`{ trace:rootService != "a" }`, `{ rootServiceName != "a" }`},
	{`{ trace:duration > 1h30m }`, `{ traceDuration > 1h30m }`},
	{`{ nil = .a }`},
	{`{ .a != nil }`},
	{`{ parent = nil }`, `{ span:parentID = nil }`},
	{`{ statusMessage = nil }`},
	{`{ .a-1 = 2 }`},
	{`{ .a - 1 = 2 }`},
	{`{ -.a = -2 }`},
	{`{ - 2 ^ 2 = .a }`, `{ -2 ^ 2 = .a }`},
	{`{ (-2) ^ 2 = .a }`},
	{`{ 2 ^ 3 ^ 4 = .a }`},
	{`{ (2 ^ 3) ^ 4 = .a }`},
	{`{ .a || .b && .c }`},
	{`{ .a || (.b && .c) }`},
	{`{ 1 + 2 * 3 - 4 % .a > 1.5e3 }`, `{ 1 + 2 * 3 - 4 % .a > 1500.0 }`},
	{`{ 3 * (1 - (2 - .a)) > 1 }`},
	{`{ !(.a || .b) && !.c }`},
	{`{ ."with space" = 1 && span."a=\"b\"" = 1 && resource.x."y z" = 1 }`, `{ ."with space" = 1 && span."a=\"b\"" = 1 && resource."x.y z" = 1 }`},
	{`{ ."5" = 1 || .5xx = 1 || .5 = 1 }`, `{ ."5" = 1 || ."5xx" = 1 || 0.5 = 1 }`},
	{`{ event.x = 1 && link.x = 1 && instrumentation.x = 1 }`},
	{`{ event:timeSinceStart > 1ms && link:spanID =~ "ab" && instrumentation:version < "2" }`},
	{`{ parent.x = 1 && parent.span.x = 1 && parent.resource.x = 1 && parent."span.x" = 1 }`},
	{`{ parent.span:name = name }`},
	{`{ parent.duration = 1h }`},
	{"{ name = `a\\b` }", `{ name = "a\\b" }`},
	{`{ kind = server && status != error }`},
	{`{ nestedSetParent < 0 }`},
	{`{ trace:id = "AB12" && "0" != span:id && link:spanID = "x" }`, `{ trace:id = "0000000000000000000000000000ab12" && "0000000000000000" != span:id && link:spanID = "x" }`},
	{`{ duration > 1d2h && duration < 1.5s && duration != 1w }`, `{ duration > 26h && duration < 1.5s && duration != 168h }`},
	{`{ .a = minInt || .a = maxInt }`, `{ .a = minInt || .a = 9223372036854775807 }`},
	{"{ .a // a comment }\n = /* and } */ 1 }", `{ .a = 1 }`},

	{`{ .a } && { .b } || { .c }`},
	{`{ .a } && ({ .b } || { .c })`},
	{`{ .a } >> { .b } && { .c }`},
	{`{ .a } >> ({ .b } && { .c })`},
	{`{ } > { } < { } >> { } << { } ~ { } !> { } !< { } !>> { } !<< { } !~ { } &> { } &< { } &>> { } &<< { } &~ { }`},
	{`({ .a } | count() > 1) >> ({ .b } | { .c })`},
	{`(({ .a } | count() > 1))`, `{ .a } | count() > 1`},
	{`count() = 1 | { .a }`},
	{`by(.a) | coalesce() | select(.a, name, resource.b)`},
	{`{ } | by(1 + .a) | avg(.b) = 2`},
	{`{ } | min(.a) + max(.a) * 2 > max(duration) - 1s`},
	{`{ } | (min(.a) + 2) * 2 > 1`},
	{`{ } | 2 < count()`},
	{`{ } | count() > 2 * 3 - 1`, `{ } | count() > 5`},
	{`{ } | max(duration) > 10s * 2`, `{ } | max(duration) > 20s`},
	{`{ } | count_distinct(resource.service.name) >= 3`},
	{`{ } | order by duration desc limit 10`, `{ } | order by duration limit 10`},
	{`{ } | order by start asc`},
	{`{ } with (most_recent=true)`},

	{`{} | rate()`, `{ } | rate()`},
	{`{ } | count_over_time() by (name, span.a) | topk(10) with(sample=0.1,exemplars = 5)`, `{ } | count_over_time() by (name, span.a) | topk(10) with (sample=0.1, exemplars=5)`},
	{`{ } | quantile_over_time(duration, 0, .9, 1) by (span.a)`, `{ } | quantile_over_time(duration, 0.0, 0.9, 1.0) by (span.a)`},
	{`{ } | histogram_over_time(span.size)`},
	{`{ } | compare({ status = error })`, `{ } | compare({ status = error }, 10)`},
	{`{ } | compare({ status = error }, 5, 100, 200)`},
	{`{ } | rate() > 0 | topk(5) <= 10 | bottomk(2)`},
	{`({ } | max_over_time(duration)) > 10s`, `{ } | max_over_time(duration) > 10s`},
	{`({ } | rate()) / ({ } | rate())`},
	{`({ } | rate() > 6) * 100 > 5 | topk(1)`},
	{`({ } | rate()) + ({ } | rate()) * 2`, `({ } | rate()) + (({ } | rate()) * 2)`},
	{`-2 - 20 / ({ } | rate())`, `-2 - (20 / ({ } | rate()))`},
	{`3 / 2 + ({ } | rate())`, `1 + ({ } | rate())`},
	{`({ .a } | { .b } | rate()) * 1.5`},

	// Kiali
	{`{ .service.name = "productpage.ns"  && .http.status_code != "200"   } && {  } | select(status, .service_name, name)`,
		`{ .service.name = "productpage.ns" && .http.status_code != "200" } && { } | select(status, .service_name, name)`},
}

func TestString(t *testing.T) {
	for _, c := range canonical {
		want := c[1]
		if want == "" {
			want = c[0]
		}
		q, err := Parse(c[0])
		if err != nil {
			t.Errorf("%s\n  %v", c[0], err)
			continue
		}
		if got := q.String(); got != want {
			t.Errorf("%s\n  got  %s\n  want %s", c[0], got, want)
		}
		again, err := Parse(q.String())
		if err != nil {
			t.Errorf("%s, again: %v", q, err)
		} else if !reflect.DeepEqual(q, again) {
			t.Errorf("%s is another query when it is parsed again", q)
		}
	}
}

func TestErrors(t *testing.T) {
	for _, c := range [][2]string{
		{``, "column 1: found the end of the query, expected `{`"},
		{`{ satus = error }`, "column 3: unknown field \"satus\": did you mean \"status\"? Attributes begin with a dot: `.satus`"},
		{`{ .a == 1 }`, "column 6: found `==`, expected an operator or `}`: equality is `=`"},
		{`{ .a = 1 and .b = 2 }`, "column 10: found `and`, expected an operator or `}`: both conditions: `&&`"},
		{`{ name = 'x' }`, "column 10: strings need double quotes: write \"x\""},
		{`{ service.name = "a" }`, "column 3: unknown field `service.name`: attributes begin with a dot or a scope: `.service.name`, `span.service.name` or `resource.service.name`"},
		{`{ .a*(2 + 1) > 3 }`, "column 6: found `(`, expected an operator or `}`: `.a*` is one name; put spaces around the `*` to calculate"},
		{"{ .a = 1 &&\n  .ü = 1 !! }", "line 2, column 10: found `!`, expected an operator or `}`"},
		{`{ status }`, "column 3: `status` is a status, not a condition: compare it with something"},
		{`{ name = 1 }`, "column 8: `name` is a string and `1` is a number: `=` needs operands of the same type"},
		{`{ status > ok }`, "column 10: `>` cannot be used with `status`, which is a status"},
		{`{ span:outcome = "error" }`, "column 16: `span:outcome` is never \"error\": it is one of ok, failed, refused, cancelled, unknown"},
		{`{ status = nil }`, "column 10: every span has a `status`: it is never nil"},
		{`{ name =~ "(" }`, "column 8: regular expression \"(\": error parsing regexp: missing closing ): `(`"},
		{`{ name =~ "(a{100}){20}" }`, "column 8: regular expression \"(a{100}){20}\": error parsing regexp: invalid repeat count: `{20}`"},
		{`{ name =~ "` + strings.Repeat(".{1000}", 8) + `" }`, "column 8: regular expression \".{1000}.{1000}.{1000}.{1000}.{1000}.{100…\": is too large once its {…} repetitions are expanded"},
		{`{ } | count()`, "column 7: `count()` is a number: compare it, as in `count() > 1`"},
		{`({ .a } | count()) > ({ .b } | count())`, "column 11: `count()` must be compared within its parentheses, as in `count() > 1`"},
		{`{ } | cuont() > 1`, "column 7: unknown stage \"cuont\": did you mean \"count\"?"},
		{`coalesce() | { }`, "column 1: `coalesce()` needs spansets: it cannot be the first stage"},
		{`{ } | rate() + 5`, "column 14: to calculate with series, put the query in parentheses: `({ } | rate()) + …`"},
		{`{ } = { }`, "column 5: `=` cannot be used between spansets: use `&&`, `||`, or a structural operator such as `>>`"},
		{`{ } | order by start | { }`, "column 7: `order by` can only be the last stage of a query"},
		{`{ duration > 5sec }`, "column 14: `5sec` is not a number or a duration: durations look like 100ms, 1.5s or 1h30m"},
		{`{ name = "x }`, "column 10: the string is not closed: add `\"`"},
		{"{ name = \"\xff\" }", "column 11: the query is not valid UTF-8"},
		{"{}" + strings.Repeat(">>{}", 300), "column 801: the query has more than 200 spanset filters"},
		{strings.Repeat("(", 300) + "{ }", "column 101: the query is nested deeper than 200 levels"},
	} {
		_, err := Parse(c[0])
		if err == nil {
			t.Errorf("%s: no error", c[0])
		} else if err.Error() != c[1] {
			t.Errorf("%s\n  got  %v\n  want %s", c[0], err, c[1])
		}
	}
}

// TestLimitOfBytes checks a caller's limit on the query length.
func TestLimitOfBytes(t *testing.T) {
	l := DefaultLimits
	l.Bytes = 10
	if _, err := l.Parse(`{ true   }`); err != nil {
		t.Error(err)
	}
	if _, err := l.Parse(`{ true    }`); err == nil || !strings.Contains(err.Error(), "more than 10 bytes") {
		t.Errorf("a query of 11 bytes: %v", err)
	}
}

// TestLimitOfBy checks a caller's limit on the fields of by().
func TestLimitOfBy(t *testing.T) {
	l := DefaultLimits
	l.By = 2
	if _, err := l.Parse(`{ } | rate() by (.a, .b)`); err != nil {
		t.Error(err)
	}
	const want = "column 14: `by` has 3 fields, more than the 2 that are allowed"
	if _, err := l.Parse(`{ } | rate() by (.a, .b, .c)`); err == nil || err.Error() != want {
		t.Errorf("%v, want %s", err, want)
	}
}

// A long value is no more work than a short one; many of them are.
func TestLongQuery(t *testing.T) {
	if _, err := Parse(`{ .a = "` + strings.Repeat("x", 1<<20) + `" }`); err != nil {
		t.Error(err)
	}
	_, err := Parse("{ .a = 1" + strings.Repeat(" || .a = 1", 40_000) + " }")
	if want := "more than 131072 tokens"; err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("%.200v, want %s", err, want)
	}
	if Matchers("{ .a = 1"+strings.Repeat(" && .a = 1", 40_000)) != nil {
		t.Error("so many conditions are looked at one by one")
	}
	// What one process takes, the next one takes from it.
	deep := "{ " + strings.Repeat("!", 190) + "true }"
	q, err := Parse(deep)
	if err != nil {
		t.Fatal(err)
	}
	if again, err := ParseSent(q.String()); err != nil || again.String() != q.String() {
		t.Error(err)
	}
}
