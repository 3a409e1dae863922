// Peers of topics over one store of buckets, in virtual time. The store runs the bucket's own code
// without a sandbox, so a test can fail any request, and hours cost milliseconds.
// The tests in test/features/topics have the nodes' part.
import { readFileSync } from 'node:fs'
import { setImmediate as settled } from 'node:timers/promises'
import { HalleyError } from '@halley/local-client'
import { type Coordinate, sha256 } from '@halley/model'
import { generateKeyPairFromSeed } from '@libp2p/crypto/keys'
import { type Entry, isAuthentic } from '../src/entries.ts'
import { NodeTopics, type TopicParts } from '../src/topics.ts'
import { rootOf } from '../src/tree.ts'

export const [SECOND, MINUTE] = [1_000, 60_000]
export const ROOT = rootOf('chat')

const source = readFileSync(new URL('../src/bucket.aso.js', import.meta.url), 'utf8')
// Evaluates the bucket's code with a given `comet` and `Date`, and returns its handlers.
const bucketWith = new Function('comet', 'Date', source.replace('export default', 'return'))

export interface Request {
  readonly op: 'get' | 'put'
  readonly key: string
  readonly peer: string
  readonly at: number
  readonly value?: Entry
  readonly code?: string
  readonly pin?: string
}

export const keyOf = (name: string) =>
  generateKeyPairFromSeed('Ed25519', Buffer.from(sha256(name), 'hex'))

export const place = (...vector: number[]): Coordinate => ({ vector, height: 0, error: 0.1 })

export function fail(code: string): never {
  throw new HalleyError(code, `failed with ${code}`)
}

export class World {
  now = 1_900_000_000_000
  latencyMs = 0
  /** These may throw or wait, before and after a request takes effect. */
  before = (_: Request): unknown => undefined
  after = (_: Request): unknown => undefined
  readonly buckets = new Map<string, { entries: Entry[]; spillsUntil: number }>()
  readonly requests: Request[] = []
  readonly warnings: string[] = []
  readonly #names = new Map<string, string>()
  #sleepers: { at: number; wake: () => void }[] = []

  readonly sleep = (ms: number) =>
    new Promise<void>((wake) => this.#sleepers.push({ at: this.now + ms, wake }))

  /** Lets time pass. */
  async pass(ms: number, isOver = () => false): Promise<void> {
    const end = this.now + ms
    for (await settled(); !isOver() && this.now < end; await settled()) {
      this.now = Math.min(end, ...this.#sleepers.map(({ at }) => at))
      for (const { at, wake } of this.#sleepers) if (at <= this.now) wake()
      this.#sleepers = this.#sleepers.filter(({ at }) => at > this.now)
    }
  }

  /**
   * Lets time pass until the work has ended. Gives the code of its error, or `done`, and its
   * duration.
   */
  async outcome(work: Promise<unknown>): Promise<[string, number]> {
    let outcome = 'hangs'
    const begun = this.now
    void work.then(
      () => (outcome = 'done'),
      (error) => (outcome = error instanceof HalleyError ? error.code : error.name)
    )
    await this.pass(10 * MINUTE, () => outcome !== 'hangs')
    return [outcome, this.now - begun]
  }

  async peer(name: string, parts: Partial<TopicParts> = {}): Promise<NodeTopics> {
    const key = await keyOf(name)
    this.#names.set(Buffer.from(key.publicKey.raw).toString('hex'), name)
    const ask = (op: Request['op']) => (key: string, options: object) =>
      this.#ask({ op, key, peer: name, at: this.now, ...options })
    return new NodeTopics({
      client: { get: ask('get'), put: ask('put') } as unknown as TopicParts['client'],
      key,
      idOf: (peer) => this.#names.get(peer) ?? peer,
      addresses: () => ['/ip4/192.0.2.1/tcp/1'],
      coordinates: () => undefined,
      now: () => this.now,
      sleep: this.sleep,
      warn: (message, error) => this.warnings.push(`${message}: ${error.message}`),
      ...parts
    })
  }

  /** Peers that announce themselves under `chat`, and crash. */
  async crowd(name: string, count: number, parts: Partial<TopicParts> = {}): Promise<void> {
    for (let at = 0; at < count; at++) {
      const peer = await this.peer(`${name}${at}`, parts)
      await peer.announce('chat')
      peer.abandon()
    }
  }

  /** Makes a bucket full for an hour, without a peer that readers would find. */
  fill(key: string): void {
    const entry = (at: number) => ({
      peer: `filler ${at}`,
      at: this.now + 60 * MINUTE,
      body: '',
      signature: ''
    })
    this.buckets.set(key, {
      entries: Array.from({ length: 32 }, (_, at) => entry(at)),
      spillsUntil: 0
    })
  }

  /** The names of all peers that a new peer finds under the topic. */
  async found(topic = 'chat'): Promise<string[]> {
    const peers = await (await this.peer('seeker')).find(topic, { limit: Infinity })
    return peers.map(({ id }) => id).sort()
  }

  /** The puts of a peer since the last call. */
  takePuts(peer: string): Request[] {
    return this.requests
      .splice(0)
      .filter((request) => request.op === 'put' && request.peer === peer)
  }

  async #ask(request: Request): Promise<object> {
    this.requests.push(request)
    if (this.latencyMs > 0) await this.sleep(this.latencyMs)
    await this.before(request)
    const state = this.buckets.get(request.key)
    const result =
      request.op === 'put' ? this.#put(request) : { found: state !== undefined, value: state }
    await this.after(request)
    return result
  }

  #put({ key, value, code }: Request): object {
    if (!this.buckets.has(key)) {
      if (code === undefined) fail('PIN_MISMATCH')
      this.buckets.set(key, { entries: [], spillsUntil: 0 })
    }
    let answer: unknown
    const comet = {
      getASOKey: () => key,
      verify: () => isAuthentic(key, value),
      answer: (given: unknown) => {
        answer = given
      }
    }
    const { onUpdate } = bucketWith(comet, { now: () => this.now })
    if (onUpdate.call(this.buckets.get(key), value) === null) fail('REFUSED')
    return { value: answer, coordinator: 'home' }
  }
}
