// Prepares the import of instances and runs. If the cluster lacks their code, it is imported from
// the file too. This file also warns of lines that will not work as instances. The node cannot do
// either, because it sees one line at a time, and cannot tell whether the code is still to come.
//
// An exported object has the field `owner`: the account that it is charged to, usually the node
// through which it was put. A line without `owner` counts as hand-written, and the node makes it an
// instance if its key is CLASS/ID for a class that it has.

import { isTransient, plural, type Retries } from '@halley/cli-kit'
import { bareKey, isOrdered, isPlainObject, orderedKey, parseStub } from '@halley/model'
import type { ClassView } from 'halley'
import {
  Contents,
  classOf,
  deployedClasses,
  deployedSource,
  type Exported,
  exported,
  type Line,
  markedKeyOf,
  versionsOf
} from '../undo/classes.ts'
import {
  CLASSES,
  isRowsPart,
  type ObjectToStore,
  type Read,
  type Selection
} from './store-objects.ts'

export const DRY_RUN = '/v1/import?dryRun=true'

/**
 * Checks the instances of an import. If only some keys are imported, the cluster may lack versions
 * of their classes. The returned function stores those from the file, and nothing changes until it
 * is called.
 * @param warn called at most once for each class, if an object would have the key of an instance or
 *   a run, but not work as one
 * @throws CliError if a class cannot be added
 */
export async function prepareInstances(
  read: Read,
  selection: Selection,
  contents: Contents,
  retries: Retries,
  warn: (text: string) => void
): Promise<() => Promise<void>> {
  const deployed = new Map((await classesFor(contents, retries)).map((view) => [view.name, view]))
  // `lacking` names the classes whose imported instances have code that is not deployed. An import
  // of named keys does not include the file's classes, so those are read separately (`whole`), and
  // `added` are the objects that store the lacking ones.
  const lacking = [...contents.hashes].flatMap(([name, hashes]) =>
    hashes.isSubsetOf(new Set(deployed.get(name)?.versions.map(({ hash }) => hash))) ? [] : name
  )
  const whole =
    selection.keys.length > 0 && lacking.length > 0 ? await Contents.of(read(CLASSES)) : undefined
  const added = lacking.flatMap((name) => {
    const view = whole?.classNamed(name)
    return whole && view ? whole.objectsOf(view) : []
  })
  const send = async (path: string): Promise<void> => {
    for (const body of added) await retries.post(path, body)
  }
  await send(DRY_RUN)
  if (contents.keys.values().some((key) => deployed.has(classOf(bareKey(key)))))
    for await (const line of read(selection)) {
      if (!('object' in line) || isRowsPart(line.object)) continue
      const view = deployed.get(classOf(line.key))
      // A file that has the class too is the export of a whole cluster. Its objects come back as
      // they were, so they are not checked.
      if (
        view === undefined ||
        view.state === 'removing' ||
        (whole ?? contents).classNamed(view.name)
      )
        continue
      const why = await obstacleOf(line, view, retries)
      if (why === undefined) continue
      warn(`${line.key}: ${why}`)
      // One warning for each class is enough.
      deployed.delete(view.name)
    }
  return () => send('/v1/import')
}

/**
 * The most keys that are remembered to find repeated ones. It bounds the memory for an endless
 * pipe. A repetition of a later key goes unnoticed.
 */
const REMEMBERED_KEYS = 1_000_000

/**
 * Passes the lines on. At the end it warns of hand-written lines that may not do what their author
 * expects:
 * - they repeat a key;
 * - they are ordered and their class is not, or the reverse, so they are no instances;
 * - they have nested values, whose declared types the node does not check.
 */
