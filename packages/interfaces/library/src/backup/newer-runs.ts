// Finds the runs of workflows that release 0.3.0 cannot be trusted to continue, for `halley downgrade`. The rules by which the sandbox runs code
// have numbered revisions (dht/model/src/rules.ts). 0.3.0 knows only the first, and would replay any run's journal under it.
import { decodeBoxed, hasRunHandlers, PLAIN_VALUE_BYTES, parseStub, RULES, type Sibling } from '@halley/model'
import { recordsOnDisks } from '@halley/request-path'
import type { Storage } from '@halley/storage'
import { readNote } from '../driver/disk/notes.ts'
import { orderDisk } from '../driver/disk/order-disk.ts'
import { withStorage } from './folder.ts'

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
    const keys: string[] = []
    const dependence = new Map<string, boolean>()
    for (const [key, record] of recordsOnDisks([orderDisk(storage)])) {
      const instance = record?.siblings[0]
      const hash = parseStub(instance?.code?.source)?.hash
      const run = instance && newerRunIn(instance)
      if (run === undefined || hash === undefined) continue
      if (to === '0.4.0' && run.rules === RULES.standards) continue
      if (!dependence.has(hash)) dependence.set(hash, dependsOnRules(storage, hash))
      if (dependence.get(hash) || run.rules !== RULES.standards || run.cancellation !== undefined)
        keys.push(key)
    }
    return keys
  })
}

interface StoredRun {
  readonly state?: string
  readonly rules?: number
  readonly cancellation?: string
}

/** The state of the run, if the object is an unfinished run under later rules than the first. */
function newerRunIn({ code, state }: Sibling): StoredRun | undefined {
  if (state === undefined || !hasRunHandlers(code?.handlers)) return undefined
  const run = decodeBoxed(state, 'the state', PLAIN_VALUE_BYTES) as StoredRun
  const isUnfinished = run.state !== 'completed' && run.state !== 'cancelled'
  return isUnfinished && (run.rules ?? RULES.first) > RULES.first ? run : undefined
}

/** A node keeps a copy of each source that is in use (start/class-parts.ts). If one is missing, nothing is known about the code. */
function dependsOnRules(storage: Storage, hash: string): boolean {
  const code = readNote(storage, `class ${hash}`)
  return code === undefined || DEPENDS_ON_RULES.test(code) || BRANCHES.test(code)
}
