// Reads `web-streams-polyfill` as text, for the interpreter. The console's build replaces this file
// by one that contains the text.
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'

/** The library as a CommonJS module. */
export function readStreamsLibrary(): string {
  const require = createRequire(import.meta.url)
  return readFileSync(require.resolve('web-streams-polyfill'), 'utf8')
}
