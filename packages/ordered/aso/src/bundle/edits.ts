// Inserts text into what esbuild has written, and keeps its source map right. No line is added, so only columns move.
import { decode, encode, type SourceMapSegment } from '@jridgewell/sourcemap-codec'

export interface Edit {
  readonly at: number
  readonly text: string
  /** How many characters the text replaces. */
  readonly removed?: number
  /** Whether the text counts as generated code, which stacks leave out. Other text belongs to the code in front of it. */
  readonly isHidden?: boolean
}

interface SourceMap {
  readonly sources: string[]
  readonly mappings: string
}

/** @param code ends with its source map @param edits those at the same place keep their order */
export function edited(code: string, edits: readonly Edit[]): string {
  const sorted = edits.toSorted((a, b) => a.at - b.at)
  // The map is a data URL, whose base64 follows the last comma of the code.
  const mapAt = code.lastIndexOf(',') + 1
  let [result, done] = ['', 0]
  for (const { at, text, removed = 0 } of sorted) {
    result += code.slice(done, at) + text
    done = at + removed
  }
  const map = JSON.parse(Buffer.from(code.slice(mapAt), 'base64').toString()) as SourceMap
  const generated = map.sources.push('generated:edits') - 1
  // Moves each segment of the map by the edits before it in its line. `lineAt` is where that line begins in the old code.
  let [lineAt, next] = [0, 0]
  const lines = decode(map.mappings).map((segments) => {
    while ((sorted[next]?.at ?? lineAt) < lineAt) next++
    const moved: SourceMapSegment[] = []
    let shift = 0
    for (const segment of segments) {
      for (let edit = sorted[next]; edit && edit.at <= lineAt + segment[0]; edit = sorted[++next]) {
        if (edit.isHidden) moved.push([edit.at - lineAt + shift, generated, 0, 0])
        shift += edit.text.length - (edit.removed ?? 0)
      }
      segment[0] += shift
      moved.push(segment)
    }
    lineAt = code.indexOf('\n', lineAt) + 1
    return moved
  })
  const text = Buffer.from(JSON.stringify({ ...map, mappings: encode(lines) })).toString('base64')
  return `${result}${code.slice(done, mapAt)}${text}\n`
}
