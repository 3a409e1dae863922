// @halley/order/core: the Raft groups, and the readers of their logs. They are apart from index.ts,
//   so that a visiting node can start without them.
export * from './objects/on-disk.ts'
export { Order } from './order.ts'
