// Stores the pages that all proxies of the web cache share, in the Halley network. They are kept in
// a fixed number of slots, so disk use is bounded whatever clients ask for, and no garbage
// collection is needed. A page replaces whatever was in its slots. A shelf is the slots of one
// size. A page's head is its status and header fields, and its variants are the responses to
// requests that differ in the fields of `Vary`.
//
//   web-cache/head/<slot>            the head of a page. The slot follows from its address; a
//                                    variant has a second one
//   web-cache/body/<size>/<slot>     a piece of its body, on the shelf for pieces of up to that
//                                    size. The slots follow from its hash
import { hash, randomUUID } from 'node:crypto'
import type { HalleyNode } from 'halley-dht'
import { Copy } from './copy.ts'
import type { Fields } from './fields.ts'
import { type Head, Policy } from './policy.ts'

/** Larger pages are not kept. */
export const LARGEST = 8 * 1024 * 1024

/** The largest piece on each shelf. */
const PIECES = [6 * 1024, 24 * 1024, 96 * 1024] as const
/** Each shelf's share of the room. The rest is for heads. */
const SHARES = [0.1, 0.2, 0.6] as const
const HEAD_BYTES = 4 * 1024
const HEADS_SHARE = 0.1

/** With less room, the pieces of one large page would replace each other. */
export const LEAST_BYTES = 2 * LARGEST

/** A page that nobody fetches for this long is removed. */
const KEPT = '7d'

interface Stored {
  readonly address: string
  /**
   * A random id that the current variants of a page share. Variants from before a change of the
   * page have another, and are no longer found.
   */
  readonly edition: string
  readonly head: Head
  /**
   * What the request had in the fields that select the response, such as those in `Vary`. Empty for
   * a page without variants over plain HTTP.
   */
  readonly variant: string
  /** The site's count of purges when this copy was last known to be unaffected by them. */
  readonly purges: number
  readonly digest: string
  readonly length: number
}

export type Store = Pick<HalleyNode, 'get' | 'set' | 'delete'>

export class Shelves {
  readonly #node: Store
  readonly #bytes: number
  /**
   * The bodies that this proxy has read or written, each with its hash. A page that the site
   * confirms with a 304 keeps its body, which is then not written again.
   */
  readonly #shelved = new WeakMap<Buffer, string>()

  /** @param bytes the room for all pages. All proxies must have the same */
  constructor(node: Store, bytes: number) {
    this.#node = node
    this.#bytes = bytes
  }

  /**
   * The variant of a page that suits the request.
   * @param known a copy whose body need not be read if it is the same
   */
  async read(address: string, request: Fields, known?: Copy): Promise<Copy | undefined> {
    // The head under the address says which request fields select a variant, and under which
    // edition the other variants are.
    let stored = await this.#head(address, address)
    const variant = stored && new Policy(stored.head).variantOf(request)
    if (stored !== undefined && stored.variant !== variant)
      stored = await this.#head(address, `${stored.edition} ${variant}`)
    const policy = stored && new Policy(stored.head)
    if (stored === undefined || policy?.variantOf(request) !== stored.variant) return undefined
    const isKnown = known !== undefined && this.#shelved.get(known.body) === stored.digest
    const body = isKnown ? known.body : await this.#body(stored)
    return body && new Copy(policy, body, stored.variant, stored.purges)
  }

  async write(address: string, { policy, body, variant, purges }: Copy): Promise<void> {
    const digest = this.#shelved.get(body) ?? hash('sha256', body)
    const first = variant === '' ? undefined : await this.#head(address, address)
    const edition = first?.edition ?? randomUUID()
    const { head } = policy
    const stored: Stored = { address, edition, head, variant, purges, digest, length: body.length }
    const text = JSON.stringify(stored)
    if (Buffer.byteLength(text) > HEAD_BYTES) return
    // One piece at a time, so that a large page does not delay the lookups of others.
    if (!this.#shelved.has(body))
      for (const { key, from, to } of this.#pieces(stored))
        await this.#node.set(key, new Uint8Array(body.subarray(from, to)), { ttl: KEPT })
    this.#shelved.set(body, digest)
    const own = `${edition} ${variant}`
    // A page without variants is stored only under its address. A variant is stored under its own
    // name, and also under the address, where `read` begins. But it must not replace a page without
    // variants there, such as the plain HTTP one.
    for (const name of variant === '' ? [address] : first?.variant === '' ? [own] : [own, address])
      await this.#node.set(this.#headKey(name), text, { ttl: KEPT })
  }

  /** Removes all variants of a page. */
  async remove(address: string): Promise<void> {
    if ((await this.#head(address, address)) !== undefined)
      await this.#node.delete(this.#headKey(address))
  }

  /**
   * @param name decides the slot: the address, or the edition and the variant. The slot may hold
   *   another page, which counts as none
   */
  async #head(address: string, name: string): Promise<Stored | undefined> {
    const { value } = await this.#node.get(this.#headKey(name))
    const stored = typeof value === 'string' ? (JSON.parse(value) as Stored) : undefined
    return stored?.address === address ? stored : undefined
  }

  /** Undefined if other pages have replaced some of its pieces. */
  async #body(stored: Stored): Promise<Buffer | undefined> {
    const found = await Promise.all(this.#pieces(stored).map(({ key }) => this.#node.get(key)))
    const body = Buffer.concat(
      found.flatMap(({ value }) => (value instanceof Uint8Array ? [value] : []))
    )
    if (hash('sha256', body) !== stored.digest) return undefined
    this.#shelved.set(body, stored.digest)
    return body
  }

  #headKey(name: string): string {
    return `web-cache/head/${this.#slot(hash('sha256', name), 0, HEADS_SHARE, HEAD_BYTES)}`
  }

  #pieces({ digest, length }: Stored) {
    const shelf = PIECES.findIndex((bytes, at) => length <= bytes || at === PIECES.length - 1)
    const bytes = PIECES[shelf]!
    return Array.from({ length: Math.ceil(length / bytes) }, (_, at) => ({
      key: `web-cache/body/${bytes}/${this.#slot(digest, at, SHARES[shelf]!, bytes)}`,
      from: at * bytes,
      to: (at + 1) * bytes
    }))
  }

  /**
   * A slot on a shelf, which has `share` of the room in slots of `bytes`. The pieces of one body
   * take consecutive slots, from the one that its hash selects.
   */
  #slot(digest: string, offset: number, share: number, bytes: number): number {
    return (
      (Number.parseInt(digest.slice(0, 12), 16) + offset) %
      Math.floor((share * this.#bytes) / bytes)
    )
  }
}
