package errorkind

import (
	"regexp"
	"strconv"
	"strings"
	"testing"
)

func placeIn(stack string) Place {
	p, _ := readChain(stack).origin(stackField)
	return p
}

func TestPlaceIn(t *testing.T) {
	for _, c := range []struct{ name, function, file, stack string }{
		{"Java", "com.shop.Cart.lambda$add$<*>", "Cart.java", `java.lang.IllegalStateException: no
at least one (of 2) is missing
	at java.base/java.util.Optional.orElseThrow(Optional.java:403)
	at java.base/jdk.internal.reflect.Direct.invoke0(Native Method)
	at com.shop.Cart$$SpringCGLIB$$0.add(<generated>)
	at jdk.proxy2/jdk.proxy2.$Proxy91.find(Unknown Source)
	at org.springframework.aop.Proxy.invoke(Proxy.java:1) ~[spring-aop-6.1.jar:6.1]
	at app//com.shop.Cart.lambda$add$3(Cart.java:41) ~[classes/:na]
	at com.shop.Api.post(Api.java:9)`},
		{"Java, in the cause", "com.shop.Stock.<init>", "Stock.kt", `java.util.concurrent.ExecutionException: x
	at java.util.concurrent.FutureTask.get(FutureTask.java:191)
Caused by: java.lang.Error
	at com.shop.Stock.<init>(Stock.kt:7)
	... 3 more`},
		{"Java, libraries alone", "", "", "x\n\tat io.netty.Channel.read(Channel.java:1)\n\tat java.lang.Thread.run(Thread.java:2)"},
		{"Go", "go.example.com/shop/cart.(*Cart).Add.func<*>", "cart.go", `goroutine 7 [running]:
go.opentelemetry.io/otel/sdk/trace.recordStackTrace()
	/home/u/go/pkg/mod/go.opentelemetry.io/otel/sdk@v1.30.0/trace/span.go:570 +0x3b
github.com/lib/pq.(*conn).query(0xc0001, {0x1, 0x2})
	github.com/lib/pq@v1.10.9/conn.go:12 +0x1
database/sql.(*DB).Query(...)
	/usr/local/go/src/database/sql/sql.go:1700
go.example.com/shop/cart.(*Cart).Add.func2.1({0x9a, 0xc0}, 0x3)
	/src/cart/cart.go:52 +0x1c4
created by net/http.(*Server).Serve in goroutine 1
	/usr/local/go/src/net/http/server.go:3285 +0x4b4`},
		{"Go, a panic", "main.divide", "main.go", `goroutine 1 [running]:
main.recoverer.func1()
	/src/recover.go:9 +0x1
panic({0x4a, 0x5b})
	/usr/local/go/src/runtime/panic.go:785 +0x132
runtime.panicdivide()
	/usr/local/go/src/runtime/panic.go:240 +0x1
main.divide(...)
	C:/src/main.go:20`},
		{"Go, without arguments", "shop/store.(*DB).Get", "db.go", "not found\nshop/store.(*DB).Get\n\t/src/store/db.go:31\nruntime.goexit\n\t/go/src/runtime/asm_amd64.s:1700"},
		{"Python", "charge", "pay.py", `Traceback (most recent call last):
  File "/app/first.py", line 3, in lookup
    return d[k]
KeyError: 'k'

During handling of the above exception, another exception occurred:

Traceback (most recent call last):
  File "/app/views.py", line 12, in post
    charge(order)
  File "/app/pay.py", line 40, in charge
    r.raise_for_status()
    ^^^^^^^^^^^^^^^^^^^^
  File "/venv/lib/python3.12/site-packages/requests/models.py", line 1024, in raise_for_status
  File "C:\Python312\Lib\json\decoder.py", line 337, in decode
  File "<frozen runpy>", line 88, in _run_code
requests.exceptions.HTTPError: 500`},
		{"Python, a group", "<module>", "job.py", "  + Exception Group Traceback (most recent call last):\n  |   File \"C:\\app\\job.py\", line 2, in <module>\n  | ExceptionGroup: x"},
		{"Node", "Cart.add [as put]", "main.<*>.js", `TypeError: x is not a function
    at JSON.parse (<anonymous>)
    at Layer.handle (/app/node_modules/express/lib/router/layer.js:95:5)
    at process.processTicksAndRejections (node:internal/process/task_queues:95:5)
    at async Promise.all (index 0)
    at async Cart.add [as put] (file:///app/dist/main.4f3a9c1b.js:18:7)`},
		{"Node, no name", "", "server.ts", "Error: x\n    at C:\\Program Files\\app\\server.ts:3:9 {\n  code: 7\n}"},
		{".NET", "Shop.Cart.<AddAsync>d__<*>.MoveNext", "Cart.cs", `System.InvalidOperationException: x
   at System.Linq.ThrowHelper.ThrowNoElementsException()
   at System.Linq.Enumerable.First[TSource](IEnumerable` + "`" + `1 source)
--- End of stack trace from previous location ---
   at Shop.Cart.<AddAsync>d__12.MoveNext() in C:\src\My Shop\Cart.cs:line 42`},
		{".NET, no symbols", "Shop.Cart.Add", "", "x\n   at Shop.Cart.Add(Item item, Int32 n)"},
		{"Ruby", "block in Cart#add", "cart.rb", `/usr/local/bundle/gems/redis-5.0/lib/redis.rb:12:in 'Redis#get': it's gone (Redis::Error)
	from <internal:kernel>:187:in 'Kernel#loop'
	from /app/models/cart.rb:31:in 'block in Cart#add'`},
		{"Ruby before 3.4", "add", "cart.rb", "/app/cart.rb:3:in `add': it's nil (NoMethodError)\n\tfrom /app/api.rb:9:in `post'"},
		{"no stack", "", "", "something went wrong\nat night\nFile \"x\nmain.go:3"},
	} {
		got := placeIn(c.stack)
		if got.Function != c.function || got.File != c.file {
			t.Errorf("%s: %+v, want %s in %s", c.name, got, c.function, c.file)
		}
		later := regexp.MustCompile(`(:|line )(\d+)`).ReplaceAllString(c.stack, "${1}1$2")
		if other := placeIn(strings.ReplaceAll(later, "\n", "\r\n")); other != got {
			t.Errorf("%s, with other lines and their ends: %+v, want %+v", c.name, other, got)
		}
		if pattern, _ := strconv.Unquote(strings.TrimPrefix(got.where, "event.exception.stacktrace =~ ")); got != (Place{}) && !regexp.MustCompile("^(?s:"+pattern+")$").MatchString(c.stack) {
			t.Errorf("%s: %s does not find it", c.name, got.where)
		}
	}
}
