// Package recipes follows docs/frameworks.md with the small programs in testdata. It lints and builds each program,
// starts it against a real Clew, and checks what arrives. Every command, variable, property and dependency for
// tracing comes from the manual's code blocks, so a wrong recipe fails. The program of docs/get-started.md is run in
// the same way, and needs Node. For Node and Go, Clew's counts must also be those of the driver and of PostgreSQL's log.
//
// Downloads and builds are kept in the user's cache. After a change of the Rust dependencies or of a Python
// version, update testdata/rust/Cargo.lock or testdata/constraints.txt.
package recipes
