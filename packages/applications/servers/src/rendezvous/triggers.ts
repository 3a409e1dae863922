// The client side of trigger.aso.ts: sends packets to names in a Halley network, and listens for
// them. Both ends may move, or be behind a router: only their nodes need a connection.
//
// Each name is an object, a trigger, which passes packets on to the listeners that poll it. Its
// owner is whoever first listened to it with a password, from which a key is derived. A port is a
// local UDP port that forwards datagrams to a name. Requests carry `since`, the time when their
// port or listener began. They get the answer `removed` if the name was removed after that.
import { createPrivateKey, type KeyObject, randomBytes, scryptSync, sign } from 'node:crypto'
import { setTimeout as delay } from 'node:timers/promises'
import type { HalleyError, HalleyNode } from 'halley-dht'
import { readObject } from 'halley-dht/object'
import { LRUCache } from 'lru-cache'
import { isTransient, retried } from '../common/front-end.ts'
import { HttpError } from '../common/http.ts'
import type { Packet, Request } from './trigger.aso.ts'

/**
 * The long-poll timeout. It is short so that a node that takes over the object soon learns of the
 * listener.
 */
export const WAIT_MS = 5_000
const PAUSE_MS = 200
/**
 * The size and the lifetime of the cache `#found`. The lifetime is short, because a longer prefix
 * may get a listener.
 */
const NAMES = 10_000
const FOUND_MS = 400
/** The most datagrams that `cast` has in flight. More are dropped, as a router would. */
const CASTS = 64
/** Such drops are logged once in this time. */
export const QUIET_MS = 60_000
/**
 * The prefix of the names at which machines get answers (inbox.ts). The owner of the name `reply`
 * has no say over the names below it.
 */
export const REPLIES = 'reply/'
/** The bytes before the seed of an Ed25519 key in PKCS #8. */
const KEY_START = Buffer.from('302e020100300506032b657004220420', 'hex')

const code = await readObject(new URL('./trigger.aso.ts', import.meta.url))

/**
 * The result of a send: the number of listeners that the packet went to, `full` if a listener has
 * no room for it, or `removed` if the name was removed since the sender's port opened.
 */
export type Sent = number | 'full' | 'removed'
type Polled = Packet[] | 'removed'

export class Triggers {
  readonly #node: Pick<HalleyNode, 'get' | 'put'>
  /** Cache: for each requested name, the prefix that had listeners. */
  readonly #found = new LRUCache<string, string>({ max: NAMES, ttl: FOUND_MS })
  #casts = 0
  #quietUntil = 0

  constructor(node: Pick<HalleyNode, 'get' | 'put'>) {
    this.#node = node
  }

  /**
   * Sends a packet to all that listen to the name, or else to its longest prefix that has
   * listeners: `a/b/c`, `a/b`, `a`.
   * @param since when the sender's port was opened
   */
  async send(name: string, packet: Packet, since?: number): Promise<Sent> {
    const known = this.#found.get(name)
    if (known !== undefined) {
      const sent = await this.#give(known, packet, since)
      if (sent !== 0) return sent
      this.#found.delete(name)
    }
    for (let end = name.length; end > 0; end = name.lastIndexOf('/', end - 1)) {
      const beginning = name.slice(0, end)
      const sent = await this.#give(beginning, packet, end === name.length ? since : undefined)
      if (sent === 0) continue
      if (end < name.length) this.#found.set(name, beginning)
      return sent
    }
    return 0
  }

  /**
   * Sends a packet without data, such as an offer; its sender repeats it if it is lost. `CASTS`
   * does not limit it, since it may set up the link that datagrams need.
   */
  signal(name: string, packet: Omit<Packet, 'data'>): void {
    this.send(name, { ...packet, data: new Uint8Array() }).catch(reportUnlessTransient)
  }

