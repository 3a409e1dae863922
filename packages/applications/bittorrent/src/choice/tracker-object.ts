// Loads the operator's tracker object, and runs it as a chooser (chooser.ts) in a sandbox of this
// gateway. An object that keeps its peers itself is only loaded here: it runs where its swarm is
// stored (../swarm/keeper.ts).

import { randomUUID } from 'node:crypto'
import type { TrackerClient, TrackerRequest } from '@halley/aso'
import { LruMap } from '@halley/basics'
import { holderOf } from '@halley/mainline'
import { decodeValue, isPlainObject } from '@halley/model'
import {
  createSandbox,
  type Sandbox,
  type SandboxEvent,
  type Stored,
  type StoredOutcome,
  type Value
} from '@halley/sandbox'
import { encodedSize, MAXIMAL_LIMITS } from '@halley/sandbox/internal'
import { HalleyError } from 'halley'
import { BittorrentError, isRefusal } from '../errors.ts'
import type { Load } from '../load/backlog.ts'
import { HASH_BYTES, type SwarmPeer } from '../swarms.ts'
import { CANDIDATES, type Choice, type Chooser } from './chooser.ts'
import { mistake, peersFor, readReply } from './exchange.ts'
import { Turns } from './turns.ts'

/** A tracker object's code, with what it declares. The policy stores this. */
export type TrackerCode = {
  readonly code: string
  readonly perClient: boolean
  readonly probe: boolean
  /** Whether each swarm is stored as an object with this code. */
  readonly keepsPeers: boolean
  /** The most candidates of each IP version that it wants for a client. */
  readonly sample?: number
}

/** Enough to sort the candidates many times, and about 50 ms for an endless loop. */
const LIMITS = {
  ...MAXIMAL_LIMITS,
  instructions: 5_000_000,
  steps: 50_000_000,
  memoryBytes: 8_000_000
}
/**
 * The object has a separate state for each swarm, in memory. This limits the encoded size of all
 * states. Beyond it, the least recently used states are dropped, and begin again as the code
 * declares them.
 */
const STATES_BYTES = 16 * 1_024 * 1_024
/** What a state takes besides its content. */
const ENTRY_BYTES = 200
/**
 * If a run exceeds a limit and the swarm's state has at least this size, the run is repeated with a
 * fresh state. If the state is smaller, the code is at fault.
 */
const LARGE_STATE_BYTES = 4_096
const EXCEEDED = new Set([
  'STATE_TOO_LARGE',
  'MEMORY_EXCEEDED',
  'INSTRUCTIONS_EXCEEDED',
  'STEPS_EXCEEDED'
])
/**
 * The bounds of a short run. The sandbox runs code that is marked `isDeployed` in the node's own
 * thread, which is cheapest for a short run. But it gives long runs of such code a low priority,
 * which would stall all swarms on a busy machine. So a run is marked only if its input is within
 * these bounds, and the previous run took at most `steps`.
 */
const SHORT = { peers: 200, stateBytes: 16_384, steps: 250_000 }

const ALWAYS_STRICT =
  'remove "strict": a refusal always keeps a client out. To store a client without offering it peers, return []'
const ALWAYS_DUAL_STACK =
  'remove "dualStack": objects always serve both IP versions. To keep them apart, have perClient, and return only peers of the version of client.ip'
const SEES_IPV6 = `. The peers have both IP versions; to ignore IPv6, use peers.filter(({ ip }) => !ip.includes(':'))`

/**
 * The fields that `perClient` may have if it is an object. `strict` and `dualStack` are accepted
 * only as `true`, because every tracker object behaves that way.
 */
interface Options {
  readonly sample?: number
  readonly strict?: unknown
  readonly dualStack?: unknown
}

type State = Pick<Stored, 'stored' | 'local'>

/** The object's choice, its refusal (TRACKER_REFUSED), or its failure (SWARM_REFUSED). */
export type Verdict = Choice | BittorrentError

export interface RunnerOptions {
  /** Default: clients wait for as long as it takes. */
  readonly load?: Load
  /** Milliseconds since 1970. */
  now(): number
  onFailure?(message: string): void
  onLog?(lines: string): void
  /** Called when a swarm's state has outgrown the limits. */
  onReset?(message: string): void
  /**
   * Called once, the first time that the object refuses a client of an empty swarm and the client
   * is not told the reason. The swarm would stay empty without anybody noticing.
   */
  onLockout?(message: string): void
}

/**
 * Reads what the code declares, and tries it on a sample swarm if it is a chooser.
 * @param isDeploy also refuses an object that has neither `perClient` nor `onUpdate`. Its author
 *   has probably forgotten `perClient`, and the object would move all swarms out of the tables
 * @throws HalleyError CODE_INVALID
 */
