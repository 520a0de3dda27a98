# Made-up prices for models.test.mjs.
models:
  - {model: gpt-4o-mini, input: 1, cache_read: 0.5, output: 10}
