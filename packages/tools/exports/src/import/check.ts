// Checks every line of an import or a restore before the first one is stored, so that one that is
// refused changes nothing. The node checks the first lines, which also shows that this client may
// import. Of the others, it gets only those that are not plain (plain-lines.ts).

import { asJson, CliError, hasCode, type Retries, resumable } from '@halley/cli-kit'
import { bareKey, isClassName, isOrdered, orderedKey, RESERVED_PREFIX } from '@halley/model'
import {
  type Contents,
  classOf,
  deployedClasses,
  inspected,
  type Line,
  sourceHashOf
} from '../undo/classes.ts'
import { BATCH_OBJECTS, Batches, bodyOf, WINDOW_BYTES, windowsOf } from './batches.ts'
import { classesIfKnown, DRY_RUN } from './instances.ts'
import { isPlainLine } from './plain-lines.ts'
import {
  isRowsPart,
  type ObjectToStore,
  type Selection,
  type StoreOptions,
  skipThrough,
  withLocation
} from './store-objects.ts'

type Location = Omit<ObjectToStore, 'object'>

/**
 * @param contents is needed only after the last line, so reading the lines may fill it
 * @param options.after the objects up to this key are skipped
 * @throws CliError that names the first line that is refused, or the error of reading the lines
 */
export async function checkImport(
  lines: AsyncIterable<Line>,
  contents: Contents,
  retries: Retries,
  options: StoreOptions & Partial<Selection>
): Promise<void> {
  const batches = new Batches(options, DRY_RUN)
  const window: { readonly line: ObjectToStore; readonly json: Buffer }[] = []
  const checkWindow = async (): Promise<void> => {
    const sent = window.map(({ json }) => batches.send(json))
    batches.flush()
    const results = await Promise.all(sent)
    // A line that its batch has not confirmed is sent again alone, which yields its own error.
    const alone = window.splice(0).filter((_, at) => results[at]?.versions === undefined)
    if (alone.length < results.length) retries.answered()
    const errors = alone.map(({ line, json }) =>
      retries.post(DRY_RUN, asJson(json)).then(
        () => undefined,
        (error: unknown) => withLocation(error, line)
      )
    )
    for (const error of await Promise.all(errors)) if (error !== undefined) throw unchanged(error)
  }
  const order = new OrderCheck()
  let bytes = 0
  let mayBeClass: ((name: string) => boolean) | undefined
  let isFirstWindow = true
  try {
    for await (const line of skipThrough(options.after, order.objectsOf(lines))) {
      // After the first window, a plain line is checked only if it may be an instance of a class.
      if (!isFirstWindow && isPlainLine(line.object)) {
        const name = classOf(line.key)
        if (name === '') continue
        mayBeClass ??= await classNameTest(retries)
        if (!mayBeClass(name)) continue
      }
      const json = bodyOf(line.object)
      bytes += json.length
      window.push({ line, json })
      const isWindowFull = window.length >= BATCH_OBJECTS || bytes >= WINDOW_BYTES
      if (!isWindowFull) continue
      await checkWindow()
      bytes = 0
      isFirstWindow = false
    }
  } catch (error) {
    // The file lacks the key of --after.
    throw hasCode(error, 'KEY_ABSENT') && error.details.key === options.after
      ? unchanged(error)
      : error
  }
  const { sends } = order
  await order.finish(contents, retries)
  await checkWindow()
  try {
    await checkSends(sends, retries).catch(async (error: unknown) => {
      if (!hasCode(error, 'NOT_A_HOME') || !(await isPartial(contents, retries, options)))
        throw error
      // NOT_A_HOME says that the node lacks the permission to store the sends. A partial import
      // leaves out those that wait (sends.ts), so only the failed ones are checked again.
      await checkSends(
        sends.filter((send) => 'failure' in send),
        retries
      )
    })
  } catch (error) {
    throw unchanged(error)
  }
}

