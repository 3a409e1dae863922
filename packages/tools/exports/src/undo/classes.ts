// The classes in an export or a backup: what the file has of them (`Contents`), and how an undo or
// a restore brings their code back (`bringBackCode`, `renumbered`).
//
// Each instance names the version of its class that it has. A restored instance would name an old
// version, and so upgrade to the latest one again, through the very onUpgrade that may have spoilt
// it. So the earlier code is deployed first, as a new version, and the instances are stored with
// the number of that version.
//
// A key is "marked" if it has the prefix of ordered keys (`orderedKey`). The catalog is the object
// that lists all classes, and a source is the object that holds the code of one version.
import { setTimeout } from 'node:timers/promises'
import {
  ask,
  type ClassList,
  CliError,
  classPath,
  latestVersion,
  objectPath,
  type Retries,
  type Target,
  unless,
  withQuery
} from '@halley/cli-kit'
import {
  fromJson,
  orderedKey,
  parseStub,
  RESERVED_PREFIX,
  sha256,
  stubOf,
  type Value
} from '@halley/model'
import type { ClassView, Inspection, VersionView } from 'halley'
import type { Remark, SendToStore } from '../import/sends.ts'
import { isRowsPart, type ObjectToStore } from '../import/store-objects.ts'

export type Line = ObjectToStore | SendToStore | Remark

/** An object of an export, as far as it matters here. */
export interface Exported {
  readonly key: string
  readonly ordered?: true
  readonly value?: unknown
  readonly code?: string
  readonly timers?: readonly unknown[]
  readonly rows?: readonly object[]
  readonly w?: number
  readonly versions?: readonly { readonly code?: string; readonly w?: number }[]
}

/** The keys under which the nodes keep classes (ordered/classes/src/classes). */
export const CATALOG_KEY = orderedKey(`${RESERVED_PREFIX}classes`)
const SOURCES = `${RESERVED_PREFIX}source/`
const ORDERED_RESERVED = orderedKey(RESERVED_PREFIX)

const POLL_MS = 500

/** The key of a line's object, with the prefix of ordered keys if the object is ordered. */
export function markedKeyOf(object: object): string {
  const { key, ordered } = object as Exported
  return ordered ? orderedKey(key) : key
}

export function isReserved(markedKey: string): boolean {
  return markedKey.startsWith(ORDERED_RESERVED)
}

/** The name of the class that would have an instance under this key. */
export function classOf(key: string): string {
  return key.slice(0, Math.max(0, key.indexOf('/')))
}

/** The hash of the code that this key holds, whole or in part. Empty for any other key. */
export function sourceHashOf(markedKey: string): string {
  const start = orderedKey(SOURCES)
  return markedKey.startsWith(start) ? markedKey.slice(start.length, start.length + 64) : ''
}

/** What one pass over an export or a backup finds. */
export class Contents {
  /**
   * The keys of the objects, without Halley's own. Ordered keys are marked with their prefix
   * (`orderedKey`).
   */
  readonly keys = new Set<string>()
  /** For each class, the hashes of the code that its instances have. */
  readonly hashes = new Map<string, Set<string>>()
  /** For each instance, the hash of its code. */
  readonly hashOf = new Map<string, string>()
  /** The unmarked keys of the instances that are unfinished runs, if their class is a workflow. */
  readonly unfinished: string[] = []
  /** Why objects may be missing. */
  readonly flaws: string[] = []
  /** The lines that hold the code of classes, by their unmarked keys. */
  readonly sources = new Map<string, Exported>()
  #catalog: Record<string, Omit<ClassView, 'name'>> = {}
  /** Whether an ordered object has a timer. */
  hasTimers = false
  /** Whether there is an ordered object, be it one of Halley's own. */
  hasOrdered = false
  /** When the export or the backup was made. Undefined for a hand-written file. */
  at: number | undefined

  static async of(lines: AsyncIterable<Line>): Promise<Contents> {
    const contents = new Contents()
    for await (const line of lines) contents.add(line)
    return contents
  }

  /** Passes the lines on, and adds each. */
  async *adding(lines: AsyncIterable<Line>): AsyncGenerator<Line> {
    for await (const line of lines) {
      this.add(line)
      yield line
    }
  }

  add(line: Line): void {
    if ('flaw' in line) this.flaws.push(line.flaw)
    else if ('source' in line) this.at ??= line.source.at
    else if ('object' in line && !isRowsPart(line.object)) this.#addObject(line.object as Exported)
  }

