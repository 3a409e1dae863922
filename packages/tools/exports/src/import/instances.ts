// Brings the classes of imported instances and runs along, and warns of lines that will not work as
// such. The node sees one line at a time, so it cannot tell whether their code is still to come.
// An exported object names its owning node as `owner`. A line without one counts as hand-written,
// and the node makes it an instance if its key is a class's.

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
 * @param warn is told of the first object of each class that leaves an id which no call can use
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
      // If the file has the class too, it is the state of a cluster, and its objects come back
      // unchecked, as they were.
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

/** Bounds the memory for an endless pipe. A repetition of a later key goes unnoticed. */
const REMEMBERED_KEYS = 1_000_000

/**
 * Passes the lines on, and then warns of hand-written ones that may not do what their author
 * expects: they repeat a key, are in the other key space than the instances of their class, or have
 * nested values, whose declared types the node does not know.
 */
export async function* noticingMistakes(
  lines: AsyncIterable<Line>,
  retries: Retries,
  warn: (text: string) => void
): AsyncGenerator<Line> {
  // For each class name, which keeps the prefix of ordered keys if the line is ordered: one key,
  // and a field with nested values.
  const samples = new Map<string, string>()
  const nested = new Map<string, string>()
  const seen = new Set<string>()
  let repeats = 0
  let firstRepeat = ''
  for await (const line of lines) {
    if ('object' in line && 'value' in line.object && !('owner' in line.object)) {
      const key = markedKeyOf(line.object)
      if (seen.has(key) && repeats++ === 0) firstRepeat = `line ${line.line} (${line.key})`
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
  for (const { name, ordered } of samples.size === 0 ? [] : await classesIfAvailable(retries)) {
    const [inOwnSpace, inOtherSpace] = ordered ? [orderedKey(name), name] : [name, orderedKey(name)]
    const [field, key] = [nested.get(inOwnSpace), samples.get(inOtherSpace)]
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
export function classesIfAvailable(retries: Retries): Promise<ClassView[]> {
  return deployedClasses({ ask: retries.askAtMostOnce.bind(retries) }).catch((error: unknown) => {
    if (!isTransient(error)) throw error
    return []
  })
}

/** Why the object would not work under the key of an instance of this class. */
async function obstacleOf(
  { key, object }: ObjectToStore,
  { name, ordered, isWorkflow, versions }: ClassView,
  retries: Retries
): Promise<string | undefined> {
  if (ordered !== ((object as Exported).ordered === true)) return undefined
  const [stub] = stubsOf(object as Exported)
  if (stub !== undefined) {
    // An instance gets the present code, but a run keeps its own.
    if (!isWorkflow || versions.some(({ hash }) => hash === stub.hash)) return undefined
    if ((await deployedSource(retries, stub.hash)) !== undefined) return undefined
    return 'the code of this run is neither in the cluster nor in the file. Name its key with the whole export'
  }
  // The node makes an instance of a version without an owner.
  if (!versionsOf(object as Exported).every((version) => 'owner' in { ...version }))
    return undefined
  const present = await exported(retries, key, ordered)
  if (present !== undefined && stubsOf(present).length === 0) return undefined
  return `this object blocks an instance of ${name}. Import it without "owner" to make it that instance`
}

function stubsOf(object: Exported) {
  return versionsOf(object).flatMap((version) => parseStub(version?.code) ?? [])
}
