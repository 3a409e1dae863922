// The policy of the network's trackers: settings, the lists of allowed and denied torrents, and
// users' keys (passkeys). It is stored in the network, and every gateway watches it, so a change
// applies everywhere without a restart.
//
// If a gateway reaches no copy of the stored policy, it looks as if none was ever set. A private
// tracker must not open to everybody then, so a gateway also saves the policy in its data folder.
// With that it can start without a quorum, too.
//
// The settings, the secret of connection ids and a deployed tracker object are in one shared map
// (../shared-map.ts). The map also names the current edition, or version, of each list, and
// `SharedList.follow` loads that edition (shared-list.ts). A watch reports changes only after a
// delay, so `recentKeys` has the keys that any gateway has changed in the last hour.
import { randomBytes } from 'node:crypto'
import { existsSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { readWholeSync } from '@halley/clock/files'
import type { TrackerCode } from '../choice/tracker-object.ts'
import type { BittorrentCounts } from '../counts.ts'
import { BittorrentError } from '../errors.ts'
import { SharedMap, valuesOf } from '../shared-map.ts'
import { isKey, KEY_BYTES, keyBytes } from './keys.ts'
import type { RecentKeys } from './recent-keys.ts'
import { DEFAULT_SETTINGS, type Rules, type Settings } from './rules.ts'
import { type ListNode, SharedList, watch } from './shared-list.ts'

export interface PolicyOptions {
  /** Milliseconds since 1970. */
  now(): number
  readonly counts: BittorrentCounts
  readonly folder?: string | undefined
  /** Called when torrents may have lost their admission. */
  onChange(): void
  /** Called when keys may have lost their validity. */
  onKeysChange?(): void
  readonly recentKeys?: RecentKeys
}

/** How long requests wait for the policy after a start. */
const LOADING_MS = 10_000

const FILE = 'tracker-policy.json'

export class Policy implements Rules {
  settings = DEFAULT_SETTINGS
  /**
   * Secrets for the UDP tracker's connection ids. The first is the network's, once that is known.
   * The previous one stays, so that its ids remain valid.
   */
  secrets: readonly string[] = [randomBytes(16).toString('base64url')]
  readonly lists: {
    readonly allow: SharedList
    readonly deny: SharedList
    readonly keys: SharedList
  }
  /** Whether the data folder has no saved policy yet. */
  readonly isFirstStart: boolean
  readonly #map: SharedMap
  readonly #options: PolicyOptions
  readonly #watching = new AbortController()
  readonly #file: string | undefined
  /** The text of the policy's file, as it was last saved. */
  #saved = '{}'
  /**
   * `#isRead`: the shared map was read. `#isLoaded`: its lists have arrived too. Requests are
   * served only then.
   */
  #isRead = false
  #isLoaded = false
  #waiting: PromiseWithResolvers<void> | undefined
  #proposing: Promise<void> | undefined

  constructor(node: ListNode, options: PolicyOptions) {
    const { now, counts, folder } = options
    this.#options = options
    this.#map = new SharedMap(node, 'policy', now)
    const onFailure = () => counts.add('policyFailures')
    const parts = { node, policy: this.#map, now, folder, onChange: () => this.#apply(), onFailure }
    this.lists = {
      // An info-hash has 20 bytes.
      allow: new SharedList('allow', 20, parts),
      deny: new SharedList('deny', 20, parts),
      keys: new SharedList('keys', KEY_BYTES, { ...parts, onChange: () => this.#apply(false) })
    }
    this.#file = folder && join(folder, FILE)
    this.isFirstStart = this.#file !== undefined && !existsSync(this.#file)
    this.#restore()
    this.#takeSecret()
    const hasSaved = Object.keys(this.#map.stored).length > 0
    // Without a quorum, the gateway continues with the policy that it has saved, if there is one.
    const onUnreachable = () => {
      this.#isRead ||= hasSaved
      this.#apply()
      return Promise.all(Object.values(this.lists).map((list) => list.restore()))
    }
    void watch({ ...parts, onUnreachable }, this.#map.key, this.#watching.signal, (state) => {
      for (const value of valuesOf(state)) this.#map.merge(value)
      this.#isRead = true
      this.#apply()
    })
  }

  /**
   * The promise that a request has to wait for, or undefined if it can be served at once. A request
   * waits until the policy is loaded. If its key is not valid here, it also waits for the keys that
   * other gateways have just created.
   */
  loading(key?: string): Promise<void> | undefined {
    if (!isKey(key)) return this.#loading()
    const catchUp = () =>
      this.stateOf(key) === 'valid' ? undefined : this.#options.recentKeys?.catchUp()
    return this.#loading()?.then(catchUp) ?? catchUp()
  }

  #loading(): Promise<void> | undefined {
    if (this.#isLoaded) return undefined
    if (this.#waiting === undefined) {
      const waiting = Promise.withResolvers<void>()
      this.#waiting = waiting
      // A caller may only want to know whether it has to wait.
      waiting.promise.catch(() => {})
      setTimeout(() => {
        this.#waiting = undefined
        waiting.reject(
          new BittorrentError('SWARM_UNREACHABLE', 'the policy of the trackers could not be read')
        )
      }, LOADING_MS).unref()
    }
    return this.#waiting.promise
  }

  admits(infoHash: Uint8Array): boolean {
    return (
      !this.denies(infoHash) &&
      (!this.settings.allowedOnly || Boolean(this.lists.allow.until(infoHash)))
    )
  }

  denies(infoHash: Uint8Array): boolean {
    return Boolean(this.lists.deny.until(infoHash))
  }

  stateOf(key: string): 'valid' | 'expired' | 'revoked' | 'unknown' {
    const until = isKey(key) ? this.untilOf(key) : undefined
    if (until === undefined) return 'unknown'
    return until === 0 ? 'revoked' : until * 1_000 > this.#options.now() ? 'valid' : 'expired'
  }

  /** The second until which a key is valid: 0 if it was revoked, and undefined if it is unknown. */
  untilOf(key: string): number | undefined {
    const name = keyBytes(key)
    const recent = this.#options.recentKeys?.find(name)
    if (recent === undefined) return this.lists.keys.until(name)
    const listed = this.lists.keys.entryOf(name)
    return (listed !== undefined && listed.at >= recent.at ? listed : recent).until
  }

  /** Resolves when the change is durable. @param until as `untilOf` returns it */
  async changeKey(key: string, until: number): Promise<void> {
    await this.lists.keys.change(keyBytes(key), until)
    const entry = this.lists.keys.entryOf(keyBytes(key))
    if (entry !== undefined) await this.#options.recentKeys?.add(entry)
  }

  /**
   * The tracker object that was deployed, if any. The same value is returned until the next deploy.
   */
  get object(): TrackerCode | undefined {
    const object = this.#map.get('object') as TrackerCode | undefined
    return typeof object?.code === 'string' ? object : undefined
  }

  /** Resolves when the change is durable. @returns all settings */
  async set(changes: Partial<Settings & { object: TrackerCode | null }>): Promise<Settings> {
    await this.#map.write(changes)
    this.#isRead = true
    this.#apply()
    return this.#stored()
  }

  async stop(): Promise<void> {
    this.#watching.abort()
    await Promise.all(Object.values(this.lists).map((list) => list.stop()))
    await this.#proposing
  }

  /**
   * Brings the lists, the secret and the settings in line with the stored policy, and calls the
   * listeners.
   * @param concernsTorrents false if only keys changed
   */
  #apply(concernsTorrents = true): void {
    const wasAllowedOnly = this.settings.allowedOnly
    const wasLoaded = this.#isLoaded
    if (this.#watching.signal.aborted || !this.#isRead) return
    const lists = Object.values(this.lists)
    for (const list of lists) list.follow()
    this.#save()
    this.#takeSecret()
    if (this.#map.get('secret') === undefined) this.#proposing ??= this.#proposeSecret()
    // The settings change only once all lists are loaded, because a setting may have been made for
    // a new list, and must not apply to the old one.
    if (lists.every((list) => list.isUpToDate)) {
      this.settings = this.#stored()
      this.#isLoaded = true
      this.#waiting?.resolve()
    }
    if (!this.#isLoaded) return
    if (concernsTorrents || !wasLoaded || wasAllowedOnly !== this.settings.allowedOnly)
      this.#options.onChange()
    this.#options.onKeysChange?.()
  }

  /** The settings in the shared map, with defaults for those that are missing. */
  #stored(): Settings {
    const entries = Object.entries(DEFAULT_SETTINGS).map(([name, unset]) => {
      const value = this.#map.get(name)
      return [name, typeof value === typeof unset ? value : unset]
    })
    const settings = Object.fromEntries(entries) as Settings
    const varyInterval = this.#map.get('varyInterval') === true
    // `private` and `joinDht` exclude each other, but two operators may have turned them on at the
    // same time. Then `private` wins.
    return {
      ...settings,
      joinDht: settings.joinDht && !settings.private,
      ...(varyInterval && { varyInterval })
    }
  }

  #takeSecret(): void {
    const secret = this.#map.get('secret')
    if (typeof secret === 'string' && secret !== this.secrets[0])
      this.secrets = [secret, ...this.secrets.slice(0, 1)]
  }

  /** Offers this gateway's random secret as the network's secret, when the policy has none yet. */
  async #proposeSecret(): Promise<void> {
    try {
      await this.#map.propose('secret', this.secrets[0] as string)
      this.#apply()
    } catch {
      // The next change of the policy tries again. Until then, connection ids are valid only here.
      this.#options.counts.add('policyFailures')
      this.#proposing = undefined
    }
  }

  #restore(): void {
    try {
      if (this.#file !== undefined) this.#map.merge(JSON.parse(String(readWholeSync(this.#file))))
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT')
        this.#options.counts.add('policyFailures')
    }
  }

  #save(): void {
    const text = JSON.stringify(this.#map.stored)
    if (this.#file === undefined || text === this.#saved) return
    try {
      writeFileSync(`${this.#file}.new`, text, { mode: 0o600, flush: true })
      renameSync(`${this.#file}.new`, this.#file)
      this.#saved = text
    } catch {
      this.#options.counts.add('policyFailures')
    }
  }
}
