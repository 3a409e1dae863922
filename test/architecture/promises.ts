// Checks that a helper of Halley's own packages does not become part of the public interface, which every later release would have to keep.
//
// 1. The packages import such a helper from `halley/internal`, even if the public entry has it too.
// 2. The public entry gains a function, a class or a constant only together with a page of the manual that names it.
import type { Complaint, Source } from './packages.ts'

const RULE = 'promises'
const PUBLIC = 'packages/interfaces/library/src/index.ts'
const INTERNAL = 'packages/interfaces/library/src/internal.ts'

export function checkInternalImports(sources: readonly Source[]): Complaint[] {
  const helpers = new Set(sourceAt(sources, INTERNAL).imports.flatMap(({ names }) => names))
  return sources
    .filter(({ path, isTest }) => !isTest && path.startsWith('packages/'))
    .flatMap(({ path, imports, tokens }) =>
      imports
        .filter(({ specifier }) => specifier === 'halley')
        .flatMap(({ names, line }) => {
          // A dynamic import has no list of names, so the words on its line count.
          const onLine = tokens.filter((token) => token.line === line).map(({ text }) => text)
          return (names.includes('*') ? onLine : names)
            .filter((name) => helpers.has(name))
            .map((name) => ({
              path,
              line,
              rule: RULE,
              found: `imports '${name}' from the public entry`,
              instead: "import it from 'halley/internal'"
            }))
        })
    )
}

/**
 * @param released the reports of the interfaces of all releases
 * @param manual the text of all pages
 */
export function checkNewExports(sources: readonly Source[], released: string, manual: string): Complaint[] {
  const known = new Set([...(released.match(/(?<=^halley )\w+/gm) ?? []), ...(manual.match(/\w+/g) ?? [])])
  return valuesOf(sourceAt(sources, PUBLIC))
    .filter(({ text }) => !known.has(text))
    .map(({ text, line }) => ({
      path: PUBLIC,
      line,
      rule: RULE,
      found: `'${text}' is new in the public entry, and the manual does not name it`,
      instead: "describe it in the manual, or move it to internal.ts if only Halley's own packages need it"
    }))
}

/** The names that an index exports, except for types. */
function valuesOf({ tokens }: Source): Source['tokens'] {
  let isListOfTypes = false
  return tokens.filter(({ kind, text }, at) => {
    const [before, after] = [tokens[at - 1]?.text, tokens[at + 1]?.text]
    if (text === 'export') isListOfTypes = after === 'type'
    return kind === 'word' && !isListOfTypes && before !== 'type' && (after === ',' || after === '}')
  })
}

function sourceAt(sources: readonly Source[], path: string): Source {
  const source = sources.find((one) => one.path === path)
  if (source === undefined) throw new Error(`${path} is missing`)
  return source
}
