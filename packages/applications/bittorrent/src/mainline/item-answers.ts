// Answers the DHT's get and put queries, with which clients store small values called items (BEP 44). The write token (tokens.ts), the
// sizes and the signature of a put are checked here, before the network is used. The object that holds the item checks the sequence number
// (items/item.aso.js).
import { Shares } from '@halley/network'
import { holderOf } from '../addresses.ts'
import { encode, isSorted } from '../bencode.ts'
import { type Item, type Items, isSigned, targetOf } from '../items/item.ts'
import { RateLimit } from '../rates.ts'
import { bytesOf, isBytes, isInteger, type Query } from './krpc.ts'
import { GETS, ITEM_BYTES, ITEMS_IN_FLIGHT, PUTS, SALT_BYTES } from './limits.ts'
import type { Nearest } from './nearest.ts'
import { ID_BYTES } from './node-id.ts'
import {
  type Answer,
  type Answering,
  BAD_TOKEN,
  BUSY,
  NO_TARGET,
  type Refused,
  type Requester,
  unavailable
} from './reply.ts'
import type { Tokens } from './tokens.ts'

export interface ItemAnswersOptions {
  readonly items: Items
  readonly tokens: Tokens
  readonly nearest: Nearest
}

export class ItemAnswers {
  readonly #options: ItemAnswersOptions
  readonly #puts = new RateLimit(PUTS)
  readonly #gets = new RateLimit(GETS)
  readonly #inFlight = new Shares(ITEMS_IN_FLIGHT)

  constructor(options: ItemAnswersOptions) {
    this.#options = options
  }

  get(query: Query, from: Requester, now: number): Answering {
    const target = bytesOf(query.args, 'target', ID_BYTES)
    if (target === undefined) return NO_TARGET
    const { items, tokens, nearest } = this.#options
    // The answer without the item, which a client also gets when a limit is reached.
    const base = { ...nearest.reply(target, query, from), token: tokens.of(from.ip, now) }
    if (this.#gets.take(from.ip, now) !== undefined) return base
    const release = this.#inFlight.tryTake([holderOf(from.ip)])
    if (release === undefined) return base
    const has = query.args.get('seq')
    return items
      .get(target)
      .then((item): Answer => {
        if (item === undefined) return base
        const { seq } = item
        // A client that already has this version gets only its sequence number.
        if (seq !== undefined && isInteger(has) && has >= seq) return { ...base, seq }
        return { ...base, item, ...(seq === undefined ? {} : { seq }) }
      }, unavailable)
      .finally(release)
  }

  put({ args }: Query, from: Requester, now: number): Answering {
    const { items, tokens, nearest } = this.#options
    const hasToken = tokens.holds(args.get('token'), from.ip, now)
    const reached = this.#puts.take(from.ip, now, hasToken)
    if (reached === 'address') return { error: 'generic', text: 'too many puts' }
    if (reached === 'all') return BUSY
    if (!hasToken) return BAD_TOKEN
    const item = itemOf(args)
    if ('error' in item) return item
    const cas = args.get('cas')
    if (cas !== undefined && !isInteger(cas)) return { error: 'protocol', text: 'cas is not an integer' }
    const release = this.#inFlight.tryTake([holderOf(from.ip)])
    if (release === undefined) return BUSY
    return items
      .put(targetOf(item), item, item.k === undefined ? undefined : cas)
      .then((kept): Answer => {
        if (kept === 'stored') return { id: nearest.self(from.family) }
        if (kept === 'refused') return unavailable()
        return { error: kept, text: kept === 'casMismatch' ? 'CAS mismatch' : 'sequence number is old' }
      }, unavailable)
      .finally(release)
  }
}

function itemOf(args: Query['args']): Item | Refused {
  const value = args.get('v')
  if (value === undefined) return { error: 'protocol', text: 'v is missing' }
  if (!isSorted(value)) return { error: 'protocol', text: 'v has keys that are not sorted' }
  // A bencoded value has only one form, so these are the bytes that the sender has hashed and signed.
  const v = encode(value)
  if (v.length > ITEM_BYTES) return { error: 'valueTooLarge', text: 'v is larger than 1000 bytes' }
  const key = args.get('k')
  if (key === undefined) return { v }
  const k = bytesOf(args, 'k', 32)
  const sig = bytesOf(args, 'sig', 64)
  if (k === undefined || sig === undefined) return { error: 'protocol', text: 'k or sig has a wrong length' }
  const seq = args.get('seq')
  if (!isInteger(seq)) return { error: 'protocol', text: 'seq is not an integer' }
  const salt = args.get('salt')
  if (salt !== undefined && !isBytes(salt)) return { error: 'protocol', text: 'salt is not a string' }
  if (salt !== undefined && salt.length > SALT_BYTES)
    return { error: 'saltTooLarge', text: 'salt is larger than 64 bytes' }
  const item = {
    v,
    k: Buffer.from(k),
    sig: Buffer.from(sig),
    seq,
    ...(salt?.length ? { salt: Buffer.from(salt) } : {})
  }
  return isSigned(item) ? item : { error: 'signatureInvalid', text: 'signature is invalid' }
}
