package bucket

import (
	"cmp"
	"context"
	"errors"
	"uuid"

	"github.com/clewtrace/clew/storage/backend"
)

// Conditional describes a conditional write.
type Conditional struct {
	Old backend.Tag // the tag that the object must have
	// Mark is unique, and is stored in the object's metadata, so that the writer can recognize its write.
	Mark string
}

// Version identifies what an object holds. The zero value stands for a missing object.
type Version struct {
	Tag  backend.Tag
	Mark string // of the write that made it, if that had one
}

// TryConditional is Try for a conditional write. send makes one attempt, and returns backend.ErrConflict if the
// condition fails. inspect asks for the current version once.
//
// A write that was not processed or was throttled is repeated. One whose connection broke may have been applied,
// rejected or never seen, so the object decides: the write is repeated only if its condition still holds. Throttling
// gives no guarantee either, because a proxy may send that status. So after both, a conflict may be with the write itself.
func (c *Client) TryConditional(ctx context.Context, old backend.Tag, send func(Conditional) (backend.Tag, error), inspect func() (Version, error)) (tag backend.Tag, err error) {
	write := Conditional{Old: old, Mark: uuid.New().String()}
	var uncertain bool // an attempt may have been applied
	var unknown error  // why the object could not be inspected
	err = c.tryOnly(ctx, isRepeatable, func() (err error) {
		if tag, err = send(write); err == nil {
			return nil
		}
		k := c.kindOf(err)
		uncertain = uncertain || k == Throttled || isBroken(k)
		if mayBeOwn := uncertain && errors.Is(err, backend.ErrConflict); !mayBeOwn && !isBroken(k) {
			return err
		}
		var now Version
		switch now, unknown = c.currentVersion(ctx, inspect); {
		case unknown != nil:
			return nil // ends the attempts
		case now.Mark == write.Mark:
			tag = now.Tag
			return nil
		case now.Tag != old:
			return backend.ErrConflict
		}
		return err
	})
	return tag, cmp.Or(unknown, err)
}

func (c *Client) currentVersion(ctx context.Context, inspect func() (Version, error)) (now Version, err error) {
	err = c.Try(ctx, func() (err error) {
		now, err = inspect()
		return err
	})
	if err != nil && c.kindOf(err) == NotFound {
		return Version{}, nil
	}
	return now, err
}

// isBroken reports whether an error of a kind means that the connection ended before the whole response had come.
func isBroken(k *Kind) bool { return k == Connection || k == Truncated }

// isRepeatable reports whether TryConditional may repeat a write after an error of a kind.
func isRepeatable(k *Kind) bool { return k == Throttled || k.Unprocessed || isBroken(k) }
