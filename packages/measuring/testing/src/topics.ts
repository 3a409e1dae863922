// Builds `node.topics` for a node of the test network (node.ts), with the real code of topics and
// swarms on simulated time and channels (channels.ts). Such a node has a name instead of a peer id,
// so its key is derived from that name.
import { sha256 } from '@halley/model'
import type { Channels } from '@halley/network'
import { JoiningTopics } from '@halley/topics'
import { type SwarmParts, Swarms } from '@halley/topics/swarms'
import { generateKeyPairFromSeed } from '@libp2p/crypto/keys'
import { HalleyError, type JoinableTopics } from 'halley'
import type { Client } from 'halley/internal'
import type { SimulatedNode } from './classes.ts'
import { addressesOf } from './process.ts'

/** The names of nodes, by their public keys. A name has the same key in every network. */
const names = new Map<string, string>()

export interface SwarmInit {
  readonly channels: Channels
  readonly random: () => number
}

/** @param client makes its requests in the background, as renewals must */
export function testTopics(
  { id, simulation, time, channels, random }: SimulatedNode & SwarmInit,
  client: Client
) {
  let started: Promise<JoiningTopics> | undefined
  const start = async (): Promise<JoiningTopics> => {
    const key = await generateKeyPairFromSeed('Ed25519', Buffer.from(sha256(id), 'hex'))
    names.set(Buffer.from(key.publicKey.raw).toString('hex'), id)
    return new JoiningTopics(
      {
        client,
        key,
        idOf: (peer) => names.get(peer) ?? peer,
        addresses: () => addressesOf(simulation, id),
        coordinates: () => simulation.coordinates(id),
        now: () => simulation.topicTime(id),
        sleep: (ms) => time.waitInBackground(() => false, simulation.now + ms),
        // `network.story()` shows the requests that failed.
        warn: () => {}
      },
      swarmsOf
    )
  }
  const swarmsOf = async (topics: SwarmParts['topics']): Promise<Swarms> =>
    new Swarms({
      self: id,
      topics,
      channels,
      random,
      now: () => simulation.now,
      after: (ms, then) => time.after(ms, then),
      warn: () => {},
      awaited: (work) => void Promise.allSettled([time.during(work)])
    })
  const during = <T>(act: (topics: JoiningTopics) => T | Promise<T>): Promise<T> => {
    started ??= start()
    return time.during(started.then(act))
  }
  const api: JoinableTopics = {
    async join(topic, options) {
      if (!simulation.machine(id).isUp)
        throw new HalleyError('STOPPING', `${id} is down, and joins no topic`)
      return during((topics) => topics.join(topic, options))
    },
    announce: (topic) => during((topics) => topics.announce(topic)),
    withdraw: (topic) => during((topics) => topics.withdraw(topic)),
    find: (topic, options) => during((topics) => topics.find(topic, options))
  }
  /**
   * Ends the node's topics when it stops or crashes (`abandon`), so that it has announced nothing
   * after a restart. Returns undefined if there is nothing to wait for.
   */
  const end = (how: 'stop' | 'abandon'): Promise<void> | undefined => {
    const ended = started?.then((topics) => topics[how]())
    started = undefined
    return ended
  }
  return { api, end }
}