export async function checkTrackerCode(
  code: string,
  now: () => number,
  isDeploy = false
): Promise<TrackerCode> {
  const object = new ObjectChooser({ code, probe: false }, { now })
  try {
    const declared = declarationsOf(await object.load(), isDeploy)
    if (!declared.keepsPeers) await trySampleSwarm(object)
    return { code, ...declared }
  } catch (error) {
    if (!(error instanceof BittorrentError)) throw error
    throw new HalleyError('CODE_INVALID', `the tracker object has a mistake: ${error.message}`)
  } finally {
    await object.settle()
  }
}

function declarationsOf(
  { stored, handlers }: Stored,
  isDeploy: boolean
): Omit<TrackerCode, 'code'> {
  const state = decodeValue(stored) as Record<string, Value | undefined>
  const hasOnUpdate = handlers.includes('onUpdate')
  // Options are read only from `perClient`, because any other field may belong to the object's own
  // state. In an object with an onUpdate, which keeps its peers, `perClient` may be such state too.
  const options = !hasOnUpdate && isPlainObject(state.perClient) ? state.perClient : undefined
  const { sample = CANDIDATES, strict, dualStack, ...unknown } = (options ?? {}) as Options
  const [misspelt] = Object.keys(unknown)
  if (misspelt !== undefined)
    throw mistake(`perClient has to be true or { sample: N }, but it has '${misspelt}'`)
  if (!Number.isInteger(sample) || sample < 0 || sample > CANDIDATES)
    throw mistake(`perClient has to be true, or { sample: N } with N from 0 to ${CANDIDATES}`)
  const perClient = state.perClient === true || options !== undefined
  if (strict !== undefined && strict !== true) throw mistake(ALWAYS_STRICT)
  if (dualStack !== undefined && dualStack !== true) throw mistake(ALWAYS_DUAL_STACK)
  if (!perClient && state.dualStack === false) throw mistake(ALWAYS_DUAL_STACK)
  if (isDeploy && !perClient && !hasOnUpdate)
    throw mistake('it needs "perClient: true" to choose peers, or an onUpdate to keep them')
  const keepsPeers = !perClient || hasOnUpdate
  return {
    perClient,
    keepsPeers,
    probe: state.probe === true,
    ...(options !== undefined && { sample })
  }
}

/**
 * Asks the object for a leecher and a seed, and then again with an IPv6 peer in the swarm.
 * @throws BittorrentError SWARM_REFUSED
 */
async function trySampleSwarm(object: ObjectChooser): Promise<void> {
  const ask = async (ips: readonly string[], hint = '') => {
    const peers = ips.map((ip, at) => ({ ip, port: 6881, seed: at === 0, rttMs: 20 }))
    for (const seed of [false, true]) {
      const client = {
        ip: '192.0.2.1',
        port: 6881,
        seed,
        wanted: 50,
        protocol: 'udp',
        rttMs: 10
      } as const
      await object.choose(Buffer.alloc(HASH_BYTES), client, peers).catch((error: unknown) => {
        if (!(error instanceof BittorrentError)) throw error
        if (!isRefusal(error)) throw mistake(error.message + hint)
      })
    }
  }
  await ask(['192.0.2.2', '192.0.2.3'])
  await ask(['192.0.2.2', '2001:db8::3'], SEES_IPV6)
}

