// Finds what the oldest supported Node.js (22.18) lacks in code that users run or copy. The tests run on Node.js 26, and the types describe
// it, so neither would notice. This check reads text, because most code blocks of the manual are fragments that no parser accepts.
// `npm run package` also runs the package on Node.js 22.
import type { Complaint } from './packages.ts'

const NEWER: readonly (readonly [pattern: RegExp, instead: string])[] = [
  [/(?:^\s*|[({;] ?)(?:await )?using \w+(?::| =| of )/, 'use `finally`, or `t.after` in a test'],
  [/\b(?:Async)?DisposableStack\b|\bnew SuppressedError\b|\bmkdtempDisposable/, 'use `finally`'],
  [/\(\?(?:[ims]+|[ims]*-[ims]+):/, 'give the flag to the whole regular expression'],
  [/\bPromise\.try\(/, 'call an async function'],
  [/\bRegExp\.escape\b/, 'escape with `replace`'],
  [/\bError\.isError\b/, 'use `instanceof`'],
  [
    /\bUint8Array\.from(?:Base64|Hex)\b|\.to(?:Base64|Hex)\((?:\)|\{)|\.setFrom(?:Base64|Hex)\(/,
    'use `Buffer`'
  ],
  [/\bURLPattern\b/, 'use a regular expression'],
  [/\bFloat16Array[(.]|\.[gs]etFloat16\(|\bMath\.f16round\b/, 'use 32 bits'],
  [/\bAtomics\.pause\b/, 'leave it out']
]

/** These give the stacks to the sandbox, whose engine lacks them too, or warn of their changes there. */
const SUPPLIES_STACKS =
  /^packages\/ordered\/(?:aso\/src\/(?:bundle\/bundle\.ts|guest\/disposable\.js)|classes\/src\/classes\/meaning-changes\.ts)$/

const COMMENT = /^\s*(?:\/\/|\/?\*).*| \/\/ .*/
const CODE_BLOCK = /^ *```(?:[jt]sx?|html|diff)\n.*?^ *```$/gms

/** @param path of a source file, or of a page, whose code blocks are then checked */
export function checkOldestNode(path: string, text: string): Complaint[] {
  const lines = path.endsWith('.md') ? linesOfBlocks(text) : [...text.split('\n').entries()]
  return lines.flatMap(([at, content]) => {
    const code = content.replace(COMMENT, '')
    return NEWER.flatMap(([pattern, instead]) => {
      const newer = pattern.exec(code)?.[0].trim()
      if (newer === undefined || (newer.endsWith('DisposableStack') && SUPPLIES_STACKS.test(path))) return []
      return [{ path, line: at + 1, rule: 'oldest Node.js', found: `Node.js 22 lacks ${newer}`, instead }]
    })
  })
}

function linesOfBlocks(page: string): [at: number, content: string][] {
  return [...page.matchAll(CODE_BLOCK)].flatMap(({ 0: block, index }) => {
    const first = page.slice(0, index).split('\n').length - 1
    return block.split('\n').map((content, at): [number, string] => [first + at, content])
  })
}
