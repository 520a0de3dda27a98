// Package spans has the commands that move spans into, out of and between stores: clew import, export, sql and
// store. The packages below transfer do the work.
package spans