export class ObjectChooser implements Chooser {
  readonly timing: Chooser['timing']
  readonly sample: number | undefined
  readonly #code: string
  readonly #options: RunnerOptions
  readonly #turns: Turns
  /** The states that the object has changed, by info-hash. */
  readonly #states = new LruMap<string, State & { readonly bytes: number }>(
    Number.POSITIVE_INFINITY
  )
  #statesBytes = 0
  #sandbox: Promise<Sandbox> | undefined
  #loaded: Stored | undefined
  /** Whether the previous run stayed within `SHORT.steps`. */
  #wasShort = true
  #hasLockedOut = false
  #isClosed = false

  constructor(
    { code, probe, sample }: Omit<TrackerCode, 'perClient' | 'keepsPeers'>,
    options: RunnerOptions
  ) {
    this.timing = probe ? 'probe' : 'cheap'
    this.sample = sample
    this.#code = code
    this.#turns = new Turns(options.load)
    this.#options = options
  }

  /** @throws BittorrentError SWARM_REFUSED */
  async load(): Promise<Stored> {
    this.#loaded ??= await this.#run({ type: 'load' })
    return this.#loaded
  }

  /**
   * Asks the object which peers to offer. If the object fails, the client is offered no peers,
   * since the object's purpose may be to hide them.
   * @throws BittorrentError SWARM_BUSY, SWARM_REFUSED, and TRACKER_REFUSED if the object refuses
   *   the client
   */
  async choose(
    infoHash: Uint8Array,
    client: TrackerClient,
    candidates: SwarmPeer[]
  ): Promise<Choice> {
    const verdict = await this.decide(
      infoHash,
      client,
      candidates.length,
      () => candidates,
      (made) => made
    )
    if (verdict instanceof BittorrentError) throw verdict
    return verdict
  }

  /**
   * Draws the candidates, asks the object and applies its verdict, with no other client in between.
   * @param held how many candidates are in memory while the client waits
   * @throws BittorrentError SWARM_BUSY
   */
  decide<T>(
    infoHash: Uint8Array,
    client: TrackerClient,
    held: number,
    draw: () => SwarmPeer[],
    apply: (verdict: Verdict) => T
  ): Promise<T> {
    if (this.#isClosed)
      throw new BittorrentError('SWARM_BUSY', 'the tracker object is being replaced')
    const swarm = Buffer.from(infoHash).toString('hex')
    return this.#turns.run(swarm, holderOf(client.ip), held, async () => {
      const request = { infoHash: swarm, client, peers: peersFor(client, draw()) }
      const verdict = await this.#ask(request).catch((error: Error) => {
        this.#options.onFailure?.(error.message)
        if (error instanceof BittorrentError) return error
        throw error
      })
      return apply(verdict)
    })
  }

  /** Serves the clients that wait, and closes the sandbox. */
  async settle(): Promise<void> {
    this.#isClosed = true
    await this.#turns.settle()
    await (await this.#sandbox)?.close()
  }

  /** Runs the object's onGet for one client, with the state of the client's swarm. */
  async #ask(request: TrackerRequest): Promise<Verdict> {
    const { infoHash, client } = request
    const caller = { id: 'gateway', address: client.ip, payload: request as unknown as Value }
    const runWith = (state: State) => {
      const isSmall = request.peers.length <= SHORT.peers && state.stored.length <= SHORT.stateBytes
      return this.#run({ type: 'get', caller }, state, infoHash, isSmall && this.#wasShort)
    }
    const kept = this.#states.get(infoHash)
    const outcome = await runWith(kept ?? (await this.load())).catch(
      async (error: BittorrentError) => {
        if (!EXCEEDED.has(error.details?.cause as string) || (kept?.bytes ?? 0) < LARGE_STATE_BYTES)
          throw error
        const fresh = await runWith(await this.load())
        this.#keep(infoHash, fresh)
        this.#options.onReset?.(`swarm ${infoHash}: ${error.message}`)
        return fresh
      }
    )
    const logs = outcome.actions.map((action) => {
      if (action.type === 'log') return action.text
      throw mistake(`an object without onUpdate cannot use comet.${action.type}`)
    })
    if (logs.length > 0) this.#options.onLog?.(logs.join('; '))
    const answer = readReply(outcome.reply, client)
    if (answer instanceof BittorrentError) this.#noteRefusal(request, answer.message)
    // The state is not saved for a client that wants no peers. That client is offered none, so it
    // must not use up turns or quotas that the object keeps in its state.
    if (client.wanted === 0) return answer
    if (outcome.stateChanged || outcome.localChanged) this.#keep(infoHash, outcome)
    return answer
  }

  /** Calls `onLockout` if this is the first refusal that it describes. */
  #noteRefusal({ infoHash, client, peers }: TrackerRequest, reason: string): void {
    const isTold = client.wanted > 0 && client.protocol !== 'dht'
    if (isTold || peers.length > 0 || this.#hasLockedOut) return
    this.#hasLockedOut = true
    this.#options.onLockout?.(
      `swarm ${infoHash} ("${reason}"). To let a first seed in, return [] for it`
    )
  }

  /**
   * Runs one event in the sandbox. The state stays encoded as CBOR, because decoding and encoding
   * it would cost more than most objects' handlers.
   */
  async #run(
    event: Pick<SandboxEvent, 'type' | 'caller'>,
    state?: State,
    swarm = '',
    isDeployed = false
  ): Promise<Stored> {
    this.#sandbox ??= createSandbox({
      workers: 1,
      attempts: true,
      limits: LIMITS,
      deployedLimits: LIMITS
    })
    const sandbox = await this.#sandbox
    const outcomes: StoredOutcome[] = []
    await sandbox.run({
      code: this.#code,
      state: state?.stored,
      local: state?.local,
      isDeployed,
      fairness: swarm,
      readsReplies: true,
      events: [{ event: { ...event, time: this.#options.now(), seed: randomUUID() } }],
      take: (outcome) => outcomes.push(outcome) > 0
    })
    const outcome = outcomes[0] as StoredOutcome
    this.#wasShort = outcome.usage.steps <= SHORT.steps
    if (!outcome.ok) throw mistake(outcome.error.message, outcome.error.code)
    if (outcome.chain === undefined) return outcome
    sandbox.drop(outcome.chain)
    throw mistake('an object without onUpdate cannot call other objects or nodes')
  }

  #keep(infoHash: string, { stored, local }: State): void {
    const bytes = ENTRY_BYTES + stored.length + encodedSize(local)
    this.#statesBytes += bytes - (this.#states.peek(infoHash)?.bytes ?? 0)
    // The copy frees the larger buffer that `stored` may be a part of.
    this.#states.set(infoHash, { stored: new Uint8Array(stored), local, bytes })
    while (this.#statesBytes > STATES_BYTES) this.#statesBytes -= this.#states.shift()![1].bytes
  }
}