export async function* noticingMistakes(
  lines: AsyncIterable<Line>,
  retries: Retries,
  warn: (text: string) => void
): AsyncGenerator<Line> {
  // Both maps go by the name of a class, with the prefix of ordered keys if the line is ordered.
  // `samples` has the key of one line, and `nested` a field with nested values.
  const samples = new Map<string, string>()
  const nested = new Map<string, string>()
  const seen = new Set<string>()
  let repeats = 0
  let firstRepeat = ''
  for await (const line of lines) {
    if ('object' in line && 'value' in line.object && !('owner' in line.object)) {
      const key = markedKeyOf(line.object)
      if (seen.has(key)) {
        repeats++
        firstRepeat ||= `line ${line.line} (${line.key})`
      }
      if (seen.size < REMEMBERED_KEYS) seen.add(key)
      if (classOf(line.key) !== '') samples.set(classOf(key), line.key)
      const field = classOf(line.key) && nestedField(line.object.value)
      if (field) nested.set(classOf(key), field)
    }
    yield line
  }
  if (repeats > 0)
    warn(
      `an earlier key is repeated in ${plural(repeats, 'line')}, first in ${firstRepeat}; only one object for each key is kept`
    )
  if (samples.size === 0) return
  for (const { name, ordered } of await classesIfAvailable(retries)) {
    const [inOwnSpace, inOtherSpace] = ordered ? [orderedKey(name), name] : [name, orderedKey(name)]
    const field = nested.get(inOwnSpace)
    const key = samples.get(inOtherSpace)
    if (field !== undefined)
      warn(
        `the types inside fields of ${name}, such as ${field}, are not checked; to check them, load through a method with "halley call --each"`
      )
    const advice = ordered ? 'add "ordered": true' : 'leave out "ordered"'
    if (key !== undefined)
      warn(`${key} is stored as a plain object; for an instance of ${name}, ${advice}`)
  }
}

/**
 * The first field that contains further values. A date or bytes in their JSON form contain none.
 */
function nestedField(state: unknown): string | undefined {
  const hasParts = (value: unknown): boolean => {
    if (!isPlainObject(value)) return Array.isArray(value) && value.length > 0
    // The JSON form of a Map, a Set or a Date is {"$object": [TYPE, CONTENT]}.
    if (Array.isArray(value.$object)) return hasParts(value.$object[1])
    return Object.keys(value).some((name) => !name.startsWith('$'))
  }
  return isPlainObject(state)
    ? Object.keys(state).find((field) => hasParts(state[field]))
    : undefined
}

/** The deployed classes, if the objects may concern any. */
async function classesFor({ keys, hashes }: Contents, retries: Retries): Promise<ClassView[]> {
  if (keys.values().every((key) => classOf(key) === '')) return []
  if (hashes.size > 0 || keys.values().some(isOrdered)) return deployedClasses(retries)
  return classesIfAvailable(retries)
}

/** Listing the classes needs a majority, and an import of always-writable objects must not. */
export async function classesIfAvailable(retries: Retries): Promise<ClassView[]> {
  return (await classesIfKnown(retries)) ?? []
}

/** The deployed classes, or undefined if they cannot be listed at the moment. */
export function classesIfKnown(retries: Retries): Promise<ClassView[] | undefined> {
  return deployedClasses({ ask: retries.askAtMostOnce.bind(retries) }).catch((error: unknown) => {
    if (!isTransient(error)) throw error
    return undefined
  })
}

/** Why the object would not work under the key of an instance of this class. */
async function obstacleOf(
  { key, object }: ObjectToStore,
  { name, ordered, isWorkflow, versions }: ClassView,
  retries: Retries
): Promise<string | undefined> {
  // An object of the other kind is in another key space, and so is in nobody's way.
  if (ordered !== ((object as Exported).ordered === true)) return undefined
  const [stub] = stubsOf(object as Exported)
  if (stub !== undefined) {
    // An instance gets the present code, but a run keeps its own.
    if (!isWorkflow || versions.some(({ hash }) => hash === stub.hash)) return undefined
    if ((await deployedSource(retries, stub.hash)) !== undefined) return undefined
    return 'the code of this run is neither in the cluster nor in the file. Name its key with the whole export'
  }
  // A line without `owner` is hand-written, and the node makes it an instance.
  if (!versionsOf(object as Exported).every((version) => 'owner' in { ...version }))
    return undefined
  // The line is an exported object that is no instance. If the cluster has such an object under the
  // key already, the import makes nothing worse.
  const present = await exported(retries, key, ordered)
  if (present !== undefined && stubsOf(present).length === 0) return undefined
  return `this object blocks an instance of ${name}. Import it without "owner" to make it that instance`
}

/**
 * The stubs in an object's versions. A stub is what an instance has as its code: it only names a
 * version of its class.
 */
function stubsOf(object: Exported) {
  return versionsOf(object).flatMap((version) => parseStub(version?.code) ?? [])
}
