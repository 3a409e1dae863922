// @halley/cores/raft: the core of ordered objects, which a node is given (`NodeInit.Order`,
//   `Node.addOrder`), and the readers of its logs.
export * from '@halley/order/core'