/** Without a majority the classes cannot be listed, so any name may be that of one. */
async function classNameTest(retries: Retries): Promise<(name: string) => boolean> {
  const classes = await classesIfKnown(retries)
  const names = new Set(classes?.map(({ name }) => name))
  return (name) => classes === undefined || names.has(name)
}

function unchanged(error: unknown): unknown {
  return resumable(error, 'nothing was changed')
}

async function checkSends(sends: readonly object[], retries: Retries): Promise<void> {
  for (const window of windowsOf(sends, BATCH_OBJECTS))
    await retries.post('/v1/sends', { sends: window, dryRun: true })
}

/**
 * Whether the import will store only a part of the ordered objects: keys are named, or --if-absent
 * will skip one that exists.
 */
async function isPartial(
  contents: Contents,
  retries: Retries,
  { keys = [], ifAbsent }: StoreOptions & Partial<Selection>
): Promise<boolean> {
  if (keys.length > 0) return true
  if (!ifAbsent) return false
  // The source of a class is an ordered object too.
  const hashes = (await deployedClasses(retries)).flatMap(({ versions }) =>
    versions.map(({ hash }) => hash)
  )
  if (contents.sources.keys().some((key) => hashes.includes(sourceHashOf(orderedKey(key)))))
    return true
  for (const key of contents.keys.values().filter(isOrdered).map(bareKey))
    if ((await inspected(retries, key))?.versions.length) return true
  return false
}

/**
 * Checks what the node cannot see in a single line: that the parts of an object's rows come in
 * order, and that no hand-written instance comes in the same file as its new class.
 */
class OrderCheck {
  readonly sends: object[] = []
  /**
   * The rows of a large object come in several lines, which share a `series` and count their `part`
   * from 0 (node/backups/src/rows.ts). For each object whose rows have begun, this has the
   * `SERIES PART` that has to come next.
   */
  readonly #expected = new Map<string, string>()
  /**
   * The first hand-written line for each name of a class. If the line is ordered, the name has the
   * prefix of ordered keys (`orderedKey`).
   */
  readonly #handWritten = new Map<string, Location>()

  /** Yields the objects among the lines, each after its check, and collects the sends. */
  async *objectsOf(lines: AsyncIterable<Line>): AsyncGenerator<ObjectToStore> {
    for await (const line of lines) {
      if ('send' in line) this.sends.push(line.send)
      if (!('object' in line)) continue
      this.#check(line)
      yield line
    }
  }

  #check({ object, ...location }: ObjectToStore): void {
    const { key } = location
    const { series, part, ordered } = object as Readonly<Record<string, unknown>>
    if (typeof part === 'number' && part > 0 && this.#expected.get(key) !== `${series} ${part}`)
      throw refusal(
        location,
        `earlier parts of the rows are missing: part ${part - 1} has to come before this one`
      )
    if (isRowsPart(object)) return void this.#expected.set(key, `${series} ${Number(part) + 1}`)
    this.#expected.delete(key)
    // A hand-written line that could become an instance has none of these fields (instances.ts).
    if ('owner' in object || 'versions' in object || 'code' in object) return
    const name = key.startsWith(RESERVED_PREFIX) ? '' : classOf(key)
    if (isClassName(name))
      this.#handWritten.getOrInsert(ordered === true ? orderedKey(name) : name, location)
  }

  /**
   * Refuses a hand-written line whose class is in this file, and not yet in the cluster. The node
   * turns such a line into an instance only if it has the class, and the file's classes may be
   * stored after the line.
   */
  async finish(contents: Contents, retries: Retries): Promise<void> {
    const deployed = contents.hasClasses ? await deployedClasses(retries) : []
    for (const [marked, location] of this.#handWritten) {
      const name = bareKey(marked)
      const isOfKind = contents.classNamed(name)?.ordered === isOrdered(marked)
      if (isOfKind && !deployed.some((view) => view.name === name))
        throw refusal(
          location,
          `the class ${name} comes with this file; import lines that were written by hand after it, from a file of their own`
        )
    }
  }
}

function refusal(location: Location, why: string): unknown {
  return unchanged(withLocation(new CliError('FILE_INVALID', why), location))
}
