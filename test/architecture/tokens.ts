// Splits a TypeScript source into tokens, with TypeScript's own scanner. So the rules never mistake
// comments, strings, templates and regular expressions for code.
import { SyntaxKind } from 'typescript/ast'
import { createScanner } from 'typescript/ast/scanner'

export interface Token {
  /**
   * `word`: identifiers and keywords; `string`: a plain string literal; `other`: everything else.
   */
  readonly kind: 'word' | 'string' | 'other'
  /** The text as written, or the value of a string. */
  readonly text: string
  /** From 1. */
  readonly line: number
}

export function tokenize(text: string): Token[] {
  const scanner = createScanner(true)
  scanner.setText(text)
  const tokens: Token[] = []
  // All open braces: `true` for the `${` of a template, `false` for others.
  const braces: boolean[] = []
  let line = 1
  let counted = 0
  for (let kind = scanner.scan(); kind !== SyntaxKind.EndOfFile; kind = scanner.scan()) {
    if (kind === SyntaxKind.SlashToken || kind === SyntaxKind.SlashEqualsToken) {
      if (!endsValue(tokens.at(-1))) kind = scanner.reScanSlashToken()
    } else if (kind === SyntaxKind.CloseBraceToken) {
      if (braces.pop() === true) kind = scanner.reScanTemplateToken(false)
    }
    if (kind === SyntaxKind.TemplateHead || kind === SyntaxKind.TemplateMiddle) braces.push(true)
    else if (kind === SyntaxKind.OpenBraceToken) braces.push(false)
    for (; counted < scanner.getTokenStart(); counted++) if (text[counted] === '\n') line++
    tokens.push(toToken(kind, scanner.getTokenText(), scanner.getTokenValue(), line))
  }
  return tokens
}

function toToken(kind: SyntaxKind, text: string, value: string, line: number): Token {
  if (kind === SyntaxKind.StringLiteral) return { kind: 'string', text: value, line }
  const isWord =
    kind === SyntaxKind.Identifier ||
    (kind >= SyntaxKind.FirstKeyword && kind <= SyntaxKind.LastKeyword)
  return { kind: isWord ? 'word' : 'other', text, line }
}

/** Words after which an expression begins, so that a slash opens a regular expression. */
const OPENERS = new Set([
  'return',
  'typeof',
  'case',
  'in',
  'of',
  'delete',
  'void',
  'throw',
  'new',
  'do',
  'else',
  'await',
  'yield'
])

/** Whether a slash after this token is a division. */
function endsValue(token: Token | undefined): boolean {
  if (token === undefined) return false
  if (token.kind === 'string') return true
  if (token.kind === 'word') return !OPENERS.has(token.text)
  return /^[)\]}`\d]|[`\d]$/.test(token.text)
}
