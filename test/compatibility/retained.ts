// Finds the test files of a release that today's checkout still has word for word. Running them a second time would show nothing.
import { existsSync, readFileSync } from 'node:fs'
import { dirname, join, sep } from 'node:path'
import { parse } from '@babel/parser'

/**
 * Whether `today` has every top-level statement of the released file, and every line of the test helpers and examples that it imports. Those may gain
 * lines anywhere, because a fake node, which most tests import, gets each new method.
 */
export function isRetained(file: string, released: string, today: string, seen = new Set<string>()): boolean {
  if (seen.has(file)) return true
  seen.add(file)
  if (!existsSync(join(today, file))) return false
  const [before, now] = [partsOf(join(released, file)), partsOf(join(today, file))]
  return (
    before.pieces.isSubsetOf(now.pieces) &&
    before.imports
      .map((path) => join(dirname(file), path))
      .filter((path) => path.split(sep).some((name) => name === 'test' || name === 'examples'))
      .every((path) => isRetained(path, released, today, seen))
  )
}

const parsed = new Map<string, { readonly pieces: Set<string>; readonly imports: string[] }>()

function partsOf(path: string) {
  const known = parsed.get(path)
  if (known !== undefined) return known
  const text = readFileSync(path, 'utf8')
  const parts = { pieces: new Set<string>(), imports: [] as string[] }
  for (const node of parse(text, { sourceType: 'module', plugins: ['typescript'] }).program.body) {
    const source = ('source' in node && node.source?.value) || ''
    if (/^\..*\.[jt]s$/.test(source)) parts.imports.push(source)
    if (node.type === 'ImportDeclaration') continue
    const statement = text.slice(node.start!, node.end!)
    for (const piece of path.endsWith('.test.ts') ? [statement] : statement.split('\n'))
      parts.pieces.add(piece)
  }
  parsed.set(path, parts)
  return parts
}
