// The items that clients can store in BitTorrent's DHT (BEP 44), and their signatures. An item's
// key is called its target. An immutable item is a bencoded value whose target is the hash of that
// value. A mutable item's target is the hash of a public key; the key's owner signs each version
// and gives it a higher sequence number.
import { createHash, createPublicKey, verify } from 'node:crypto'

export interface Item {
  /** The value, bencoded. The short field names are those of BEP 44. */
  readonly v: Uint8Array
  /** The public key. This and the following properties are only for mutable items. */
  readonly k?: Uint8Array
  readonly sig?: Uint8Array
  readonly seq?: number | bigint
  readonly salt?: Uint8Array
}

export interface StoredItem extends Item {
  /**
   * When it was last put, in milliseconds since 1970. A put of the same item within ten minutes
   * does not count.
   */
  readonly heardAt?: number
}

/** The result of a put. Only `stored` changes the item. */
export type PutResult = 'stored' | 'casMismatch' | 'sequenceOld' | 'refused'

/** A store of items. */
export interface Items {
  /** The item under the target, with a valid hash and signature; undefined if there is none. */
  get(target: Uint8Array): Promise<StoredItem | undefined>
  /** @param cas for a compare-and-swap: the sequence number that the stored item must have */
  put(target: Uint8Array, item: Item, cas?: number | bigint): Promise<PutResult>
}

export function targetOf({ v, k, salt }: Item): Buffer {
  const hash = createHash('sha1').update(k ?? v)
  if (k !== undefined && salt !== undefined) hash.update(salt)
  return hash.digest()
}

/**
 * Whether the item belongs to the target by its hash, and has a valid signature if it is mutable.
 */
export function isAuthentic(item: Item, target: Uint8Array): boolean {
  if (!targetOf(item).equals(target)) return false
  return item.k === undefined || isSigned(item)
}

export function isSigned({ v, k, sig, seq, salt }: Item): boolean {
  if (k?.length !== 32 || sig?.length !== 64 || seq === undefined) return false
  const salted = salt === undefined ? [] : [Buffer.from(`4:salt${salt.length}:`), salt]
  const signed = Buffer.concat([...salted, Buffer.from(`3:seqi${seq}e1:v`), v])
  try {
    const key = createPublicKey({ key: Buffer.concat([SPKI, k]), format: 'der', type: 'spki' })
    return verify(null, signed, key, sig)
  } catch {
    return false // `k` is not a valid public key
  }
}

/** The bytes before the 32 bytes of an Ed25519 key in DER form (RFC 8410). */
const SPKI = Buffer.from('302a300506032b6570032100', 'hex')
