// @halley/sandbox/internal: what only Halley's own packages need.
// Users' programs cannot import this entry.
export { DEFAULT_LIMITS, MAXIMAL_LIMITS } from './limits.ts'
export { encodedSize } from './values/size.ts'
