// All swarms of one node, one for each topic that it has joined (swarm.ts). This checks the options
// of `topics.join`, and leads each incoming channel to the swarm that its greeting names.

import type { OptionNames } from '@halley/basics/spelling'
import { HalleyError, invalidRequest, refuseUnknown } from '@halley/local-client'
import type { Channel } from '@halley/network'
import { rootOf } from '../tree.ts'
import type { Swarm, SwarmOptions } from './api.ts'
import { readGreeting, Secret } from './greeting.ts'
import { JoinedSwarm, type SwarmParts } from './swarm.ts'
import { GREETING_BYTES, Wire } from './wire.ts'

export type { SwarmParts }

const OPTIONS: OptionNames<SwarmOptions> = {
  maxPeers: true,
  dial: true,
  accept: true,
  refuse: true
}
/**
 * Hyperswarm's options, each with ours. They get their own message, because the general one
 * suggests the nearest spelling, which would be the opposite role.
 */
const OF_HYPERSWARM = { server: 'accept', client: 'dial', firewall: 'refuse' }

/**
 * The most channels that wait for a greeting. Beyond it, the oldest is aborted. An honest greeting
 * arrives together with its channel, so it is never crowded out.
 */
const UNGREETED = 1_024

export class Swarms {
  readonly #parts: SwarmParts
  readonly #listening: Promise<void>
  /** By the topic that they announce. */
  readonly #joined = new Map<string, JoinedSwarm>()
  /** All swarms, including those that are leaving. */
  readonly #all = new Set<JoinedSwarm>()
  readonly #ungreeted = new Set<Wire>()
  #isStopped = false

  constructor(parts: SwarmParts) {
    this.#parts = parts
    const onChange = (): void => {
      for (const swarm of this.#joined.values()) swarm.update()
    }
    this.#listening = parts.channels.listen({
      onChannel: (channel) => void this.#accept(channel),
      onChange
    })
    if (parts.lan) parts.lan.onPeer = onChange
  }

  async join(name: string | Uint8Array, options?: SwarmOptions): Promise<Swarm> {
    // This checks the name.
    rootOf(name)
    const [secret, settings] = [new Secret(name), settingsOf(options ?? {})]
    await this.#listening
    if (this.#isStopped)
      throw new HalleyError('STOPPING', 'this node has stopped, and joins no topic')
    if (this.#joined.has(secret.topic))
      throw invalidRequest(
        'this node has joined the topic already: use that swarm, or leave it first'
      )
    const onLeave = (): void => {
      this.#joined.delete(secret.topic)
      queueMicrotask(() => void swarm.leave().then(() => this.#all.delete(swarm)))
    }
    const joined = (): number => this.#joined.size
    const onChannel = (channel: Channel): void => void this.#accept(channel)
    const swarm = new JoinedSwarm(this.#parts, {
      ...settings,
      self: this.#parts.self,
      secret,
      onChannel,
      onLeave,
      joined
    })
    this.#joined.set(secret.topic, swarm)
    this.#all.add(swarm)
    return swarm
  }

  async end(how: 'stop' | 'crash'): Promise<void> {
    this.#isStopped = true
    for (const wire of this.#ungreeted) wire.abort()
    await Promise.all([...this.#all].map((swarm) => swarm.end(how)))
  }

  async #accept(channel: Channel): Promise<void> {
    if (this.#joined.size === 0) return channel.abort()
    const wire = new Wire(channel, GREETING_BYTES)
    this.#ungreeted.add(wire)
    if (this.#ungreeted.size > UNGREETED) {
      const [oldest = wire] = this.#ungreeted
      this.#ungreeted.delete(oldest)
      oldest.abort()
    }
    const greeting = await readGreeting(wire, this.#parts.after)
    this.#ungreeted.delete(wire)
    const swarm = greeting && this.#joined.get(greeting.topic)
    if (swarm === undefined) wire.abort()
    else swarm.accept(wire, greeting as NonNullable<typeof greeting>)
  }
}

function settingsOf(options: SwarmOptions) {
  for (const [name, own] of Object.entries(OF_HYPERSWARM))
    if (name in options) throw invalidRequest(`topics.join has no option "${name}"; write "${own}"`)
  refuseUnknown('topics.join', options, OPTIONS)
  const { maxPeers = 32, dial = true, accept = true, refuse = () => false } = options
  if (!(maxPeers >= 1 && Math.floor(maxPeers) === maxPeers))
    throw invalidRequest('maxPeers is a whole number from 1, or Infinity')
  if (typeof dial !== 'boolean' || typeof accept !== 'boolean')
    throw invalidRequest('the options dial and accept take true or false')
  if (!dial && !accept) throw invalidRequest('a node that neither dials nor accepts gets no peers')
  if (typeof refuse !== 'function')
    throw invalidRequest("refuse is a function that takes a peer's id")
  return { maxPeers, dial, accept, refuse }
}
