// The operator's API of the network's BitTorrent trackers: swarms, settings, the lists of allowed
// and denied torrents, users' keys (passkeys) and the feed of their traffic. The HTTP gateway
// serves it under /v1/tracker and passes on its clients' input unchecked, so this file validates
// it.
//
// `policy` has the settings and the lists. `table` has the swarms, and `traffic` the bytes of each
// user's key. The `ledger` replicates `table` and `traffic` between the gateways.
import { hash, randomBytes } from 'node:crypto'
import { setImmediate } from 'node:timers/promises'
import { parseDuration } from '@halley/model'
import { HalleyError } from 'halley'
import { checkTrackerCode } from './choice/tracker-object.ts'
import { BittorrentError, invalid } from './errors.ts'
import type { Feed, FeedPage } from './feed/feed.ts'
import type { Announcements, AnnouncementsView } from './inspect/announcements.ts'
import type { Inspector, PeersPage } from './inspect/inspector.ts'
import type { SwarmsPage } from './inspect/listing.ts'
import type { SwarmView } from './inspect/source.ts'
import type { Ledger } from './ledger/ledger.ts'
import { NEVER } from './ledger/table.ts'
import { HashList } from './policy/hash-list.ts'
import { isKey, KEY_BYTES, keyBytes, keyText } from './policy/keys.ts'
import type { Policy } from './policy/policy.ts'
import type { Rules, Settings } from './policy/rules.ts'
import type { SharedList } from './policy/shared-list.ts'
import { HASH_BYTES } from './swarms.ts'
import type { SwarmTable } from './table/swarm-table.ts'
import type { Traffic } from './table/traffic.ts'
import { INTERVAL_SECONDS } from './tracker/limits.ts'
import type { ProxyWarnings, Warning } from './tracker/proxy-warnings.ts'

export interface AdminParts {
  readonly policy: Policy
  readonly ledger: Ledger
  readonly table: SwarmTable
  readonly traffic: Traffic
  readonly feed: Feed
  readonly inspector: Inspector
  readonly history: Announcements
  readonly proxyWarnings: ProxyWarnings
  /** Milliseconds since 1970. */
  now(): number
  /** Resolves when the swarms and peers that the policy refuses are gone. */
  enforced(): Promise<void>
  /**
   * Removes all peers of a swarm (the peers of one torrent) from the Halley objects that hold it
   * (swarm/keeper.ts).
   */
  endObjects(infoHash: Uint8Array): Promise<unknown>
}

export interface Overview {
  readonly swarms: number
  readonly seeds: number
  readonly leechers: number
  readonly settings: Settings
  readonly allowed: number
  readonly denied: number
  readonly keys: number
  /** SHA-256 of the deployed tracker object. */
  readonly object?: string
}

export interface KeyView {
  readonly key: string
  readonly state: ReturnType<Rules['stateOf']>
  /** Milliseconds since 1970. */
  readonly expiresAt?: number
  readonly uploaded: number
  readonly downloaded: number
}

interface ListChange {
  /** How many torrents the list has after the change. */
  readonly count: number
  /** How many of the info-hashes that were just allowed stay refused. Absent if none. */
  readonly denied?: number
}

interface Paging {
  readonly after?: string | undefined
  readonly limit: number
}

/**
 * Denying up to this many torrents at once also empties their swarms' objects, at two gets each.
 * With more, the peers are only hidden until they expire.
 */
const ENDED_OBJECTS = 100
/**
 * The most info-hashes in one request for counts. Each costs two or four gets, and 41 bytes of the
 * URL.
 */
const MAX_COUNTED = 100
/** Work on a long list yields to the event loop after this many info-hashes. */
const HASHES_AT_ONCE = 20_000
/**
 * A list maps each info-hash or key to the second at which it expires. This value marks a removed
 * entry, and `NEVER` marks an entry that does not expire.
 */
const REMOVED = 0
/** A deployed tracker object is a part of the policy, which has to fit into one value. */
const CODE_BYTES = 256 * 1_024

export class TrackerAdmin {
  readonly #parts: AdminParts

  constructor(parts: AdminParts) {
    this.#parts = parts
  }

  /** What this gateway adds to the health of its node. */
  warnings(): Warning[] {
    return this.#parts.proxyWarnings.current
  }

  async overview(): Promise<Overview> {
    await this.#catchUp()
    const { policy, table } = this.#parts
    const { allow, deny, keys } = policy.lists
    return {
      ...table.index.totals,
      settings: policy.settings,
      allowed: allow.count(),
      denied: deny.count(),
      keys: keys.count(),
      ...this.#deployed()
    }
  }

