// The scripts that run inside the interpreter. Each is a module of this folder with its imports, as one function
// (packages/model/src/link.ts).
import { linkScript } from '@halley/model'
import { readGuestFile } from './files.ts'

const scripts = new Map<string, string>()

/** @param name the path of the entry, without `.js` */
export function guestScript(name: string): string {
  const script = scripts.get(name) ?? load(`${name}.js`)
  scripts.set(name, script)
  return script
}

function load(entry: string): string {
  const text = readGuestFile(entry)
  // Some scripts are written as one function.
  return /^export default /m.test(text) ? linkScript(entry, readGuestFile) : text
}
