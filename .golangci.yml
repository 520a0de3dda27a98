version: "2"
linters:
  default: standard
  enable: [errorlint, misspell, unconvert, bodyclose]
  settings:
    errcheck:
      exclude-functions: [fmt.Fprint, fmt.Fprintf, fmt.Fprintln, (net/http.ResponseWriter).Write]
  exclusions:
    presets: [std-error-handling] # closing what was only read; where a Close may lose data, the code looks at it
    rules:
      - path: _test\.go|^integration/harness/
        linters: [errcheck, bodyclose]
      - text: "SA1019: github.com/klauspost/compress/s2" # S2 is the format of the WAL, of stored state and of messages between releases
        linters: [staticcheck]
formatters:
  enable: [gofmt]
