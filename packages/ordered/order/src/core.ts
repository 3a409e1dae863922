// @halley/order/core: the Raft groups, and the readers of their logs. These exports are separate
// from index.ts, so that a visiting node can start without loading them.
export * from './objects/on-disk.ts'
export { Order } from './order.ts'
