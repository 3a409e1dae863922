// Lets the node check every line of an import or a restore before the first one is stored, so that one that is refused changes nothing.

import { CliError, hasCode, type Retries, resumable } from '@halley/cli-kit'
import { bareKey, isOrdered, orderedKey, RESERVED_PREFIX } from '@halley/model'
import {
  type Contents,
  classOf,
  deployedClasses,
  inspected,
  type Line,
  sourceHashOf
} from '../undo/classes.ts'
import { Batches, windowsOf } from './batches.ts'
import { DRY_RUN } from './instances.ts'
import {
  isRowsPart,
  type ObjectToStore,
  type Selection,
  type StoreOptions,
  skipThrough,
  withLocation
} from './store-objects.ts'

/** Lines in flight. */
const WINDOW = 128

/**
 * @param after the objects up to this key are skipped
 * @throws CliError that names the first line that is refused
 */
export async function checkImport(
  lines: AsyncIterable<Line>,
  contents: Contents,
  retries: Retries,
  options: StoreOptions & Partial<Selection>
): Promise<void> {
  const batches = new Batches(options, DRY_RUN)
  const checkOne = async (line: ObjectToStore): Promise<void> => {
    if ((await batches.send(line.object))?.versions !== undefined) return retries.answered()
    await retries.post(DRY_RUN, line.object).catch((error: unknown) => {
      throw withLocation(error, line)
    })
  }
  const sends: object[] = []
  const objects = objectsOf(lines, sends, await checkOfOrder(contents, retries))
  try {
    for await (const window of windowsOf(skipThrough(options.after, objects), WINDOW, ({ object }) => object))
      for (const result of await Promise.allSettled(window.map(checkOne)))
        if (result.status === 'rejected') throw result.reason
    await checkSends(sends, retries).catch(async (error: unknown) => {
      if (!hasCode(error, 'NOT_A_HOME') || !(await isPartial(contents, retries, options))) throw error
      // A partial import leaves out the sends that wait (sends.ts), so it needs no permission for them.
      await checkSends(
        sends.filter((send) => 'failure' in send),
        retries
      )
    })
  } catch (error) {
    throw resumable(error, 'nothing was changed')
  }
}

async function checkSends(sends: readonly object[], retries: Retries): Promise<void> {
  for await (const window of windowsOf(sends, WINDOW))
    await retries.post('/v1/sends', { sends: window, dryRun: true })
}

/** Whether keys are named, or --if-absent will skip an ordered object. */
async function isPartial(
  contents: Contents,
  retries: Retries,
  { keys = [], ifAbsent }: StoreOptions & Partial<Selection>
): Promise<boolean> {
  if (keys.length > 0) return true
  if (!ifAbsent) return false
  // The source of a class is an ordered object too.
  const hashes = (await deployedClasses(retries)).flatMap(({ versions }) => versions.map(({ hash }) => hash))
  if (contents.sources.keys().some((key) => hashes.includes(sourceHashOf(orderedKey(key))))) return true
  for (const key of contents.keys.values().filter(isOrdered).map(bareKey))
    if ((await inspected(retries, key))?.versions.length) return true
  return false
}

/** Yields the objects among the lines, each after its check, and adds the sends to `sends`. */
async function* objectsOf(
  lines: AsyncIterable<Line>,
  sends: object[],
  check: (line: ObjectToStore) => void
): AsyncGenerator<ObjectToStore> {
  for await (const line of lines) {
    if ('send' in line) sends.push(line.send)
    if (!('object' in line)) continue
    check(line)
    yield line
  }
}

/** Returns a check of what the node cannot see in a single line. */
async function checkOfOrder(contents: Contents, retries: Retries): Promise<(line: ObjectToStore) => void> {
  const deployed = contents.hasClasses ? await deployedClasses(retries) : []
  /** For each object whose rows have begun: the part that has to come next. */
  const expected = new Map<string, string>()
  return (line) => {
    const { key, object } = line
    const refuse = (why: string) => withLocation(new CliError('FILE_INVALID', why), line)
    const { series, part } = object as { readonly series?: unknown; readonly part?: unknown }
    if (typeof part === 'number' && part > 0 && expected.get(key) !== `${series} ${part}`)
      throw refuse(`earlier parts of the rows are missing: part ${part - 1} has to come before this one`)
    if (isRowsPart(object)) return void expected.set(key, `${series} ${Number(part) + 1}`)
    expected.delete(key)
    const name = key.startsWith(RESERVED_PREFIX) ? '' : classOf(key)
    const isHandWritten = !('owner' in object || 'versions' in object || 'code' in object)
    // The node makes an instance of a hand-written line only if it has the class, and the file's classes may be stored later.
    const isOfKind = contents.classNamed(name)?.ordered === ('ordered' in object && object.ordered === true)
    if (isHandWritten && isOfKind && !deployed.some((view) => view.name === name))
      throw refuse(
        `the class ${name} comes with this file; import lines that were written by hand after it, from a file of their own`
      )
  }
}
