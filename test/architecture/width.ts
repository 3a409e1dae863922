// Checks that comments fit the formatter's width. The formatter wraps code, but not comments. A
// long literal may exceed the width, so that a search finds each message.
import { parse } from '@babel/parser'
import biome from '../../biome.json' with { type: 'json' }
import { COMMENT } from './documents.ts'
import type { Complaint } from './packages.ts'

const WIDTH = biome.formatter.lineWidth

/** Nodes of different releases store these objects under the same keys, so their text is fixed. */
const STORED = /\/(?:bucket|item|swarm)\.aso\.js$/

export function checkWidth(path: string, text: string): Complaint[] {
  if (STORED.test(path)) return []
  const suspects = text
    .split('\n')
    .flatMap((content, at) => (isTooWide(content) && COMMENT.test(content) ? [at + 1] : []))
  if (suspects.length === 0) return []
  // Only a parser can tell a comment from the same characters inside a literal.
  const { comments } = parse(text, {
    sourceType: 'module',
    plugins: path.endsWith('x') ? ['typescript', 'jsx'] : ['typescript']
  })
  return suspects
    .filter((line) => comments?.some(({ loc }) => loc!.start.line <= line && line <= loc!.end.line))
    .map((line) => ({
      path,
      line,
      rule: 'width',
      found: `a comment runs past ${WIDTH} columns`,
      instead: 'shorten it, or wrap it'
    }))
}

function isTooWide(line: string): boolean {
  return line.length > WIDTH && [...line].length > WIDTH
}
