// Reduces esbuild's source map to what errors need, because the map travels with the code and
// counts towards its size. The author's files keep all their positions. A package keeps only its
// name, and generated code nothing.
import { decode, encode, type SourceMapSegment } from '@jridgewell/sourcemap-codec'
import { packageOf } from '../files.ts'

/**
 * Returns the bundle's last line, a comment with the reduced map. The map is shifted by one line,
 * for the bundle's header.
 * @param ownName the file name of a source, if it is the author's
 */
export function inlineMap(map: string, ownName: (source: string) => string | undefined): string {
  const { sources, mappings } = JSON.parse(map) as { sources: string[]; mappings: string }
  const origins = sources.map((source) => {
    const own = ownName(source)
    const library = packageOf(source)
    return { isOwn: own !== undefined, name: own ?? (library && `node_modules/${library}`) }
  })
  const names = [...new Set(origins.flatMap(({ name }) => name ?? []))].sort()
  const lines = decode(mappings).map((segments) => {
    const kept: SourceMapSegment[] = []
    for (const [at, source = -1, line = 0, column = 0] of segments) {
      const { isOwn = false, name } = origins[source] ?? {}
      const index = name === undefined ? undefined : names.indexOf(name)
      if (isOwn) kept.push([at, index ?? 0, line, column])
      // Other code needs a segment only where its source changes. A segment of one number maps to
      // no source.
      else if (kept.at(-1)?.[1] !== index) kept.push(index === undefined ? [at] : [at, index, 0, 0])
    }
    return kept
  })
  const reduced = JSON.stringify({ version: 3, sources: names, mappings: encode([[], ...lines]) })
  return `//# sourceMappingURL=data:application/json;base64,${Buffer.from(reduced).toString('base64')}\n`
}
