package spanfile

import (
	"bytes"
	"encoding/json"
	"io"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	it "github.com/clewtrace/clew/internal/transfer/importer/importertest"
)

// traces returns the numbers of the traces that were read, as sorted digits.
func traces(out *it.Output) string {
	var numbers []byte
	for _, rs := range it.Decode(out.OTLP).ResourceSpans {
		for _, ss := range rs.ScopeSpans {
			for _, s := range ss.Spans {
				numbers = append(numbers, '0'+s.TraceId[15])
			}
		}
	}
	slices.Sort(numbers)
	return string(numbers)
}

// wantRest checks that trace 2 is the only one that may be lost, and that the damage is reported.
func wantRest(t *testing.T, text, want string) {
	t.Helper()
	out := read(text)
	if got := strings.ReplaceAll(traces(out), "2", ""); got != want || len(out.Problems) == 0 {
		t.Fatalf("read traces %s with %q, want %s of:\n%.3000q", got, out.Problems, want, text)
	}
}

func TestLineCutAtEveryByteCostsOnlyItself(t *testing.T) {
	for name, line := range map[string]func(int) string{"OTLP": jsonOf, "Jaeger": jaegerOf, "Zipkin": func(n int) string { return "[" + zipkinOf(n) + "]" }} {
		t.Run(name, func(t *testing.T) {
			for at := 1; at < len(line(2)); at++ {
				head, tail := line(2)[:at], line(2)[at:]
				wantRest(t, head+"\n"+line(3), "3")
				wantRest(t, head+"\n"+head+"\r\n\r\n"+line(3)+"\n"+head+"\n"+line(4)+"\n", "34")
				wantRest(t, line(1)+"\n"+head+"\x00\x00\x00\x00"+line(3)+"\n"+head, "13")
				wantRest(t, "\x00\x00\x00\x00\x00"+tail+"\n"+line(3)+"\n"+tail+"\n"+line(4), "34")
			}
		})
	}
}

func TestDamagedElementOfListCostsOnlyItsLine(t *testing.T) {
	wantRest(t, "[\n"+jsonOf(1)+",\n"+jsonOf(2)[:33]+"\n"+jsonOf(3)+",\n"+jsonOf(4)+"\n]\n", "134")
	wantRest(t, "{\"data\":[\n "+jaegerOf(2)[:33]+",\n "+jaegerOf(3)+",\n "+jaegerOf(4)+"\n]}\n", "34")
}

func TestDamagedIndentedDocumentIsOneProblem(t *testing.T) {
	indented := func(n int) string {
		var b bytes.Buffer
		it.Must(0, json.Indent(&b, []byte(jsonOf(n)), "", " "))
		return b.String() + "\n"
	}
	out := read(indented(1) + strings.Replace(indented(2), `"resource"`, "resource", 1) + jsonOf(3) + "\n" + indented(4))
	if traces(out) != "134" || len(out.Problems) != 1 || !strings.HasPrefix(out.Problems[0], "line 33: ") {
		t.Errorf("traces %s, %q", traces(out), out.Problems)
	}
}

// TestAppendedAfterKill has the files of a Collector that was killed while it wrote, and then started again.
func TestAppendedAfterKill(t *testing.T) {
	for name, write := range map[string]func(int) string{
		"lines":               func(n int) string { return jsonOf(n) + "\n" },
		"protobuf":            func(n int) string { return framed(protoOf(uint64(n))) },
		"compressed protobuf": func(n int) string { return framed(zstded(protoOf(uint64(n)))) },
		"compressed JSON":     func(n int) string { return framed(zstded(jsonOf(n))) },
	} {
		t.Run(name, func(t *testing.T) {
			first, torn, rest := write(1), write(2), write(3)+write(4)
			for at := lengthBytes; at < len(torn)-1; at++ {
				wantRest(t, first+torn[:at]+rest, "134")
				wantRest(t, torn[:at]+rest, "34")
			}
			wantRest(t, rotated(torn[20:]+rest), "34")
			wantRest(t, first+"\xff\x01 noise\n"+rest, "134")
			out := read(first + rotated(rest) + rotated(""))
			if traces(out) != "134" || len(out.Problems) > 0 || len(out.Warnings) != 1 || !strings.Contains(out.Warnings[0], "140002 zero bytes") {
				t.Errorf("with zeros: traces %s, %q, %q", traces(out), out.Problems, out.Warnings)
			}
		})
	}
}

func TestZerosBeforeFrameOfAnyLength(t *testing.T) {
	// These lengths have bytes that look like the start of a message.
	for _, size := range []int{0x7b, 0x10a, 0x17b, 0xa00, 0xa0a, 0x7b22, 0xa0a0a} {
		request := protoOf(1)
		for name := strings.Repeat("x", max(size-150, 0)); len(request) < size; name += "x" {
			data := it.Decode([]byte(protoOf(1)))
			request = string(it.Request(name, data.ResourceSpans[0].ScopeSpans[0].Spans...))
		}
		for zeros := range 7 {
			out := read(strings.Repeat("\x00", zeros) + framed(request) + framed(protoOf(2)))
			if len(request) != size || traces(out) != "12" || len(out.Problems) > 0 {
				t.Errorf("%d zeros before %#x bytes: traces %s, %q", zeros, len(request), traces(out), out.Problems)
			}
		}
	}
}

func TestLongLines(t *testing.T) {
	long := func(n int) string {
		return strings.Replace(jsonOf(n), "{", `{"padding":"`+strings.Repeat("x", 9<<20)+`",`, 1)
	}
	wantRest(t, long(1)+"\n"+jsonOf(2)[:18]+"\n"+long(3)+"\n"+jsonOf(4), "134")
}

func TestReadsBytesAsTheyArrive(t *testing.T) {
	for _, text := range []string{
		strings.Repeat(" ", sniffBytes) + jsonOf(1) + "\n" + jsonOf(2)[:18] + jsonOf(3) + "\n" + jsonOf(2)[:18] + "\n" + jsonOf(4),
		rotated(framed(protoOf(1)) + framed(protoOf(2))[:30] + framed(protoOf(3)) + framed(protoOf(4))),
	} {
		out := &it.Output{}
		if err := Read(iotest.OneByteReader(strings.NewReader(text)), out); err != nil || traces(out) != "134" {
			t.Errorf("traces %s, %v, %q", traces(out), err, out.Problems)
		}
	}
}

type repeated byte

func (c repeated) Read(p []byte) (int, error) {
	for i := range p {
		p[i] = byte(c)
	}
	return len(p), nil
}

func TestSkippingTakesNoMemory(t *testing.T) {
	const size = 32 << 20
	in := io.MultiReader(io.LimitReader(repeated(0), size), strings.NewReader(jsonOf(1)+"\n{?"), io.LimitReader(repeated('x'), size), strings.NewReader("\n"+jsonOf(3)))
	out := &it.Output{}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	it.Must(0, Read(in, out))
	runtime.ReadMemStats(&after)
	if allocated := after.TotalAlloc - before.TotalAlloc; traces(out) != "13" || allocated > size*3/4 {
		t.Errorf("traces %s, with %d bytes", traces(out), allocated)
	}
}
