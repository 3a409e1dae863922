// The metered interpreter that all sandboxes of a process share. The compiled module can be passed
// to worker threads.
import { loadMetered } from './metered.ts'

/**
 * One module serves all sandboxes of the process: it holds no state, and V8's optimised code is
 * shared.
 *
 * @throws RewriteError UNRECOGNISED when the installed interpreter is not the pinned build
 */
export function meteredInterpreter(): Promise<WebAssembly.Module> {
  shared ??= loadMetered().then(({ module }) => module)
  return shared
}

// A rejection is cached too.
let shared: Promise<WebAssembly.Module> | undefined
