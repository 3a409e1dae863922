// Replaces and deletes the objects of an undo, without overwriting a write that was acknowledged
// meanwhile. The hold (hold.ts) stops neither deletions nor objects without a class. So each
// replacement has a condition: an instance must not have been deleted since the start of the undo,
// and any other object must not have changed.
//
// An undo returns objects to their state in an earlier export. The plan says which keys go back,
// `contents` what the export has, and the hold keeps calls from their classes meanwhile. An object
// that goes back and is not in the export is deleted.
import { hasCode, objectPath, Retries, type Terminal, unless, withQuery } from '@halley/cli-kit'
import { wallMs } from '@halley/clock'
import { bareKey, isOrdered, isOwned } from '@halley/model'
import type { Inspection } from 'halley'
import {
  isRowsPart,
  type Outcome,
  type StoreOptions,
  storeObjects
} from '../import/store-objects.ts'
import { type Contents, deployedClasses, type Line, markedKeyOf, renumbered } from './classes.ts'
import type { Plan } from './plan.ts'
import { instancesOf, isInstanceOf } from './scope.ts'

/**
 * The `ifMatch` of each key, which is marked with its prefix (`orderedKey`) if it is ordered: a
 * context, `*` for any, or null for an object that is absent.
 */
type Contexts = ReadonlyMap<string, string | null>

type Versions = Inspection['versions']

/** Objects that are inspected or deleted at the same time. */
const CONCURRENCY = 64

/** The lifetime of the plain value by which `erase` replaces an object before it deletes it. */
const ERASED_MS = 600_000

/**
 * Reads the condition under which each of the plan's `keys` is replaced. An owned key needs none,
 * because an import only adds to its entries.
 */
export async function contextsOf({ keys, present }: Plan, retries: Retries): Promise<Contexts> {
  const contexts = new Map<string, string | null>()
  await forEach([...keys], async (key) => {
    if (isOwned(key)) return
    const path = objectPath(bareKey(key), '/inspect', isOrdered(key))
    const reply = await retries.ask({ method: 'GET', path }).catch((error: unknown) => {
      if (hasCode(error, 'NOT_FOUND', 'STORAGE_FAILED')) return error.code
      throw error
    })
    // A damaged object is replaced without a condition, which may be its repair.
    if (reply === 'STORAGE_FAILED') return
    const exists = typeof reply === 'object' && (reply.body.versions as Versions).some(isLive)
    // An object without a class must keep its present context, or stay absent (null). An instance
    // must only still exist (`*`). An absent instance gets no condition, because the hold keeps
    // calls from creating it.
    if (!present.some((view) => isInstanceOf(view, key)))
      contexts.set(key, exists ? (reply.context as string) : null)
    else if (exists) contexts.set(key, '*')
  })
  return contexts
}

/** An inspection also lists deleted and expired versions, for which no context matches. */
function isLive({ kind, expiresAt = Number.POSITIVE_INFINITY }: Versions[number]): boolean {
  return kind !== 'tombstone' && expiresAt > wallMs()
}

/**
 * Deletes the objects that go back and are not in the export, and stores the others. Resolves to
 * the keys that it has left alone, because they no longer meet their condition. Ordered keys have
 * their prefix.
 */
export async function replaceObjects(
  lines: AsyncIterable<Line>,
  plan: Plan,
  contents: Contents,
  { contexts, ...options }: StoreOptions & { readonly contexts: Contexts },
  terminal: Terminal
): Promise<Set<string>> {
  const retries = new Retries(options, terminal)
  const deployed = await deployedClasses(retries)
  // The candidates for deletion: the keys that an import has created, the senders whose sends have
  // to be cancelled, and all present instances of the classes that go back.
  const newer = new Set([...plan.absent, ...plan.books.senders])
  // A call that began before the hold may have created an instance since the plan.
  for (const view of deployed.filter(({ name }) =>
    plan.classes.some(({ view }) => view.name === name)
  ))
    for (const key of (await instancesOf(view, retries)).versions.keys()) newer.add(key)
  const gone = [...newer].filter((key) => plan.goesBack(key) && !contents.keys.has(key))
  const kept = new Set<string>()
  await forEach(gone, async (key) => {
    // `*` only demands that the object still exists, which does not matter for its deletion.
    const context = contexts.get(key)
    if (!(await erase(key, context === '*' ? undefined : context, retries))) kept.add(key)
  })
  if (!contents.keys.values().some(plan.goesBack)) return kept

  const instances = new Set(plan.classes.flatMap(({ scope }) => scope.existing))
  const conditionOf = (key: string) => (instances.has(key) ? '*' : contexts.get(key))
  async function* conditional(): AsyncGenerator<Line> {
    for await (const line of renumbered(lines, deployed))
      yield 'object' in line && !isRowsPart(line.object)
        ? { ...line, object: { ...line.object, ifMatch: conditionOf(markedKeyOf(line.object)) } }
        : line
  }
  const onOutcome = (object: object, outcome: Outcome): void => {
    if (outcome === 'kept') kept.add(markedKeyOf(object))
  }
  const silent = { ...terminal, out() {} }
  await storeObjects(
    conditional(),
    { ...options, keys: [], isPartial: true, whileHeld: true, onOutcome },
    silent
  )
  return kept
}

/**
 * Deletes an object without running onDelete, which could refuse or send. It first becomes a plain
 * value, which expires if the command is killed.
 * @returns false if it does not meet `ifMatch`
 */
async function erase(
  marked: string,
  ifMatch: string | null | undefined,
  retries: Retries
): Promise<boolean> {
  const [key, ordered] = [bareKey(marked), isOrdered(marked)]
  const expiresAt = Math.round(wallMs()) + ERASED_MS
  const body = { key, ...(ordered && { ordered }), value: null, expiresAt, ifMatch }
  const stored = await retries
    .post('/v1/import?whileHeld=true', body)
    .catch(unless('PRECONDITION_FAILED'))
  if (stored === undefined) return false
  // The delete must not remove a write that has followed the plain value.
  const condition = ifMatch === undefined ? {} : { ifMatch: String(stored.context) }
  const path = withQuery(objectPath(key, '', ordered), condition)
  await retries.ask({ method: 'DELETE', path }).catch(unless('NOT_FOUND', 'PRECONDITION_FAILED'))
  return true
}

async function forEach(
  keys: readonly string[],
  work: (key: string) => Promise<void>
): Promise<void> {
  for (let at = 0; at < keys.length; at += CONCURRENCY)
    await Promise.all(keys.slice(at, at + CONCURRENCY).map(work))
}
