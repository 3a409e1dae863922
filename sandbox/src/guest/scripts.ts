// Builds the scripts that run inside the interpreter. Each script is a module of this folder,
// linked with its imports into the source of one function (sandbox/src/link.ts).
import { linkScript } from '../link.ts'
import { readGuestFile } from './files.ts'

const scripts = new Map<string, string>()

/** @param name the path of the entry, without `.js` */
export function guestScript(name: string): string {
  const script = scripts.get(name) ?? linkScript(`${name}.js`, readGuestFile)
  scripts.set(name, script)
  return script
}
