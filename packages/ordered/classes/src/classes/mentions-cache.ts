// Finds out from its source whether code uses `comet.cached`. Only such code is given a cache, or a
// warning where it can have none.

/** Matches `comet`, also with the number that a bundler appends to a name that it finds twice. */
const COMET = String.raw`(?:globalThis\.)?comet\d*`

/** Captures the name of a variable that is set to `comet`. */
const ALIAS = new RegExp(String.raw`(?<![\w$])([\w$]{1,64})\s*=\s*${COMET}(?![\w$.[])`, 'g')
/** Matches the start of a destructuring that takes `cached`, up to and including the `=`. */
const DESTRUCTURED = String.raw`[{,]\s*cached\b[^{}]{0,200}\}\s*=\s*`

/** Whether the code takes `cached` from `comet`, or from a variable that holds it. */
export function mentionsCache(source: string): boolean {
  if (!source.includes('cached')) return false
  const aliases = new Set(
    Array.from(source.matchAll(ALIAS), ([, name = '']) => name.replaceAll('$', '\\$'))
  )
  const host = String.raw`(?<![\w$])(?:${[COMET, ...aliases].join('|')})(?![\w$])`
  const member = String.raw`\s*(?:\??\.cached\b|\[["']cached["']\])`
  return new RegExp(`${host}${member}|${DESTRUCTURED}${host}(?![.[])`).test(source)
}
