// A helper for the tests of the examples with ordered objects: clients compete for one object while
// a fault hits its Raft group.
import type { HalleyError } from 'halley-dht'
import type { TestNetwork, TestNode } from 'halley-dht/testing'

type Fault = (network: TestNetwork, leader: TestNode, follower: TestNode) => void

export const FAULTS: Readonly<Record<string, Fault>> = {
  'the leader is cut off': (network, leader) => network.partition([leader]),
  'one link of the leader is cut': (network, leader, follower) => network.cut(leader, follower),
  'the leader crashes': (_, leader) => leader.crash(),
  'the leader is paused': (_, leader) => leader.pause(5_000)
}

/** Milliseconds between the requests and the fault, so that it meets them at different stages. */
export const MOMENTS = [1, 3, 5]

/** The members of the key's group, its leader first. */
export async function membersOf(network: TestNetwork, key: string): Promise<TestNode[]> {
  const ids = await network.nodes[0]!.ordered.lookup(key)
  return ids.map((id) => network.nodes.find((node) => node.id === id)!)
}

/**
 * Lets one client at each node ask at once, and then injects the fault. The fault ends when every
 * client has an answer or an error. Each client without an answer then retries through another
 * node, with the same idempotency key.
 * @returns the answer of each client
 */
export async function compete<T>(
  network: TestNetwork,
  {
    key,
    fault,
    afterMs
  }: { readonly key: string; readonly fault: Fault; readonly afterMs: number },
  ask: (node: TestNode, client: string, sent: { readonly idempotencyKey: string }) => Promise<T>
): Promise<T[]> {
  const { nodes } = network
  await network.advance('20s') // leaders have settled by then
  const [leader, follower] = await membersOf(network, key)
  const attempt = (client: number, through: number) =>
    ask(nodes[through % nodes.length]!, `client ${client}`, { idempotencyKey: `${key} ${client}` })
  const first = Promise.allSettled(nodes.map((_, client) => attempt(client, client)))
  await network.advance(afterMs)
  fault(network, leader!, follower!)
  const outcomes = await first
  network.heal()
  leader!.restart()
  return Promise.all(
    outcomes.map((outcome, client) => {
      if (outcome.status === 'fulfilled') return outcome.value
      const { code } = outcome.reason as HalleyError
      if (code !== 'NO_MAJORITY' && code !== 'STOPPING') throw outcome.reason
      return attempt(client, client + 1)
    })
  )
}
