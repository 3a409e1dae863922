// Reads the text of a settings file: one JSON object, which may have comments and trailing commas,
// like a tsconfig.json. The text is parsed with Babel, which the command has anyway, and which
// tells the line of each setting. Error messages name that line, and never quote a value, which may
// be a token.
import { parseExpression } from '@babel/parser'
import { CliError } from '../errors.ts'

type Node = ReturnType<typeof parseExpression>

export interface Setting {
  readonly name: string
  readonly value: unknown
  readonly line: number
  /** Where its value begins and ends in the text. */
  readonly start: number
  readonly end: number
}

/**
 * Matches a backslash that does not begin `\\`, `\"`, `\/` or `\uXXXX`. It is refused, because it
 * probably belongs to a Windows path: JSON would read `C:\temp` with a tab in it.
 */
const LONE_BACKSLASH = /(?<!\\)(?:\\\\)*\\(?![\\"/]|u[\da-f]{4})/i

/** @throws CliError FILE_INVALID */
export function parseSettings(text: string, file: string): Setting[] {
  const invalid = (line: number, why: string): CliError =>
    new CliError('FILE_INVALID', `${file}, line ${line}: ${why}`, { file, line })
  const lineOf = ({ loc }: Pick<Node, 'loc'>): number => loc?.start.line ?? 1
  const backslashes = 'write a path with / or \\\\ between its parts'

  function literal(node: Node | null, line: number): unknown {
    if (node?.type === 'StringLiteral' && LONE_BACKSLASH.test(String(node.extra?.raw)))
      throw invalid(line, backslashes)
    if (
      node?.type === 'StringLiteral' ||
      node?.type === 'NumericLiteral' ||
      node?.type === 'BooleanLiteral'
    )
      return node.value
    if (node?.type === 'NullLiteral') return null
    if (
      node?.type === 'UnaryExpression' &&
      node.operator === '-' &&
      node.argument.type === 'NumericLiteral'
    )
      return -node.argument.value
    // No setting takes an object, so its content is not read. The flag's parser refuses it.
    if (node?.type === 'ObjectExpression') return {}
    if (node?.type === 'ArrayExpression')
      return node.elements.map((one) => literal(one as Node, line))
    throw invalid(line, 'a value is text in double quotes, a number, true, false, or a list')
  }

  if (text.trim() === '')
    throw new CliError('FILE_INVALID', `${file} is empty; write {} for no settings`)
  let root: Node
  try {
    root = parseExpression(text)
  } catch (error) {
    const { line = 1, column = 0 } = (error as { loc?: { line: number; column: number } }).loc ?? {}
    const written = text.split(/\r\n?|\n/)[line - 1] ?? ''
    if (LONE_BACKSLASH.test(written)) throw invalid(line, backslashes)
    if (/[“”„‘’«»]/.test(written)) throw invalid(line, 'it has typographic quotes; JSON only has "')
    throw invalid(
      line,
      `it is not JSON at column ${column + 1}; a comma, a quote or a bracket may be missing`
    )
  }
  if (root.type !== 'ObjectExpression')
    throw invalid(1, 'the settings are one JSON object, in { and }')
  const names = new Set<string>()
  return root.properties.map((property) => {
    const line = lineOf(property)
    if (property.type !== 'ObjectProperty' || property.computed)
      throw invalid(line, 'a setting is written "name": value')
    const { key, value } = property
    const name = key.type === 'Identifier' ? key.name : String(literal(key as Node, line))
    if (names.has(name))
      throw invalid(line, `the setting ${JSON.stringify(name.slice(0, 64))} is repeated`)
    names.add(name)
    return {
      name,
      value: literal(value as Node, line),
      line,
      start: value.start ?? 0,
      end: value.end ?? 0
    }
  })
}