  /** Sends a datagram, which may be lost. */
  cast(name: string, packet: Packet): void {
    if (this.#casts >= CASTS) {
      if (performance.now() < this.#quietUntil) return
      this.#quietUntil = performance.now() + QUIET_MS
      return console.error(
        `datagrams for ${name} are dropped: there is no direct link, and ${CASTS} are on their way`
      )
    }
    this.#casts++
    this.send(name, { ...packet, data: new Uint8Array(packet.data) })
      .catch(reportUnlessTransient)
      .finally(() => this.#casts--)
  }

  /**
   * Listens to a name.
   * @param password of the owner, who is the first to listen. Empty: everybody may
   * @returns the packets that come from now on, until the signal is aborted or the name is removed
   * @throws HalleyError HANDLER_THREW if somebody else owns the name; HttpError 403 if it is new,
   *   and below a name of somebody else
   */
  async listen(
    name: string,
    password: string,
    signal: AbortSignal
  ): Promise<AsyncGenerator<Packet, void, void>> {
    const owner = keyOf(name, password)
    const listen = randomBytes(12).toString('base64url')
    /**
     * Fetches pending packets, or waits for some. If the name has no object, it creates one first.
     */
    const poll = async (more: { since?: number }, wait?: number): Promise<Polled> => {
      const { found, value } = await this.#ask(name, owner, listen, more, wait)
      if (found) return value ?? []
      if (!name.startsWith(REPLIES)) await this.#checkAbove(name, password)
      await this.#make(name, owner)
      return poll(more, wait)
    }
    const first = await retried(() => poll({}))
    const since = Date.now()
    const leave = () =>
      void this.#ask(name, owner, listen, { end: 'listener' }).catch(reportUnlessTransient)
    if (signal.aborted) leave()
    signal.addEventListener('abort', leave)
    return this.#packets(first, () => poll({ since }, WAIT_MS), signal)
  }

  /**
   * Ends all listeners and ports of a name, at all machines.
   * @returns false if there is no such name, or if it has the code of a version that could not do
   *   this
   * @throws HalleyError HANDLER_THREW if somebody else owns the name
   */
  async remove(name: string, password: string): Promise<boolean> {
    const owner = keyOf(name, password)
    return (await retried(() => this.#ask(name, owner, '', { end: 'name' }))).value === 'removed'
  }

  /**
   * A new name would divert packets from its prefixes, so the longest of them that has an owner
   * must have this password.
   */
  async #checkAbove(name: string, password: string): Promise<void> {
    // Tests whether a key owns the prefix: ending a listener that does not exist changes nothing,
    // but needs the owner's signature.
    const admits = (prefix: string, owner?: KeyObject) =>
      this.#ask(prefix, owner, '', { end: 'listener' }).then(
        () => true,
        (error: HalleyError) => (error.code === 'HANDLER_THREW' ? false : Promise.reject(error))
      )
    for (let end = name.lastIndexOf('/'); end > 0; end = name.lastIndexOf('/', end - 1)) {
      const prefix = name.slice(0, end)
      if (await admits(prefix)) continue
      if (await admits(prefix, keyOf(prefix, password))) return
      throw new HttpError(403, `only the owner of ${prefix} may listen below it`)
    }
  }

  /**
   * Yields the packets of one long poll after another. NO_REPLY is a poll that has ended without
   * any.
   */
  async *#packets(first: Polled, poll: () => Promise<Polled>, signal: AbortSignal) {
    for (let packets = first; packets !== 'removed' && !signal.aborted;) {
      yield* packets
      if (signal.aborted) return
      packets = await poll().catch(async (error: HalleyError) => {
        if (error.code === 'STOPPING') return 'removed' as const
        if (error.code === 'NO_REPLY') return []
        if (!isTransient(error)) throw error
        return delay(PAUSE_MS, [])
      })
    }
  }

  /**
   * A signed request of a listener.
   * @param listen its id, or empty for none
   * @param wait for a long poll, in ms
   */
  #ask(
    name: string,
    owner: KeyObject | undefined,
    listen: string,
    more: { since?: number; end?: 'listener' | 'name' },
    wait?: number
  ) {
    const at = Date.now()
    const signed = Buffer.from(`${pathOf(name)} ${listen} ${at}`)
    const signature = new Uint8Array(owner === undefined ? [] : sign(null, signed, owner))
    const payload: Request = { listen, at, signature, ...more }
    return this.#node.get<Polled, Request>(pathOf(name), { payload, ...(wait && { wait }) })
  }

  async #give(name: string, packet: Packet, since?: number): Promise<Sent> {
    const payload = { packet, ...(since && { since }) }
    return (await this.#node.get<Sent, Request>(pathOf(name), { payload })).value ?? 0
  }

  async #make(name: string, owner?: KeyObject): Promise<void> {
    const value = { owner: owner === undefined ? '' : `${owner.export({ format: 'jwk' }).x}` }
    const make = () => this.#node.put(pathOf(name), { code, value, ifAbsent: true })
    await retried(make).catch((error: HalleyError) => {
      if (error.code !== 'PRECONDITION_FAILED') throw error
    })
  }
}

/**
 * Logs an error unless it is transient. This is for requests that are repeated anyway, or may be
 * lost.
 */
export function reportUnlessTransient(error: HalleyError): void {
  if (!isTransient(error) && error.code !== 'STOPPING') console.error(error.message)
}

function pathOf(name: string): string {
  return `rendezvous/${name}`
}

/** The key that belongs to a name and a password. */
function keyOf(name: string, password: string): KeyObject | undefined {
  if (password === '') return undefined
  const seed = scryptSync(password, `halley ${name}`, 32)
  return createPrivateKey({ key: Buffer.concat([KEY_START, seed]), format: 'der', type: 'pkcs8' })
}
