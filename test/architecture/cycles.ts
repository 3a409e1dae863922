// Finds import cycles between files. Imports of types count, because two files that need each other's types cannot be understood separately
// either.
import { type Complaint, isRelative, PACKAGES, resolve, type Source } from './packages.ts'

export function checkCycles(sources: readonly Source[]): Complaint[] {
  const byPath = new Map(sources.map((source) => [source.path, source]))
  const complaints: Complaint[] = []
  const done = new Set<string>()
  const trail: string[] = []

  function visit(source: Source): void {
    trail.push(source.path)
    for (const { specifier, line } of source.imports) {
      const target = byPath.get(fileOf(source.path, specifier))
      if (target === undefined || done.has(target.path)) continue
      const begin = trail.indexOf(target.path)
      if (begin >= 0) complaints.push(cycle(source.path, line, [...trail.slice(begin), target.path]))
      else visit(target)
    }
    trail.pop()
    done.add(source.path)
  }

  for (const source of sources) if (!done.has(source.path)) visit(source)
  return complaints
}

/** The file that an import names. For another package, this is its index.ts, unless the import names a part. */
export function fileOf(from: string, specifier: string): string {
  if (isRelative(specifier)) return resolve(from, specifier)
  const target = PACKAGES.find(({ name }) => `${specifier}/`.startsWith(`${name}/`))
  if (target === undefined) return specifier
  return `${target.folder}/src/${specifier.slice(target.name.length + 1) || 'index'}.ts`
}

function cycle(path: string, line: number, files: readonly string[]): Complaint {
  return {
    path,
    line,
    rule: 'cycles',
    found: `a cycle: ${files.join(' → ')}`,
    instead: 'move what both files need, often a type, to a third one below them'
  }
}
