// Checks a finished bundle for the author's code that will not do what it seems to. A condition
// that is not awaited is an error. An awaited send, `comet` that is passed on, and `import.meta`
// get warnings. Code that the bundler has dropped as unused is not checked.

import { SourceMap } from 'node:module'
import type { Node } from '@babel/types'
import { mistakeAt } from '../errors.ts'
import { propertyOf, walk } from '../syntax/tree.ts'
import { AWAITED_SEND, awaitedSends } from './awaited-sends.ts'
import { unseenMembers } from './globals.ts'
import type { Sources } from './sources.ts'
import { UNAWAITED_CHECK, unawaitedChecks } from './unawaited-checks.ts'

/** The properties of `import.meta` that reveal where a file is. */
const PLACES = ['url', 'dirname', 'filename', 'resolve']

const PLACELESS =
  'import.meta cannot tell where this file is, because a bundle has no files; import what you need'

/**
 * @param code ends with its source map
 * @param ownName the file name of a source, if it is the author's
 * @throws SourceError
 */
export function checkOutput(
  code: string,
  program: Node,
  sources: Sources,
  ownName: (source: string) => string | undefined,
  isClass: boolean
): void {
  if (sources.lacksMetadata && /\b(?:design:\w|Reflect\.metadata|get(?:Own)?Metadata)/.test(code))
    sources.warn(sources.lacksMetadata.message)
  // Each of the three searches runs only if the text suggests that it may find something.
  const sends = isClass && /\bcomet\d*\.(?:send|webhook)\(/.test(code) ? awaitedSends(program) : []
  const checks = /\basync\b|\bcomet\d*\.(?:object|queries)\(/.test(code)
    ? unawaitedChecks(program)
    : []
  const unseen =
    isClass && /\b(?:cached|object|queries)\b/.test(code) ? unseenMembers(program) : undefined
  const hasFindings = sends.length + checks.length + (unseen?.names.length ?? 0) > 0
  // Decoding the source map and walking the program are slow, so most bundles end here.
  if (!hasFindings && !code.includes('import.meta')) return
  const map = new SourceMap(
    JSON.parse(Buffer.from(code.slice(code.lastIndexOf(',') + 1), 'base64').toString())
  )
  /**
   * The node's position in the author's files. Falsy for the code of a package, which gets no
   * warning.
   */
  const ownPlace = ({ loc }: Node) => {
    const origin = map.findOrigin(loc?.start.line ?? 1, (loc?.start.column ?? 0) + 1)
    const file = 'fileName' in origin ? ownName(origin.fileName) : undefined
    return (
      file && 'fileName' in origin && { file, line: origin.lineNumber, column: origin.columnNumber }
    )
  }
  const unawaited = checks.map(ownPlace).find(Boolean)
  if (unawaited) throw mistakeAt(unawaited, UNAWAITED_CHECK)
  /** Warns at the first of these nodes that is the author's. */
  const warnAt = (nodes: readonly Node[], message: string): void => {
    const place = nodes.map(ownPlace).find(Boolean)
    if (place) sources.warn(mistakeAt(place, message).message)
  }
  warnAt(sends, AWAITED_SEND)
  for (const name of unseen?.names ?? [])
    warnAt(
      unseen?.places ?? [],
      `comet is passed on here, and comet.${name} ${name === 'cached' ? 'keeps nothing' : 'fails'} unless the code names it; if the class uses it, write comet.${name}(…) in the wrapper`
    )
  walk(program, (node, parent) => {
    if (node.type !== 'MetaProperty' || node.meta.name !== 'import') return
    const property =
      parent && 'object' in parent && parent.object === node ? propertyOf(parent) : ''
    // '' means that `import.meta` is used as a whole, or as in `import.meta['url']`.
    if (property === '' || PLACES.includes(property)) warnAt([node], PLACELESS)
  })
}
