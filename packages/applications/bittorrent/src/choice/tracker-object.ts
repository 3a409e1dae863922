// Loads the operator's tracker object, and runs it as a chooser (chooser.ts) in a sandbox of this gateway. An object that keeps its peers itself
// is only loaded here: it runs where its swarm is stored (../swarm/keeper.ts).
import { randomUUID } from 'node:crypto'
import { isIP } from 'node:net'
import type { TrackerClient, TrackerPeer, TrackerRequest } from '@halley/aso'
import { Shares, sharedPrefixBits } from '@halley/membership'
import { LruMap } from '@halley/model'
import {
  createSandbox,
  encodedSize,
  type Finished,
  MAXIMAL_LIMITS,
  type Sandbox,
  type SandboxEvent,
  type Value
} from '@halley/sandbox'
import { HalleyError } from 'halley'
import { canonicalIp, familyOf, holderOf, ipBytes, showEndpoint } from '../addresses.ts'
import { BittorrentError } from '../errors.ts'
import { Serial } from '../shared-map.ts'
import { HASH_BYTES, type SwarmPeer } from '../swarms.ts'
import type { Chooser } from './chooser.ts'

/** A tracker object's code, with what it declares. */
export type TrackerCode = {
  readonly code: string
  readonly perClient: boolean
  readonly probe: boolean
  /** Whether each swarm is stored as an object with this code. */
  readonly keepsPeers: boolean
}

/** Enough to sort the candidates many times, and about 50 ms for an endless loop. */
const LIMITS = { ...MAXIMAL_LIMITS, instructions: 5_000_000, steps: 50_000_000, memoryBytes: 8_000_000 }
/** Clients that wait for the object: some seconds' worth in the largest swarms. */
const MAX_WAITING = 1_000
/** The encoded states of all swarms. Those that were used least recently begin again. */
const STATES_BYTES = 16 * 1_024 * 1_024
/** What a state takes besides its content. */
const ENTRY_BYTES = 200

type State = Pick<Finished, 'state' | 'local'>

export interface RunnerOptions {
  /** Milliseconds since 1970. */
  now(): number
  onFailure?(message: string): void
  onLog?(lines: string): void
}

/**
 * Reads what the code declares, and tries it on a sample swarm if it is a chooser.
 * @param isStrict refuses an object that has probably forgotten `perClient`, and would take the swarms out of the tables
 * @throws HalleyError CODE_INVALID
 */
export async function checkTrackerCode(
  code: string,
  now: () => number,
  isStrict = false
): Promise<TrackerCode> {
  const object = new ObjectChooser({ code, probe: false }, { now })
  try {
    const { state, handlers } = await object.load()
    const declared = (state ?? {}) as Partial<TrackerCode>
    const perClient = declared.perClient === true
    const keepsPeers = !perClient || handlers.includes('onUpdate')
    if (isStrict && keepsPeers && !handlers.includes('onUpdate'))
      throw mistake('it needs "perClient: true" to choose peers, or an onUpdate to keep them')
    if (!keepsPeers) {
      const peers = [true, false].map((seed, at) => ({
        ip: `192.0.2.${at + 2}`,
        port: 6881,
        seed,
        rttMs: 20
      }))
      for (const seed of [false, true]) {
        const client = { ip: '192.0.2.1', port: 6881, seed, wanted: 50, protocol: 'udp', rttMs: 10 } as const
        await object.choose(Buffer.alloc(HASH_BYTES), client, peers)
      }
    }
    return { code, perClient, keepsPeers, probe: declared.probe === true }
  } catch (error) {
    if (!(error instanceof BittorrentError)) throw error
    throw new HalleyError('CODE_INVALID', `the tracker object has a mistake: ${error.message}`)
  } finally {
    await object.settle()
  }
}

export class ObjectChooser implements Chooser {
  readonly timing: Chooser['timing']
  readonly #code: string
  readonly #options: RunnerOptions
  readonly #waiting = new Shares(MAX_WAITING)
  /** A swarm always takes the same queue, so that each run sees the state that the last one left. */
  readonly #queues = Array.from({ length: 16 }, () => new Serial())
  /** The states that the object has changed, by info-hash. */
  readonly #states = new LruMap<string, State & { readonly bytes: number }>(Number.POSITIVE_INFINITY)
  #statesBytes = 0
  #sandbox: Promise<Sandbox> | undefined
  #loaded: Finished | undefined
  #isClosed = false

  constructor({ code, probe }: Pick<TrackerCode, 'code' | 'probe'>, options: RunnerOptions) {
    this.timing = probe ? 'probe' : 'cheap'
    this.#code = code
    this.#options = options
  }

  /** @throws BittorrentError SWARM_REFUSED */
  async load(): Promise<Finished> {
    this.#loaded ??= await this.#run({ type: 'load' })
    return this.#loaded
  }

