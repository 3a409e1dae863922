// @halley/basics: data structures and helpers that know nothing of keys, records or messages.
export { CountMap } from './collections/count-map.ts'
export { type Cancel, Deadlines } from './collections/deadlines.ts'
export { interned } from './collections/interned.ts'
export { LruMap } from './collections/lru-map.ts'
export { memoize } from './collections/memoize.ts'
export { firstAbove, SortedMap, type TextSpan } from './collections/sorted-map.ts'
export { TransitMap } from './collections/transit-map.ts'
export { Counts, NO_ROOM_COUNTS } from './counts.ts'
export { defined } from './defined.ts'
export type { Mutable } from './mutable.ts'
export { MAX_NAMED, someOf } from './names.ts'
export { fullyDecoded } from './percent.ts'
export { createPrng, type Prng } from './prng.ts'
export {
  type ClockSample,
  type ClusterClocks,
  type Deadline,
  earliest,
  earliestOf,
  type Millis
} from './time.ts'
export { type Rate, TokenBucket } from './token-bucket.ts'
