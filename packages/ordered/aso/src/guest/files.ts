// Reads the guest code of this folder as text. It becomes part of bundles, and runs in the sandbox.
// The console's build replaces this file by one that contains the texts.
import { readFileSync } from 'node:fs'

const FOLDER = new URL('./', import.meta.url)

export function readGuestFile(path: string): string {
  return readFileSync(new URL(path, FOLDER), 'utf8')
}