  /** A client for which the object fails is offered nobody, since the object may be there to hide peers. @throws BittorrentError SWARM_BUSY, SWARM_REFUSED */
  async choose(infoHash: Uint8Array, client: TrackerClient, candidates: SwarmPeer[]): Promise<SwarmPeer[]> {
    const release = this.#isClosed ? undefined : this.#waiting.tryTake([holderOf(client.ip)])
    if (release === undefined)
      throw new BittorrentError('SWARM_BUSY', 'too many clients wait for the tracker object', {
        allowed: MAX_WAITING
      })
    const ask = () =>
      this.#ask({
        infoHash: Buffer.from(infoHash).toString('hex'),
        client,
        peers: peersFor(client, candidates)
      })
    try {
      return await this.#queues[infoHash[0]! % this.#queues.length]!.run(ask)
    } catch (error) {
      this.#options.onFailure?.((error as Error).message)
      throw error
    } finally {
      release()
    }
  }

  /** Serves the clients that wait, and closes the sandbox. */
  async settle(): Promise<void> {
    this.#isClosed = true
    await Promise.all(this.#queues.map((queue) => queue.run(async () => {})))
    await (await this.#sandbox)?.close()
  }

  async #ask(request: TrackerRequest): Promise<SwarmPeer[]> {
    const { infoHash, client } = request
    const caller = { id: 'gateway', address: client.ip, payload: request as unknown as Value }
    const outcome = await this.#run(
      { type: 'get', caller },
      this.#states.get(infoHash) ?? (await this.load())
    )
    const logs = outcome.actions.map((action) => {
      if (action.type === 'log') return action.text
      throw mistake(`an object without onUpdate cannot use comet.${action.type}`)
    })
    if (logs.length > 0) this.#options.onLog?.(logs.join('; '))
    const offered = offeredIn(outcome.reply, client)
    if (outcome.stateChanged || outcome.localChanged) this.#keep(infoHash, outcome)
    return offered
  }

  async #run(
    event: Pick<SandboxEvent, 'type' | 'caller'>,
    { state, local }: Partial<State> = {}
  ): Promise<Finished> {
    this.#sandbox ??= createSandbox({ workers: 1, attempts: true, limits: LIMITS })
    const sandbox = await this.#sandbox
    const invocation = {
      code: this.#code,
      state,
      local,
      event: { ...event, time: this.#options.now(), seed: randomUUID() }
    }
    const outcome = sandbox.attempt(invocation) ?? (await sandbox.invoke(invocation))
    if (!outcome.ok) throw mistake(outcome.error.message, outcome.error.code)
    if (outcome.chain === undefined) return outcome
    sandbox.drop(outcome.chain)
    throw mistake('an object without onUpdate cannot call other objects or nodes')
  }

  #keep(infoHash: string, { state, local }: State): void {
    const bytes = ENTRY_BYTES + encodedSize([state, local])
    this.#statesBytes += bytes - (this.#states.peek(infoHash)?.bytes ?? 0)
    this.#states.set(infoHash, { state, local, bytes })
    while (this.#statesBytes > STATES_BYTES) this.#statesBytes -= this.#states.shift()![1].bytes
  }
}

/** The candidates as the object sees them, shuffled. */
function peersFor(client: TrackerClient, candidates: readonly SwarmPeer[]): TrackerPeer[] {
  const own = ipBytes(client.ip)
  const peers: TrackerPeer[] = []
  for (const { ip, port, seed, rttMs } of candidates) {
    const at = Math.floor(Math.random() * (peers.length + 1))
    peers.push(peers[at]!)
    peers[at] = {
      ip,
      port,
      seed,
      sharedBits: sharedPrefixBits(own, ipBytes(ip)),
      ...(rttMs !== undefined && { rttMs })
    }
  }
  return peers
}

/** The object may name peers that have never announced themselves. Those of the other IP version are skipped. */
function offeredIn(reply: Value | undefined, client: TrackerClient): SwarmPeer[] {
  if (!Array.isArray(reply)) throw mistake('onGet has to return an array of peers')
  const offered = new Map<string, SwarmPeer>()
  for (const [at, item] of reply.entries()) {
    if (offered.size === client.wanted) break
    const { ip, port = 0, seed } = (item ?? {}) as Partial<SwarmPeer>
    if (typeof ip !== 'string' || isIP(ip) === 0 || !Number.isInteger(port) || port < 1 || port > 65_535)
      throw mistake(
        `item ${at} of what onGet returned is not a peer, such as { ip: '192.0.2.1', port: 6881 }`
      )
    const peer = { ip: canonicalIp(ip), port, seed: seed === true }
    if (familyOf(peer.ip) === familyOf(client.ip)) offered.set(showEndpoint(peer), peer)
  }
  return [...offered.values()]
}

function mistake(message: string, cause = 'VALUE_INVALID'): BittorrentError {
  return new BittorrentError('SWARM_REFUSED', message, { cause })
}
