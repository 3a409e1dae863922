// The client side of trigger.aso.ts: sends packets to names in a Halley network, and listens for them. Both ends may move, or be behind a
// router: only their nodes need a connection.
import { createPrivateKey, type KeyObject, randomBytes, scryptSync, sign } from 'node:crypto'
import { setTimeout as delay } from 'node:timers/promises'
import type { HalleyError, HalleyNode } from 'halley-dht'
import { readObject } from 'halley-dht/object'
import { isTransient, retried } from '../front-end.ts'
import type { Packet, Request } from './trigger.aso.ts'

/** The long-poll timeout. It is short so that a node that takes over the object soon learns of the listener. */
const WAIT_MS = 5_000
const PAUSE_MS = 200
/** Names that are remembered. */
const NAMES = 10_000
/** The bytes before the seed of an Ed25519 key in PKCS #8. */
const KEY_START = Buffer.from('302e020100300506032b657004220420', 'hex')

const code = await readObject(new URL('./trigger.aso.ts', import.meta.url))

export class Triggers {
  readonly #node: Pick<HalleyNode, 'get' | 'put'>
  /** Cache: for each requested name, the prefix that had listeners. */
  readonly #found = new Map<string, string>()

  constructor(node: Pick<HalleyNode, 'get' | 'put'>) {
    this.#node = node
  }

  /**
   * Sends a packet to all that listen to the name, or else to its longest prefix that has listeners: `a/b/c`, `a/b`, `a`.
   * @returns the number of listeners
   */
  async send(name: string, packet: Packet): Promise<number> {
    const known = this.#found.get(name)
    if (known !== undefined) {
      const reached = await this.#give(known, packet)
      if (reached > 0) return reached
      this.#found.delete(name)
    }
    for (let end = name.length; end > 0; end = name.lastIndexOf('/', end - 1)) {
      const beginning = name.slice(0, end)
      const reached = await this.#give(beginning, packet)
      if (reached === 0) continue
      if (this.#found.size >= NAMES) this.#found.clear()
      this.#found.set(name, beginning)
      return reached
    }
    return 0
  }

  /**
   * Listens to a name.
   * @param password of the owner, who is the first to listen. Empty: everybody may
   * @returns the packets that come from now on, until the signal is aborted
   * @throws HalleyError HANDLER_THREW if somebody else owns the name
   */
  async listen(
    name: string,
    password: string,
    signal: AbortSignal
  ): Promise<AsyncGenerator<Packet, void, void>> {
    const owner = password === '' ? undefined : keyOf(name, password)
    const listen = randomBytes(12).toString('base64url')
    /** Fetches pending packets, or waits for some. */
    const poll = async (wait?: number): Promise<Packet[]> => {
      const at = Date.now()
      const signed = Buffer.from(`${pathOf(name)} ${listen} ${at}`)
      const signature = new Uint8Array(owner === undefined ? [] : sign(null, signed, owner))
      const payload: Request = { listen, at, signature }
      const options = { payload, ...(wait && { wait }) }
      const { found, value } = await this.#node.get<Packet[], Request>(pathOf(name), options)
      if (found) return value ?? []
      await this.#make(name, owner)
      return poll(wait)
    }
    const first = await retried(poll)
    return this.#packets(first, () => poll(WAIT_MS), signal)
  }

  async *#packets(first: Packet[], poll: () => Promise<Packet[]>, signal: AbortSignal) {
    yield* first
    while (!signal.aborted) {
      try {
        yield* await poll()
      } catch (error) {
        const { code: cause } = error as HalleyError
        if (cause === 'STOPPING') return
        if (cause === 'NO_REPLY') continue
        if (!isTransient(error as HalleyError)) throw error
        await delay(PAUSE_MS)
      }
    }
  }

  async #give(name: string, packet: Packet): Promise<number> {
    const { value } = await this.#node.get<number, Request>(pathOf(name), { payload: { packet } })
    return value ?? 0
  }

  async #make(name: string, owner?: KeyObject): Promise<void> {
    const value = { owner: owner === undefined ? '' : `${owner.export({ format: 'jwk' }).x}` }
    const make = () => this.#node.put(pathOf(name), { code, value, ifAbsent: true })
    await retried(make).catch((error: HalleyError) => {
      if (error.code !== 'PRECONDITION_FAILED') throw error
    })
  }
}

function pathOf(name: string): string {
  return `rendezvous/${name}`
}

/** The key that belongs to a name and a password. */
function keyOf(name: string, password: string): KeyObject {
  const seed = scryptSync(password, `halley ${name}`, 32)
  return createPrivateKey({ key: Buffer.concat([KEY_START, seed]), format: 'der', type: 'pkcs8' })
}
