package protofield

import (
	"errors"
	"reflect"
	"slices"
	"testing"
)

var errMalformed = errors.New("malformed")

// sample has one field of each wire type.
var sample = []Field{
	{Num: 1, Type: 0, Value: 300, Raw: []byte{0x08, 0xac, 0x02}},
	{Num: 2, Type: 1, Value: 7, Raw: []byte{0x11, 7, 0, 0, 0, 0, 0, 0, 0}},
	{Num: 16, Type: 2, Bytes: []byte("hi"), Raw: []byte{0x82, 0x01, 2, 'h', 'i'}},
	{Num: 3, Type: 3, Raw: []byte{0x1b, 0x08, 1, 0x1c}},
	{Num: 4, Type: 5, Raw: []byte{0x25, 9, 0, 0, 0}},
}

func encode(fields []Field) (b []byte) {
	for _, f := range fields {
		b = append(b, f.Raw...)
	}
	return b
}

func decode(b []byte) (fields []Field, err error) {
	err = Each(b, errMalformed, func(f *Field) error {
		fields = append(fields, *f)
		return nil
	})
	return fields, err
}

func TestEach(t *testing.T) {
	got, err := decode(encode(sample))
	if err != nil || !reflect.DeepEqual(got, sample) {
		t.Errorf("got %v, %v, want %v", got, err, sample)
	}
}

func TestEachRejectsTruncatedFields(t *testing.T) {
	for _, f := range sample {
		for n := 1; n < len(f.Raw); n++ {
			got, err := decode(f.Raw[:n])
			if !errors.Is(err, errMalformed) || len(got) > 0 {
				t.Errorf("%x: got %v, %v", f.Raw[:n], got, err)
			}
		}
	}
}

func TestEachStopsAtAnError(t *testing.T) {
	calls, stop := 0, errors.New("stop")
	err := Each(encode(sample), errMalformed, func(*Field) error {
		calls++
		return stop
	})
	if !errors.Is(err, stop) || errors.Is(err, errMalformed) || calls != 1 {
		t.Errorf("got %v after %d calls", err, calls)
	}
}

func TestAppendOmitsZeroValues(t *testing.T) {
	b := AppendNumber(nil, 1, 300)
	b = AppendNumber(b, 2, 0)
	b = AppendBytes(b, 3, []byte{})
	b = AppendBytes(b, 16, "hi")
	want := slices.Concat(sample[0].Raw, sample[2].Raw)
	if !slices.Equal(b, want) {
		t.Errorf("got %x, want %x", b, want)
	}
}
