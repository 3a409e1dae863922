// @halley/testing: a simulated network for testing objects, published as `halley-dht/testing`.
export type { JoinOptions } from './join.ts'
export { createTestNetwork, type TestNetwork, type TestNetworkOptions } from './network.ts'
export type { TestNode, TestObjects } from './node.ts'
export type { TestReplica, TestVersion } from './replicas.ts'
export type { TestDestination, TestResponse, TestServer, TestWebhook } from './webhooks.ts'