  async busiest(limit: number): Promise<SwarmsPage> {
    await this.#catchUp()
    return passOn(this.#parts.inspector.busiest(limit))
  }

  async listSwarms({ after, limit }: Paging): Promise<SwarmsPage> {
    await this.#catchUp()
    return passOn(this.#parts.inspector.all(after, limit))
  }

  async countSwarms(hashes: readonly string[]): Promise<SwarmsPage> {
    if (hashes.length > MAX_COUNTED)
      throw invalid(`at most ${MAX_COUNTED} info-hashes can be counted at once`)
    await this.#catchUp()
    const { inspector, policy } = this.#parts
    const page = await passOn(inspector.count([...new Set(hashes.map(checkHash))].map(bytesOfHash)))
    const swarms = page.swarms.map((swarm): SwarmView => {
      const infoHash = bytesOfHash(swarm.infoHash)
      if (policy.admits(infoHash)) return swarm
      return { ...swarm, refused: policy.denies(infoHash) ? 'denied' : 'not allowed' }
    })
    return { swarms }
  }

  async listPeers(infoHash: string, { after, limit }: Paging): Promise<PeersPage> {
    await this.#catchUp()
    return passOn(this.#parts.inspector.peers(bytesOfHash(checkHash(infoHash)), after, limit))
  }

  announcements(): AnnouncementsView {
    return this.#parts.history.view()
  }

  async configure({ interval, ...switches }: Readonly<Record<string, unknown>>): Promise<Settings> {
    const { policy, enforced } = this.#parts
    for (const [name, value] of Object.entries(switches))
      if (typeof value !== 'boolean') throw invalid(`"${name}" has to be true or false`)
    const changes: Partial<Settings> = {
      ...switches,
      ...(interval !== undefined && { interval: secondsOf(interval) })
    }
    await passOn(policy.loading())
    const wanted = { ...policy.settings, ...changes }
    if (wanted.private && wanted.joinDht)
      throw invalid(
        'a private tracker cannot be joined with the DHT, which answers without a key; turn one of them off'
      )
    const settings = await policy.set(changes)
    await passOn(enforced())
    return settings
  }

  /** Gives all gateways and swarms a tracker object. @throws HalleyError CODE_INVALID */
  async deploy(code: unknown): Promise<Pick<Overview, 'object'>> {
    if (typeof code !== 'string' || Buffer.byteLength(code) > CODE_BYTES)
      throw invalid(`"code" has to be JavaScript of at most ${CODE_BYTES / 1_024} KiB`)
    const { policy, now } = this.#parts
    const checked = await checkTrackerCode(code, now, true)
    // Gateways of the previous release read `strict` and `dualStack`. With these values they treat
    // the object as this release does.
    const dualStack = !(checked.keepsPeers && checked.perClient)
    const object = { ...checked, strict: true, dualStack }
    await policy.set({ object })
    return this.#deployed()
  }

  async removeObject(): Promise<object> {
    await this.#parts.policy.set({ object: null })
    return {}
  }

  #deployed(): Pick<Overview, 'object'> {
    const { object } = this.#parts.policy
    return object === undefined ? {} : { object: hash('sha256', object.code) }
  }

  /** @param hashes the lines of a list, or its text */
  async replaceList(name: string, hashes: unknown): Promise<ListChange> {
    const list = this.#list(name)
    const added = await parseHashes(hashes, 'hashes')
    await list.replace(added)
    await passOn(this.#parts.enforced())
    return this.#changeOf(list, added)
  }

  async changeList(
    name: string,
    { add = [], remove = [] }: Readonly<Record<string, unknown>>
  ): Promise<ListChange> {
    const list = this.#list(name)
    const [added, removed] = [await parseHashes(add, 'add'), await parseHashes(remove, 'remove')]
    await list.change(removed, REMOVED)
    await list.change(added, NEVER)
    await passOn(this.#parts.enforced())
    if (name === 'deny' && added.length <= HASH_BYTES * ENDED_OBJECTS)
      for (let at = 0; at < added.length; at += HASH_BYTES)
        await passOn(this.#parts.endObjects(added.subarray(at, at + HASH_BYTES)))
    return this.#changeOf(list, added)
  }

  /**
   * The answer to a change of a list. For the allow list, it counts the added torrents that are
   * also denied.
   */
  async #changeOf(list: SharedList, added: Buffer): Promise<ListChange> {
    const { policy } = this.#parts
    const count = list.count()
    if (list !== policy.lists.allow) return { count }
    const denied = new Set<string>()
    for (let at = 0; at < added.length; at += HASH_BYTES) {
      const infoHash = added.subarray(at, at + HASH_BYTES)
      if (policy.denies(infoHash)) denied.add(infoHash.toString('latin1'))
      if ((at / HASH_BYTES + 1) % HASHES_AT_ONCE === 0) await setImmediate()
    }
    return { count, ...(denied.size > 0 && { denied: denied.size }) }
  }

  async listHashes(
    name: string,
    { after, limit }: Paging
  ): Promise<{ hashes: string[]; next?: string }> {
    const list = this.#list(name)
    if (after !== undefined && !/^[\da-f]{40}$/.test(after))
      throw invalid('"after" has to be the "next" of a page')
    await passOn(this.#parts.policy.loading())
    const listed = list
      .entries(after === undefined ? undefined : Buffer.from(after, 'hex'))
      .filter(({ until }) => until !== REMOVED)
    const hashes = [...listed.take(limit).map(({ name }) => name.toString('hex'))]
    return { hashes, ...(hashes.length === limit && { next: hashes.at(-1) as string }) }
  }

  /**
   * Makes a key valid: a new one, or the given one, which keeps its counts of uploaded and
   * downloaded bytes.
   */
  async addKey({
    key = randomBytes(16).toString('hex'),
    ttl
  }: Readonly<Record<string, unknown>>): Promise<KeyView> {
    const { policy, now } = this.#parts
    if (ttl !== undefined && typeof ttl !== 'string')
      throw invalid('"ttl" has to be a duration, such as "30d"')
    if (/^(?:announce|scrape)$/i.test(String(key)))
      throw invalid(`in a URL, "${key}" would not be read as a key`)
    const until = ttl === undefined ? NEVER : Math.ceil((now() + parseDuration(ttl)) / 1_000)
    await passOn(policy.changeKey(checkKey(key), until))
    return this.#viewOf(key as string)
  }

  /** @throws HalleyError NOT_FOUND */
  async revokeKey(key: string): Promise<KeyView> {
    await passOn(this.#parts.policy.changeKey(checkKey(key), REMOVED))
    await passOn(this.#parts.enforced())
    return this.showKey(key)
  }

  /** @throws HalleyError NOT_FOUND */
  async showKey(key: string): Promise<KeyView> {
    await this.#catchUp()
    const view = this.#viewOf(checkKey(key))
    if (view.state === 'unknown') throw new HalleyError('NOT_FOUND', 'the tracker has no such key')
    return view
  }

  async listKeys({ after, limit }: Paging): Promise<{ keys: KeyView[]; next?: string }> {
    await this.#catchUp()
    const entries = this.#parts.policy.lists.keys.entries(
      after === undefined ? undefined : keyBytes(checkKey(after))
    )
    const keys = [...entries.take(limit).map(({ name }) => this.#viewOf(keyText(name)))]
    return { keys, ...(keys.length === limit && { next: keys.at(-1)?.key as string }) }
  }

  async readFeed({ after, limit }: Paging): Promise<FeedPage> {
    if (after !== undefined && !/^\d{1,15}$/.test(after))
      throw invalid('"after" has to be the position of an entry')
    return passOn(this.#parts.feed.read(after === undefined ? undefined : Number(after), limit))
  }

  #viewOf(key: string): KeyView {
    const { policy, traffic } = this.#parts
    // A revoked or unknown key is shown without an expiry.
    const until = policy.untilOf(key) || NEVER
    const [uploaded, downloaded] = traffic.of(key)
    return {
      key,
      state: policy.stateOf(key),
      ...(until !== NEVER && { expiresAt: 1_000 * until }),
      uploaded,
      downloaded
    }
  }

  #list(name: string): SharedList {
    if (name === 'allow' || name === 'deny') return this.#parts.policy.lists[name]
    throw invalid('the lists are "allow" and "deny"')
  }

  /**
   * Waits for the policy, and for a round of the ledger, after which the tables show all that any
   * gateway has logged.
   */
  #catchUp(): Promise<unknown> {
    return passOn(Promise.all([this.#parts.policy.loading(), this.#parts.ledger.commitLazily()]))
  }
}

/** Turns the errors that are worded for BitTorrent clients back into those of the network. */
async function passOn<T>(result: Promise<T> | T): Promise<T> {
  try {
    return await result
  } catch (error) {
    if (!(error instanceof BittorrentError)) throw error
    throw error.cause ?? new HalleyError('NO_REPLICA', error.message)
  }
}

async function parseHashes(given: unknown, name: string): Promise<Buffer> {
  const wrongType = () =>
    invalid(`"${name}" has to be a list of info-hashes, or a text with one in each line`)
  const lines = typeof given === 'string' ? linesOf(given) : given
  // The HTTP gateway passes a long list as an iterator.
  if (!Array.isArray(lines) && !(lines instanceof Iterator)) throw wrongType()
  const list = new HashList()
  let count = 0
  for (const line of lines) {
    if (typeof line !== 'string') throw wrongType()
    list.add(line)
    if (++count % HASHES_AT_ONCE === 0) await setImmediate()
  }
  return list.bytes
}

function* linesOf(text: string): Generator<string> {
  for (const [, line] of text.matchAll(/([^\r\n]*)(?:\r\n?|\n|$)/g)) yield line as string
}

function secondsOf(interval: unknown): number {
  const seconds = typeof interval === 'string' ? parseDuration(interval) / 1_000 : interval
  const { least, most } = INTERVAL_SECONDS
  if (Number.isInteger(seconds) && (seconds as number) >= least && (seconds as number) <= most)
    return seconds as number
  throw invalid(`the interval has to be ${least} to ${most} whole seconds`)
}

/** A hash of version 2 has 64 digits, of which clients announce the first 40. */
function checkHash(text: string): string {
  if (/^[\da-f]{40}(?:[\da-f]{24})?$/i.test(text)) return text.slice(0, 40).toLowerCase()
  throw invalid('an info-hash has 40 hex digits')
}

function bytesOfHash(hex: string): Buffer {
  return Buffer.from(hex, 'hex')
}

function checkKey(key: unknown): string {
  if (isKey(key)) return key
  throw invalid(`a key has 1 to ${KEY_BYTES} letters, digits, hyphens and underscores`)
}
