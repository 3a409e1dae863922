// Finds the runs of workflows that an earlier release cannot be trusted to continue, for `halley downgrade`. The rules by which the sandbox runs code
// have numbered revisions (dht/model/src/rules.ts). 0.3.0 knows only the first, and would replay any run's journal under it.
import { changesIgnoredBefore06, classesChangedBefore06, type NewerClass } from '@halley/classes'
import { decodeBoxed, getOrInsert, hasRunHandlers, PLAIN_VALUE_BYTES, parseStub, RULES } from '@halley/model'
import type { Storage } from '@halley/storage'
import { readNote } from '../driver/disk/notes.ts'
import { orderDisk } from '../driver/disk/order-disk.ts'
import { logReaders, withStorage } from './folder.ts'

/**
 * Matches code that behaves differently under the first and the second rules: it uses streams, child runs or locales, or may catch a
 * `DOMException` or an invalid progress. Other code behaves the same under both, unless it matches BRANCHES or its run is cancelled.
 */
const DEPENDS_ON_RULES =
  /^\/\/ halley globals: .*\bstreams\b|\b(?:DOMException|AbortSignal|AbortController|atob|btoa|structuredClone|crypto|localeCompare|toLocale\w+)\b|\b(?:workflow|progress)\(/m

/**
 * Matches code that may run concurrent branches: it has a promise, a callback or a second async function of the author's
 * (ordered/aso/src/workflows/marked/marks.ts), or may wait for several signals. Random numbers count too, because their seeds depend on whether
 * the timer of a lost race fires.
 */
const BRANCHES =
  /\b__halley\.(?:promise\(|callback\(|(?:call|frame)\((?![01][,)]))|\.receive\([^"]|\bMath\.random\b/

/**
 * The keys of such runs in the data folder of a stopped node. Runs that have failed count, because they may be resumed.
 * @param to with 0.4.0, only the runs that this release pauses
 * @throws HalleyError FOLDER_IN_USE, DAMAGED, …
 */
export function findNewerRuns(folder: string, to: '0.3.0' | '0.4.0' = '0.3.0'): Promise<string[]> {
  return withStorage(folder, (storage) => {
    const dependsOnRules = testOfCode(storage, (code) => DEPENDS_ON_RULES.test(code) || BRANCHES.test(code))
    return runsIn(storage, ({ state, rules = RULES.first, cancellation }, hash) => {
      if (state === 'completed' || state === 'cancelled') return false
      if (rules !== RULES.standards) return rules > RULES.standards
      return to === '0.3.0' && (cancellation !== undefined || dependsOnRules(hash))
    })
  })
}

/**
 * What releases before 0.6.0 would run differently, in the data folder of a stopped node: they treat listeners and signals in their own way, whichever
 * release has compiled the code. `runs` has the keys of the runs that have not ended, and that may fail or hang there.
 * @throws HalleyError FOLDER_IN_USE, DAMAGED, …
 */
export function findNewerMeanings(folder: string): Promise<{
  /** The classes that would run differently. */
  classes: NewerClass[]
  /** The keys of the runs that have not ended, and that may fail or hang. */
  runs: string[]
}> {
  return withStorage(folder, async (storage) => {
    const isChanged = testOfCode(storage, (code) => changesIgnoredBefore06(code).length > 0)
    return {
      classes: classesChangedBefore06((name) => readNote(storage, `class ${name}`)),
      runs: await runsIn(
        storage,
        ({ endedAt, retry }, hash) => endedAt === undefined && (Array.isArray(retry) || isChanged(hash))
      )
    }
  })
}

/** sandbox/src/guest/workflows/formats.d.ts explains the fields. */
interface StoredRun {
  readonly state?: string
  readonly rules?: number
  readonly cancellation?: string
  readonly endedAt?: number
  /** Releases before 0.6.0 know only a single step. */
  readonly retry?: number | number[]
}

/** The keys of the wanted runs. @param isWanted gets the hash of the run's code */
async function runsIn(
  storage: Storage,
  isWanted: (run: StoredRun, hash: string) => boolean
): Promise<string[]> {
  const { recordsOnDisks } = await logReaders()
  const keys: string[] = []
  for (const [key, record] of recordsOnDisks([orderDisk(storage)])) {
    const { code, state } = record?.siblings[0] ?? {}
    const hash = parseStub(code?.source)?.hash
    if (hash === undefined || state === undefined || !hasRunHandlers(code?.handlers)) continue
    if (isWanted(decodeBoxed(state, 'the state', PLAIN_VALUE_BYTES) as StoredRun, hash)) keys.push(key)
  }
  return keys
}

/** Tests code by its hash, once. A node keeps a copy of each source that is in use (start/class-parts.ts). If one is missing, it may have anything. */
function testOfCode(storage: Storage, test: (code: string) => boolean): (hash: string) => boolean {
  const results = new Map<string, boolean>()
  return (hash) =>
    getOrInsert(results, hash, () => {
      const code = readNote(storage, `class ${hash}`)
      return code === undefined || test(code)
    })
}
