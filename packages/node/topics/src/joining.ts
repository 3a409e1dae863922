// `node.topics` with `join`, which connects the node to the peers of a topic (swarm/). It is
// separate from topics.ts because the code of swarms is loaded only by the first `join`.
import { HalleyError } from '@halley/local-client'
import type { Swarm, SwarmOptions } from './swarm/api.ts'
import type { Swarms } from './swarm/swarms.ts'
import { type JoinableTopics, NodeTopics, type TopicParts } from './topics.ts'

export class JoiningTopics extends NodeTopics implements JoinableTopics {
  readonly #load: (topics: NodeTopics) => Promise<Swarms>
  #swarms: Promise<Swarms> | undefined
  #hasEnded = false

  constructor(parts: TopicParts, load: (topics: NodeTopics) => Promise<Swarms>) {
    super(parts)
    this.#load = load
  }

  async join(topic: string | Uint8Array, options?: SwarmOptions): Promise<Swarm> {
    if (this.#hasEnded)
      throw new HalleyError('STOPPING', 'this node has stopped, and joins no topic')
    this.#swarms ??= this.#load(this).catch((error: unknown) => {
      this.#swarms = undefined
      throw error
    })
    return (await this.#swarms).join(topic, options)
  }

  override async stop(): Promise<void> {
    await Promise.all([this.#endSwarms('stop'), super.stop()])
  }

  override abandon(): void {
    void this.#endSwarms('crash')
    super.abandon()
  }

  async #endSwarms(how: 'stop' | 'crash'): Promise<void> {
    this.#hasEnded = true
    // `join` reports a failure to load.
    const swarms = await this.#swarms?.catch(() => undefined)
    await swarms?.end(how)
  }
}
