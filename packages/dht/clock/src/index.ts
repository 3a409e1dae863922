// @halley/clock: the machine's clocks, the measure of a node's load, and control flow for
//   asynchronous work.
export * from './async.ts'
export * from './clocks.ts'
export * from './kernel-queue.ts'
export * from './load.ts'
