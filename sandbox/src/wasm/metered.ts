// Loads the QuickJS binary, checks its hash and adds the metering. That takes a fifth of a second,
// so the bundled program does it when it is built, and has another version of this file that only
// reads the result (packages/tools/cli/bin/bundle.ts).
import { createHash } from 'node:crypto'
import { readInterpreter } from './engine.ts'
import { RewriteError } from './errors.ts'
import { LAYOUT, type Layout } from './layout.ts'
import { type Rewritten, rewrite } from './rewrite.ts'
import { inSlices, type Sliced } from './slices.ts'

export async function loadMetered(): Promise<Rewritten> {
  return inSlices(rewritePinned(await readInterpreter(), LAYOUT))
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
