// The manual lists what a bundle lacks of Node's JavaScript. This compares the two, so the test
// fails when Node.js or the sandbox gains a built-in, until the list is updated.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { it } from 'node:test'
import { runInNewContext } from 'node:vm'
import { bundled, run, succeeded } from './support.ts'

/**
 * The path of each global, static member and method. A new context has only those of the language.
 */
function builtInsOfNode(): string[][] {
  const pathsBelow = (object: object, path: string[]): string[][] =>
    Object.entries(Object.getOwnPropertyDescriptors(object)).flatMap(([name, { value }]) => {
      const hasMembers = Object(value) === value && /^[A-Z]|^prototype$/.test(name)
      return [[...path, name], ...(hasMembers ? pathsBelow(value, [...path, name]) : [])]
    })
  const globals = runInNewContext('globalThis')
  const ofTypedArrays = pathsBelow(Object.getPrototypeOf(globals.Int8Array), ['Int8Array'])
  return [...pathsBelow(globals, []), ...ofTypedArrays]
}

/** The names in the first column of the manual's table. */
function listedInManual(): string[] {
  const page = readFileSync(new URL('../../../../docs/build/packages.md', import.meta.url), 'utf8')
  const [section = ''] = /### Missing built-ins\n[^#]*/.exec(page) ?? []
  return (section.match(/^\|[^|]*/gm) ?? []).flatMap(
    (cell) => cell.match(/(?<=`)[\w.$]+(?=`)/g) ?? []
  )
}

it('the manual lists exactly the built-ins that a bundle lacks', async (t) => {
  // The members of a missing object are not listed.
  const code = await bundled(t, {
    'a.js': `import paths from './paths.json'
      const missing = paths.filter((path) => {
        const owner = path.slice(0, -1).reduce((object, name) => object?.[name], globalThis)
        return owner !== undefined && !(path.at(-1) in owner)
      })
      export default { onGet: () => missing.map((path) => path.join('.')) }`,
    'paths.json': JSON.stringify(builtInsOfNode())
  })
  const missing = succeeded(await run(code, {})).reply as string[]
  // The manual names one of the static properties that hold the last match.
  const names = new Set(
    missing.map((name) => (/^RegExp\.(?:\$|input|last|left|right)/.test(name) ? 'RegExp.$1' : name))
  )
  assert.deepEqual(listedInManual().sort(), [...names].sort())
})

it('of the newer features that have no name, only the source in a reviver is missing', async (t) => {
  const features = String.raw`({
    sets: /[\p{L}--[a-z]]/v.test('A'),
    modifiers: /(?i:a)b/.test('Ab'),
    repeatedGroups: /(?<a>x)|(?<a>y)/.test('y'),
    indices: 'indices' in /a/d.exec('a'),
    weakSymbols: new WeakSet([Symbol.iterator]).has(Symbol.iterator),
    source: JSON.parse('1', (_, value, context) => context?.source === '1')
  })`
  const code = await bundled(t, { 'a.js': `export default { onGet: () => ${features} }` })
  const ofNode = { ...runInNewContext(features) }
  assert.ok(Object.values(ofNode).every(Boolean))
  assert.deepEqual(succeeded(await run(code, {})).reply, { ...ofNode, source: false })
})
