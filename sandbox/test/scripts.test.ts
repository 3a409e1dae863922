// The linker of guest code works on text, so esbuild, which parses it, checks that each script
// keeps its meaning.
import assert from 'node:assert/strict'
import { globSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { build, transform } from 'esbuild'
import { readGuestFile } from '../src/guest/files.ts'
import { linkScript } from '../src/link.ts'

const FOLDER = join(import.meta.dirname, '../src/guest')
const FILES = globSync('**/*.js', { cwd: FOLDER }).map((path) => path.replaceAll('\\', '/'))
const ENTRIES = FILES.filter((path) => /^export default /m.test(readGuestFile(path)))

/** The modules of a script, in the order in which the linker reads them. */
function modulesOf(entry: string): string[] {
  const paths: string[] = []
  linkScript(entry, (path) => readGuestFile(paths[paths.push(path) - 1]!))
  return paths
}

async function compact(code: string): Promise<string> {
  return (await transform(code, { minifyWhitespace: true })).code
}

test('a script has its modules in the order of their imports, each once, without comments', () => {
  const files: Record<string, string> = {
    'a/main.js':
      "// About.\r\nimport { log } from '../host.js'\r\nimport {\r\n  count,\r\n  next\r\n} from './count.js'\r\nimport '../first.js'\r\n\r\nnext()\r\nexport default { count, log }\r\n",
    'a/count.js':
      "import '../first.js'\n/**\n * @type {number}\n */\nexport let count = /** @type {1} */ (first)\nexport const next = () => count++\n",
    'first.js': "export const first = 'https://a'.length\n"
  }
  const script = linkScript('a/main.js', (path) => files[path]!)
  assert.deepEqual(new Function(`return ${script}`)()({ log: 'given' }), {
    count: 10,
    log: 'given'
  })
  assert.doesNotMatch(script, /About|@type/)
  assert.equal(new Function(`return ${linkScript('one.js', () => 'export default 1\n')}`)()(), 1)
})

test('linking removes nothing from a module but comments, imports and exports', async () => {
  for (const path of new Set(ENTRIES.flatMap(modulesOf))) {
    const text = readGuestFile(path)
    const linked = linkScript(path, (one) => (one === path ? text : ''))
    const body = text
      .replace(/^import [^']*'.*'$/gm, '')
      .replace(/^export (default )?/gm, (_, is) => (is ? 'return ' : ''))
    assert.equal(
      await compact(linked.replace(/^.*\n.*/, '() => {')),
      await compact(`() => {${body}}`),
      path
    )
  }
})

test('no top-level name of a script hides a global, or a name of another module', async () => {
  for (const entry of ENTRIES) {
    const { outputFiles } = await build({
      entryPoints: [join(FOLDER, entry)],
      bundle: true,
      format: 'esm',
      treeShaking: false,
      external: ['*/host.js'],
      write: false
    })
    // esbuild resolves such a conflict by adding a number to the name.
    const source = modulesOf(entry).map(readGuestFile).join()
    const numbered =
      outputFiles[0]!.text.match(
        /(?<=^(?:var|function|async function) (?:\{.*)?)\b[a-z]\w*\d\b/gim
      ) ?? []
    assert.deepEqual(
      numbered.filter((name) => !source.includes(name)),
      [],
      entry
    )
  }
})
