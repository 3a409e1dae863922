// @halley/clock: the machine's clocks, and the measure of a node's load.
export * from './clocks.ts'
export * from './kernel-queue.ts'
export * from './load.ts'
