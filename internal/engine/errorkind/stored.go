package errorkind

import (
	"strings"

	"github.com/clewtrace/clew/internal/engine/packing"
)

// texts lists the strings of a kind, in the order in which summaries store them.
func (k *Kind) texts() [20]*string {
	c := &k.Cause
	return [...]*string{&k.Type, &k.Message, &k.Service, &k.Operation, &k.typeIs, &k.Place.Function, &k.Place.File, &k.Place.where,
		&k.Peer, &k.peerBy, &k.peerIs, &c.Type, &c.Message, &c.kinds, &c.messages, &c.typeIs, &c.is,
		&k.Code, &k.codeIs, &k.messageIs}
}

// unusedTexts follow the texts in stored summaries. They are written empty, and skipped.
const unusedTexts = 4

// Pack writes a class.
func (c *Class) Pack(w *packing.Writer) {
	w.Text(c.ID, c.FamilyID)
	for _, text := range c.texts() {
		w.Text(*text)
	}
	for range unusedTexts {
		w.Text("")
	}
	w.Bool(c.Exception)
	w.Bool(c.unmarked)
	w.Bool(c.Refused)
	w.Uint(uint64(c.Cause.More))
}

// Unpack reads what Pack has written into a new class.
func (c *Class) Unpack(r *packing.Reader) {
	texts := c.texts()
	r.Text(&c.ID, &c.FamilyID)
	r.Text(texts[:]...)
	for range unusedTexts {
		var unused string
		r.Text(&unused)
	}
	c.Exception = r.Bool()
	c.unmarked = r.Bool()
	c.Refused = r.Bool()
	c.Cause.More = int(r.Uint())
}

// Clone returns a copy that shares no memory with the class.
func (c *Class) Clone() *Class {
	o := &Class{Kind: c.Kind, ID: strings.Clone(c.ID), FamilyID: strings.Clone(c.FamilyID)}
	for _, text := range o.texts() {
		*text = strings.Clone(*text)
	}
	return o
}
