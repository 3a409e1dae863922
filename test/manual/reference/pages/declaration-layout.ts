// Lays out a declaration for the reference. The compiler prints each on one line, however long it
// is.

const COLUMNS = 120

/**
 * Gives each alternative of a long union a line of its own, and likewise each parameter or property
 * of a long list.
 */
export function layOut(declaration: string): string[] {
  const [, head, body = ''] = /^(type .*? =) (.*)$/.exec(declaration) ?? []
  const alternatives = splitOutsideBrackets(body, / (?=\| )/g)
  if (declaration.length <= COLUMNS || head === undefined || alternatives.length === 1)
    return openBrackets(declaration, '')
  return [
    head,
    ...alternatives.flatMap((text, at) => openBrackets(at === 0 ? `| ${text}` : text, '  '))
  ]
}

/** Opens the longest pair of parentheses or braces, until each line fits or has none left. */
function openBrackets(text: string, indent: string): string[] {
  const pairs = [...masked(text, '({', ')}').matchAll(/(?<=[({])#+/g)]
  const [longest] = pairs.sort((a, b) => b[0].length - a[0].length)
  if (indent.length + text.length <= COLUMNS || longest === undefined) return [indent + text]
  const end = longest.index + longest[0].length
  const items = splitOutsideBrackets(
    text.slice(longest.index, end).trim(),
    /(?<=[,;]) | (?=\| \{)/g
  )
  return [
    ...openBrackets(text.slice(0, longest.index), indent),
    ...items.flatMap((item) => openBrackets(item, `${indent}  `)),
    ...openBrackets(text.slice(end), indent)
  ]
}

function splitOutsideBrackets(text: string, separator: RegExp): string[] {
  // The `>` of an arrow closes nothing.
  const outside = masked(text.replaceAll('=>', '=='), '({[<', ')}]>')
  const starts = [0, ...[...outside.matchAll(separator)].map(({ index }) => index)]
  return starts.map((start, at) => text.slice(start, starts[at + 1]).trim())
}

/**
 * Replaces each character between brackets with `#`, so that a search finds only what is outside
 * them, at its original position.
 */
function masked(text: string, opening: string, closing: string): string {
  let depth = 0
  return text.replace(/./g, (character) => {
    if (depth > 0 && closing.includes(character)) depth--
    const shown = depth > 0 ? '#' : character
    if (opening.includes(character)) depth++
    return shown
  })
}
