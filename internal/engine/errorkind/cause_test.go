package errorkind

import (
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// wrapped are stack traces in which an exception of type Kaput with the message "why 17" arises
// in the function Spot, and is wrapped by others.
var wrapped = map[string]string{
	"Java": `java.lang.RuntimeException: failed
	at shop.Api.post(Api.java:9)
	Suppressed: java.io.IOException: close
		at shop.Pool.close(Pool.java:1)
	Caused by: java.io.EOFException
		at shop.Pool.flush(Pool.java:2)
Caused by: java.util.concurrent.ExecutionException
	at shop.Jobs.await(Jobs.java:3)
Caused by: KaputError: why 17
	at java.base/java.util.List.get(List.java:1)
	at shop.Cart.Spot(Cart.java:4)
	... 2 more
	Suppressed: java.io.IOException: close
		at shop.Pool.close(Pool.java:1)`,
	"Java, root first": "KaputError: why 17\n\tat shop.Cart.Spot(Cart.java:4)\nWrapped by: java.lang.RuntimeException: failed\n\tat shop.Api.post(Api.java:9)",
	"Python": `Traceback (most recent call last):
  File "/app/cart.py", line 3, in Spot
    step()
KaputError: why 17
more: text

The above exception was the direct cause of the following exception:

Traceback (most recent call last):
  File "/app/api.py", line 9, in post
    raise Failed() from e
Failed: failed`,
	"Python, a group in a group": `  + Exception Group Traceback (most recent call last):
  |   File "/app/api.py", line 9, in post
  | ExceptionGroup: failed (1 sub-exception)
  +-+---------------- 1 ----------------
    | ExceptionGroup: inner (1 sub-exception)
    +-+---------------- 1 ----------------
      | Traceback (most recent call last):
      |   File "/app/cart.py", line 3, in Spot
      |     step()
      | KaputError: why 17
      | 
      | The above exception was the direct cause of the following exception:
      | 
      | Traceback (most recent call last):
      |   File "/app/jobs.py", line 5, in run
      | RuntimeError: job
      +------------------------------------

The above exception was the direct cause of the following exception:

Traceback (most recent call last):
  File "/app/main.py", line 1, in main
Failed: failed`,
	".NET": `System.Reflection.TargetInvocationException: failed
 ---> System.InvalidOperationException: middle
 ---> Shop.KaputError (0x80004005): why 17
   at Shop.Cart.Spot() in /src/Cart.cs:line 4
   --- End of inner exception stack trace ---
   at Shop.Jobs.Run() in /src/Jobs.cs:line 4
   --- End of inner exception stack trace ---
   at Shop.Api.Post() in /src/Api.cs:line 9`,
	".NET Framework, French": `System.AggregateException: Une ou plusieurs erreurs se sont produites. ---> Shop.KaputError: why 17
   à Shop.Cart.Spot() dans C:\src\Cart.cs:ligne 4
   --- Fin de la trace de la pile d'exception interne ---
   à Shop.Api.Post() dans C:\src\Api.cs:ligne 9
---> (Exception interne #0) Shop.KaputError: why 17
   à Shop.Cart.Spot() dans C:\src\Cart.cs:ligne 4<---`,
	".NET, negative code":               "System.Exception: failed\n ---> Shop.KaputError (-2146893022): why 17\n   at Shop.Cart.Spot()",
	".NET, two codes":                   "System.Exception: failed\n ---> Shop.KaputError (00000005, 0xFFFDFFFF): why 17\n   at Shop.Cart.Spot()",
	".NET, generic":                     "System.Exception: failed ---> Shop.KaputError`1[[Shop.Fault, Shop, Version=1.0.0.0]]: why 17\n   at Shop.Cart.Spot()",
	"Java, message on the next line":    "java.lang.RuntimeException: failed\n\tat shop.Api.post(Api.java:9)\nCaused by: KaputError: \n### why 17\n### close\n\tat shop.Cart.Spot(Cart.java:4)",
	"PHP, message of several lines":     "KaputError: why 17\nclose in time in /app/Cart.php:4\nStack trace:\n#0 /app/Api.php(7): Cart->Spot()\n#1 {main}\n\nNext Exception: failed in /app/Api.php:9\nStack trace:\n#0 {main}",
	"PHP, OpenTelemetry with libraries": "Exception: failed\n\tat Shop.Api.post(Api.php:9)\nCaused by: KaputError: why 17\n\tat PDO.query(Unknown Source)\n\tat Illuminate.Database.Connection.run(Connection.php:3)\n\tat Shop.Cart.Spot(Cart.php:4)",
	"Node": `Error: failed
    at post (/app/api.js:9:1)
    ... 2 lines matching cause stack trace ... {
  code: 'X',
  [cause]: Error: middle
      at run (/app/jobs.js:2:1) {
    [cause]: KaputError [ERR_X]: why 17
        at Spot (/app/cart.js:4:1) {
      errno: -111
    }
  }
}`,
	"Node, aggregate": `AggregateError: failed
    at post (/app/api.js:9:1) {
  [errors]: [
    KaputError: why 17
        at Spot (/app/cart.js:4:1),
    KaputError: why 18
        at Spot (/app/cart.js:4:1)
  ]
}`,
	"Node, appended": "Error: failed\n    at post (/app/api.js:9:1)\ncaused by: KaputError: why 17\n    at Spot (/app/cart.js:4:1)",
	"Ruby": `/app/api.rb:9:in 'Api#post': failed (RuntimeError)
	from /app/main.rb:1:in '<main>'
/app/cart.rb:4:in 'Cart#Spot': why 17 (Shop::KaputError)
	from /app/api.rb:7:in 'Api#post'`,
	"PHP": `Shop\KaputError: why 17 in /app/vendor/db/Conn.php:12
Stack trace:
#0 /app/src/Cart.php(4): Db\Conn->query('x')
#1 /app/src/Api.php(7): Shop\Cart->Spot()
#2 {main}

Next RuntimeException: failed in /app/src/Api.php:9
Stack trace:
#0 /app/index.php(1): Shop\Api->post()
#1 {main}`,
	"PHP, OpenTelemetry": "RuntimeException: failed\n\tat Shop.Api.post(Api.php:9)\nCaused by: Shop.KaputError: why 17\n\tat Shop.Cart.Spot(Cart.php:4)\n\t... 1 more",
	"Rust": `failed

Caused by:
    0: middle
    1: KaputError why 17

Stack backtrace:
   0: anyhow::error::new
             at /home/u/.cargo/registry/src/anyhow-1.0/src/error.rs:1:2
   1: shop::cart::Spot::h0123456789abcdef
             at ./src/cart.rs:4:5`,
}

func kindOf(typ, message, stack string) Kind {
	return OfException(new(Span), &Exception{Type: typ, Message: message, Stack: stack})
}

// holds reports whether a condition of the form `field =~ "…"` holds for a text.
func holds(condition, text string) bool {
	_, quoted, _ := strings.Cut(condition, " =~ ")
	pattern, _ := strconv.Unquote(quoted)
	return condition == "" || regexp.MustCompile("^(?s:"+pattern+")$").MatchString(strings.ToValidUTF8(text, "?"))
}

func TestRootCauses(t *testing.T) {
	for name, stack := range wrapped {
		k := kindOf("Wrapper", "failed", stack)
		if c := k.Cause; !strings.Contains(c.Type+c.Message, "KaputError") || !strings.HasSuffix(c.Message, "why <*>") || c.More != 0 || !strings.HasSuffix(k.Place.Function, "Spot") {
			t.Errorf("%s: cause %q: %q and %d more, in %q", name, c.Type, c.Message, c.More, k.Place.Function)
		}
		if !holds(k.Cause.is, stack) || !holds(k.Place.where, stack) {
			t.Errorf("%s: %s does not find it", name, k.Where())
		}
		for change, same := range map[[2]string]bool{
			{"Kaput", "Other"}: false, {"why", "how"}: false, {"Spot", "Elsewhere"}: false, {"why 17", "why status 503"}: false,
			{"17", "4711"}: true, {"\n", "\r\n"}: true, {"close", "shut"}: true, {"middle", "between"}: true,
		} {
			other := kindOf("Wrapper", "failed", strings.ReplaceAll(stack, change[0], change[1]))
			if (other == k) != same || (other.ID() == k.ID()) != same {
				t.Errorf("%s with %q for %q: same group: %t", name, change[1], change[0], !same)
			}
		}
	}
}

// An exception raised in a handler keeps its own place, but what was handled still sets groups apart.
func TestPythonContext(t *testing.T) {
	stack := strings.Replace(wrapped["Python"], "The above exception was the direct cause of the following exception", "During handling of the above exception, another exception occurred", 1)
	k := kindOf("Failed", "failed", stack)
	if k.Place.Function != "post" || k.Cause.Type != "KaputError" || k == kindOf("Failed", "failed", strings.ReplaceAll(stack, "Spot", "Elsewhere")) {
		t.Errorf("%+v", k)
	}
}

func TestCausesWithoutMessage(t *testing.T) {
	for _, stack := range []string{
		"/app/api.rb:9:in 'post': failed (RuntimeError)\n/app/cart.rb:4:in 'Spot': KaputError\n\tfrom /app/api.rb:7:in 'post'",
		"Exception: failed\n\tat shop.Api.post(Api.java:9)\nCaused by: KaputError: \n\tat shop.Cart.Spot(Cart.java:4)",
		"Exception: failed\nat shop.Api.post(Api.java:9)\nCaused by: KaputError: \nat shop.Cart.Spot(Cart.java:4)",
	} {
		if k := kindOf("Wrapper", "failed", stack); k.Cause.Type != "KaputError" || k.Cause.Message != "" || !strings.HasSuffix(k.Place.Function, "Spot") {
			t.Errorf("%q: %+v", stack, k)
		}
	}
}

func TestAggregatesIgnoreOrderAndRepeats(t *testing.T) {
	for name, aggregate := range map[string]func(members ...string) Kind{
		".NET": func(members ...string) Kind {
			message, stack := "One or more errors occurred.", ""
			for i, m := range members {
				message += " (" + m + ")"
				text := "Shop." + m + "Exception: " + m + "\n   at System." + m + ".Run()"
				if i == 0 {
					stack += "\n ---> " + text + "\n   --- End of inner exception stack trace ---\n   at Shop.Api.Post()\n"
				} else {
					stack += " ---> (Inner Exception #" + strconv.Itoa(i) + ") " + text + "<---\n\n"
				}
			}
			return kindOf("System.AggregateException", message, "System.AggregateException: "+message+stack)
		},
		"Python": func(members ...string) Kind {
			message := "failed (" + strconv.Itoa(len(members)) + " sub-exceptions)"
			stack := "  + Exception Group Traceback (most recent call last):\n  |   File \"/app/api.py\", line 9, in post\n  | ExceptionGroup: " + message + "\n  +-"
			for i, m := range members {
				stack += "+---------------- " + strconv.Itoa(i+1) + " ----------------\n    | " + m + "Error: no\n    "
			}
			return kindOf("ExceptionGroup", message, stack+"+------------------------------------")
		},
		"Go": func(members ...string) Kind {
			return kindOf("*multierror.Error", strconv.Itoa(len(members))+" errors occurred:\n\t* "+strings.Join(members, "\n\t* ")+"\n\n", "")
		},
	} {
		k := aggregate("Price", "Stock")
		if k.Cause.More != 1 || k != aggregate("Stock", "Price", "Stock") || k == aggregate("Price", "Tax") || k == aggregate("Price") {
			t.Errorf("%s: %+v\n%+v", name, k, aggregate("Stock", "Price", "Stock"))
		}
	}
}

func TestCausesInMessages(t *testing.T) {
	long := strings.Repeat("call the next layer: ", 20)
	for _, c := range [][2]string{
		{"*fmt.wrapError", long + "dial tcp 10.0.0.17:80: why"},
		{"*fmt.wrapError", long + "why status: 401"},
		{"*errors.joinError", "cannot save\nwhy 17"},
		{"anyhow", "cannot save\n\nCaused by:\n    why 17"},
	} {
		k := kindOf(c[0], c[1], "")
		if k == kindOf(c[0], strings.NewReplacer("why status: 401", "why status: 503", "why", "how").Replace(c[1]), "") || k != kindOf(c[0], strings.ReplaceAll(c[1], "17", "4711"), "") || !holds(k.Cause.is, c[1]) {
			t.Errorf("%q: %+v", c[1], k.Cause)
		}
	}
	if k := kindOf("PSQLException", "deadlock\n  Detail: process ann waits", ""); k.Cause != (Cause{}) {
		t.Errorf("the details of a message are taken for a cause: %+v", k.Cause)
	}
}

func TestTranslatedFrames(t *testing.T) {
	const form = "System.Exception: x\r\n   AT System.Linq.Enumerable.First[TSource](IEnumerable`1 source)\r\n   AT Shop.Cart.Add(Item item, Int32 n)SOURCE\r\n   AT Shop.Api.Post()"
	want := placeIn(strings.NewReplacer("AT", "at", "SOURCE", ` in C:\My Shop\Cart.cs:line 42`).Replace(form))
	if want.Function != "Shop.Cart.Add" || want.File != "Cart.cs" {
		t.Fatalf("%+v", want)
	}
	for at, source := range map[string]string{
		"bei": " in F:Zeile 42.", "à": " dans F:ligne 42", "en": " en F:línea 42", "in": " in F:riga 42", "em": " na F:linha 42", "в": " в F:строка 42",
		"場所": " 場所 F:行 42", "在": " 位置 F:行号 42", "於": " 於 F: 行 42", "위치:": " 파일 F:줄 42", "w": " w F:wiersz 42", "v": " v F:řádek 42",
		"konum:": " F içinde: satır 42", "a következő helyen:": " hely: F, sor: 42", "vid": " i F:rad 42", "unlisted": " word F:word 42",
	} {
		for _, file := range []string{`C:\My Shop\Cart.cs`, "Cart.cs"} {
			stack := strings.NewReplacer("AT", at, "SOURCE", strings.Replace(source, "F", file, 1)).Replace(form)
			if got := placeIn(stack); got != want {
				t.Errorf("%s, %s: %+v", at, file, got)
			}
		}
	}
}

// TestConditionsFitTheirStack mixes the lines of all runtimes. Whatever is read of them, the
// group's query must find the error again.
func TestConditionsFitTheirStack(t *testing.T) {
	rnd := rand.New(rand.NewPCG(testseed.New(t), 0))
	var lines []string
	for _, stack := range wrapped {
		lines = append(lines, strings.Split(stack, "\n")...)
	}
	slices.Sort(lines)
	for range 3000 {
		stack := ""
		for range rnd.IntN(10) {
			line := lines[rnd.IntN(len(lines))]
			if rnd.IntN(8) == 0 {
				line = line[:rnd.IntN(len(line)+1)]
			}
			stack += strings.ToValidUTF8(line, "") + "\n"
		}
		if k := kindOf("T", stack, stack); !holds(k.Cause.is, stack) || !holds(k.Place.where, stack) {
			t.Fatalf("%s does not find\n%s", k.Where(), stack)
		}
	}
}