  #addObject(object: Exported): void {
    const key = markedKeyOf(object)
    this.hasOrdered ||= Boolean(object.ordered)
    if (key === CATALOG_KEY) this.#catalog = { ...(object.value as object) }
    if (sourceHashOf(key) !== '') this.sources.set(object.key, object)
    if (isReserved(key)) return
    this.keys.add(key)
    if (object.ordered && isUnfinished(object.value)) this.unfinished.push(object.key)
    this.hasTimers ||= object.ordered === true && Boolean(object.timers?.length)
    for (const version of versionsOf(object)) {
      const stub = parseStub(version?.code)
      const name = classOf(object.key)
      if (stub === undefined) continue
      this.hashes.set(name, (this.hashes.get(name) ?? new Set()).add(stub.hash))
      this.hashOf.set(key, stub.hash)
    }
  }

  get classNames(): string[] {
    return Object.keys(this.#catalog)
  }

  get hasClasses(): boolean {
    return this.classNames.length > 0
  }

  /** The class as the file has it. Undefined if it was absent or being removed at that time. */
  classNamed(name: string): ClassView | undefined {
    const record = Object.hasOwn(this.#catalog, name) ? this.#catalog[name] : undefined
    return record?.state === 'current' || record?.state === 'upgrading'
      ? { ...record, name }
      : undefined
  }

  /** What an import of this class alone stores: its sources, and then its part of the catalog. */
  objectsOf({ name, ...record }: ClassView): Exported[] {
    const sources = [...this.sources.values()].filter(({ key }) =>
      record.versions.some(({ hash }) => key.startsWith(SOURCES + hash))
    )
    return [
      ...sources,
      { key: `${RESERVED_PREFIX}classes`, ordered: true, value: { [name]: record } }
    ]
  }

  /** @throws CliError FILE_INVALID */
  async source(hash: string): Promise<string> {
    const source = await joined(hash, async (key) => this.sources.get(key))
    if (source !== undefined) return source
    throw new CliError(
      'FILE_INVALID',
      `the code with the hash ${hash} is missing, so nothing was changed`
    )
  }
}

/**
 * Whether a run with this state continues, or can be resumed
 * (sandbox/src/guest/workflows/formats.d.ts).
 */
function isUnfinished(value: unknown): boolean {
  const { state, cleanupError } = Object(value)
  return state === 'cancelled'
    ? cleanupError !== undefined
    : ['running', 'waiting', 'failed'].includes(state)
}

/**
 * The versions in a line. They may be malformed, because a file may be written by hand; the node
 * refuses those.
 */
export function versionsOf(object: Exported): readonly ({ readonly code?: string } | null)[] {
  return Array.isArray(object.versions) ? object.versions : [object]
}

/**
 * The source with this hash, or undefined if it is incomplete. A large one is stored in pieces, and
 * its own key holds their number.
 */
async function joined(
  hash: string,
  get: (key: string) => Promise<Exported | undefined>
): Promise<string | undefined> {
  const read = async (key: string): Promise<Value> => fromJson((await get(key))?.value ?? null)
  const first = await read(SOURCES + hash)
  const pieces: Uint8Array[] = []
  for (let at = 0; typeof first === 'number' && at < first; at++) {
    const piece = await read(`${SOURCES}${hash}/${at}`)
    if (!(piece instanceof Uint8Array)) return undefined
    pieces.push(piece)
  }
  const source = typeof first === 'string' ? first : Buffer.concat(pieces).toString()
  return sha256(source) === hash ? source : undefined
}

/** Undefined if the cluster has lost it. */
export function deployedSource(retries: Retries, hash: string): Promise<string | undefined> {
  return joined(hash, (key) => exported(retries, key, true))
}

/** The cluster's object under this key, as a line of an export. */
export async function exported(
  retries: Retries,
  key: string,
  ordered: boolean
): Promise<Exported | undefined> {
  const path = withQuery('/v1/export', { ordered, key })
  return (await retries.ask<{ objects: Exported[] }>({ method: 'GET', path, isExport: true })).body
    .objects[0]
}

/** What any client may know of an ordered object. Undefined if it is absent or damaged. */
export function inspected(retries: Retries, key: string): Promise<Inspection | undefined> {
  return retries
    .get<Inspection>(objectPath(key, '/inspect', true))
    .catch(unless('NOT_FOUND', 'STORAGE_FAILED'))
}

export async function deployedClasses(retries: Pick<Retries, 'ask'>): Promise<ClassView[]> {
  return (await retries.ask<ClassList>({ method: 'GET', path: '/v1/classes' })).body.classes
}

/**
 * The versions that instances get. During a canary, `percent` of them get the latest and the others
 * `stable`. A paused rollout gives out only `stable`.
 */
export function targetsOf(view: ClassView): VersionView[] {
  const latest = view.versions.at(-1) as VersionView
  const stable = view.versions.findLast(({ version }) => version === view.stable)
  if (stable !== undefined && view.isPaused) return [stable]
  return stable !== undefined && view.percent < 100 ? [stable, latest] : [latest]
}

/**
 * Whether the present class (`other`) gives the same code to the same share of its instances as the
 * saved class (`one`), so that nothing has to be deployed.
 */
export function hasSameCode(one: ClassView, other: ClassView | undefined): boolean {
  const codeOf = (view: ClassView) =>
    `${view.isPaused ? 100 : view.percent} ${targetsOf(view).map(({ hash }) => hash)}`
  // If a later rollout was paused, some instances still have its code.
  if (other?.isPaused && latestVersion(other) !== latestVersion(one)) return false
  return other !== undefined && other.state !== 'removing' && codeOf(one) === codeOf(other)
}

/**
 * Deploys the code that the classes had when they were saved. A rollout that was limited to a
 * percentage (a canary) gets that percentage again.
 */
export async function bringBackCode(
  saved: readonly ClassView[],
  contents: Contents,
  target: Target,
  retries: Retries
): Promise<void> {
  for (const view of saved) {
    const { name } = view
    const current = async () => (await deployedClasses(retries)).find((one) => one.name === name)
    while ((await current())?.state === 'removing') await setTimeout(POLL_MS)
    // The code of all saved versions is stored, because instances that were outdated at that time
    // still need theirs.
    for (const body of contents.objectsOf(view)) await retries.post('/v1/import', body)
    const now = await current()
    if (hasSameCode(view, now)) continue
    // The first target goes to all instances. A second one is the canary.
    for (const [at, { version, hash }] of targetsOf(view).entries()) {
      // If the cluster still has that version, a rollback is used instead of a deploy. A rollback
      // also marks the code that it replaces, so that no later rollback returns to that code.
      const isForAll = at === 0
      if (isForAll && now?.versions.find((one) => one.version === version)?.hash === hash) {
        const path = classPath(name, 'rollback')
        await retries.run(() => ask(target, { method: 'POST', path, body: { version } }))
        continue
      }
      const path = `${classPath(name)}?percent=${isForAll ? 100 : view.percent}`
      const body = { code: await contents.source(hash) }
      await retries.run(() => ask(target, { method: 'PUT', path, body }))
    }
  }
}

/**
 * Passes the lines on. If an instance's code has been deployed again as a later version, the
 * instance gets that version's number, so that it does not upgrade.
 */
export async function* renumbered(
  lines: AsyncIterable<Line>,
  classes: readonly ClassView[]
): AsyncGenerator<Line> {
  const targets = new Map(classes.map((view) => [view.name, targetsOf(view)]))
  for await (const line of lines) {
    const present = 'object' in line ? targets.get(classOf(line.key)) : undefined
    if (!('object' in line) || present === undefined) {
      yield line
      continue
    }
    const renumber = <T extends { readonly code?: string } | null>(version: T): T => {
      const stub = parseStub(version?.code)
      const now =
        stub && present.find(({ hash, version }) => hash === stub.hash && version > stub.version)
      return now === undefined ? version : { ...version, code: stubOf(now) }
    }
    const object = line.object as Exported
    const { versions } = object
    yield {
      ...line,
      object: Array.isArray(versions)
        ? { ...object, versions: versions.map(renumber) }
        : renumber(object)
    }
  }
}

/** Says what becomes of a class's code: `it goes from version 3 back to the code of version 2`. */
export function showCode(saved: ClassView, now: ClassView | undefined): string {
  if (hasSameCode(saved, now)) return 'its code stays'
  const share = targetsOf(saved).length > 1 ? `, at ${saved.percent} %` : ''
  const from =
    now === undefined || now.state === 'removing'
      ? 'comes back with'
      : `goes from version ${latestVersion(now)} back to`
  return `it ${from} the code of version ${targetsOf(saved).at(-1)?.version}${share}`
}
