// Loads the QuickJS binary, checks its hash and adds the metering. The compiled module can be passed to worker threads.
import { createHash } from 'node:crypto'
import { setFlagsFromString } from 'node:v8'
import { readInterpreter } from './engine.ts'
import { RewriteError } from './errors.ts'
import { LAYOUT, type Layout } from './layout.ts'
import { type Rewritten, rewrite } from './rewrite.ts'
import { inSlices, type Sliced } from './slices.ts'

/**
 * One module serves all sandboxes of the process: it holds no state, and V8's optimised code is shared.
 *
 * @throws RewriteError UNRECOGNISED when the installed interpreter is not the pinned build
 */
export function meteredInterpreter(): Promise<WebAssembly.Module> {
  shared ??= rewritten()
  return shared
}

// A rejection is cached too.
let shared: Promise<WebAssembly.Module> | undefined

/**
 * V8 optimises a function of a module when it has executed about this many bytes of code. Its default is 13 million, which most functions
 * of the interpreter reach after 100,000 short handlers. Until then these take twice as long.
 */
const OPTIMISED_BYTES = 1_000_000

async function rewritten(): Promise<WebAssembly.Module> {
  // The flag applies to modules that are compiled after it is set.
  setFlagsFromString(`--wasm-tiering-budget=${OPTIMISED_BYTES}`)
  const { module } = await inSlices(rewritePinned(await readInterpreter(), LAYOUT))
  return module
}

/** Rewrites the binary if it is exactly the one that `layout` describes. */
export function* rewritePinned(binary: Uint8Array, layout: Layout): Sliced<Rewritten> {
  const sha256 = createHash('sha256').update(binary).digest('hex')
  if (sha256 !== layout.sha256) {
    throw new RewriteError(
      'UNRECOGNISED',
      `the interpreter's binary has SHA-256 ${sha256}, not ${layout.sha256}: after an update of its package, measure the layout again`
    )
  }
  return yield* rewrite(binary, layout)
}
