// Lets packages read the clock while they initialise, as lodash and Yjs do. A module has no clock
// while it loads, because every node must arrive at the same heap. So the clock shows 0 while the
// top level of a package runs. The author's own top level still cannot read the clock, not even
// through a package, because the author would take 1970 for the present.

import type { Node } from '@babel/types'
import MagicString from 'magic-string'
import { packageOf } from '../files.ts'
import { declaredIn } from '../syntax/scopes.ts'
import { walk } from '../syntax/tree.ts'
import type { Section } from './sections.ts'

const SWITCH = '__halley_starting'

/**
 * A prelude (bundle.ts) that defines the function that turns the fake clock on and off. A package
 * may keep a reference to the fake `Date.now`, so the fake returns the real time while it is off.
 */
export const CLOCK_PRELUDE = [
  SWITCH,
  `const ${SWITCH}=((D)=>{const real=D.now,now=()=>set.isOn?0:real(),set=(on)=>{set.isOn=on;D.now=on?now:real};return set})(globalThis.Date);`
] as const

/**
 * These packages call Math.random() while they initialise, but need no real randomness: they test
 * the function, or salt a hash or a symbol. They get a fixed number. Any other package is refused,
 * because it might make the same "unique" id on every node.
 */
const NEEDS_NO_CHANCE = ['bignumber.js', 'core-js', 'core-js-pure', 'immutable']
const FIXED_NUMBER = 0.7310585786300049

/**
 * In esbuild's output: the declaration of a function that runs a module on demand, and an
 * importer's statement that calls such a function.
 */
const WRAPPER = /^var ([\w$]+) = __(?:commonJS|esm)\(/
const IMPORT =
  /^(?:var [\w$]+ = )?(?:await |__toESM\(|__reExport\([\w$]+, )*([\w$]+)\(\)(?:, 1)?\)*;$/

/**
 * Wraps the top-level code of packages in calls that turn the fake clock on and off. The edits keep
 * all line numbers, and the columns of the author's code, so the source map stays valid.
 */
export function withPackageClock(
  code: string,
  program: Node,
  sections: readonly Section[]
): string {
  const textOf = ({ start, end }: Node) => code.slice(start ?? 0, end ?? 0)
  const ofPackages = sections.filter(({ source }) => packageOf(source) !== undefined)
  const withClock = ofPackages.filter(({ text }) => /\bDate\d*\.now\b|\bnew Date\(\)/.test(text))
  const withRandom = ofPackages.filter(
    ({ source, text }) =>
      NEEDS_NO_CHANCE.includes(packageOf(source) ?? '') && text.includes('Math.random()')
  )
  if (withClock.length === 0 && withRandom.length === 0) return code

  const result = new MagicString(code)
  // The switch replaces only `Date.now`, so `new Date()` becomes `new Date(Date.now())`.
  if (!declaredIn(program).has('Date'))
    for (const { statement } of withClock)
      walk(statement, (node) => {
        if (node.type === 'NewExpression' && textOf(node) === 'new Date()')
          result.appendLeft((node.end ?? 0) - 1, 'Date.now()')
      })
  for (const { statement } of withRandom)
    walk(statement, (node) => {
      if (node.type === 'CallExpression' && textOf(node) === 'Math.random()')
        result.update(
          node.start ?? 0,
          node.end ?? 0,
          `(${SWITCH}.isOn?${FIXED_NUMBER}:Math.random())`
        )
    })
  const wrappers = new Set(ofPackages.flatMap(({ text }) => WRAPPER.exec(text)?.[1] ?? []))
  const runsPackage = sections.map(
    ({ source, text }) =>
      packageOf(source) !== undefined || wrappers.has(IMPORT.exec(text)?.[1] ?? '')
  )
  // The switch is on during each stretch of statements that are a package's, or that make one run.
  for (const [at, { statement }] of sections.entries()) {
    if (runsPackage[at] && !runsPackage[at - 1])
      result.appendLeft(statement.start ?? 0, `${SWITCH}(true);`)
    if (runsPackage[at] && !runsPackage[at + 1])
      result.appendLeft(statement.end ?? 0, `${SWITCH}(false);`)
  }
  return result.toString()
}
