// Finds out from its source whether code uses `comet.cached`. Only such code is given a cache, or a
// warning where it can have none.

/** A bundler numbers names that it finds twice, and undoes the renaming of imports. */
const COMET = String.raw`(?:globalThis\.)?comet\d*`

/**
 * The names of variables that are set to `comet`, and the start of a pattern that takes `cached`
 * from an object.
 */
const ALIAS = new RegExp(String.raw`(?<![\w$])([\w$]{1,64})\s*=\s*${COMET}(?![\w$.[])`, 'g')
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
