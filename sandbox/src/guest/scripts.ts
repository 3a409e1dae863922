// The scripts that run inside the interpreter. Each is a module of this folder with its imports, as one function
// (packages/dht/model/src/link.ts).
import { linkScript } from '@halley/model'
import { readGuestFile } from './files.ts'

const scripts = new Map<string, string>()

/** @param name the path of the entry, without `.js` */
export function guestScript(name: string): string {
  const script = scripts.get(name) ?? linkScript(`${name}.js`, readGuestFile)
  scripts.set(name, script)
  return script
}
