package blocktest

import (
	"bytes"

	"github.com/clewtrace/clew/storage/block/object"
)

// MemoryOutput is an in-memory implementation of object.Output. Fail, if set, injects errors.
type MemoryOutput struct {
	Objects Memory
	order   []string
	Fail    func(op, name string) error
}

type memoryObject struct {
	o    *MemoryOutput
	name string
	buf  bytes.Buffer
}

func (o *MemoryOutput) failed(op, name string) error {
	if o.Fail == nil {
		return nil
	}
	return o.Fail(op, name)
}

// Create implements object.Output.
func (o *MemoryOutput) Create(name string) (object.OutputObject, error) {
	if err := o.failed("create", name); err != nil {
		return nil, err
	}
	return &memoryObject{o: o, name: name}, nil
}

func (f *memoryObject) Write(b []byte) (int, error) {
	if err := f.o.failed("write", f.name); err != nil {
		return 0, err
	}
	return f.buf.Write(b)
}

func (f *memoryObject) Sync() error { return f.o.failed("sync", f.name) }

func (f *memoryObject) Close() error {
	if err := f.o.failed("close", f.name); err != nil {
		return err
	}
	f.o.order = append(f.o.order, f.name)
	f.o.Objects[f.name] = f.buf.Bytes()
	return nil
}

// Nowhere is an Output that discards everything.
type Nowhere struct{}

func (Nowhere) Create(string) (object.OutputObject, error) { return Nowhere{}, nil }

func (Nowhere) Write(b []byte) (int, error) { return len(b), nil }

func (Nowhere) Sync() error { return nil }

func (Nowhere) Close() error { return nil }
