// What test files import in place of `node:test`, when they share a process (file-suite.ts).
//
// A suite has to declare its tests and hooks from its own function. Node does not document where
// they go if that function awaits an import, nor when it knows them all. So this module records
// what a file declares while it loads, and repeats it later in one synchronous step. At all other
// times, it passes each call on to `node:test`.
import { AsyncLocalStorage } from 'node:async_hooks'
import * as node from 'node:test'
import { fileURLToPath } from 'node:url'
import { getCallSites } from 'node:util'
import { compileFunction } from 'node:vm'

export { assert, mock, run, snapshot } from 'node:test'

type Declare = (...words: unknown[]) => unknown

interface Recording {
  readonly declarations: (() => unknown)[]
  /** The running functions of the suites that it declares. Each may be asynchronous. */
  readonly suites: Promise<unknown>[]
}

/** The file that is loading. */
let loading: Recording | undefined
/** The suite whose function is running. */
const inSuite = new AsyncLocalStorage<Recording>()

/**
 * Runs `load`, and returns a suite function that declares the same. If `load` has failed, that
 * function then throws its error.
 */
export async function recordFile(load: () => Promise<unknown>): Promise<() => void> {
  const outer = loading
  const recording: Recording = { declarations: [], suites: [] }
  loading = recording
  await record(recording, load)
  loading = outer
  return () => replay(recording)
}

async function record({ declarations, suites }: Recording, declare: () => unknown): Promise<void> {
  try {
    await declare()
  } catch (error) {
    // The hooks that were declared before the error still have to close what was opened.
    declarations.push(() => {
      throw error
    })
  }
  await Promise.all(suites)
}

/** The recording that takes a declaration now, if any. */
function current(): Recording | undefined {
  return loading && (inSuite.getStore() ?? loading)
}

/**
 * A file may load other files (test/features/open-network/features.test.ts). Their declarations
 * then join its own.
 */
function replay({ declarations }: Recording): void {
  const parent = current()
  if (parent) parent.declarations.push(...declarations)
  else for (const declare of declarations) declare()
}

/**
 * Wraps a function of `node:test`. While a file loads, a call is recorded for later. At other times
 * it is passed on.
 * @param prepare changes the arguments of a call that is recorded
 */
function recorded(
  declare: Declare,
  prepare = (words: unknown[], _parent: Recording) => words
): Declare {
  return (...words) => {
    const call = fromPlaceOfCaller(declare)
    const parent = current()
    if (parent === undefined) return call(words)
    const prepared = prepare(words, parent)
    parent.declarations.push(() => call(prepared))
    return Promise.resolve()
  }
}

/**
 * Node reports the caller of `test()` as the location of a test, which would be this module. So
 * this returns a function that calls `declare`, compiled with the name and line of the test file.
 */
function fromPlaceOfCaller(declare: Declare): (words: unknown[]) => unknown {
  const [_here, _recorded, caller] = getCallSites(3)
  const { scriptName = '', lineNumber = 1 } = caller ?? {}
  const filename = scriptName.startsWith('file:') ? fileURLToPath(scriptName) : scriptName
  const place = { filename, lineOffset: lineNumber - 1 }
  return compileFunction('return declare(...words)', ['declare', 'words'], place).bind(
    undefined,
    declare
  )
}

/**
 * Runs the function of a suite at once, as Node would, and replaces it by the replay of its
 * declarations.
 */
function recordSuite(words: unknown[], parent: Recording): unknown[] {
  if (words.some((word) => (word as node.TestOptions | undefined)?.skip)) return words
  return words.map((word) => {
    if (typeof word !== 'function') return word
    const recording: Recording = { declarations: [], suites: [] }
    parent.suites.push(inSuite.run(recording, record, recording, word as () => unknown))
    return () => replay(recording)
  })
}

export const before = recorded(node.before as Declare) as typeof node.before
export const after = recorded(node.after as Declare) as typeof node.after
export const beforeEach = recorded(node.beforeEach as Declare) as typeof node.beforeEach
export const afterEach = recorded(node.afterEach as Declare) as typeof node.afterEach

export const describe = Object.assign(recorded(node.describe as Declare, recordSuite), {
  skip: recorded(node.describe.skip as Declare),
  todo: recorded(node.describe.todo as Declare, recordSuite)
}) as typeof node.describe

export const test = Object.assign(recorded(node.test as Declare), {
  skip: recorded(node.test.skip as Declare),
  todo: recorded(node.test.todo as Declare)
}) as typeof node.test

export { describe as suite, test as default, test as it }
