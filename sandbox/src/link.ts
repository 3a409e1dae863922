// Joins modules of guest code, which runs inside the sandbox, into one script. The interpreter
// cannot import, and a bundler would rewrite the code, and so change the instructions that handlers
// pay for. Here the text stays as it is, apart from its comments:
//
//   import { log } from './host.js'               (fromHost) => {
//   import { quoted } from './text.js'            'use strict'; const { log } = fromHost
//                                                 const quoted = …      (text.js, without `export`)
//   const print = (line) => log(quoted(line))     const print = (line) => log(quoted(line))
//   export default { print }                      return { print }
//                                                 }
//
// So guest code follows three rules, which sandbox/test/scripts.test.ts checks:
//
// 1. Imports are named, and not renamed. Exports are declarations, and only the entry has a default
//    export.
// 2. The modules of a script share one scope, so their top-level names differ from each other, and
//    from the globals that they use.
// 3. `host.js` exists only as a declaration. What is imported from it comes from the script's
//    argument.

const COMMENT = /^ *\/\/.*|\/\*\*[\s\S]*?\*\//gm
const EMPTY_LINE = /^ *\n/gm
const IMPORT = /^import (?:\{([^}]*)\} from )?'([^']+)'\n/gm

/**
 * The source of a function that runs the entry and its imports, and returns the entry's default
 * export.
 * @param read returns the text of a module. Its path, like `entry`, is relative to the folder of
 *   the guest code
 */
export function linkScript(entry: string, read: (path: string) => string): string {
  const given = new Set<string>()
  const seen = new Set<string>()
  const bodies: string[] = []
  const add = (path: string): void => {
    if (seen.has(path)) return
    seen.add(path)
    const text = read(path).replaceAll('\r\n', '\n').replace(COMMENT, '').replace(EMPTY_LINE, '')
    for (const [, names = '', specifier = ''] of text.matchAll(IMPORT)) {
      if (specifier.endsWith('/host.js'))
        for (const name of names.split(',')) given.add(name.trim())
      else add(new URL(specifier, `file:///${path}`).pathname.slice(1))
    }
    bodies.push(text.replace(IMPORT, ''))
  }
  add(entry)
  const body = bodies
    .join('')
    .replace(/^export default /m, 'return ')
    .replace(/^export /gm, '')
  const imports = given.size === 0 ? '' : `const { ${[...given].join(', ')} } = fromHost`
  return `(fromHost) => {\n'use strict'; ${imports}\n${body}}`
}
